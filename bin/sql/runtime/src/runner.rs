//! [`Runner`]: one persistent query on one server, through all of its recoveries.
//!
//! A runner never asks whether a failed commit has happened. It gets a new epoch, which ends that transaction one way or the other,
//! and then reads the outcome from the changelog. It names its old epoch in that request, so it can't fence a successor.

use crate::changelog;
use crate::dead_letter::Letter;
use crate::interruption::Interruption;
use crate::processor::Processor;
use crate::replay::{Replay, Replayed};
use crate::restore::Restore;
use crate::settings::{Job, Settings};
use crate::startup::Startup;
use crate::status::{Phase, Status, Warnings};
use crate::store::{Host, Store};
use crate::topics::Topics;
use ottla_client_core::{Exchange, TopicPartition};
use ottla_sql_engine::Plan;
use ottla_sql_engine::incident::Incidents;
use ottla_sql_formats::Registry;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

/// The time for a last commit, or for an abort. Without them, the next producer ends the transaction.
const ENDING_PATIENCE: Duration = Duration::from_secs(5);
/// The pause before a recovery. It doubles up to [`PAUSE_MAX`] while the problem lasts.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The reason why a runner has ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum End {
    /// The host has called [`Runner::stop`].
    Stopped,
    /// Another producer has the transactional id, or the brokers have aborted a slow transaction. The host may start another
    /// runner only after it has made sure that it is still the active server.
    Fenced,
    /// The query can't go on, for this reason. Another runner would continue at the last commit.
    Failed(String),
}

/// A persistent query. It needs an [`Exchange`] of its own. The host may drop it at any time.
pub struct Runner<S> {
    store: S,
    status: Status,
    warnings: Warnings,
    role: Role,
    topics: Topics,
    stage: Stage,
    pause: Duration,
    is_stopping: bool,
    stop_deadline: Option<Duration>,
}

enum Role {
    Active { job: Box<Job>, startup: Startup, processor: Option<Box<Processor>> },
    Standby { changelog: TopicPartition, restore: Option<Box<Restore>> },
}

enum Stage {
    WorkingFrom(Duration),
    /// An open transaction would block the readers of the sink. Without an `end`, a recovery follows.
    Aborting {
        deadline: Duration,
        end: Option<End>,
    },
    Ended(End),
}

impl<S: Store> Runner<S> {
    /// A runner that fences its predecessor, and continues its work. All topics must exist, also the changelog.
    pub fn active(plan: Arc<Plan>, settings: Settings, registry: Arc<dyn Registry>, store: S) -> Runner<S> {
        let job = Box::new(Job::new(plan, settings, registry));
        Runner::new(Role::Active { job, startup: Startup::Fencing, processor: None }, store)
    }

    /// A runner that only keeps the store current. It writes nothing to the cluster.
    pub fn standby(name: &str, store: S) -> Runner<S> {
        Runner::new(Role::Standby { changelog: changelog::partition(name), restore: None }, store)
    }

    fn new(mut role: Role, store: S) -> Runner<S> {
        Runner {
            store,
            status: Status::default(),
            warnings: Warnings::default(),
            topics: role.reset(),
            role,
            stage: Stage::WorkingFrom(Duration::ZERO),
            pause: PAUSE_MIN,
            is_stopping: false,
            stop_deadline: None,
        }
    }

    /// The same runner with a deliberate bug.
    #[cfg(feature = "mutants")]
    pub fn with_mutant(mut self, mutant: Option<crate::Mutant>) -> Runner<S> {
        if let Role::Active { job, .. } = &mut self.role {
            job.mutation.0 = mutant;
            if job.mutation.is(crate::Mutant::ExpiryBeforeFinalRow) {
                job.plan = Arc::new(job.plan.with_expiry_before_closing());
            }
        }
        self
    }

    /// Does a bounded piece of work. `now_ms` counts from 1970. The runner waits out any outage of brokers or registry.
    pub fn poll(&mut self, exchange: &mut Exchange, now_ms: i64) -> Poll<End> {
        // Without a timer, a host may block in a single request, and could not stop the runner meanwhile.
        exchange.has_reached(exchange.now() + Duration::from_secs(1));
        if self.is_stopping {
            self.begin_stop(exchange);
        }
        loop {
            self.stage = match &mut self.stage {
                Stage::WorkingFrom(time) => {
                    if !exchange.has_reached(*time) {
                        return Poll::Pending;
                    }
                    let interruption = ready!(self.poll_work(exchange, now_ms));
                    self.interrupt(interruption, exchange.now())
                }
                Stage::Aborting { deadline, end } => {
                    if let Role::Active { job, .. } = &mut self.role
                        && job.producer.poll_abort(exchange).is_pending()
                        && !exchange.has_reached(*deadline)
                    {
                        return Poll::Pending;
                    }
                    exchange.forget_all();
                    self.topics = self.role.reset();
                    end.take().map_or(Stage::WorkingFrom(exchange.now() + self.pause), Stage::Ended)
                }
                Stage::Ended(end) => return Poll::Ready(end.clone()),
            };
        }
    }

