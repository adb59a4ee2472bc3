//! Defines all limits of the broker in one place. Each limit states its unit, its origin, and what happens when it is reached.

/// Bytes of one client request, Kafka's `socket.request.max.bytes`. The broker closes the connection on a larger one.
pub const REQUEST_BYTES_MAX: usize = 104_857_600;
/// Bytes of one decompressed record batch during its check. A larger batch gets INVALID_RECORD.
pub const DECOMPRESSED_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Decompressed bytes of all batches in one Produce request. Each batch could reach [`DECOMPRESSED_BYTES_MAX`] and take time from
/// all clients. Further batches get INVALID_RECORD.
pub const DECOMPRESSED_BYTES_PER_REQUEST_MAX: usize = 8 * DECOMPRESSED_BYTES_MAX;
/// Highest zstd level that the broker uses. Higher values of `compression.zstd.level` work like this one, because they take many
/// times as long and other batches would wait.
pub const COMPRESSION_ZSTD_LEVEL_MAX: i32 = 12;
/// Bytes of entries in one append message; raft's `max_size_per_msg`. One entry always fits.
pub const PEER_APPEND_BYTES_MAX: usize = 1024 * 1024;
/// Bytes of appends from leaders that a broker keeps in memory until its disk has fsynced them, over all partitions. Beyond it
/// the broker drops appends, and their leaders send no records until it says that there is room.
pub const APPENDS_UNSYNCED_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Bytes that the leader of one partition has appended and not yet fsynced. Beyond it, a producer with acks=1 waits until the
/// disk has caught up, or its records are committed.
pub const LEADER_UNSYNCED_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Bytes proposed to one log in one round. The rest waits for the next round.
pub const ROUND_PROPOSE_BYTES_MAX: usize = 1024 * 1024;
/// Bytes of one frame between brokers: an append, the largest single batch, and headers. The receiver closes the connection on a
/// larger one.
pub const PEER_FRAME_BYTES_MAX: usize = 2 * REQUEST_BYTES_MAX;
/// A frame with this many bytes takes no further message, so that no peer waits long for one frame.
pub const PEER_FRAME_BYTES_TARGET: usize = 4 * 1024 * 1024;
/// Bytes of one message in a frame between brokers, so that frames stay below [`PEER_FRAME_BYTES_MAX`]. The sender drops a larger
/// message, as if the network had lost it.
pub const PEER_MESSAGE_BYTES_MAX: usize = PEER_FRAME_BYTES_MAX - PEER_FRAME_BYTES_TARGET - 1024 * 1024;
/// Requests of one connection that are in the core or whose responses wait to be written. At the bound the broker stops reading
/// from the connection.
pub const REQUESTS_IN_FLIGHT_MAX: usize = 1000;
// `ottla_protocol::DECODED_BYTES_MAX` bounds the memory of a decoded message.
/// Bytes of records in one Fetch response, unless `fetch.max.bytes` says otherwise; Kafka's default. The next request gets the
/// rest. A connection reserves at most this many bytes. If the setting allows more, such a response is the only one in progress.
pub const FETCH_BYTES_MAX: i32 = 57_671_680;
/// Bytes that a connection reserves for the response to a request whose response may be much larger than itself, such as
/// Metadata. A Fetch request says the size itself.
pub const ANSWER_BYTES_EXPECTED: usize = 1024 * 1024;
/// Settings in one DescribeConfigs response, about 500 bytes each in memory: those of 12,000 topics. A request may name a
/// resource many times, so its size is no bound. The remaining resources get INVALID_REQUEST.
pub const DESCRIBED_SETTINGS_MAX: usize = 400_000;
/// Producers in one DescribeProducers response, about 50 bytes each in memory. A request may name a partition many times. The
/// remaining partitions get INVALID_REQUEST.
pub const DESCRIBED_PRODUCERS_MAX: usize = 200_000;
/// Partitions in all fetch sessions of a broker. Beyond it the broker opens no new session and closes one that grows. The
/// consumer then sends full requests.
pub const FETCH_SESSION_PARTITIONS_MAX: usize = 1_000_000;
/// Bytes of a log that a coordinator reads at once when it loads its state, beyond the first batches. What is more is read next.
pub const COORDINATOR_LOAD_BYTES: u32 = 1024 * 1024;
/// Bytes of the records that one decision of a coordinator may append. With header and record headers they are one batch of a
/// log, which has at most [`REQUEST_BYTES_MAX`].
pub const COORDINATOR_BATCH_BYTES_MAX: usize = REQUEST_BYTES_MAX - 1024;
/// Timers of one coordinator that it handles in one round. The rest follows in the next round.
pub const COORDINATOR_TIMERS_PER_ROUND: usize = 100;
/// Members of one group of the classic protocol, with the ids that it gave out and that no client has joined with. More get
/// GROUP_MAX_SIZE_REACHED. Four times as many as in our tests, about 1 KB each.
pub const CLASSIC_MEMBERS_MAX: usize = 20_000;
/// Memory of the members of one such group in bytes, with their metadata. More get GROUP_MAX_SIZE_REACHED. Their assignments may
/// take as much, or the leader gets RECORD_LIST_TOO_LARGE: the group is one record, and its ids and names take up to 128 KB.
pub const CLASSIC_GROUP_BYTES_MAX: usize = (COORDINATOR_BATCH_BYTES_MAX - 128 * 1024) / 2;
/// Protocols that one member of a classic group supports. Java's consumers have two. More get INCONSISTENT_GROUP_PROTOCOL.
pub const CLASSIC_PROTOCOLS_MAX: usize = 100;
/// Members of one group of the consumer protocol. The coordinator assigns partitions to them within a second. More get
/// GROUP_MAX_SIZE_REACHED.
pub const CONSUMER_MEMBERS_MAX: usize = 20_000;
/// Bytes of the members of one such group, with their ids, subscriptions and metadata. Equal subscriptions count once. More get
/// GROUP_MAX_SIZE_REACHED. Also bounds the time of an assignment, which has to look at each topic of each different subscription.
pub const CONSUMER_GROUP_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Share groups in one partition of `__consumer_offsets`. They never expire. More get GROUP_MAX_SIZE_REACHED.
pub const SHARE_GROUPS_MAX: usize = 2_000;
/// Bytes of the topology of a streams group, which is one record. More get STREAMS_INVALID_TOPOLOGY.
pub const TOPOLOGY_BYTES_MAX: usize = 1024 * 1024;
/// Topics that such a topology names. The coordinator looks at each when any topic changes. More get STREAMS_INVALID_TOPOLOGY.
pub const TOPOLOGY_TOPICS_MAX: usize = 5_000;
/// Active tasks of a streams group, which the coordinator assigns in one step. A group with more gets none, and the status
/// INCORRECTLY_PARTITIONED_TOPICS.
pub const STREAMS_TASKS_MAX: usize = 20_000;
/// Groups or transactional ids that one request may name, as DescribeGroups and FindCoordinator do. Each one takes microseconds from all other clients. The
/// remaining ones get COORDINATOR_LOAD_IN_PROGRESS, and clients ask again.
pub const GROUPS_PER_REQUEST_MAX: usize = 10_000;
/// Bytes of record batches that wait until the coordinator has confirmed their transactions. At the bound further ones get
/// NOT_ENOUGH_REPLICAS, and their clients send them again.
pub const HELD_BATCHES_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Partitions in one OffsetFetch request, over all its groups. Each takes 4 bytes there, and many more in the answer. Groups beyond it
/// get INVALID_REQUEST.
pub const OFFSETS_PER_REQUEST_MAX: usize = 1_000_000;
/// How often one request may ask for the same group, transactional id, or offset with metadata. A name takes a few bytes,
/// and its answer may take megabytes. Further mentions get INVALID_REQUEST.
pub const MENTIONS_MAX: usize = 4;
/// States and types in the filters of one ListGroups request. Kafka knows about a dozen. More get INVALID_REQUEST.
pub const GROUP_FILTERS_MAX: usize = 100;
/// Partitions of one transaction. Each change of the transaction writes them all into its record. More get POLICY_VIOLATION, and the
/// client aborts. Also the partitions that one AddPartitionsToTxn request may name, over all its transactions. The remaining
/// transactions get COORDINATOR_LOAD_IN_PROGRESS, and the broker that asks repeats them.
pub const TRANSACTION_PARTITIONS_MAX: usize = 20_000;
/// Markers that a broker sends to others in one round, 31 bytes each, when transactions end. The rest follows in the next round. Also
/// the partitions that one WriteTxnMarkers request may name. The remaining ones get INVALID_REQUEST.
pub const MARKERS_PER_ROUND_MAX: usize = 10_000;
/// Unfinished records of a share group in one partition. A fetch gets whole batches, so it may exceed
/// `share.partition.max.record.locks`. At this limit, it gets a part of a batch.
pub const SHARE_RECORDS_MAX: i64 = 32_768;
/// Share sessions of one connection. A further one gets SHARE_SESSION_LIMIT_REACHED. A share consumer needs one.
pub const SHARE_SESSIONS_PER_CONNECTION_MAX: usize = 32;
/// Partitions in one share session or one of its requests. With more, the request gets SHARE_SESSION_LIMIT_REACHED.
pub const SHARE_FETCH_PARTITIONS_MAX: usize = 10_000;
/// Partitions in all share sessions of a broker. A request that adds more gets SHARE_SESSION_LIMIT_REACHED.
pub const SHARE_SESSIONS_PARTITIONS_MAX: usize = 1_000_000;
/// Pairs of a share group and a partition that a broker serves at once. A further one gets KAFKA_STORAGE_ERROR. The broker drops
/// an unused pair within a minute.
pub const SHARE_PARTITIONS_MAX: usize = 100_000;
/// Reads of about 1 MiB that a broker keeps in memory for the next share fetches. It drops the oldest first.
pub const SHARE_READS_KEPT_MAX: usize = 128;
/// Milliseconds for which the response to a share consumer waits for the group's coordinator. Then its acknowledgements get
/// REQUEST_TIMED_OUT, and it has no records.
pub const SHARE_WRITE_MS_MAX: u64 = 5_000;
/// Decompressed bytes of a batch from which the broker copies records into dead letters at once. It unpacks larger batches at a
/// limited pace.
pub const DEAD_LETTER_SOURCE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Groups that a coordinator examines at a time for offsets that have expired.
pub const EXPIRY_GROUPS_PER_TURN: usize = 200;
/// Bytes of tombstones after which it stops for other clients. The log takes them as one batch.
pub const EXPIRY_BYTES_PER_TURN: usize = 1024 * 1024;
/// Topics that a coordinator compares at a time with a regular expression of a group. In between it serves other clients.
pub const MATCHED_TOPICS_PER_TURN: usize = 100;
/// Bytes of a regular expression for topics: several hundred names. A longer one gets INVALID_REGULAR_EXPRESSION.
pub const PATTERN_BYTES_MAX: usize = 16 * 1024;
/// Bytes of a compiled regular expression, so that one comparison takes at most milliseconds. A larger one gets
/// INVALID_REGULAR_EXPRESSION.
pub const COMPILED_PATTERN_BYTES_MAX: usize = 256 * 1024;
/// Different regular expressions in a group. The coordinator remembers the topics of each. A member that brings a further one
/// gets INVALID_REGULAR_EXPRESSION.
pub const PATTERNS_PER_GROUP_MAX: usize = 100;
/// Bytes that one read of a ListOffsets search takes beyond the first batches. The next read takes the rest.
pub const TIME_LOOKUP_BYTES_MAX: u32 = 1024 * 1024;
/// Bytes that all searches of one ListOffsets request may read and decompress. Each partition may cost a batch of
/// [`DECOMPRESSED_BYTES_MAX`] and time of other clients. The remaining partitions get OFFSET_NOT_AVAILABLE (below version 5
/// LEADER_NOT_AVAILABLE), and clients ask again.
pub const TIME_LOOKUP_BYTES_PER_REQUEST_MAX: usize = 8 * DECOMPRESSED_BYTES_MAX;
/// Batches below this size are copied out of a large frame, so that they do not keep it in memory.
pub const PINNED_BATCH_BYTES_MIN: usize = 4096;
/// A frame above this size is large in that sense.
pub const PINNED_FRAME_BYTES_MAX: usize = 65_536;
/// How often a broker goes through its logs in one round, if handling one event causes another. The rest waits for the next
/// round.
pub const ROUND_PASSES_MAX: usize = 16;
/// Client listeners of one broker, because each registration and heartbeat names them all. The broker refuses a configuration
/// with more.
pub const LISTENERS_MAX: usize = 16;
/// Partitions, and topics, that `Broker::metrics` lists one by one, because each adds several lines to every scrape. The
/// rest is only part of the sums.
pub const METRICS_PARTITIONS_MAX: usize = 5_000;
/// Changes of partitions that `Broker::take_replica_news` lists: one round may change every replica of a broker. The
/// timeline misses further ones.
pub const REPLICA_NEWS_MAX: usize = 1 << 17;
/// Changes by clients that `Broker::take_client_changes` lists. The rest is only counted.
pub const CLIENT_CHANGES_MAX: usize = 64;
/// Changes of groups and transactions that `Broker::take_coordinator_news` lists. The rest is only counted.
pub const COORDINATOR_NEWS_MAX: usize = 64;
/// Milliseconds that a graceful stop waits until other brokers have taken over its leaderships.
pub const STOP_MS_MAX: u64 = 5_000;
/// Partitions in one CreateTopics or CreatePartitions request, over all its topics, as in Kafka. If there are more, all get
/// POLICY_VIOLATION. Also the partitions in one AlterPartitionReassignments request, where only the remaining ones get
/// POLICY_VIOLATION.
pub const PARTITIONS_PER_REQUEST_MAX: usize = 10_000;
/// Producer ids that a broker gets from the controller at a time, as in Kafka.
pub const PRODUCER_ID_BLOCK: i32 = 1000;
/// Milliseconds for which ListOffsets and DeleteRecords wait for the commit of records that were written with acks=1 or acks=0. Then
/// the partition gets an error, and the client asks again.
pub const COMMIT_WAIT_MS_MAX: u64 = 5_000;
/// Batches that the leader remembers of each producer: as many as idempotent clients have in flight (KIP-98). A repetition of an
/// older one gets OUT_OF_ORDER_SEQUENCE_NUMBER, as in Kafka.
pub const BATCHES_PER_PRODUCER: usize = 5;
/// Producers that the leader remembers of each partition, about 300 bytes each. At the bound those that wrote longest ago expire,
/// as after `producer.id.expiration.ms`.
pub const PRODUCERS_PER_PARTITION_MAX: usize = 16_384;
/// Producers of a partition that get the whole `producer.id.expiration.ms` again after a restart: about 20 KB. If there are more,
/// those with older timestamps expire after an hour without a write.
pub const PRODUCERS_KEPT: usize = 64;
/// Aborted transactions that every replica remembers of a partition, 32 bytes each. Consumers need those of the records that they can
/// still read. At the bound the partition takes no records of new transactions: their producers get POLICY_VIOLATION and abort. It
/// does again when retention has deleted old ones. The same holds while [`PRODUCERS_PER_PARTITION_MAX`] / 2 transactions are open.
pub const ABORTED_TRANSACTIONS_MAX: usize = 500_000;
/// Remote segments of a partition: 100 TB at Kafka's default of 1 GiB each, in a list of 7 MB. Further segments stay local.
pub const REMOTE_SEGMENTS_MAX: usize = 100_000;
/// A remote object ends before the batch that would take it beyond this size. A larger batch is an object of its own.
pub const REMOTE_OBJECT_BYTES_TARGET: u32 = 4 * 1024 * 1024;
/// Partitions that a broker uploads at the same time. The others wait for their turn.
pub const REMOTE_UPLOADS_MAX: usize = 4;
/// Open writes of all those uploads, one object each.
pub const REMOTE_WRITES_MAX: usize = 8;
/// Open reads of the remote store. Further objects wait in a queue, and no other work waits behind them.
pub const REMOTE_LOADS_MAX: usize = 12;
/// Open reads that check whether the remote store has a segment. Each has at most one object in memory.
pub const REMOTE_CHECK_READS_MAX: usize = 8;
/// Missing or damaged remote objects that a broker lists, and ranges of remote records that a partition can have given up.
pub const REMOTE_FLAWS_MAX: usize = 1_000;
/// Open listings and deletions of the remote store.
pub const REMOTE_SWEEPS_MAX: usize = 4;
/// Bytes of the remote objects that a broker keeps in memory for its consumers. At the bound, consumers take turns.
pub const REMOTE_CACHE_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// Number of those objects, with the ones in the queue. At the bound, a consumer gets no records and asks again.
pub const REMOTE_OBJECTS_CACHED_MAX: usize = 2_048;
/// Batches that a broker takes of one request of an import: a few milliseconds of its main loop. The importer sends the rest again.
pub const IMPORT_BATCHES_MAX: usize = 8_192;

