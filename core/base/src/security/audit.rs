//! [`AuditEvent`]: one line of the audit log. [`AuditQueue`] keeps the events until the server writes them, after each pass of
//! the broker's main loop.
//!
//! A flood of denied requests must neither fill the audit log nor push out the record of a change, such as a new ACL. So the
//! queue of audit events reserves room for changes, and limits the rate of each user's other events.

use super::{Operation, ResourceType};
use crate::limits::{AUDIT_DENIALS_MAX, AUDIT_EVENTS_MAX};
use crate::protocol::ApiKey;
use crate::sorted::SortedMap;
use crate::time::Instant;
use core::net::IpAddr;

/// Milliseconds after which all users have a new budget.
const BUDGET_MS: u64 = 10_000;

/// A client has asked for something, and the broker has decided.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AuditEvent {
    /// The client's user.
    pub principal: String,
    /// The client's address.
    pub address: Option<IpAddr>,
    /// The API of its request.
    pub api: ApiKey,
    /// The decision, or the change.
    pub what: Audited,
}

/// The content of an [`AuditEvent`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Audited {
    /// The authorizer has decided.
    Decision {
        /// The operation.
        operation: Operation,
        /// The type of the resource.
        resource_type: ResourceType,
        /// Its name.
        resource: String,
        /// Whether the client may do it.
        is_allowed: bool,
        /// The rule that decides, in words.
        rule: String,
    },
    /// The client asks the controller for this change of ACLs, users, tokens or quotas.
    Change(String),
}

/// Events for the audit log.
#[derive(Debug, Default)]
pub struct AuditEvents {
    /// In order.
    pub events: Vec<AuditEvent>,
    /// Further events that had no room. None of them is a change that the broker has made.
    pub lost: u64,
}

/// The events that the host has not taken yet.
#[derive(Debug, Default)]
pub struct AuditQueue {
    waiting: AuditEvents,
    /// How many of them are changes.
    changes: usize,
    /// The denied and the allowed events of each user until `renew_at`.
    spent: SortedMap<String, [u32; 2]>,
    renew_at: Instant,
    /// Events beyond the budgets. They become one line at `renew_at`.
    unbudgeted: u64,
}

impl AuditQueue {
    /// Adds an event. Returns `false` if it is a change, and there is no room for it.
    pub fn push(&mut self, now: Instant, event: AuditEvent) -> bool {
        self.renew(now);
        let events = &mut self.waiting.events;
        // A request asks once for each partition of a topic.
        if events.last() == Some(&event) {
            return true;
        }
        let has_room = match event.what {
            Audited::Decision { operation, is_allowed, .. } if !is_allowed || !operation.is_change() => {
                let spent = &mut self.spent.entry(event.principal.clone()).or_default()[usize::from(is_allowed)];
                *spent = spent.saturating_add(1);
                if *spent <= AUDIT_DENIALS_MAX * if is_allowed { 10 } else { 1 } && events.len() - self.changes < AUDIT_EVENTS_MAX
                {
                    events.push(event);
                } else {
                    self.unbudgeted += 1;
                }
                return true;
            }
            Audited::Decision { .. } | Audited::Change(_) => self.changes < AUDIT_EVENTS_MAX,
        };
        events.extend(has_room.then_some(event));
        self.changes += usize::from(has_room);
        self.waiting.lost += u64::from(!has_room);
        has_room
    }

    /// Takes out the events.
    pub fn take(&mut self, now: Instant) -> AuditEvents {
        self.renew(now);
        self.changes = 0;
        core::mem::take(&mut self.waiting)
    }

    fn renew(&mut self, now: Instant) {
        if now >= self.renew_at {
            (self.spent, self.renew_at) = (SortedMap::new(), now.plus_ms(BUDGET_MS));
            self.waiting.lost += core::mem::take(&mut self.unbudgeted);
        }
    }
}
