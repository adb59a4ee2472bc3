//! Tells systemd that the broker has started, for a unit with `Type=notify`.
//!
//! The broker has started when it has recovered its logs and accepts connections. It does not wait for a controller: otherwise
//! `systemctl start` would hang on the first machine of a cluster.
//!
//! Source: sd_notify(3). The broker notifies systemd with one datagram to the Unix socket in the environment variable
//! `NOTIFY_SOCKET`.

use slog::{Logger, warn};
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// How long the broker waits if the socket's queue is full.
const SEND_MAX: Duration = Duration::from_secs(1);

/// Sends the message, if systemd has asked for it. A failure is only a warning: systemd decides what follows.
pub fn notify_ready(log: &Logger) {
    let Some(place) = std::env::var_os("NOTIFY_SOCKET").filter(|place| !place.is_empty()) else { return };
    if let Err(error) = send(&place, "READY=1\n") {
        warn!(log, "the broker can't tell systemd that it has started: NOTIFY_SOCKET={}: {error}", place.display());
    }
}

/// `place` is a path, or `@` and an abstract name.
fn send(place: &OsStr, message: &str) -> io::Result<()> {
    let address = match place.as_bytes().strip_prefix(b"@") {
        Some(name) => crate::platform::abstract_address(name)?,
        None => SocketAddr::from_pathname(place)?,
    };
    let socket = UnixDatagram::unbound()?;
    socket.set_write_timeout(Some(SEND_MAX))?;
    socket.send_to_addr(message.as_bytes(), &address).map(drop)
}
