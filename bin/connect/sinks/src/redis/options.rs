//! [`Options`]: the settings of the Redis sink.

use crate::known_topics;
use crate::unchanged::Unchanged;
use crate::url::Url;
use ottla_connect_data::Settings;
use ottla_connect_runtime::{Tls, Verify};
use std::time::Duration;

pub(super) const URI: &str = "redis.uri";
pub(super) const KEY: &str = "redis.key";

/// What the sink stores.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Stream,
    Hash,
    String,
}

impl Kind {
    /// The reply to `TYPE`.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Stream => "stream",
            Kind::Hash => "hash",
            Kind::String => "string",
        }
    }
}

pub(super) struct Login {
    pub host: String,
    pub port: u16,
    pub database: u32,
    pub user: Option<String>,
    pub password: Option<String>,
    pub tls: Option<Tls>,
    pub patience: Duration,
}

pub(super) struct Options {
    pub login: Login,
    pub kind: Kind,
    /// May have `${topic}`.
    pub keyspace: String,
    pub separator: String,
    pub ttl_seconds: Option<i64>,
    pub unchanged: Unchanged,
    pub topics: Vec<String>,
}

impl Options {
    pub fn read(settings: &mut Settings) -> Options {
        // Later releases of the original have renamed two settings.
        for (old, new) in [("redis.command", "redis.type"), (KEY, "redis.keyspace")] {
            if settings.has(old) && settings.has(new) {
                settings.problem(new, format!("This is another name of {old}. Remove one of them."));
            }
        }
        let by_command = settings.choice("redis.command", &[("XADD", Kind::Stream), ("HSET", Kind::Hash), ("SET", Kind::String)]);
        let by_type = settings.choice("redis.type", &[("STREAM", Kind::Stream), ("HASH", Kind::Hash), ("STRING", Kind::String)]);
        let kind = if settings.has("redis.type") { by_type } else { by_command };
        let keyspace =
            settings.raw(KEY).or(settings.raw("redis.keyspace")).map_or("${topic}".into(), |key| key.trim().to_owned());
        if keyspace.is_empty() && kind == Kind::Stream {
            settings.problem(KEY, "A stream needs a key. Set it to a name, or to ${topic}.");
        }
        settings.only("redis.cluster", "false");
        settings.only("redis.charset", "UTF-8");
        if settings.integer("redis.wait.replicas", 0, 0..=i32::MAX.into()) > 0 {
            let remedy =
                "The sink does not wait for replicas. Remove it: after a failover, the sink writes again what Redis has lost.";
            settings.problem("redis.wait.replicas", remedy);
        }
        settings.java_only(&["redis.pool", "redis.multiexec", "redis.wait.timeout"]);
        Options {
            login: Login::read(settings),
            kind,
            keyspace,
            separator: settings.raw("redis.separator").unwrap_or_else(|| ":".into()),
            ttl_seconds: Some(settings.integer("redis.key.ttl", -1, -1..=i32::MAX.into())).filter(|&seconds| seconds > 0),
            unchanged: Unchanged::read(settings),
            topics: known_topics(settings),
        }
    }
}

impl Login {
    fn read(settings: &mut Settings) -> Login {
        let (host, port) = (settings.text("redis.host", "localhost"), settings.integer("redis.port", 6379, 1..=65535) as u16);
        let url = read_uri(settings).unwrap_or(Url { host, port: Some(port), ..Url::default() });
        // In Java's client, a login without a colon is the password.
        let (user, password) = if url.password.is_some() { (url.user, url.password) } else { (None, url.user) };
        let tls = Tls {
            verify: if settings.boolean("redis.insecure", false) { Verify::Nothing } else { Verify::Full },
            ca_file: settings.optional("redis.cacert"),
            ca_password: None,
            certificate_file: settings.optional("redis.key.cert"),
            key_file: settings.optional("redis.key.file"),
            key_password: settings.password("redis.key.password"),
        };
        Login {
            host: url.host,
            port: url.port.unwrap_or(6379),
            database: url.path.parse().unwrap_or(0),
            user: settings.optional("redis.username").or(user),
            password: settings.password("redis.password").or(password),
            tls: (settings.boolean("redis.tls", false) || url.scheme == "rediss").then_some(tls),
            patience: Duration::from_secs(settings.integer("redis.timeout", 60, 1..=3600).unsigned_abs()),
        }
    }
}

fn read_uri(settings: &mut Settings) -> Option<Url> {
    let url = Url::parse(&settings.optional(URI)?, &["redis", "rediss"]);
    let url = url.filter(|url| url.parameters.is_empty() && (url.path.is_empty() || url.path.parse::<u32>().is_ok()));
    if url.is_none() {
        settings
            .problem(URI, "Set it to redis://HOST:PORT/NUMBER, or to rediss://… for TLS. Put a password into redis.password.");
    }
    url
}
