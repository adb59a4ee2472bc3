//! [`CoordinatorChronicle`]: logs why consumer groups rebalance, when they are stable, and which groups this broker coordinates. Also
//! logs refused joins, and transactions that the broker aborts.
//!
//! The broker logs at most [`LINES_MAX`] changes of groups and transactions per second. When that second is over, one more line
//! says how many it left out.

use ottla_core::broker::{CoordinatorChange, CoordinatorNews, MemberName, Why};
use ottla_core::protocol::ErrorCode;
use ottla_core::time::Instant;
use slog::{Logger, info};

/// Lines in one second.
const LINES_MAX: usize = 20;
/// Refused joins among them. A client that tries again and again must not hide the other changes.
const REFUSALS_MAX: usize = 5;
/// Bytes of an id in a line. Clients may choose ids of 32 KB.
const ID_BYTES_MAX: usize = 200;

/// Logs the changes of groups and transactions.
#[derive(Debug)]
pub(crate) struct CoordinatorChronicle {
    log: Logger,
    /// When the present second began.
    since: Instant,
    /// Lines in this second.
    lines: usize,
    /// Refused joins in this second.
    refusals: usize,
    /// Changes in this second that have no line.
    left_out: u64,
}

impl CoordinatorChronicle {
    pub(crate) fn new(log: &Logger) -> CoordinatorChronicle {
        CoordinatorChronicle { log: log.clone(), since: Instant(0), lines: 0, refusals: 0, left_out: 0 }
    }

    /// A round of the broker is over, and brought these changes.
    pub(crate) fn round(&mut self, news: CoordinatorNews, now: Instant) {
        if now.since_us(self.since) >= 1_000_000 {
            if self.left_out > 0 {
                info!(self.log, "groups or transactions changed too often to log each change"; "left_out" => self.left_out);
            }
            (self.since, self.lines, self.refusals, self.left_out) = (now, 0, 0, 0);
        }
        self.left_out += news.left_out;
        for (partition, change) in news.listed {
            let is_refusal = matches!(change, CoordinatorChange::JoinRefused { .. });
            self.refusals += usize::from(is_refusal);
            if self.lines < LINES_MAX && (!is_refusal || self.refusals <= REFUSALS_MAX) {
                self.lines += 1;
                self.write(&partition, &change);
            } else {
                self.left_out += 1;
            }
        }
    }

    fn write(&self, partition: &str, change: &CoordinatorChange) {
        match change {
            CoordinatorChange::Loaded { groups, took_ms } => {
                info!(self.log, "this broker coordinates the groups in {}", partition; "groups" => groups, "took_ms" => took_ms);
            }
            CoordinatorChange::Resigned { groups } => {
                info!(self.log, "this broker no longer coordinates the groups in {}", partition; "groups" => groups);
            }
            CoordinatorChange::Rebalances { group, member, why } => {
                let MemberName { id, client_id, client_host } = member;
                info!(
                    self.log, "group {} rebalances: {}", cut(group), reason(*why);
                    "client_id" => cut(client_id), "host" => cut(client_host), "member" => cut(id)
                );
            }
            CoordinatorChange::JoinRefused { group, member, error, message } => info!(
                self.log, "group {} refuses a member: {}", cut(group), cut(message.as_deref().unwrap_or(refusal(*error)));
                "error" => error.name(), "client_id" => cut(&member.client_id), "host" => cut(&member.client_host)
            ),
            CoordinatorChange::TopicsChanged { group } => {
                info!(self.log, "group {} rebalances: its topics or their partitions changed", cut(group));
            }
            CoordinatorChange::Stable { group, generation, members } => {
                info!(self.log, "group {} is stable", cut(group); "generation" => generation, "members" => members);
            }
            CoordinatorChange::Empty { group } => info!(self.log, "group {} has no members", cut(group)),
            CoordinatorChange::TransactionTimedOut { transactional_id, after_ms } => info!(
                self.log,
                "aborted the transaction of {}: it was open for more than {} ms (transaction.timeout.ms)",
                cut(transactional_id),
                after_ms
            ),
            CoordinatorChange::TransactionFenced { transactional_id } => info!(
                self.log,
                "aborted the transaction of {}: a producer with this id started, or an operator aborted it",
                cut(transactional_id)
            ),
        }
    }
}

/// The cause of a refused join whose answer has no sentence.
fn refusal(error: ErrorCode) -> &'static str {
    let causes = [
        (
            ErrorCode::InvalidSessionTimeout,
            "its session timeout is outside group.min.session.timeout.ms and group.max.session.timeout.ms",
        ),
        (ErrorCode::InconsistentGroupProtocol, "its protocol or its assignors don't match those of the group"),
        (ErrorCode::GroupMaxSizeReached, "the group is full"),
        (ErrorCode::FencedInstanceId, "another member has its group.instance.id"),
        (ErrorCode::UnsupportedVersion, "group.coordinator.rebalance.protocols lacks its protocol"),
        (ErrorCode::CoordinatorNotAvailable, "__consumer_offsets takes no records now"),
    ];
    causes.into_iter().find(|(known, _)| *known == error).map_or(error.name(), |(_, cause)| cause)
}

