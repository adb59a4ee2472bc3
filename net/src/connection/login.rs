//! [`Login`]: runs the SASL [`Session`] of a [`Connection`], and bounds the memory of a client that has not logged in (a stranger).
//!
//! - The connection answers a SASL message itself, but only after the broker has answered the client's earlier requests. So the
//!   responses stay in order.
//! - A client that has not logged in may hold [`LOGIN_BYTES_OWN`] bytes of memory, plus a part of a shared pool of
//!   [`crate::limits::LOGIN_POOL_BYTES_MAX`] bytes. Only received bytes count, not the size that a frame announces. A message
//!   that arrives in one piece needs no memory from the pool, so a full pool does not keep other clients from logging in.

use super::{Connection, ConnectionFault, written_bytes};
use crate::frame::BadSize;
use crate::limits::{LOGIN_BYTES_OWN, LOGIN_RETRY_MS_MAX};
use crate::reception::Reception;
use bytes::{Bytes, BytesMut};
use ottla_core::ids::RequestNumber;
use ottla_core::security::sasl::{Session, Step};
use ottla_core::time::{Instant, Now};
use std::fmt;
use std::sync::Arc;

/// Milliseconds before a login asks for its credentials the second time. The pause doubles.
const RETRY_MS_FIRST: u64 = 10;

const POOL_IS_FULL: &str = "clients without a SASL login hold too much memory";

/// The SASL part of a connection.
pub(super) struct Login {
    session: Session,
    reception: Arc<Reception>,
    now: Now,
    /// The bound of frames after the login.
    request_bytes_max: usize,
    /// A frame that waits for earlier replies, or for the credentials.
    frame: Option<Bytes>,
    /// The login has failed; this is the answer, if any.
    refusal: Option<Option<Vec<Bytes>>>,
    /// The frame or the refusal waits until then.
    wake: Option<Instant>,
    retry_ms: u64,
    /// This connection's part of the pool.
    pool_bytes: usize,
}

impl Connection {
    /// Makes the client log in before its requests, if its listener has SASL. Call it before the first byte.
    pub fn require_login(&mut self, reception: &Arc<Reception>, now: Instant) {
        let Some(session) = reception.session(self.listener, now) else { return };
        let request_bytes_max = self.frames.bytes_max();
        self.frames.set_bytes_max(session.frame_bytes_max().min(request_bytes_max));
        self.is_stranger = true;
        self.login = Some(Box::new(Login {
            session,
            reception: reception.clone(),
            now: Now { monotonic: now, ..Now::default() },
            request_bytes_max,
            frame: None,
            refusal: None,
            wake: None,
            retry_ms: RETRY_MS_FIRST,
            pool_bytes: 0,
        }));
    }

    /// Undoes [`Connection::require_login`] for a user for whom a broker vouches. Call it before the first byte.
    pub(crate) fn waive_login(&mut self) {
        if let Some(login) = self.login.take() {
            self.frames.set_bytes_max(login.request_bytes_max);
            self.is_stranger = false;
        }
    }

    /// Whether the listener has SASL. Then the caller calls [`Connection::tell_time`] before it takes requests out, and
    /// [`Connection::wait`] before it waits.
    #[must_use]
    pub fn has_login(&self) -> bool {
        self.login.is_some()
    }

    /// Whether the client has yet to log in for the first time.
    #[must_use]
    pub fn is_stranger(&self) -> bool {
        self.is_stranger
    }

    /// Whether the client takes too long to log in.
    #[must_use]
    pub fn is_login_overdue(&self, now: Instant) -> bool {
        self.login.as_ref().is_some_and(|login| login.session.is_overdue(now))
    }

    /// Sets the time against which sessions and credentials expire.
    pub fn tell_time(&mut self, now: Now) {
        self.login.iter_mut().for_each(|login| login.now = now);
    }

    /// The caller has nothing more to read. Frees a stranger's spare memory. Returns when to call [`Connection::next_request`] again,
    /// if the login waits for a time.
    ///
    /// # Errors
    /// The stranger holds more memory than the pool has left. The connection closes.
    pub fn wait(&mut self) -> Result<Option<Instant>, ConnectionFault> {
        let Some(login) = &mut self.login else { return Ok(None) };
        let mut bytes = 0;
        if self.is_stranger {
            self.frames.shrink();
            bytes = self.frames.held_bytes() + self.slot_bytes + login.waiting_bytes();
        }
        if login.hold(bytes + login.session.held_bytes()) {
            return Ok(login.wake.filter(|wake| *wake > login.now.monotonic && self.end.is_none()));
        }
        login.frame = None;
        self.frames.discard();
        self.close(RequestNumber(self.next_number()), POOL_IS_FULL);
        Err(ConnectionFault::Login(POOL_IS_FULL))
    }

