//! The limits of the HTTP server. The comment on each limit says what a client gets if it exceeds that limit.

use std::time::Duration;

/// Open connections of the console. The server closes further ones.
pub const CONNECTIONS_MAX: usize = 256;
/// Bytes of a request's head: 431.
pub const HEAD_BYTES_MAX: usize = 16 * 1024;
/// Time for the TLS handshake, and for the head of a request. The server closes the connection.
pub const HEAD_MAX: Duration = Duration::from_secs(5);
/// Bytes of a request's body: 413.
pub const BODY_BYTES_MAX: usize = 1024 * 1024;
/// Values in one JSON text of a body: 400.
pub const JSON_VALUES_MAX: usize = 8192;
/// Bytes of all large bodies in memory. A further request waits up to [`BODY_MAX`]: 408.
pub const BODIES_BYTES_MAX: usize = 16 * BODY_BYTES_MAX;
/// Bytes of a body that takes no part of [`BODIES_BYTES_MAX`], so that slow uploads delay no small request.
pub const SMALL_BODY_BYTES_MAX: usize = 64 * 1024;
/// Time for the body of a request: 408.
pub const BODY_MAX: Duration = Duration::from_secs(10);
/// Time in which a client reads nothing of its answer. The server closes the connection.
pub const STALL_MAX: Duration = Duration::from_secs(30);
/// Age of a connection after which the server closes it behind the current answer.
pub const REUSE_MAX: Duration = Duration::from_secs(60);
/// Handlers that run at the same time. A further request waits up to [`QUEUE_MAX`]: 503.
pub const HANDLERS_MAX: usize = 16;
/// Files that the server compresses or reads at the same time. A further request waits up to [`QUEUE_MAX`]: 503.
pub const FILES_MAX: usize = 2;
/// Time that a request waits for a thread.
pub const QUEUE_MAX: Duration = Duration::from_secs(5);
/// Streams at the same time. Each has a thread of its own: 503.
pub const STREAMS_MAX: usize = 32;
/// Duration of a stream. The server ends it.
pub const STREAM_MAX: Duration = Duration::from_secs(3600);
/// Bytes of one piece of a stream.
pub const PIECE_BYTES_MAX: usize = 64 * 1024;
/// Pieces of a stream that wait for the reader. The handler waits with further ones.
pub const PIECES_MAX: usize = 16;
/// Bytes of the stack of a handler's thread.
pub const STACK_BYTES: usize = 8 * 1024 * 1024;
/// Time that the server waits for the broker's loop.
pub const LOOK_MAX: Duration = Duration::from_secs(2);
/// Time that a handler waits for another broker.
pub const BROKER_MAX: Duration = Duration::from_secs(1);
/// Threads that answer the questions of other brokers. A further question waits up to [`QUEUE_MAX`].
pub const ANSWERERS_MAX: usize = 8;
/// Bytes of one broker's answer to such a question. A larger one becomes an error.
pub const ANSWER_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Sets of idle connections to the brokers, each of one caller. The gateway closes the oldest.
pub const IDLE_CALLERS_MAX: usize = 16;
/// Time after which the gateway closes such a set.
pub const IDLE_MAX: Duration = Duration::from_secs(15);
/// Passwords that the console checks at the same time, and one for each address. A further login waits up to [`QUEUE_MAX`]: 503.
pub const LOGINS_MAX: usize = 2;
/// Bytes of a name or a password: 401.
pub const CREDENTIAL_BYTES_MAX: usize = 1024;
/// Bytes of the body of a login: 413. Strangers take no part of [`BODIES_BYTES_MAX`].
pub const LOGIN_BYTES_MAX: usize = 16 * 1024;
/// Duration of a session: 401.
pub const SESSION_MAX: Duration = Duration::from_secs(12 * 3600);
