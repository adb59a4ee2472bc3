//! Finds what would keep the Redis sink from running, and changes nothing.

use super::checkpoint_key;
use super::connection::{Commands, Connection};
use super::options::{KEY, Kind, Options, URI};
use crate::document::{Cell, Content, Document};
use ottla_connect_runtime::{Findings, Io, Result};

pub(super) async fn check(io: &Io, options: &Options, findings: &mut Findings) -> Result<()> {
    let mut connection = Connection::open(io, &options.login).await?;
    // The sink can do without the right to INFO.
    let info = connection.try_send(&Commands::one("INFO", &[])).await?[0].text().unwrap_or_default();
    if info.contains("cluster_enabled:1") {
        findings.problem(URI, "Redis Cluster has no transactions across keys. Name a single server, or run Apache's workers.");
        return Ok(());
    }
    if info.contains("maxmemory_policy:allkeys") {
        let remedy = "Choose a volatile policy, and set redis.key.ttl.";
        findings.warn(URI, format!("Under its maxmemory-policy, Redis may evict the offsets, which stops the sink. {remedy}"));
    }
    let checkpoint = checkpoint_key(io);
    let mut keys = vec![checkpoint.clone()];
    for topic in &options.topics {
        match options.key(topic, b"1") {
            Ok(key) if !options.keyspace.is_empty() => keys.push(key),
            Ok(_) => {}
            Err(error) => findings.problem(KEY, format!("The {error}.")),
        }
    }
    connection.ask("WATCH", &[&checkpoint]).await?;
    connection.ask("GET", &[&checkpoint]).await?;
    // Redis checks the rights of a command when it queues it.
    connection.ask("MULTI", &[]).await?;
    let mut commands = Commands::one("SET", &[&checkpoint, b""]);
    let row = Content::Fields(Document(vec![("a".into(), Cell::Encoded(Vec::new())), ("b".into(), Cell::Null)]));
    for key in &keys {
        commands.add("TYPE", &[key]);
        options.add_commands(key, &row, &mut commands);
        if options.kind != Kind::Stream {
            options.add_commands(key, &Content::Deleted, &mut commands);
        }
    }
    commands.add("DISCARD", &[]);
    connection.send(&commands).await.map(drop)
}
