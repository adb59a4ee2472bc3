//! The limits of the SQL server. The limits of one statement belong to the language.

use ottla_service::limits::{
    SERVER_CONNECTION_REQUESTS_MAX, SERVER_CONNECTIONS_MAX, SERVER_HEAD_BYTES_MAX, SERVER_HEAD_MAX, SERVER_IDLE_CLIENTS_MAX,
    SERVER_IDLE_MAX, SERVER_LOGIN_AGE_MAX, SERVER_LOGINS_MAX, SERVER_STALL_MAX, SERVER_USERS_MAX, SERVER_WAIT_MAX,
};
use std::time::Duration;

/// Open HTTP connections. The server closes further ones.
pub const SQL_CONNECTIONS_MAX: usize = SERVER_CONNECTIONS_MAX;
/// Open requests on one HTTP/2 connection.
pub const SQL_CONNECTION_REQUESTS_MAX: u32 = SERVER_CONNECTION_REQUESTS_MAX;
/// Bytes of a request's line and headers.
pub const SQL_HEAD_BYTES_MAX: u32 = SERVER_HEAD_BYTES_MAX;
/// Time for the TLS handshake, and for the headers of a request.
pub const SQL_HEAD_MAX: Duration = SERVER_HEAD_MAX;
/// A connection without a request closes after one to two times this time.
pub const SQL_IDLE_MAX: Duration = SERVER_IDLE_MAX;
/// Bytes of a request's body, and of one row of `/inserts-stream`. More get status 413.
pub const SQL_BODY_BYTES_MAX: usize = 1024 * 1024;
/// Bytes of all large bodies that the server holds. Further requests wait.
pub const SQL_BODIES_BYTES_MAX: usize = 32 * SQL_BODY_BYTES_MAX;
/// Bytes of memory of a small request. Only such requests may use the last quarter of the memory that requests share.
pub const SQL_SMALL_REQUEST_BYTES_MAX: usize = 512 * 1024;
/// Bytes of memory of a medium request. Larger ones may use only five eighths of the memory that requests share.
pub const SQL_MEDIUM_REQUEST_BYTES_MAX: usize = 4 * 1024 * 1024;
/// A request that has lacked memory for so long gets status 429.
pub const SQL_MEMORY_WAIT_MAX: Duration = Duration::from_secs(2);
/// Statements in one request. The server runs none of a longer request.
pub const SQL_STATEMENTS_MAX: usize = 2000;
/// Bytes of the answers to one request's statements. The server then runs no further statement of it.
pub const SQL_ANSWER_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Requests with statements that run at once. Further ones wait.
pub const SQL_HANDLERS_MAX: usize = 32;
/// Logins that the server checks at once. Further ones wait.
pub const SQL_LOGINS_MAX: usize = SERVER_LOGINS_MAX;
/// Time for which a request waits for a free handler, or for an active server. Then it gets status 503.
pub const SQL_WAIT_MAX: Duration = SERVER_WAIT_MAX;
/// Time for which the server accepts a password without asking the brokers again.
pub const SQL_LOGIN_AGE_MAX: Duration = SERVER_LOGIN_AGE_MAX;
/// Logins that the server remembers.
pub const SQL_USERS_MAX: usize = SERVER_USERS_MAX;
/// Unused Kafka clients that the server keeps for each user.
pub const SQL_IDLE_CLIENTS_MAX: usize = SERVER_IDLE_CLIENTS_MAX;
/// Pull queries over tables that run at once. Further ones get status 429.
pub const SQL_PULLS_MAX: usize = 64;
/// Open requests to `/inserts-stream`. Further ones get status 429.
pub const SQL_INSERT_STREAMS_MAX: usize = 64;
/// Pieces of a streamed answer that wait for its reader. The query then waits, too.
pub const SQL_PIECES_MAX: usize = 64;
/// Bytes of such a piece. Each row begins a new one.
pub const SQL_PIECE_BYTES_MAX: usize = 16 * 1024;
/// A query ends when its reader takes nothing for so long.
pub const SQL_STALL_MAX: Duration = SERVER_STALL_MAX;
/// Streams, tables and types of one service id.
pub const SQL_DEFINITIONS_MAX: usize = 10_000;
/// Bytes of the name or the value of a query's property.
pub const SQL_PROPERTY_BYTES_MAX: usize = 256;
/// The longest `TIMEOUT` of `ASSERT`. In a request that has run for so long, `ASSERT` no longer waits.
pub const SQL_ASSERT_MAX: Duration = Duration::from_secs(60);
/// Characters of `ksql.service.id`. With the id of a query, it must fit into the name of a topic.
pub const SQL_SERVICE_ID_CHARS_MAX: usize = 64;
/// Bytes of the stack of a thread that plans or runs a query.
pub const SQL_STACK_BYTES: usize = 16 * 1024 * 1024;
/// Entries that one query may give to the processing log at once. The log counts those that it leaves out.
pub const SQL_LOG_BURST_MAX: u32 = 10_000;
/// Entries that the query may give in each second after that.
pub const SQL_LOG_RATE_MAX: u32 = 1_000;
/// Bytes of the entries that wait for the topic of the processing log.
pub const SQL_LOG_QUEUE_BYTES_MAX: usize = 4 * 1024 * 1024;
