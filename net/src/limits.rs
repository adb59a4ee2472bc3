//! The limits of the network layer, each with its unit, its reason, and what happens at the limit. The limits of requests and of
//! messages between brokers are in [`ottla_core::limits`].

/// Open client connections of a broker, whatever `max.connections` says. About half of the 20,000 file handles a broker plans with. What
/// happens at the bound: [`crate::ClientLimits::connections_max`].
pub const CONNECTIONS_MAX: usize = 10_000;
/// Bytes of requests of closed connections that the node has not taken from its inbox. At the bound, or with [`CONNECTIONS_MAX`] such
/// connections, new connections wait until the node has caught up.
pub const CLOSED_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Milliseconds for the arrival of a frame, and for the first frame of a connection; `connections.max.idle.ms` if that is shorter. Then the
/// broker closes the connection, so that a dripping or half-open one does not hold its memory.
pub const FRAME_MS_MAX: u64 = 60_000;
/// Milliseconds for the TLS handshake of a client. Then the broker closes the connection.
pub const TLS_HANDSHAKE_MS_MAX: u64 = 10_000;
/// TLS connections of one network thread that have not finished their handshake, or their SASL login after it. TLS holds at most 64 KiB
/// of each client's bytes. More: the oldest is closed.
pub const TLS_HANDSHAKES_MAX: usize = 1024;
/// Bytes that a TLS connection reads from its socket at once, and encrypts for one write. A silent connection keeps no such buffer.
pub const TLS_CHUNK_BYTES: usize = 256 * 1024;
/// Network threads of a broker, whatever `num.network.threads` says and however many cores there are.
pub const NETWORK_THREADS_MAX: usize = 64;
/// Milliseconds for one write to a client. Then the broker closes the connection: the client does not read its replies.
pub const WRITE_MS_MAX: u64 = 60_000;
/// Bytes of requests of one connection that may be in the core before the shell stops reading from it; one frame may exceed it.
pub const REQUEST_BYTES_IN_FLIGHT_MAX: usize = 16 * 1024 * 1024;
/// Bytes of the replies of one connection: those that its client has not read, and the maximum of those to open requests. A request that
/// could exceed the bound waits until the earlier replies are written. A single request always passes.
pub const ANSWER_BYTES_IN_FLIGHT_MAX: usize = 64 * 1024 * 1024;
/// Bytes that a connection may hold for its first SASL login while it waits: enough for PLAIN and SCRAM. It takes more from the pool.
pub const LOGIN_BYTES_OWN: usize = 1024;
/// Bytes of that pool, for all connections. The broker closes a connection that waits with more than the pool has left.
pub const LOGIN_POOL_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Lines about failed logins that the audit log gets in a minute, so that strangers can't push other lines out of its files. One more
/// line counts the rest.
pub const AUDITED_FAILURES_MAX: u64 = 100;
/// Milliseconds between two looks of a login that waits for the broker's credentials or for an OAuth key.
pub const LOGIN_RETRY_MS_MAX: u64 = 500;
/// Milliseconds for which a new connection waits because of a quota of new connections, as in Kafka. If its address is still above
/// its quota then, the broker closes it.
pub const ARRIVAL_DELAY_MS_MAX: u64 = 1_000;
/// New connections that wait because of the quota of their address; each takes a file handle. The broker closes further ones at once.
pub const ARRIVALS_DELAYED_MAX: usize = 64;
/// Addresses whose recent connections the broker remembers for their quota. Beyond that, it forgets the least busy one.
pub const ARRIVAL_ADDRESSES_MAX: usize = 10_000;
/// Milliseconds that a graceful stop waits for the last fsyncs. After that, the broker exits with an error.
pub const STOP_SYNC_MS_MAX: u64 = 20_000;
/// Bytes read from a socket at once. An active connection keeps a buffer of this size; after a second or two of silence it has none.
pub const READ_BYTES: usize = 64 * 1024;
/// Bytes a frame buffer starts with, whatever size the frame claims: it grows as bytes arrive.
pub const FRAME_BYTES_FIRST: usize = 256 * 1024;
/// Bytes of replies gathered into one vectored write. A small rest of a reply may follow them.
pub const WRITE_BYTES: usize = 1024 * 1024;
/// Slices of one vectored write, Linux's `IOV_MAX`.
pub const WRITE_SLICES: usize = 1024;
/// CPU-heavy jobs that run at once: recompression of batches, and searches by timestamp. Each takes a core of the machine, and memory for one
/// or two batches of [`ottla_core::limits::DECOMPRESSED_BYTES_MAX`]. Further jobs wait. A connection has at most one request that waits for
/// recompression, and one search per ListOffsets look-up.
pub const WORK_AT_ONCE_MAX: usize = 2;
/// Inputs taken in one round before outputs are handed out; under load a round is a batch.
pub const ROUND_INPUTS_MAX: usize = 1024;
/// Bytes of frames waiting for one peer and class. Beyond that, the outbox drops frames, and the core receives `PeerDown`, so that raft
/// probes again.
pub const PEER_OUTBOX_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Bytes of frames of one peer connection that the core has not taken yet; at the bound the shell stops reading from it.
pub const PEER_UNREAD_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Bytes of a hello between brokers. Larger: the connection is closed.
pub const HELLO_BYTES_MAX: usize = 4096;
/// Connections to the brokers' port that have not sent the hello of a broker yet: so many from the addresses of brokers, and
/// so many from all others. More: the oldest of that kind is closed.
pub const STRANGERS_MAX: usize = 64;
/// Connections that have sent the hello of a broker, for each broker and class, and not yet the proof that it is new. More: the oldest is closed.
pub const HANDSHAKES_PER_PEER_MAX: usize = 8;
/// Connections on which the consoles of other brokers ask questions. More: the oldest is closed, and its console connects again.
pub const QUESTIONERS_MAX: usize = 128;
/// Bytes of such a question, and of the message that names a console's user: four times the head of an HTTP request. Larger: the
/// connection is closed.
pub const QUESTION_BYTES_MAX: usize = 64 * 1024;
/// Milliseconds for connecting to a peer and authenticating.
pub const HELLO_MS_MAX: u64 = 3_000;
/// Milliseconds between heartbeats on a peer connection.
pub const PEER_PING_MS: u64 = 500;
/// Milliseconds without a heartbeat after which a broker reconnects to a peer.
pub const PEER_SILENCE_MS_MAX: u64 = 3_000;
/// Milliseconds before the first try to reach a lost peer again; doubles up to [`PEER_RETRY_MS_MAX`].
pub const PEER_RETRY_MS_MIN: u64 = 50;
/// Milliseconds between tries at most.
pub const PEER_RETRY_MS_MAX: u64 = 1_000;
/// Events of one sort, such as elections, that a broker lists on the timeline in one second. It only counts further ones.
pub const EVENT_ROWS_MAX: u32 = 32;
/// Different schema ids in the batches of one Produce request, counted for each batch. The leader refuses the batches with further
/// ones. A request for thousands of partitions, with a few ids each, fits.
pub const SCHEMA_IDS_PER_REQUEST_MAX: usize = 16_384;
