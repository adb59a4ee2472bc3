//! The command `ottla sql`: the shell, scripts, and tests without a broker.

#![forbid(unsafe_code)]
