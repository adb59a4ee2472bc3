//! The session and the source without a server. The simulation and `tests/lanes/connect_source.py` test copy and stream.

mod script;
mod session;
mod source;
mod types;