fn reason(why: Why) -> String {
    match why {
        Why::Joined => "a member joined".to_owned(),
        Why::JoinedAgain => "a member joined again, with another subscription or for another assignment".to_owned(),
        Why::Left => "a member left".to_owned(),
        Why::SessionEnded { after_ms } => {
            format!("the session of a member ended, after {after_ms} ms without a heartbeat")
        }
        Why::Disconnected => "a new member disconnected".to_owned(),
        Why::Late => "a member did not rejoin, sync or revoke its partitions within the rebalance timeout".to_owned(),
        Why::NoPlace => "a member had to leave, because the group has group.max.size members".to_owned(),
    }
}

/// The beginning of an id that a client chose. It can't begin a new line of the log.
pub(crate) fn cut(id: &str) -> String {
    id[..id.floor_char_boundary(ID_BYTES_MAX)].replace(char::is_control, "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chronicle::tests::Memory;
    use slog::o;

    fn news(changes: Vec<CoordinatorChange>) -> CoordinatorNews {
        let listed = changes.into_iter().map(|change| ("__consumer_offsets-12".to_owned(), change)).collect();
        CoordinatorNews { listed, left_out: 0 }
    }

    #[test]
    fn the_log_names_the_group_and_the_reason() {
        let memory = Memory::default();
        let mut chronicle = CoordinatorChronicle::new(&Logger::root(memory.clone(), o!()));
        let member = || MemberName { id: "m".into(), client_id: "app".into(), client_host: "/10.0.0.1".into() };
        let rebalances = |why| CoordinatorChange::Rebalances { group: "orders".into(), member: member(), why };
        let changes = vec![
            CoordinatorChange::Loaded { groups: 3, took_ms: 4 },
            rebalances(Why::Joined),
            rebalances(Why::SessionEnded { after_ms: 45_000 }),
            CoordinatorChange::TopicsChanged { group: "orders".into() },
            CoordinatorChange::Stable { group: "orders".into(), generation: 5, members: 2 },
            CoordinatorChange::Empty { group: "é".repeat(20_000).into() },
            CoordinatorChange::Empty { group: "a\nb".into() },
            CoordinatorChange::Resigned { groups: 3 },
            CoordinatorChange::TransactionTimedOut { transactional_id: "import".into(), after_ms: 60_000 },
            CoordinatorChange::TransactionFenced { transactional_id: "import".into() },
        ];
        chronicle.round(news(changes), Instant(5));
        let expected = [
            "INFO this broker coordinates the groups in __consumer_offsets-12",
            "INFO group orders rebalances: a member joined",
            "INFO group orders rebalances: the session of a member ended, after 45000 ms without a heartbeat",
            "INFO group orders rebalances: its topics or their partitions changed",
            "INFO group orders is stable",
            &format!("INFO group {} has no members", "é".repeat(100)),
            "INFO group a\u{fffd}b has no members",
            "INFO this broker no longer coordinates the groups in __consumer_offsets-12",
            "INFO aborted the transaction of import: it was open for more than 60000 ms (transaction.timeout.ms)",
            "INFO aborted the transaction of import: a producer with this id started, or an operator aborted it",
        ];
        assert_eq!(memory.take(), expected);
    }

    #[test]
    fn refused_joins_leave_room_for_other_lines() {
        let memory = Memory::default();
        let mut chronicle = CoordinatorChronicle::new(&Logger::root(memory.clone(), o!()));
        let member = MemberName { id: "".into(), client_id: "app".into(), client_host: "/10.0.0.1".into() };
        let error = ErrorCode::GroupMaxSizeReached;
        let mut changes = vec![CoordinatorChange::JoinRefused { group: "g".into(), member, error, message: None }; 100];
        changes.push(CoordinatorChange::Empty { group: "h".into() });
        chronicle.round(news(changes), Instant(5));
        let mut expected = vec!["INFO group g refuses a member: the group is full"; REFUSALS_MAX];
        expected.push("INFO group h has no members");
        assert_eq!(memory.take(), expected);
    }

    #[test]
    fn a_second_has_a_bound_and_one_line_counts_the_rest() {
        let memory = Memory::default();
        let mut chronicle = CoordinatorChronicle::new(&Logger::root(memory.clone(), o!()));
        let start = Instant(0).plus_ms(5_000);
        for ms in 0..10 {
            let changes = (0..50).map(|groups| CoordinatorChange::Resigned { groups }).collect();
            chronicle.round(CoordinatorNews { left_out: 7, ..news(changes) }, start.plus_ms(ms));
        }
        assert_eq!(memory.take().len(), LINES_MAX);
        chronicle.round(CoordinatorNews::default(), start.plus_ms(999));
        assert_eq!((memory.take().len(), chronicle.left_out), (0, 10 * 57 - LINES_MAX as u64));
        chronicle.round(CoordinatorNews::default(), start.plus_ms(1_000));
        chronicle.round(CoordinatorNews::default(), start.plus_ms(2_000));
        assert_eq!(memory.take(), ["INFO groups or transactions changed too often to log each change"]);
    }
}
