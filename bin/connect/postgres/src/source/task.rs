//! [`Task`]: the open source. It copies the tables that wait for it, and otherwise streams.

use super::copy::Snapshot;
use super::position::Position;
use super::stream::Stream;
use super::tables::{self, Survey};
use super::{Database, arrivals, check, partitions, slot};
use ottla_connect_runtime::{Batch, Error, Findings, Result, Source, Work};
use serde_json::{Value as Json, json};
use std::time::Duration;

enum Phase {
    /// The position is committed before anything is read.
    New,
    Between,
    Copying(Box<Snapshot>),
    Streaming(Box<Stream>),
}

pub(super) struct Task {
    database: Database,
    position: Position,
    phase: Phase,
    /// The time of the last look at the slot and the tables.
    checked: Duration,
}

impl Task {
    pub async fn open(mut database: Database, stored: Option<Position>) -> Result<Task> {
        database.show_activity(None);
        let mut findings = Findings::default();
        check::server(&database, &mut findings);
        check::conclude(&database.io, &findings).map_err(Error::Outage)?;
        // A user who gives the first position wants no copy.
        let copies = database.options.copies && stored.as_ref().is_none_or(|position| position.selection.is_some());
        let (mut position, phase) = match stored {
            Some(position) => (position, Phase::Between),
            None => (set_up(&mut database).await?, Phase::New),
        };
        slot::connect(&database, &mut position).await?.close().await;
        slot::verify(&mut database, &mut position).await?;
        tables::reconcile(&mut database, &mut position, copies).await?;
        Ok(Task { checked: database.io.now(), database, position, phase })
    }

    async fn advance(&mut self, batch: &mut Batch<'_>) -> Result<()> {
        let Task { database, position, phase, checked } = self;
        if database.io.now() >= *checked + database.options.check_interval {
            slot::verify(database, position).await?;
            if matches!(phase, Phase::Streaming(_)) {
                tables::reconcile(database, position, true).await?;
            }
            *checked = database.io.now();
        }
        arrivals::settle(database, position)?;
        let must_copy = position.next_copy().is_some();
        if let Phase::Between = phase {
            *phase = if must_copy {
                Phase::Copying(Box::new(Snapshot::take(database, position).await?))
            } else {
                position.pass_copied_log();
                Phase::Streaming(Box::new(Stream::start(database, position).await?))
            };
        }
        let goes_on = match phase {
            Phase::New | Phase::Between => false,
            Phase::Copying(snapshot) => {
                let roots = position.tables.iter().filter(|(_, table)| table.partitions.is_some() && table.is_due(position.lsn));
                let mut roots = Vec::from_iter(roots.map(|(oid, _)| *oid));
                let goes_on = snapshot.read(database, position, batch).await?;
                // While the copy has its locks, no partition that it has read can leave.
                roots.retain(|oid| position.tables.get(oid).is_some_and(|table| !table.awaits_copy()));
                partitions::verify(database, &roots, position).await?;
                goes_on
            }
            Phase::Streaming(stream) => !must_copy && stream.read(database, position, batch).await?,
        };
        if goes_on { Ok(()) } else { self.end_phase().await }
    }

    async fn end_phase(&mut self) -> Result<()> {
        match std::mem::replace(&mut self.phase, Phase::Between) {
            Phase::New | Phase::Between => {}
            Phase::Streaming(stream) => stream.session.close().await,
            Phase::Copying(snapshot) => {
                snapshot.session.close().await;
                self.database.show_activity(None);
                tables::reconcile(&mut self.database, &mut self.position, true).await?;
            }
        }
        Ok(())
    }
}

/// Creates the publication, and only then the slot: a slot can't decode the log from before its publication.
async fn set_up(database: &mut Database) -> Result<Position> {
    let mut findings = Findings::default();
    check::everything(database, &mut findings).await?;
    check::conclude(&database.io, &findings).map_err(Error::Fatal)?;
    let survey = Survey::take(database).await?;
    tables::publish(database, &survey, survey.tables.iter().filter(|table| table.unidentified.is_none()).collect()).await?;
    let mut position = Position::new();
    let mut session = slot::connect(database, &mut position).await?;
    position.begin_at(slot::ensure(database, &mut session).await?);
    session.close().await;
    Ok(position)
}

impl Source for Task {
    fn read<'a>(&'a mut self, batch: &'a mut Batch<'_>) -> Work<'a, ()> {
        Box::pin(self.advance(batch))
    }

    fn position(&self) -> Json {
        json!(self.position)
    }

    fn confirm(&mut self) -> Work<'_, ()> {
        Box::pin(async move {
            let Phase::Streaming(stream) = &mut self.phase else { return Ok(()) };
            stream.confirm(&self.database.io, self.position.lsn).await
        })
    }
}
