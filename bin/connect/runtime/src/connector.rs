//! [`Connector`]: a class with its settings, and all that a worker can do with it.

use crate::limits::PAUSE_MAX;
use crate::offset_store::OffsetStore;
use crate::options::{SinkJob, SourceJob, read_common};
use crate::{Access, Error, Io, Result, SinkConnector, SourceConnector, TopicShape, outage, sink, source};
use ottla_connect_data::{Config, Problem, Report, Settings};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::BTreeSet;

const CLASS: &str = "connector.class";

/// A value of `connector.class`.
#[derive(Clone, Copy, Debug)]
pub struct Class {
    /// The name of the Java original, with its package.
    pub name: &'static str,
    /// Reads its own settings. The runtime reads `name`, `tasks.max`, `topics`, `topics.regex`, `topic.creation.*`, `errors.*`,
    /// `*.override.*`, converters and transforms.
    pub build: Build,
}

/// Makes a connector. It is not used if the settings have a problem.
#[derive(Clone, Copy, Debug)]
pub enum Build {
    /// It writes to topics.
    Source(fn(&mut Settings) -> Box<dyn SourceConnector>),
    /// It reads topics.
    Sink(fn(&mut Settings) -> Box<dyn SinkConnector>),
}

impl Class {
    /// The class of this name. As in Connect, the package and the ending `Connector` may be left out.
    pub fn find(classes: &[Class], name: &str) -> Option<Class> {
        classes.iter().copied().find(|class| {
            let short = class.name.rsplit('.').next().unwrap_or_default();
            [class.name, short, short.trim_end_matches("Connector")].contains(&name.trim())
        })
    }

    /// `source` or `sink`.
    pub fn kind(&self) -> &'static str {
        match self.build {
            Build::Source(_) => "source",
            Build::Sink(_) => "sink",
        }
    }
}

/// The result of a check that connects.
#[derive(Clone, Default, Debug)]
pub struct Findings {
    /// With one of these, the connector is not created.
    pub problems: Vec<Problem>,
    /// With these, it is.
    pub warnings: Vec<Problem>,
    /// A source adds the topics of its records, before any transform.
    pub topics: BTreeSet<String>,
}

impl Findings {
    /// Notes an error, in whole sentences with the remedy.
    pub fn problem(&mut self, setting: &str, message: impl Into<String>) {
        self.problems.push(Problem::new(setting, message));
    }

    /// Notes a warning.
    pub fn warn(&mut self, setting: &str, message: impl Into<String>) {
        self.warnings.push(Problem::new(setting, message));
    }
}

/// An entry of `offsets` in the REST API.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Offset {
    /// Of a sink: `kafka_topic` and `kafka_partition`.
    pub partition: Json,
    /// Of a sink: `kafka_offset`. In a request, null forgets the offset.
    pub offset: Json,
}

/// A connector whose settings have no problem. It stays on the thread that has read them.
///
/// The methods that change offsets fence a running task, so stop that first. Their `Error::Fatal` is a refusal of the request.
pub struct Connector(Job);

enum Job {
    Source(SourceJob),
    Sink(SinkJob),
}

impl Connector {
    /// Reads settings that already have the worker's converters and no placeholders. There is a connector unless there is a problem.
    pub fn read(classes: &[Class], config: &Config) -> (Option<Connector>, Report) {
        let mut settings = Settings::new(config);
        let Some(class) = Class::find(classes, &settings.required(CLASS, "a class that `ottla connect plugins` lists")) else {
            settings.class(CLASS, &Vec::from_iter(classes.iter().map(|class| class.name)));
            // Without a class, all other settings would be unknown.
            settings.with_prefix("");
            return (None, settings.finish());
        };
        let job = match class.build {
            Build::Source(build) => Job::Source(SourceJob::read(build(&mut settings), &mut settings)),
            Build::Sink(build) => Job::Sink(SinkJob::read(class.name, build(&mut settings), config, &mut settings)),
        };
        read_common(&mut settings);
        let report = settings.finish();
        (report.problems.is_empty().then_some(Connector(job)), report)
    }

    /// Connects, and finds all that would keep the connector from running, but for rights on topics. It creates nothing.
    pub async fn check(&self, io: &Io) -> Findings {
        let mut findings = Findings::default();
        let checked = match &self.0 {
            Job::Source(job) => job.connector.check(io, &mut findings).await,
            Job::Sink(job) => job.connector.check(io, &mut findings).await,
        };
        if let Err(error) = checked {
            findings.problem(CLASS, error.to_string());
        }
        findings
    }

    /// The rights that the owner will need, as far as the settings and a check tell. The task asks for each topic that it uses.
    pub fn rights(&self, findings: &Findings) -> Vec<(String, Access)> {
        match &self.0 {
            Job::Source(job) => {
                findings.topics.iter().filter_map(|topic| Some((job.pipeline.route(topic)?, Access::Write))).collect()
            }
            Job::Sink(job) => {
                let letters = job.dead_letters.iter().map(|letters| (letters.topic.clone(), Access::Write));
                job.topics.iter().map(|topic| (topic.clone(), Access::Read)).chain(letters).collect()
            }
        }
    }

