//! Sinks to PostgreSQL, search engines and Redis, without I/O.
//!
//! | module | content |
//! |---|---|
//! | `postgres` | Debezium's `JdbcSinkConnector` |
//! | `search` | Confluent's `ElasticsearchSinkConnector`, also for OpenSearch |
//! | `redis` | Redis's `RedisSinkConnector` |
//! | `document`, `key` | a record as the last two store it |
//! | `unchanged` | the large values that a change event lacks |
//! | `url` | the addresses in settings |
//!
//! Each target keeps the connector's checkpoint, where no record can reach it. A sink writes only if it finds the expected one.

#![doc(hidden)]
#![forbid(unsafe_code)]

mod document;
mod key;
pub mod limits;
mod postgres;
mod redis;
mod search;
mod unchanged;
mod url;

use ottla_connect_data::{Chain, Settings};
use ottla_connect_runtime::{Build, Class, Error};

/// Writes rows to PostgreSQL.
pub const POSTGRES: Class = Class { name: "io.debezium.connector.jdbc.JdbcSinkConnector", build: Build::Sink(postgres::build) };
/// Writes documents to Elasticsearch or OpenSearch.
pub const SEARCH: Class =
    Class { name: "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector", build: Build::Sink(search::build) };
/// Writes strings, hashes or streams to Redis or Valkey.
pub const REDIS: Class = Class { name: "com.redis.kafka.connect.RedisSinkConnector", build: Build::Sink(redis::build) };

/// The bad records of a batch: the index of each, and the reason.
type BadRecords = Vec<(usize, String)>;

fn checkpoint_changed() -> Error {
    Error::Outage("the target has other offsets than expected, so the sink reads them again".into())
}

/// The topics that the sink's records will have, as far as the settings tell.
fn known_topics(settings: &mut Settings) -> Vec<String> {
    let chain = Chain::read(settings);
    settings.list("topics").iter().filter_map(|topic| chain.route(topic)).collect()
}

/// A name from a record, short and on one line.
fn quoted(name: &str) -> String {
    format!("{:?}", shortened(name))
}

fn shortened(text: &str) -> &str {
    &text[..text.floor_char_boundary(limits::QUOTED_BYTES_MAX)]
}
