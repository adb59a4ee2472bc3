//! Throttles clients that exceed their quotas, in Kafka's way: the broker answers at once with a throttle time, and then pauses
//! the connection for that long.
//!
//! | quota | the broker counts | above the quota, the broker |
//! |---|---|---|
//! | `producer_byte_rate` | the bytes of a Produce request | appends the records, and pauses the connection |
//! | `consumer_byte_rate` | the records in a Fetch response | answers the next Fetch without records, and pauses the connection |
//! | `request_percentage` | the request's share of the main loop's time | pauses the connection after the next request |
//! | `controller_mutation_rate` | created and deleted partitions | refuses the next change (old API versions: only pauses) |
//!
//! Each broker measures the rates of its own clients. If the cluster has no quotas, the throttling code costs only one comparison
//! per request.
//!
//! The behaviour follows KIP-13, KIP-124, KIP-219, KIP-599.

use super::Broker;
use crate::api::{ClientRequest, ReplyTo};
use crate::controller::{ClusterState, ControllerRequest};
use crate::ids::ConnectionId;
use crate::limits::PARTITIONS_PER_REQUEST_MAX;
use crate::output::{Output, Outputs};
use crate::protocol::ApiKey;
use crate::security::{Identity, Meters, QuotaKind, Quotas, SecurityNews, Share};
use crate::sorted::SortedMap;
use crate::time::Now;
use twox_hash::XxHash3_64;

/// The kinds that the core enforces. The host enforces the rate of connections.
const KINDS: [QuotaKind; 4] = [QuotaKind::Produce, QuotaKind::Fetch, QuotaKind::RequestTime, QuotaKind::Mutations];
/// Microseconds in one percent of a second.
const PERCENT_US: f64 = 10_000.0;
/// The longest pause for `request_percentage` in milliseconds, as in Kafka.
const REQUEST_PAUSE_MS_MAX: i32 = 1_000;

/// The quotas of this broker's connections, and their use.
#[derive(Debug, Default)]
pub(super) struct Throttling {
    meters: Meters,
    /// The revision and the quotas from which `clients` follows.
    known: (u64, Quotas),
    /// A hash of each connection's user and client id, and its quotas.
    clients: SortedMap<ConnectionId, (u64, Vec<Share>)>,
    /// The time quota of each request in this round.
    timed: Vec<Share>,
}

impl Throttling {
    fn share(&self, connection: ConnectionId, kind: QuotaKind) -> Option<Share> {
        self.clients.get(&connection)?.1.iter().copied().find(|share| share.kind == kind)
    }

    /// Counts some units, and returns the milliseconds that the client must wait then.
    fn charge(&mut self, now: Now, connection: ConnectionId, kind: QuotaKind, units: u64) -> i32 {
        self.share(connection, kind).map_or(0, |share| {
            self.meters.charge(now.monotonic, share, units);
            self.meters.wait_ms(now.monotonic, share)
        })
    }

    /// Takes over changed quotas.
    fn follow(&mut self, cluster: &ClusterState) {
        let (revision, quotas) = &mut self.known;
        if core::mem::replace(revision, cluster.access_revision()) != *revision && quotas != cluster.access().quotas() {
            quotas.clone_from(cluster.access().quotas());
            self.clients.clear();
        }
    }

    pub(super) fn forget(&mut self, connection: ConnectionId) {
        self.clients.remove(&connection);
    }
}

