//! Delays clients in three cases: a new connection exceeds a connection rate quota, the broker throttles a connection, or a login
//! has failed.

use super::{ACCEPT_PAUSE_MS, Client, Clients};
use crate::arrivals::Arrival;
use crate::connection::Connection;
use crate::host::Host;
use core::future::poll_fn;
use core::net::SocketAddr;
use core::pin::pin;
use core::task::Poll;
use futures_util::future::select;
use ottla_core::ids::{ConnectionId, ListenerId};
use ottla_core::time::Instant;

/// Serves, delays or closes a connection that a listener has accepted. The listener accepts the next one after that.
pub(super) async fn admit<H: Host>(clients: &Clients, host: &H, id: ListenerId, stream: (H::Reader, H::Writer), from: String) {
    while clients.0.neighbours.census.is_behind() {
        host.sleep_until(host.now().monotonic.plus_ms(ACCEPT_PAUSE_MS)).await;
    }
    let (now, reception) = (host.now().monotonic, &clients.0.reception);
    let arrival = from.parse::<SocketAddr>().map_or(Arrival::Admitted, |from| reception.arrivals().of_address(from.ip(), now));
    if let Arrival::Admitted | Arrival::Delayed(_) = arrival {
        let turn = reception.arrivals().of_listener(id, now);
        if turn > now {
            host.sleep_until(turn).await;
        }
    } else {
        clients.0.counters.note(|counters| counters.refused_for_rate += 1);
        clients.complain(&from, "its address exceeds its connection_creation_rate");
    }
    match arrival {
        Arrival::Admitted => clients.adopt(host, id, stream, from, &[]),
        Arrival::Refused => {}
        Arrival::Delayed(until) | Arrival::Doomed(until) => {
            let (clients, own) = (clients.clone(), host.clone());
            host.spawn(async move {
                own.sleep_until(until).await;
                clients.0.reception.arrivals().has_waited();
                if arrival == Arrival::Delayed(until) {
                    clients.adopt(&own, id, stream, from, &[]);
                }
            });
        }
    }
}

impl Clients {
    /// Takes no request from a connection until then. It still writes its replies.
    pub(super) fn pause(&self, connection: ConnectionId, until: Instant) {
        self.with(connection, |client| client.pause.set(client.pause.get().max(Some(until))));
    }

    /// Acts on the progress of a login, before the reading task waits. Returns the time at which the login goes on by itself.
    pub(super) fn follow_login(&self, client: &Client, connection: &mut Connection) -> Option<Instant> {
        let wake = connection.wait().unwrap_or_else(|fault| {
            self.0.counters.note(|counters| counters.sent_away += 1);
            self.complain(&client.from, fault.reason());
            None
        });
        if connection.has_writes() || connection.finished().is_some() {
            client.writer.ring();
        }
        if !connection.is_stranger() && !connection.is_inside_frame() {
            self.recognise(client);
            client.frame.set(None);
        }
        wake
    }
}

/// Lets the reading task sleep until then, or until the connection is closed. The client is neither idle nor late meanwhile.
pub(super) async fn sit_out<H: Host>(host: &H, client: &Client, until: Instant) {
    let gone = poll_fn(|cx| {
        client.reader.listen(cx);
        if client.gone.get() { Poll::Ready(()) } else { Poll::Pending }
    });
    client.is_busy.set(true);
    select(pin!(host.sleep_until(until)), gone).await;
    client.is_busy.set(false);
    let now = host.now().monotonic;
    client.heard.set(now);
    client.frame.set(client.frame.get().map(|_| (now, 0)));
}
