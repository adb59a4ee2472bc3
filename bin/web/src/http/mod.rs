//! The broker's HTTP server, with the code that checks a request, authenticates its user and routes it to a handler.
//!
//! A request to the web console takes these steps. The HTTP [`Server`] accepts it on the server's thread. [`Front`] checks the
//! request's origin and login, and finds its handler ([`Route`]). The handler runs on a thread pool, receives the request as a
//! [`Call`], and reaches the brokers as a Kafka client through the [`Gateway`]. It returns a response ([`Reply`]) or an error
//! ([`Refusal`]).
//!
//! The code in `http/` has nothing about topics or groups: the handlers for them are in `console/`, and the schema registry is in `registry/`. The HTTP server's limits are
//! in [`limits`].

mod assets;
mod body;
mod call;
mod caller;
mod connect_worker;
mod front;
mod gateway;
mod here;
mod incoming;
mod json;
pub mod limits;
mod origin;
mod pool;
mod refusal;
mod route;
mod server;
mod sessions;
mod sink;
mod sql_server;
mod stall;
mod tls;

pub use assets::Assets;
pub use body::Body;
pub use call::{Call, Reply};
pub use caller::Caller;
pub(crate) use connect_worker::ConnectWorker;
pub use front::{Front, protect};
pub use gateway::Gateway;
pub use here::{Fsyncs, Here};
pub use incoming::read_body;
pub use json::check_size as check_json_size;
pub use origin::{Hosts, check_site, without_port};
pub use pool::Pool;
pub use refusal::Refusal;
pub use route::Route;
pub use server::{Bounds, Server, Site};
pub use sessions::Sessions;
pub use sink::{Gone, Sink};
pub(crate) use sql_server::SqlServer;
pub use stall::Stall;