impl Broker {
    /// Counts a request. Returns the throttle time for its response, and pauses its connection for that long.
    pub(super) fn throttle(&mut self, now: Now, connection: ConnectionId, request: &ClientRequest, out: &mut Outputs) -> i32 {
        self.control.throttling.follow(self.local.controller.state());
        if self.control.throttling.known.1.0.is_empty() || request.header.api_key == ApiKey::ApiVersions {
            return 0;
        }
        self.look_up_quotas(connection, request);
        let throttling = &mut self.control.throttling;
        let bytes_ms = if request.header.api_key == ApiKey::Produce {
            throttling.charge(now, connection, QuotaKind::Produce, request.bytes as u64)
        } else if matches!(request.header.api_key, ApiKey::Fetch | ApiKey::ShareFetch) {
            throttling.charge(now, connection, QuotaKind::Fetch, 0)
        } else {
            0
        };
        throttling.timed.extend(throttling.share(connection, QuotaKind::RequestTime));
        pause(
            connection,
            bytes_ms.max(throttling.charge(now, connection, QuotaKind::RequestTime, 0).min(REQUEST_PAUSE_MS_MAX)),
            out,
        )
    }

    /// The most bytes of records for one Fetch response: those of the whole window. `None` while the consumer is over its quota.
    #[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
    pub(super) fn fetch_allowance(&self, now: Now, connection: ConnectionId) -> Option<i32> {
        let Some(share) = self.control.throttling.share(connection, QuotaKind::Fetch) else { return Some(i32::MAX) };
        (self.control.throttling.meters.wait_ms(now.monotonic, share) == 0)
            .then_some((share.rate * share.window_us as f64 / 1e6) as i32)
    }

    /// Counts the records of a Fetch response.
    pub(super) fn charge_fetched(&mut self, now: Now, connection: ConnectionId, bytes: u64) {
        self.control.throttling.charge(now, connection, QuotaKind::Fetch, bytes);
    }

    /// Counts the partitions that a request creates or deletes, and sets the throttle time. Returns whether the request may go on.
    pub(super) fn charge_mutations(
        &mut self,
        now: Now,
        reply: &mut ReplyTo,
        asked: &ControllerRequest,
        out: &mut Outputs,
    ) -> bool {
        let partitions = self.mutated_partitions(asked).min(PARTITIONS_PER_REQUEST_MAX) as u64;
        if partitions == 0 {
            return true;
        }
        let with_error = [(ApiKey::CreateTopics, 6), (ApiKey::CreatePartitions, 3), (ApiKey::DeleteTopics, 5)];
        let knows_error = with_error.iter().any(|(api, first)| *api == reply.api && reply.version >= *first);
        let is_refused = knows_error && self.control.throttling.charge(now, reply.connection, QuotaKind::Mutations, 0) > 0;
        let is_trial = matches!(
            asked,
            ControllerRequest::CreateTopics { validate_only: true, .. }
                | ControllerRequest::CreatePartitions { validate_only: true, .. }
        );
        let wait_ms = self.control.throttling.charge(
            now,
            reply.connection,
            QuotaKind::Mutations,
            if is_refused || is_trial { 0 } else { partitions },
        );
        if is_refused || !knows_error {
            reply.throttle_ms = pause(reply.connection, wait_ms, out).max(reply.throttle_ms);
        }
        !is_refused
    }

    /// Counts the partitions of topics that a Metadata request creates. Returns whether it may create them: the client asks again.
    pub(super) fn charge_auto_creation(&mut self, now: Now, connection: ConnectionId, topics: usize) -> bool {
        self.charge_new_partitions(now, connection, topics as u64 * u64::from(self.settings.num_partitions.unsigned_abs()))
    }

    /// The same, for so many partitions.
    pub(super) fn charge_new_partitions(&mut self, now: Now, connection: ConnectionId, partitions: u64) -> bool {
        let is_within = self.control.throttling.charge(now, connection, QuotaKind::Mutations, 0) == 0;
        let partitions = partitions.min(PARTITIONS_PER_REQUEST_MAX as u64);
        self.control.throttling.charge(now, connection, QuotaKind::Mutations, if is_within { partitions } else { 0 });
        is_within
    }

    /// Whether the host must call [`Broker::round_took`] after this round.
    #[must_use]
    pub fn needs_round_time(&self) -> bool {
        !self.control.throttling.timed.is_empty()
    }

