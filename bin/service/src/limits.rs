//! The limits that the SQL server and the Connect worker share.

use std::time::Duration;

/// Open HTTP connections. The server closes further ones.
pub const SERVER_CONNECTIONS_MAX: usize = 512;
/// Open requests on one HTTP/2 connection.
pub const SERVER_CONNECTION_REQUESTS_MAX: u32 = 128;
/// Bytes of a request's line and headers.
pub const SERVER_HEAD_BYTES_MAX: u32 = 16 * 1024;
/// Time for the TLS handshake, and for the headers of a request.
pub const SERVER_HEAD_MAX: Duration = Duration::from_secs(30);
/// A connection without a request closes after one to two times this time.
pub const SERVER_IDLE_MAX: Duration = Duration::from_secs(300);
/// Logins that the server checks at once. Further ones wait.
pub const SERVER_LOGINS_MAX: usize = 4;
/// Time for which a request waits for a free handler, or for an active server. Then it gets status 503.
pub const SERVER_WAIT_MAX: Duration = Duration::from_secs(60);
/// Time for which the server accepts a password without asking the brokers again.
pub const SERVER_LOGIN_AGE_MAX: Duration = Duration::from_secs(10);
/// Logins that the server remembers.
pub const SERVER_USERS_MAX: usize = 64;
/// Unused Kafka clients that the server keeps for each user.
pub const SERVER_IDLE_CLIENTS_MAX: usize = 2;
/// A connection closes when its reader takes nothing for so long.
pub const SERVER_STALL_MAX: Duration = Duration::from_secs(60);