    /// Lets the runner commit its work and end. The host must go on polling until then.
    pub fn stop(&mut self) {
        self.is_stopping = true;
    }

    /// Hands dead letters from the partitions of its inputs to an active runner. It drops the unfinished ones of the last call.
    pub fn replay(&mut self, letters: Vec<Letter>) {
        if let Role::Active { job, .. } = &mut self.role {
            job.replay = Replay { letters: letters.into(), ..Replay::default() };
        }
    }

    /// Its committed progress in those letters.
    pub fn replayed(&self) -> Replayed {
        if let Role::Active { job, .. } = &self.role { job.replay.committed } else { Replayed::default() }
    }

    /// Its phase, lag and counters.
    pub fn status(&self) -> &Status {
        &self.status
    }

    /// Whether it has committed a record, or has reached the ends of its inputs. Until then, it may be about to repeat the failure
    /// of its predecessor.
    #[doc(hidden)]
    pub fn has_progressed(&self) -> bool {
        matches!(&self.role, Role::Active { job, .. } if job.has_progressed)
    }

    /// The lines for the log since the last call. They may contain text from records.
    pub fn take_warnings(&mut self) -> Vec<String> {
        self.warnings.take()
    }

    /// The skipped and failed rows since the last call. A row comes after its commit, unless the query has stopped at it.
    #[doc(hidden)]
    pub fn take_incidents(&mut self) -> Incidents {
        std::mem::take(&mut self.warnings.incidents)
    }

    /// Decides whether those rows have the bytes of their records.
    #[doc(hidden)]
    pub fn quote_records(&mut self, quotes: bool) {
        self.warnings.quotes_records = quotes;
    }

    fn begin_stop(&mut self, exchange: &mut Exchange) {
        let deadline = *self.stop_deadline.get_or_insert(exchange.now() + ENDING_PATIENCE);
        if let Role::Active { processor: Some(processor), .. } = &mut self.role
            && !exchange.has_reached(deadline)
        {
            processor.end_with(Interruption::Stopped);
        } else if matches!(self.stage, Stage::WorkingFrom(_)) {
            self.stage = Stage::Aborting { deadline, end: Some(End::Stopped) };
        }
    }

    fn poll_work(&mut self, exchange: &mut Exchange, now_ms: i64) -> Poll<Interruption> {
        let host = &mut Host { exchange, now_ms, store: &mut self.store, status: &mut self.status, warnings: &mut self.warnings };
        let polled = self.role.poll(host, &mut self.topics);
        if let Err(error) = self.store.release() {
            return Poll::Ready(error.into());
        }
        ready!(polled).err().map_or(Poll::Pending, Poll::Ready)
    }

    fn interrupt(&mut self, interruption: Interruption, now: Duration) -> Stage {
        let end = match interruption {
            Interruption::Fenced => return Stage::Ended(End::Fenced),
            Interruption::Stopped => return Stage::Ended(End::Stopped),
            Interruption::Fatal(why) => Some(End::Failed(why)),
            Interruption::Retriable(why) => {
                self.warnings.add(&format!("{why}; the query starts again at its last commit"));
                self.pause = if self.status.problem.replace(why).is_some() { PAUSE_MAX.min(self.pause * 2) } else { PAUSE_MIN };
                self.status.phase = Phase::Starting;
                self.status.counters.recoveries += 1;
                None
            }
        };
        Stage::Aborting { deadline: self.stop_deadline.unwrap_or(now + ENDING_PATIENCE), end }
    }
}

impl Role {
    /// Drops all machines and all uncommitted work. Returns the topics to look up.
    fn reset(&mut self) -> Topics {
        match self {
            Role::Active { job, startup, processor } => {
                job.producer.restart();
                job.replay.processed = job.replay.committed;
                (*startup, *processor) = (Startup::Fencing, None);
                Topics::new(job.topics())
            }
            Role::Standby { changelog, restore } => {
                *restore = None;
                Topics::new([changelog.topic.clone()])
            }
        }
    }

    fn poll(&mut self, host: &mut Host<'_>, topics: &mut Topics) -> Poll<Result<(), Interruption>> {
        if ready!(topics.poll(host.exchange))? {
            return Poll::Ready(Err(Interruption::Retriable("a topic has got further partitions".into())));
        }
        loop {
            match self {
                Role::Active { job, processor: Some(processor), .. } => return Poll::Ready(processor.step(host, job, topics)),
                Role::Active { job, startup, processor } => {
                    let offsets = ready!(startup.poll(host, job, topics))?;
                    *processor = Some(Box::new(Processor::new(host, job, topics, &offsets)?));
                    host.status.phase = Phase::Running;
                }
                Role::Standby { restore: Some(restore), .. } => {
                    ready!(restore.poll(host))?;
                    (host.status.phase, host.status.problem) = (Phase::Standby, None);
                }
                Role::Standby { changelog, restore } => {
                    *restore = Some(Box::new(Restore::new(host, changelog.clone(), topics.info(&changelog.topic).id, None)?));
                }
            }
        }
    }
}
