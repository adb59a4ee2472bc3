//! Serves Kafka requests that another broker sends on behalf of a user of its web console. The other broker has already
//! authenticated that user (`peer/gateway.rs`).

use super::reader::read;
use super::{Clients, write};
use crate::host::{Host, Reader};
use bytes::BytesMut;
use core::task::{Context, Poll};
use ottla_core::ids::ListenerId;
use ottla_core::security::Identity;
use std::io;
use std::sync::Arc;

/// Hides the TLS of a stream. Otherwise the user would get the identity in the certificate of the broker that has dialled.
struct Decrypted<R>(R);

impl<R: Reader> Reader for Decrypted<R> {
    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        self.0.poll_read(cx, buffer)
    }
}

impl Clients {
    /// Serves a connection as one of this listener, with this identity and without a login. All bounds of clients apply.
    pub(crate) fn adopt_visitor<H: Host>(
        &self,
        host: &H,
        id: ListenerId,
        (reader, writer): (H::Reader, H::Writer),
        from: String,
        identity: Option<Identity>,
    ) {
        let Some(client) = self.enter(from, id, host.now().monotonic) else { return };
        client.connection.borrow_mut().waive_login();
        identity.into_iter().for_each(|identity| client.connection.borrow_mut().identify(Arc::new(identity)));
        host.spawn(read(self.clone(), host.clone(), Decrypted(reader), client.clone()));
        host.spawn(write(self.clone(), host.clone(), writer, client));
    }
}
