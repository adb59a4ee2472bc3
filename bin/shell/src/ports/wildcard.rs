//! Binds an address as Java does: a listener on all interfaces takes IPv4 and IPv6.

use crate::configuration::Address;
use rustix::io::{FdFlags, fcntl_setfd};
use rustix::net::{AddressFamily, SocketType, sockopt};
use std::io;
use std::net::{Ipv6Addr, SocketAddr, TcpListener};

/// Connections that wait in the kernel until the broker accepts them.
const BACKLOG: i32 = 1024;

/// Listens at an address. A machine without IPv6 gets a listener for IPv4.
pub fn listen(address: &Address) -> io::Result<TcpListener> {
    let both = address.is_wildcard().then(|| listen_on_both(address.port).ok()).flatten();
    let listener = both.map_or_else(|| TcpListener::bind(address.to_bind()), Ok)?;
    rustix::net::listen(&listener, BACKLOG)?;
    Ok(listener)
}

fn listen_on_both(port: u16) -> io::Result<TcpListener> {
    let socket = rustix::net::socket(AddressFamily::INET6, SocketType::STREAM, None)?;
    fcntl_setfd(&socket, FdFlags::CLOEXEC)?;
    sockopt::set_ipv6_v6only(&socket, false)?;
    sockopt::set_socket_reuseaddr(&socket, true)?;
    rustix::net::bind(&socket, &SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)))?;
    Ok(socket.into())
}

/// A client's address as ACLs and quotas name it. A listener for both families reports 10.0.0.1 as `::ffff:10.0.0.1`.
pub fn canonical(from: SocketAddr) -> SocketAddr {
    SocketAddr::new(from.ip().to_canonical(), from.port())
}
