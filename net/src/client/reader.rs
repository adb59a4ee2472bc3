//! Reads requests from a client connection, and passes them to the broker's main loop in the order of arrival.

use super::admission::sit_out;
use super::{Client, Clients, EVICTED};
use crate::host::{Host, Reader, within};
use crate::limits::TLS_HANDSHAKE_MS_MAX;
use crate::schema_check::SchemaCheck;
use core::future::poll_fn;
use core::pin::pin;
use core::task::Poll;
use futures_util::future::{Either, select};
use ottla_core::api::{ClientRequest, RecodePlan, ToValidate};
use ottla_core::ids::RequestNumber;
use ottla_core::input::Input;
use ottla_core::time::Instant;
use std::io;
use std::rc::Rc;

/// The next step of the reading task.
enum Next {
    /// The connection is closed.
    Gone,
    /// The client has not logged in, and a newer TLS connection has taken its place.
    Ousted,
    /// This many bytes arrived.
    Read(io::Result<usize>),
    /// The host must recompress or check a request first.
    Heavy(Heavy),
    /// The client must wait until then.
    Pause(Instant),
}

/// A request whose batches need another compression, or a check of their schema ids, before the node sees it.
pub(super) struct Heavy {
    number: RequestNumber,
    request: Box<ClientRequest>,
    plan: Option<RecodePlan>,
    to_validate: Vec<ToValidate>,
}

pub(super) async fn read<H: Host>(clients: Clients, host: H, mut reader: impl Reader, client: Rc<Client>) {
    if reader.is_encrypted() && !shake_hands(&clients, &host, &mut reader, &client).await {
        return clients.leave(&client, "no TLS session");
    }
    let has_login = client.connection.borrow().has_login();
    let reason = loop {
        let next = poll_fn(|cx| {
            client.reader.listen(cx);
            if client.gone.get() {
                return Poll::Ready(Next::Gone);
            }
            if has_login && client.place.borrow().as_ref().is_some_and(|place| place.poll_lost(cx).is_ready()) {
                return Poll::Ready(Next::Ousted);
            }
            if let Some(until) = client.pause.take() {
                return Poll::Ready(Next::Pause(until));
            }
            if has_login {
                client.connection.borrow_mut().tell_time(host.now());
            }
            // Before every read, not after it: a reply may have made space for an earlier request.
            match hand_over(&clients, &client) {
                Ok(None) => {}
                Ok(Some(heavy)) => return Poll::Ready(Next::Heavy(heavy)),
                // The writing task closes the connection after the replies to earlier requests.
                Err(Nonsense) => client.writer.ring(),
            }
            clients.count(&client);
            let mut connection = client.connection.borrow_mut();
            let read = if clients.reads(&connection) { reader.poll_read(cx, connection.space()) } else { Poll::Pending };
            if has_login
                && read.is_pending()
                && let Some(until) = clients.follow_login(&client, &mut connection)
            {
                return Poll::Ready(Next::Pause(until));
            }
            read.map(Next::Read)
        });
        match next.await {
            Next::Gone => break "closed here".to_string(),
            Next::Ousted => {
                clients.0.counters.note(|counters| counters.sent_away += 1);
                clients.complain(&client.from, EVICTED);
                break EVICTED.to_string();
            }
            Next::Read(Ok(0)) => break "closed by the client".to_string(),
            Next::Read(Ok(bytes)) => {
                clients.0.counters.note(|counters| counters.bytes_in += bytes as u64);
                note_bytes(&client, bytes, host.now().monotonic);
            }
            Next::Read(Err(error)) => break error.to_string(),
            Next::Heavy(heavy) => lighten(&clients, &host, &client, heavy).await,
            Next::Pause(until) => sit_out(&host, &client, until).await,
        }
    };
    clients.leave(&client, &reason);
}

