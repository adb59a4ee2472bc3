//! What the harness needs from the models of the source database and of the targets.
//!
//! The source has one table, `public.items (id integer primary key, n bigint not null, note text)`. Each insert and update gives
//! `n` a positive value that is greater than all before. With `topic.prefix=shop`, the changes go to [`TOPIC`], as Debezium's
//! envelopes in JSON.

use ottla_base::random::Random;
use ottla_connect_runtime::HttpResponse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub const TOPIC: &str = "shop.public.items";

/// Names a connection. No two have the same.
pub type LinkId = u64;
/// The `n` of each `id`.
pub type Rows = BTreeMap<i32, i64>;

/// A server. The harness delays and cuts the bytes of its connections, breaks them, and loses answers.
pub trait Server {
    /// The settings of its connector, with `connector.class`, but without name, topics, converters and `errors.*`.
    /// All connections of that connector reach this server, whatever their address.
    fn settings(&self) -> Vec<(&'static str, String)>;

    /// The time has moved on. Comes before each other call.
    fn tick(&mut self, _now: Duration) {}

    /// A client has connected.
    fn accept(&mut self, _link: LinkId) {}

    /// The bytes of one whole write of a client have arrived.
    fn receive(&mut self, _link: LinkId, _bytes: &[u8]) {}

    /// Takes the bytes for a client, which may be none. `None` if the server has closed the connection.
    fn send(&mut self, _link: LinkId) -> Option<Vec<u8>> {
        None
    }

    /// The connection has ended. The server may have closed it before.
    fn close(&mut self, _link: LinkId) {}

    /// Answers an HTTP call. The path has its query.
    fn http(&mut self, _method: &str, _path: &str, _body: &[u8]) -> HttpResponse {
        HttpResponse { status: 404, body: Vec::new() }
    }

    /// A fault that the connector must survive, and that ends by itself: a crash, a slot that falls back, a failover without loss,
    /// some answers 429. Returns its name for the trace.
    fn disturb(&mut self, random: &mut Random) -> &'static str;

    /// The committed rows.
    fn rows(&self) -> Rows;
}

/// A committed change. A changed key is a delete and an insert.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Change {
    pub id: i32,
    /// `None` for a delete.
    pub n: Option<i64>,
}

/// The source database. It begins without rows.
pub trait Database: Server {
    /// The application takes a step: it begins a transaction, changes a few of about 12 rows, commits, or rolls back.
    fn work(&mut self, random: &mut Random);

    /// Commits all open transactions, and then writes some log for a table that is not published.
    fn settle(&mut self);

    /// All changes in the order of their commits, without those that a failover has lost.
    fn changes(&self) -> Vec<Change>;

    /// A fault after which the connector may fail: the slot vanishes, is created again or is lost, or a failover loses commits.
    fn make_gap(&mut self, random: &mut Random) -> &'static str;

    /// Whether the slot is confirmed up to the end of the log at the last [`Database::settle`].
    fn is_confirmed(&self) -> bool;
}

/// The target of a sink.
pub trait Target: Server {
    /// From now on, a row with one of these ids is a bad record. Its delete may be one, too.
    fn refuse(&mut self, ids: BTreeSet<i32>);

    /// The `n` of each write that has taken effect, in order, without deletes.
    fn effects(&self) -> Vec<i64>;
}
