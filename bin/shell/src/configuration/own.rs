//! [`OwnSetting`]: settings that Kafka does not have.

/// A setting of Ottla.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OwnSetting {
    /// Its name.
    pub name: &'static str,
    /// The default; `None` if it depends on other settings.
    pub default: Option<&'static str>,
    /// Its effect, for `ottla config explain`.
    pub doc: &'static str,
    /// Tools hide its value.
    pub is_sensitive: bool,
}

/// The cluster's id, `CLUSTER_ID` of container images.
pub const CLUSTER_ID: &str = "cluster.id";
/// Address of `/metrics` and `/health`: `host:port`, or `off`.
pub const METRICS_LISTENER: &str = "ottla.metrics.listener";
/// A file with the names and passwords of that listener's users.
pub const HTTP_USERS_FILE: &str = "ottla.http.users.file";
/// Whether the HTTP listeners have TLS.
pub const HTTP_TLS: &str = "ottla.http.tls.enable";
/// Address of the console and its API: `host:port`, or `off`.
pub const CONSOLE_LISTENER: &str = "ottla.console.listener";
/// Address of the schema registry: `host:port`, or `off`.
pub const REGISTRY_LISTENER: &str = "ottla.registry.listener";
/// The rights of a visitor of the console in a cluster without logins: `read` or `write`.
pub const CONSOLE_ANONYMOUS: &str = "ottla.console.anonymous";
/// Further host names under which browsers reach the console.
pub const CONSOLE_HOSTS: &str = "ottla.console.hosts";
/// A folder from which the console serves its page.
pub const CONSOLE_ASSETS: &str = "ottla.console.assets";
/// The SQL server behind the console's SQL page.
pub const CONSOLE_SQL_URL: &str = "ottla.console.sql.url";
/// The Connect worker behind the console's page of connectors.
pub const CONSOLE_CONNECT_URL: &str = "ottla.console.connect.url";

/// Free bytes on the volume of `log.dirs`. With less, the broker refuses new records with KAFKA_STORAGE_ERROR, so that deletions, metadata and
/// elections still have space.
pub const DISK_RESERVE: &str = "ottla.disk.reserve.bytes";

/// The largest size of the journal of each data folder.
pub const JOURNAL_BYTES: &str = "ottla.journal.bytes";

/// Whether each data folder has a thread for its writes.
pub const DISK_THREADS: &str = "ottla.disk.threads.enable";

/// The number of threads among which a broker divides its partitions.
pub const SHARDS: &str = "ottla.shards";

/// How long a follower waits for its leader.
pub const ELECTION_TIMEOUT: &str = "ottla.election.timeout.ms";
/// Whether lost replicas go on without a majority.
pub const REBUILD: &str = "ottla.rebuild.lost.site";

/// The pace of the scrubber.
pub const SCRUB_RATE: &str = "ottla.scrub.bytes.per.second";
/// The scrubber's rest between two passes.
pub const SCRUB_PAUSE: &str = "ottla.scrub.pause.ms";

/// The secret with which the brokers of a cluster authenticate each other.
pub const SECRET: &str = "ottla.cluster.secret";
/// A file with that secret.
pub const SECRET_FILE: &str = "ottla.cluster.secret.file";

/// Whether brokers from any machine may join a cluster that has no secret and no logins between its nodes.
pub const OPEN: &str = "ottla.cluster.open";

/// The claim of an OAuth token that lists the user's groups.
pub const OAUTH_GROUPS_CLAIM: &str = "ottla.oauth.groups.claim";

/// Format of the broker's log: `human` or `json`.
pub const LOG_FORMAT: &str = "ottla.log.format";
/// Lowest level that the broker logs: `error`, `warn`, `info` or `debug`.
pub const LOG_LEVEL: &str = "ottla.log.level";

/// Whether dead replicas lose their votes.
pub const SHRINK: &str = "ottla.isr.shrink.enable";
/// The mode of the balancer: `auto`, `off`, `suggest` or `on`.
pub const BALANCER: &str = "ottla.balancer";
/// The throttle of the balancer's moves.
pub const BALANCER_RATE: &str = "ottla.balancer.bytes.per.second";