/// Runs the TLS handshake within its bounds, and takes the client's identity from it. Returns whether the session stands.
pub(super) async fn shake_hands<H: Host>(clients: &Clients, host: &H, reader: &mut impl Reader, client: &Client) -> bool {
    let place = clients.0.handshakes.enter();
    let outcome = {
        let handshake = pin!(within(host, TLS_HANDSHAKE_MS_MAX, place.hold(async { Ok(reader.handshake().await) })));
        let gone = poll_fn(|cx| {
            client.reader.listen(cx);
            if client.gone.get() { Poll::Ready(()) } else { Poll::Pending }
        });
        let Either::Left((outcome, _)) = select(handshake, gone).await else { return false };
        outcome
    };
    let reason = match outcome {
        Some(Ok(Ok(identity))) => {
            identity.into_iter().for_each(|identity| client.connection.borrow_mut().identify(identity));
            // TLS buffers up to 64 KiB of an unfinished message after the handshake, too.
            client.place.replace(client.connection.borrow().is_stranger().then_some(place));
            return true;
        }
        // A health check connects and leaves without a word.
        Some(Ok(Err(error))) if error.kind() == io::ErrorKind::NotConnected => return false,
        Some(Ok(Err(error))) => error.to_string(),
        Some(Err(reason)) => reason,
        None => "its TLS handshake takes too long".to_string(),
    };
    clients.0.counters.note(|counters| counters.handshakes_failed += 1);
    clients.complain(&client.from, &reason);
    false
}

/// Checks and recompresses the batches of a request, and sends it to the node. Later requests of the connection wait.
async fn lighten<H: Host>(clients: &Clients, host: &H, client: &Client, heavy: Heavy) {
    let Heavy { number, mut request, plan, to_validate } = heavy;
    clients.count(client);
    client.is_busy.set(true);
    let (mut request, check) = host
        .work(move || {
            let check = SchemaCheck::collect(&mut request, to_validate);
            plan.iter().for_each(|plan| request.recode(plan));
            (request, check)
        })
        .await;
    // Without an answer the batches get no verdict, and the leader tells the producer to retry.
    if let Some(known) = clients.0.reception.look_up_schemas(check.uses()).await {
        for (topic, reason) in check.conclude(&mut request, &known) {
            clients.0.counters.note(|counters| counters.schemas_refused += 1);
            if let Some(left_out) = clients.0.schema_complaints.next(host.now().monotonic, &topic) {
                slog::info!(clients.0.log, "the broker refuses a batch without a registered schema";
                    "topic" => topic, "from" => &client.from, "reason" => reason, "left_out" => left_out);
            }
        }
    }
    client.is_busy.set(false);
    if !client.gone.get() {
        clients.0.inbox.send(Input::Request { connection: client.id, number, request });
    }
}

/// The client spoke it.
pub(super) struct Nonsense;

/// Sends complete requests to the node, up to the first one that needs work on another thread.
pub(super) fn hand_over(clients: &Clients, client: &Client) -> Result<Option<Heavy>, Nonsense> {
    let mut connection = client.connection.borrow_mut();
    loop {
        match connection.next_request() {
            Ok(Some((number, request))) => {
                if !connection.is_stranger() {
                    clients.recognise(client);
                }
                client.frame.set(None);
                clients.0.counters.asks(&mut client.asked.borrow_mut(), &request, client.heard.get());
                let intakes = clients.0.intakes.borrow();
                if !intakes.is_empty() {
                    let (plan, to_validate) = (request.recode_plan(&intakes), request.to_validate(&intakes));
                    if plan.is_some() || !to_validate.is_empty() {
                        return Ok(Some(Heavy { number, request, plan, to_validate }));
                    }
                }
                clients.0.inbox.send(Input::Request { connection: client.id, number, request });
            }
            Ok(None) => break,
            Err(fault) => {
                clients.0.counters.note(|counters| counters.sent_away += 1);
                clients.complain(&client.from, fault.reason());
                return Err(Nonsense);
            }
        }
    }
    if client.known.get() && connection.is_inside_frame() && client.frame.get().is_none() {
        client.frame.set(Some((client.heard.get(), 0)));
    }
    Ok(None)
}

pub(super) fn note_bytes(client: &Client, bytes: usize, now: Instant) {
    client.heard.set(now);
    if let Some((since, received)) = client.frame.get() {
        client.frame.set(Some((since, received + bytes as u64)));
    }
}