    /// Whether the login keeps the connection from reading.
    pub(super) fn is_login_busy(&self) -> bool {
        let is_busy = |login: &Login| login.frame.is_some() || login.refusal.is_some();
        self.login.as_deref().is_some_and(|login| is_busy(login) || self.is_stranger && !self.slots.is_empty())
    }

    /// The next frame for the core. Answers the frames of logins on the way.
    pub(super) fn next_frame_after_login(&mut self, login: &mut Login) -> Result<Option<BytesMut>, ConnectionFault> {
        loop {
            if login.wake.is_some_and(|wake| login.now.monotonic < wake) {
                return Ok(None);
            }
            login.wake = None;
            if let Some(answer) = login.refusal.take() {
                answer.into_iter().for_each(|answer| self.answer_login(answer));
                self.close(RequestNumber(self.next_number()), "its login has failed");
                return Ok(None);
            }
            if login.frame.is_none() {
                let next = if self.is_stranger { self.frames.next_frame_frugally() } else { self.frames.next_frame() };
                let Some(frame) = next.map_err(|BadSize(size)| ConnectionFault::Size(size))? else { return Ok(None) };
                if login.session.lets_pass(&frame, login.now.monotonic) {
                    return Ok(Some(frame));
                }
                login.frame = Some(frame.freeze());
            }
            let Some(frame) = login.frame.take_if(|_| self.slots.is_empty()) else { return Ok(None) };
            match self.step(login, &frame) {
                Step::Pass if !login.hold(frame.len()) => return Err(ConnectionFault::Login(POOL_IS_FULL)),
                Step::Pass => return Ok(Some(frame.into())),
                Step::Close(reason) => return Err(ConnectionFault::Login(reason)),
                Step::Answer(answer) => self.answer_login(answer),
                Step::Wait => {
                    (login.frame, login.wake) = (Some(frame), Some(login.now.monotonic.plus_ms(login.retry_ms)));
                    login.retry_ms = (2 * login.retry_ms).min(LOGIN_RETRY_MS_MAX);
                }
                Step::Refuse(answer) => {
                    login.refusal = Some(answer);
                    login.wake = Some(login.now.monotonic.plus_ms(login.session.policy().failure_delay_ms));
                    self.frames.discard();
                }
            }
        }
    }

    /// Gives the session a frame. Logs a finished login, and takes over its identity.
    fn step(&mut self, login: &mut Login, frame: &Bytes) -> Step {
        let step = login.session.step(frame, login.now, login.reception.keyring().as_deref());
        if let Some(attempt) = login.session.take_attempt() {
            let address = self.address.map(|address| address.to_canonical().to_string()).unwrap_or_default();
            login.reception.record(&attempt, &login.session.policy().listener, &address, login.now.monotonic);
            if let Ok(identity) = attempt.outcome {
                (self.identity, self.is_stranger, login.retry_ms) = (Some(identity), false, RETRY_MS_FIRST);
                self.frames.set_bytes_max(login.request_bytes_max);
                login.hold(0);
            }
        }
        step
    }

    fn answer_login(&mut self, answer: Vec<Bytes>) {
        self.answered_bytes += written_bytes(Some(&answer));
        self.queue(answer);
    }
}

impl Login {
    /// Bytes of the frame that waits.
    pub(super) fn waiting_bytes(&self) -> usize {
        self.frame.as_ref().map_or(0, Bytes::len)
    }

    /// Accounts for so many bytes, and returns whether the pool has room for them.
    fn hold(&mut self, bytes: usize) -> bool {
        let wanted = if self.session.identity().is_some() { 0 } else { bytes.saturating_sub(LOGIN_BYTES_OWN) };
        let fits = self.reception.share_pool(self.pool_bytes, wanted);
        self.pool_bytes = if fits { wanted } else { 0 };
        fits
    }
}

impl Drop for Login {
    fn drop(&mut self) {
        self.hold(0);
    }
}

impl fmt::Debug for Login {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.session.fmt(out)
    }
}