/// The principals that may do everything. Kafka's authorizer has this setting, but not Kafka's table of broker settings.
pub const SUPER_USERS: &str = "super.users";
/// Whether a resource without any ACL is open to all clients. Also a setting of Kafka's authorizer.
pub const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";
/// The SCRAM users with which a cluster begins.
pub const FIRST_USERS: &str = "ottla.scram.first.users";
/// The place of tiered storage.
pub const REMOTE_STORAGE: &str = "ottla.remote.storage";
/// The file of the audit log.
pub const AUDIT_FILE: &str = "ottla.audit.log.file";

/// All settings of Ottla.
pub const OWN_SETTINGS: [OwnSetting; 46] = [
    setting(
        CLUSTER_ID,
        None,
        "Id of the cluster. Set the same id on all brokers, or none: then it follows from controller.quorum.voters.",
    ),
    setting(METRICS_LISTENER, Some("127.0.0.1:9404"), "Address of /metrics and /health: host:port, or off."),
    setting(HTTP_USERS_FILE, None, "File with lines NAME=PASSWORD. If it is set, /metrics needs one of these logins."),
    setting(
        HTTP_TLS,
        Some("false"),
        "Serves the HTTP pages with TLS. The listener uses the settings listener.name.http.ssl.*, or else ssl.*.",
    ),
    setting(CONSOLE_LISTENER, Some("127.0.0.1:8080"), "Address of the console and its API: host:port, or off."),
    setting(
        CONSOLE_ANONYMOUS,
        None,
        "Opens the console and the schema registry without a login, if a listener for clients needs none: read or write. Without \
         it, they must then be on loopback.",
    ),
    setting(
        CONSOLE_HOSTS,
        None,
        "Further host names under which browsers reach the console, with commas between them. IP addresses, localhost and the \
         advertised hosts always work.",
    ),
    setting(CONSOLE_ASSETS, None, "Folder from which the console serves its page, instead of the files in the program."),
    setting(CONSOLE_SQL_URL, None, "Address of the SQL server for the console's SQL page, such as http://127.0.0.1:8088."),
    setting(CONSOLE_CONNECT_URL, None, "Address of a Connect worker for the console, such as http://127.0.0.1:8083."),
    setting(REGISTRY_LISTENER, Some("127.0.0.1:8081"), "Address of the schema registry: host:port, or off."),
    setting(
        DISK_RESERVE,
        Some("67108864"),
        "Free bytes on the volume of log.dirs. With less, the broker refuses new records, so that metadata and elections have space.",
    ),
    setting(
        ELECTION_TIMEOUT,
        Some("900"),
        "How long a follower waits for a silent leader before it may begin an election, from 900 to 4000. Raise it for distant racks.",
    ),
    setting(
        REBUILD,
        Some("false"),
        "Set it on the new, empty nodes of a destroyed site that had half of the controllers or replicas. Each log then goes on with its longest \
         remaining replica, which can lose records. Remove it afterwards.",
    ),
    setting(
        SHARDS,
        None,
        "Threads among which the broker divides its partitions, from 1 to 16. The default is half of the cores that it may use, at \
         most 8.",
    ),
    setting(
        DISK_THREADS,
        None,
        "Gives each data folder a thread for its writes, so that a stalled disk does not block the broker. The default is true with \
         more than two cores or several data folders.",
    ),
    setting(
        JOURNAL_BYTES,
        Some("268435456"),
        "Largest size of the journal of each data folder, from 64 KiB to 1 GiB. With 0, each partition fsyncs its own file.",
    ),
    setting(
        SCRUB_RATE,
        Some("4194304"),
        "Rate at which the scrubber reads all files to find damage. With 0, it runs only for `ottla damage scrub`.",
    ),
    setting(
        SCRUB_PAUSE,
        Some("86400000"),
        "Time between two passes of the scrubber, 1000 or more. Damage begins a pass at once.",
    ),
    OwnSetting {
        is_sensitive: true,
        ..setting(
            SECRET,
            None,
            "Secret with which the brokers authenticate each other, 16 characters or more. Set the same secret on all brokers. Without one, \
             brokers use their SASL logins or certificates, or else check each other's addresses.",
        )
    },
    setting(SECRET_FILE, None, "File with the secret, instead of ottla.cluster.secret."),
    setting(
        OPEN,
        None,
        "Lets brokers without a controller listener join from any machine, if the nodes have no secret and do not log in to each other. \
         The default is true on such brokers and on nodes that are only controllers, and false on others.",
    ),
    setting(
        SHRINK,
        Some("true"),
        "Lets a partition go on with as few replicas as min.insync.replicas allows, as in Kafka. With false, it always needs a \
         majority of its replicas. Set the same value on all brokers.",
    ),
    setting(
        BALANCER,
        Some("auto"),
        "The balancer evens out traffic, disks and leaders: off, suggest (it only logs its moves), on, or auto. That means on, unless the \
         cluster began with release 0.2 or earlier. Set the same value on all nodes.",
    ),
    setting(
        BALANCER_RATE,
        Some("50000000"),
        "Bytes per second that a broker sends or receives for new replicas while the balancer is on, unless a throttle is set.",
    ),
    setting(
        SUPER_USERS,
        None,
        "Users that may do everything, with semicolons between them: User:admin;User:ops. Set the same value on all brokers.",
    ),
    setting(
        ALLOW_EVERYONE,
        Some("false"),
        "Lets every client use a resource that has no ACL at all. Set the same value on all brokers.",
    ),
    OwnSetting {
        is_sensitive: true,
        ..setting(
            FIRST_USERS,
            None,
            "SCRAM users that the cluster creates once, if it has never had one. `ottla security init` writes this line.",
        )
    },
    setting(
        AUDIT_FILE,
        None,
        "File for the audit log: one JSON line for each login, decision of the authorizer and change of ACLs, users or quotas.",
    ),
    setting(
        OAUTH_GROUPS_CLAIM,
        Some("groups"),
        "Claim of an OAuth token that lists the user's groups; ACLs and roles name them as Group:NAME. Dots lead into nested \
         claims. Empty: users have no groups.",
    ),
    setting(REMOTE_STORAGE, None, "Place of tiered storage: s3://bucket/prefix, or a folder that all brokers share."),
    setting("ottla.remote.s3.endpoint", None, "URL of the S3 server. The default is AWS_ENDPOINT_URL, or else Amazon's."),
    setting("ottla.remote.s3.region", None, "Region of the bucket. The default is AWS_REGION, or else us-east-1."),
    secret("ottla.remote.s3.access.key.id", "Access key for the bucket. The default is AWS_ACCESS_KEY_ID."),
    secret("ottla.remote.s3.secret.access.key", "Secret of that key. The default is AWS_SECRET_ACCESS_KEY."),
    secret("ottla.remote.s3.session.token", "Token of a temporary key. The default is AWS_SESSION_TOKEN."),
    setting("ottla.remote.s3.credentials.file", None, "File with the keys, in AWS's format. The broker follows its changes."),
    setting("ottla.remote.s3.profile", None, "Profile in that file. The default is AWS_PROFILE, or else default."),
    setting("ottla.remote.s3.instance.role", Some("false"), "Gets the keys from the role of this machine or container."),
    setting("ottla.remote.s3.checksum", Some("sha256"), "Checksum that each upload carries: sha256, crc64nvme or none."),
    setting("ottla.remote.s3.encryption", Some("none"), "Server-side encryption: none, AES256, aws:kms or aws:kms:dsse."),
    setting("ottla.remote.s3.kms.key.id", None, "KMS key for that encryption. The default is the one that AWS manages."),
    setting(
        "ottla.remote.s3.address.style",
        Some("path"),
        "With virtual, the bucket's name is in the host name, not in the path.",
    ),
    setting("ottla.remote.s3.bulk.delete", Some("true"), "With false, each deletion of an object is a request of its own."),
    setting(LOG_FORMAT, Some("human"), "Format of the broker's log: human or json."),
    setting(LOG_LEVEL, Some("info"), "Lowest level that the broker logs: error, warn, info or debug."),
];

const fn secret(name: &'static str, doc: &'static str) -> OwnSetting {
    OwnSetting { is_sensitive: true, ..setting(name, None, doc) }
}

const fn setting(name: &'static str, default: Option<&'static str>, doc: &'static str) -> OwnSetting {
    OwnSetting { name, default, doc, is_sensitive: false }
}

/// The setting of this name.
#[must_use]
pub fn own_setting(name: &str) -> Option<&'static OwnSetting> {
    OWN_SETTINGS.iter().find(|setting| setting.name == name)
}
