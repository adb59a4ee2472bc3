//! [`Audit`]: writes the changes of the schema registry, and the denied attempts, to the broker's audit log.

use super::limits::{DENIALS_MAX, DENIALS_PERIOD};
use crate::http::Caller;
use ottla_registry::{Code, Error, Request};
use slog::{Logger, info};
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

/// Bytes of a path in the log. A valid subject fits.
const PATH_BYTES_MAX: usize = 600;

/// The registry's part of the audit log.
pub(super) struct Audit {
    log: Logger,
    /// The start of this period, and its denials.
    denials: Mutex<(Instant, u64)>,
}

impl Audit {
    pub(super) fn new(log: Logger) -> Audit {
        Audit { log, denials: Mutex::new((Instant::now(), 0)) }
    }

    /// Notes the end of a request. `Ok` says whether the request has written something.
    pub(super) fn note(&self, caller: &Caller, request: &Request, outcome: Result<bool, &Error>) {
        let event = match outcome {
            Ok(true) => "schema registry changed",
            Err(error) if error.is(Code::Timeout) => "schema registry may have changed",
            Err(error) if error.is(Code::Forbidden) && self.has_room_for_denial() => "schema registry denied",
            Ok(false) | Err(_) => return,
        };
        let path = request.path.join("/");
        let is_permanent = request.query.iter().any(|(name, value)| name == "permanent" && value.eq_ignore_ascii_case("true"));
        let line = format!("{} /{}", request.method, &path[..path.floor_char_boundary(PATH_BYTES_MAX)]);
        let line = if is_permanent { line + "?permanent=true" } else { line };
        info!(self.log, "{event}"; "principal" => &caller.principal, "address" => %caller.address, "request" => line);
    }

    /// A flood of denials must not push the other lines out of the log.
    fn has_room_for_denial(&self) -> bool {
        let mut period = self.denials.lock().unwrap_or_else(PoisonError::into_inner);
        if period.0.elapsed() >= DENIALS_PERIOD {
            if period.1 > DENIALS_MAX {
                info!(self.log, "the audit log left out denials of the schema registry"; "dropped" => period.1 - DENIALS_MAX);
            }
            *period = (Instant::now(), 0);
        }
        period.1 += 1;
        period.1 <= DENIALS_MAX
    }
}