    /// The last round took so many microseconds for each of its inputs. The core has no clock to measure that.
    pub fn round_took(&mut self, now: Now, us_per_input: u64) {
        for share in self.control.throttling.timed.drain(..) {
            self.control.throttling.meters.charge(now.monotonic, share, us_per_input);
        }
    }

    fn look_up_quotas(&mut self, connection: ConnectionId, request: &ClientRequest) {
        let principal = Identity::principal_of(request.identity.as_deref());
        let client_id = request.header.client_id.as_deref().unwrap_or_default();
        let hash = |seed: u64, user: &str, id: &[u8]| {
            XxHash3_64::oneshot_with_seed(XxHash3_64::oneshot_with_seed(seed, user.as_bytes()), id)
        };
        let (seed, throttling) = (self.config.seed, &mut self.control.throttling);
        let client = hash(seed, principal, client_id);
        if throttling.clients.get(&connection).is_some_and(|(known, _)| *known == client) {
            return;
        }
        let user = principal.split_once(':').map_or(principal, |(_, name)| name);
        let number = |name: &str| self.settings.number(name).and_then(|number| u64::try_from(number).ok()).unwrap_or(1);
        let shares = KINDS.into_iter().filter_map(|kind| {
            let quota = throttling.known.1.of_client(kind, user, &String::from_utf8_lossy(client_id))?;
            let windows = match kind {
                QuotaKind::Mutations => number("controller.quota.window.num") * number("controller.quota.window.size.seconds"),
                QuotaKind::Produce | QuotaKind::Fetch | QuotaKind::RequestTime | QuotaKind::Connections => {
                    number("quota.window.num").saturating_sub(1).max(1) * number("quota.window.size.seconds")
                }
            };
            let (user, client_id) =
                (if quota.is_per_user { principal } else { "" }, if quota.is_per_client_id { client_id } else { b"" });
            let rate = quota.value.get() * if kind == QuotaKind::RequestTime { PERCENT_US } else { 1.0 };
            // A new rate has a new meter: a client must not wait for use that was counted at a lower rate.
            Some(Share {
                kind,
                owner: hash(seed ^ rate.to_bits(), user, client_id),
                rate,
                window_us: windows.saturating_mul(1_000_000),
            })
        });
        let shares = shares.collect();
        throttling.clients.insert(connection, (client, shares));
    }

    fn mutated_partitions(&self, asked: &ControllerRequest) -> usize {
        let count = |number: i32| usize::try_from(number).unwrap_or(0);
        let present = |name: &str| self.cluster().topic(name).map(|topic| topic.partitions.len());
        if let ControllerRequest::CreateTopics { topics, .. } = asked {
            let new = topics.iter().filter(|topic| present(&topic.name).is_none());
            let is_default = |topic: &crate::controller::NewTopic| topic.partitions == -1 && topic.assignments.is_empty();
            new.map(|topic| {
                count(if is_default(topic) { self.settings.num_partitions } else { topic.partitions })
                    .max(topic.assignments.len())
            })
            .sum()
        } else if let ControllerRequest::CreatePartitions { topics, .. } = asked {
            topics.iter().filter_map(|topic| Some(count(topic.count).saturating_sub(present(&topic.name)?))).sum()
        } else if let ControllerRequest::DeleteTopics { topics, .. } = asked {
            let by_id = |id| self.cluster().topic_by_id(id).map(|topic| topic.partitions.len());
            topics.iter().filter_map(|topic| topic.name.as_deref().map_or_else(|| by_id(topic.id), present)).sum()
        } else {
            0
        }
    }
}

fn pause(connection: ConnectionId, ms: i32, out: &mut Outputs) -> i32 {
    if ms > 0 {
        out.push(Output::Security(SecurityNews::Pause { connection, ms: ms.unsigned_abs().into() }));
    }
    ms
}

#[cfg(test)]
#[path = "quotas_tests.rs"]
mod tests;