/// The highest end of an imported partition: nine years at a million records a second. The empty batches before such a start take
/// 8 MB. A batch beyond it gets INVALID_RECORD.
pub const IMPORT_OFFSET_MAX: i64 = 1 << 48;

/// Milliseconds for which one request of a backup can pause the commits of transactions. Then the broker takes them again.
pub const COMMIT_PAUSE_MS_MAX: u64 = 5_000;

/// Bytes of one part of a snapshot. The follower asks for one part after the other.
pub const SNAPSHOT_PART_BYTES_MAX: u32 = 1024 * 1024;
/// Partitions that a broker copies by snapshot at the same time. Each has one part in progress, so these take at most 4 MiB.
/// Further partitions wait.
pub const SNAPSHOT_COPIES_MAX: usize = 4;
/// Shards of a broker. A broker with a higher `ottla.shards` does not start.
pub const SHARDS_MAX: usize = 16;
/// Bytes of requests and frames that wait for a shard, and an eighth of that if it hangs. The broker then drops its frames, and
/// closes the connections of its requests.
pub const SHARD_BACKLOG_BYTES_MAX: usize = 512 * 1024 * 1024;
/// Milliseconds for which a shard may hang while shard 0 runs. Then the broker ends.
pub const SHARD_SILENCE_MS_MAX: u64 = 120_000;
/// Segments of a snapshot: 30 TB at Kafka's default of 1 GiB each. A follower that needs a snapshot of a longer log stays behind
/// until retention has shortened the log.
pub const SNAPSHOT_FILES_MAX: usize = 30_000;
/// Leader epochs that a log remembers from before its live part: 72 KB. Clients that ask for the end of an older one get the log
/// start. With [`SNAPSHOT_FILES_MAX`], they fit into one record of the meta log.
pub const ARCHIVED_EPOCHS_MAX: usize = 3_000;
/// Aborted transactions in the new part of a log, about 50 bytes each while it is compacted. With more, the log stays as it is.
pub const COMPACTED_ABORTS_MAX: usize = 500_000;
/// Milliseconds for which a leader keeps the segments of a snapshot without a request from the follower. Then it deletes those
/// that retention has removed. When the follower answers again, it gets a new snapshot.
pub const SNAPSHOT_LEASE_MS: u64 = 5_000;
/// Milliseconds after which a follower repeats its question for a part of a snapshot.
pub const SNAPSHOT_RETRY_MS: u64 = 1_000;
/// Damaged places that a replica keeps track of. It finds further ones again when these are repaired or given up.
pub const HOLES_PER_LOG_MAX: usize = 1_000;
/// Reads and writes of repairs that a broker has open. Further repairs wait.
pub const HEALING_OPERATIONS_MAX: usize = 8;
/// Bytes of one read of a repair. Only a replica that found damage at its start reads more than one row of an index.
pub const REPAIR_READ_BYTES_MAX: u32 = 100 * 1024 * 1024;
/// Steps of repairs that wait for the broker's log. Further ones only count in the metrics.
pub const HEALING_NEWS_MAX: usize = 1_000;
/// Bytes of entries that all logs of a broker keep in memory. Above it, they keep fewer from the next tick on, and readers get
/// the rest from the disk.
pub const TAILS_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Written entries that one log keeps in memory. With many more small ones, the broker frees memory that has left the processor's
/// cache, and allocates it again.
pub const TAIL_ENTRIES_MAX: usize = 2_048;
/// Brokers and controllers of a cluster. The controller registers no further one. It remembers as many that it has unregistered.
pub const BROKERS_MAX: usize = 1_000;
/// Data folders of a broker. Each has 13 threads.
pub const FOLDERS_MAX: usize = 64;
/// Questions or answers in one message about the promises of a broker that lost its disk: 37 KB at 37 bytes each. The rest goes
/// into the next message. The receiver drops a larger message as damaged.
pub const RECALL_ITEMS_MAX: usize = 1_000;
/// Milliseconds after which a broker that lost its disk repeats its questions to brokers that have not answered.
pub const RECALL_RETRY_MS: u64 = 250;
/// Milliseconds after which a replica that is still behind what it may have acknowledged asks all voters again. The entry that it
/// waits for may have been lost, unacknowledged, in another broker's power cut.
pub const RECALL_AGAIN_MS: u64 = 5_000;
/// Milliseconds after its start when a broker with an empty data folder assumes a new cluster although one controller has not
/// answered. All others must have empty data folders, too, and they must be a majority.
pub const BOOTSTRAP_WAIT_MS: u64 = 5_000;
/// Settings that one resource may have at run time. Kafka knows 340 for a broker. More get INVALID_CONFIG.
pub const CONFIG_KEYS_MAX: usize = 1000;
/// Bytes of a setting's name or value, as many as a string in older versions of the protocol may have. Longer ones get
/// INVALID_CONFIG.
pub const CONFIG_VALUE_BYTES_MAX: usize = 32_767;
/// Bytes of all names and values of one resource's settings: three lists of maximal length, or all settings that Kafka knows
/// several times. Kafka has no such bound and stores any name that a client invents for a broker. Beyond it, changes get
/// INVALID_CONFIG.
pub const CONFIG_BYTES_MAX: usize = 128 * 1024;
/// Bytes of all topics and settings of a cluster: some 200,000 topics. Every broker has them in memory, and a snapshot of the
/// controller's log sends them in one message. One request may exceed the bound. After that, new topics, partitions and settings
/// get POLICY_VIOLATION.
pub const CLUSTER_STATE_BYTES_MAX: usize = 48 * 1024 * 1024;
/// Bytes by which the controller's log grows at least between two snapshots of the cluster's state. With a larger state, the log
/// grows by half its size, so that snapshots write at most twice as much as the log.
pub const CONTROLLER_SEGMENT_BYTES_MIN: u64 = 128 * 1024;
/// Brokers, consumer groups and client metrics subscriptions that have settings. More get POLICY_VIOLATION.
pub const CONFIG_RESOURCES_MAX: usize = 10_000;
/// Deleted topics that the controller remembers, so that a repeated DeleteTopics request succeeds. It forgets the oldest first.
pub const DELETED_TOPICS_REMEMBERED: usize = 256;
/// Names of deleted topics whose last leader epochs the controller remembers: at most 2.5 MB at 250 bytes each. It forgets the
/// oldest first. From then on, all new topics begin above that name's epoch.
pub const DELETED_NAMES_REMEMBERED: usize = 10_000;
/// Elections of one partition that the controller may not have heard of. Brokers report them every two seconds, and an election
/// needs a second of silence or newly broken connections. A partition that begins again skips this many epochs.
pub const LEADER_EPOCHS_AHEAD: i32 = 32;
/// The highest epoch at which the first leader of a new partition may begin. It leaves room for a million elections. At the
/// bound, a recreated topic begins at the same epoch as the topic before it.
pub const FIRST_LEADER_EPOCH_MAX: i32 = i32::MAX - 1_048_576;
/// Admin requests of one broker's clients that wait for the controller. Further ones get REQUEST_TIMED_OUT.
pub const CONTROLLER_REQUESTS_MAX: usize = 10_000;
/// Bytes of one admin request on its way to the controller: 10,000 topics with the longest names and some settings. The answer
/// may be several times as large, and must fit into a frame. A larger request gets INVALID_REQUEST.
pub const ADMIN_REQUEST_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Bytes of all admin requests of one broker's clients that wait for the controller. Further ones get REQUEST_TIMED_OUT.
pub const ADMIN_REQUESTS_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Client requests that wait until a starting broker is registered with the controller. The broker closes the connection of a
/// further one. ApiVersions never waits.
pub const HELD_REQUESTS_MAX: usize = 10_000;
/// Bytes of a frame during a SASL login, whatever `sasl.server.max.receive.size` says: several times a large OAuth token. Larger:
/// the broker closes the connection.
pub const SASL_FRAME_BYTES_MAX: usize = 64 * 1024;
/// Milliseconds from the opening of a connection to the end of its SASL login, and for each later login. It is the longest time
/// that Java's clients give a new connection. Then the broker closes the connection.
pub const SASL_LOGIN_MS_MAX: u64 = 30_000;
/// Milliseconds between the starts of two re-authentications of a connection, as in Kafka. An earlier handshake gets ILLEGAL_SASL_STATE.
pub const SASL_LOGIN_INTERVAL_MS_MIN: u64 = 1_000;
/// ApiVersions requests before a SASL login: a client falls back to a lower version once or twice. The broker closes the connection
/// at a further one.
pub const SASL_API_VERSIONS_MAX: usize = 4;
/// Characters of a user name or mechanism that the log of a login shows. It leaves out the rest.
pub const SASL_LOGGED_CHARS_MAX: usize = 256;
/// Bytes of one SCRAM message of a client; the usual ones have about 100. With a larger one, the login fails.
pub const SCRAM_MESSAGE_BYTES_MAX: usize = 4096;
/// Kinds of salt and iterations that the broker imitates for unknown SCRAM users: each tool that creates users has one. It does not
/// imitate further ones.
pub const SCRAM_SHAPES_MAX: usize = 32;
/// Milliseconds for which a Metadata request waits for the first leader of a new partition: a few elections. Then it gets
/// LEADER_NOT_AVAILABLE.
pub const FIRST_LEADER_MS_MAX: u64 = 2_000;
/// Bytes of the first part of a log's folder name. A file name has at most 255 bytes, and the log's number follows.
pub const GROUP_LABEL_BYTES_MAX: usize = 200;
/// Bytes of all ACLs of a cluster: some 100,000. A request that would add more gets POLICY_VIOLATION.
pub const ACLS_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Bytes of all SCRAM credentials: some 20,000. A request that would add more gets POLICY_VIOLATION.
pub const USERS_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes of all delegation tokens: some 20,000. One user may ask for a tenth of them. A further token gets POLICY_VIOLATION.
pub const TOKENS_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes of all quotas: some 30,000. A request that would add more gets POLICY_VIOLATION.
pub const QUOTAS_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Bytes of a name in an ACL, a credential, a token or a quota. A longer one is refused as invalid.
pub const ACCESS_NAME_BYTES_MAX: usize = 1024;
/// ACLs that the filters of one DeleteAcls request may visit. A filter without a resource name visits all. More get
/// INVALID_REQUEST.
pub const ACL_VISITS_MAX: usize = 2_000_000;
/// Changes of ACLs, users, tokens and quotas whose requests the controller remembers, so that it applies a repeated request once.
/// It forgets the oldest first.
pub const ACCESS_REQUESTS_REMEMBERED: usize = 4096;
/// Bytes of the authorizer's decisions that a broker keeps for all its connections. At the limit, it forgets all and decides
/// again.
pub const DECISIONS_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Events for the audit log in one round, and as many again for changes. The audit log says how many further ones it has lost. The
/// broker refuses a change that it can't write there.
pub const AUDIT_EVENTS_MAX: usize = 50_000;
/// Denials of one user that the audit log takes in ten seconds, and ten times as many allowed reads and writes. It counts further
/// ones. So a client without rights can't make the log roll its files away.
pub const AUDIT_DENIALS_MAX: u32 = 1_000;
/// Bytes of a request whose denial lists each of its items. The broker closes the connection of a larger request that lacks an ACL on
/// the cluster.
pub const DENIED_REQUEST_BYTES_MAX: usize = 1024 * 1024;
/// Denied partitions in a Fetch response that keeps its session. With more, the session ends, so that a client without rights takes no
/// room from others.
pub const DENIED_SESSION_PARTITIONS_MAX: usize = 1_000;
/// Users and client ids whose use of a quota a broker measures at once. Further ones share one quota.
pub const QUOTA_METERS_MAX: usize = 100_000;