    /// The settings of the topics that it creates, if the user has chosen any, and their name for a message.
    pub fn shape(&self) -> Option<(&'static str, &TopicShape)> {
        match &self.0 {
            Job::Source(job) => (job.shape != TopicShape::default()).then_some(("topic.creation.default.*", &job.shape)),
            Job::Sink(job) => {
                let shape = &job.dead_letters.as_ref()?.shape;
                shape.replication_factor.map(|_| ("errors.deadletterqueue.topic.replication.factor", shape))
            }
        }
    }

    /// Runs the task, and returns why it has ended. That is never an outage.
    ///
    /// It fences other tasks only at its start. After an outage, it ends with `Error::Fenced` if another one has started since.
    pub async fn run(&self, io: &Io) -> Error {
        let (mut store, mut pauses) = (self.store(io), outage::Pauses::default());
        let mut lasted = std::time::Duration::ZERO;
        loop {
            let attempt = match &self.0 {
                Job::Source(job) => source::task::run(io, job, &mut store, &mut lasted).await,
                Job::Sink(job) => sink::task::run(io, job, &mut store).await,
            };
            io.status(|status| (status.is_open, status.is_replaying, status.activity) = (false, false, None));
            let waited = match attempt {
                Err(Error::Outage(cause)) => {
                    let pause = pauses.next(io, &cause);
                    if pause == PAUSE_MAX {
                        // If this fails too, the first cause is the one to show.
                        drop(self.measure(io).await);
                    }
                    io.sleep(pause).await
                }
                // The work of a successor can look like a gap.
                Err(Error::Fatal(_)) if store.fence().await == Err(Error::Fenced) => Err(Error::Fenced),
                other => other,
            };
            if let Err(end) = waited.and_then(|()| io.check_stop()) {
                io.status(|status| status.outage = None);
                return end;
            }
        }
    }

    /// Renews a source's retained bytes or a sink's lag in the status. Both grow while no task is open.
    pub async fn measure(&self, io: &Io) -> Result<()> {
        match &self.0 {
            Job::Source(job) => job.connector.measure(io).await,
            Job::Sink(job) => sink::offsets::measure(io, job, self.store(io).peek().await?).await,
        }
    }

    /// The committed offsets. It does not disturb a running task, but needs a host of its own.
    pub async fn offsets(&self, io: &Io) -> Result<Vec<Offset>> {
        let stored = self.store(io).peek().await?;
        match &self.0 {
            Job::Source(job) => source::offsets::list(job, stored),
            Job::Sink(_) => sink::offsets::list(stored),
        }
    }

    /// Changes some offsets.
    pub async fn alter_offsets(&self, io: &Io, offsets: &[Offset]) -> Result<()> {
        let mut store = self.store(io);
        let stored = store.take_over().await?;
        let altered = match &self.0 {
            Job::Source(job) => source::offsets::alter(job, stored, offsets, store.topic_id().await?)?,
            Job::Sink(job) => sink::offsets::alter(io, job, stored, offsets).await?,
        };
        store.publish(&altered).await
    }

    /// Forgets all offsets, so that the next task begins anew. Returns what the user must know.
    pub async fn reset_offsets(&self, io: &Io) -> Result<Option<String>> {
        let mut store = self.store(io);
        let stored = store.take_over().await?;
        match &self.0 {
            Job::Source(job) => {
                let state = source::offsets::reset(store.topic_id().await?);
                store.publish(&state).await.map(|()| job.connector.reset_notice())
            }
            Job::Sink(_) => store.publish(&sink::offsets::reset(stored)?).await.map(|()| None),
        }
    }

    /// Makes the next task deliver the dead letters that no replay has had, and returns their number. The order outlives a crash.
    pub async fn order_replay(&self, io: &Io) -> Result<u64> {
        match &self.0 {
            Job::Source(_) => Err(Error::Fatal("a source has no dead letters; name a sink".to_owned())),
            Job::Sink(job) => sink::offsets::order_replay(io, job, &mut self.store(io)).await,
        }
    }

    /// What a user must know after deleting the connector.
    pub fn deletion_notice(&self) -> Option<String> {
        match &self.0 {
            Job::Source(job) => job.connector.deletion_notice(),
            Job::Sink(_) => None,
        }
    }

    fn store(&self, io: &Io) -> OffsetStore {
        match &self.0 {
            Job::Source(job) => OffsetStore::new(io, &job.connector.partition(), job.codec),
            Job::Sink(_) => OffsetStore::new(io, &Json::Null, ottla_base::record::Codec::None),
        }
    }
}
