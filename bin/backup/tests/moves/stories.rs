//! Directed stories, for orders of events that random seeds rarely reach. Each must pass, and must fail with its deliberate bug.

use crate::agenda::{MS, SECOND};
use crate::clients::{Writer, first_of};
use crate::image::read_log;
use crate::ledger::{CLICKS, KEYS, PAY, Record};
use crate::owner::create_topic;
use crate::process::{self, Fate, Ran};
use crate::simulation::{Options, Simulation, Spawned, Verdict};
use crate::sites::{SOURCE, TARGET};
use crate::traps::Trap;
use futures_util::future::join;
use ottla_backup::Mutant;
use ottla_base::protocol::ApiKey::{DeleteRecords, DescribeClientQuotas, DescribeConfigs, Fetch, ListOffsets, Produce};
use ottla_client::{LATEST, Resource};
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_sim::World;
use serde_json::Value;
use std::rc::Rc;
use std::sync::Arc;

/// The `delete.retention.ms` of the keys.
const HORIZON_MS: u64 = 5_000;
/// The copiers need less for all that they may do.
const SETTLE_US: u64 = 500 * MS;
const KEY: &str = "key";
/// Records with this key only close segments.
const FILLER: &str = "filler";

/// Two single brokers, and one producer of transactions.
struct Story {
    it: Rc<Simulation>,
    writer: Writer,
    standby: Option<Spawned>,
}

fn tell(mutant: Option<Mutant>, story: &impl AsyncFn(&mut Story) -> Verdict) -> Verdict {
    let options = Options { host: World::Heap, seed: 0, mutant, is_printing: true };
    Simulation::run(options, async |it| story(&mut Story::begin(it).await).await).map(drop)
}

fn pin(mutant: Mutant, symptom: &str, story: impl AsyncFn(&mut Story) -> Verdict) {
    tell(None, &story).unwrap();
    let why = tell(Some(mutant), &story).expect_err("the deliberate bug survives");
    assert!(why.contains(symptom), "{why}");
}

async fn command(it: &Rc<Simulation>, site: usize, words: &str) -> Ran {
    let line = format!("{words} --bootstrap-server {} --patience-ms 1000 --parallel 1", it.address(site));
    process::run(it, &line, Fate::default()).await
}

async fn succeed(it: &Rc<Simulation>, site: usize, words: &str) -> Verdict {
    let ran = command(it, site, words).await;
    if ran.is_ok() { Ok(()) } else { Err(ran.blame("it should succeed")) }
}

fn record(topic: &'static str, key: &str, value: Option<u64>) -> Record {
    Record { topic, edition: None, partition: 0, offset: None, key: key.into(), value }
}

impl Story {
    async fn begin(it: &Rc<Simulation>) -> Story {
        [SOURCE, TARGET].into_iter().for_each(|site| it.sites.borrow_mut().start(site, 1, false));
        let horizon = HORIZON_MS.to_string();
        let compacted = [
            ("cleanup.policy", "compact,delete"),
            ("min.cleanable.dirty.ratio", "0"),
            ("min.compaction.lag.ms", "0"),
            ("segment.ms", "300"),
            ("delete.retention.ms", &horizon),
        ];
        let mut story = Story { it: it.clone(), writer: Writer::new(it, SOURCE, Some("story")), standby: None };
        for (name, settings) in [(CLICKS, &[][..]), (KEYS, &compacted), (PAY, &[]), (SCHEMAS_TOPIC, &[])] {
            create_topic(&mut it.client(SOURCE), name, (1, 1), settings).await.unwrap();
            story.write_plainly(&mut [record(name, FILLER, Some(0))]).await;
        }
        story.writer.start().await;
        story
    }

    async fn write_plainly(&self, records: &mut [Record]) {
        Writer::new(&self.it, SOURCE, None).flush(&self.it, records).await.unwrap();
    }

    /// Leaves its transaction open.
    async fn write(&mut self, topic: &'static str, value: u64) {
        self.writer.flush(&self.it, &mut [record(topic, KEY, Some(value))]).await.unwrap();
    }

    async fn commit(&mut self, topic: &'static str, value: u64) {
        self.write(topic, value).await;
        self.writer.end(true).await.unwrap();
        // The markers follow the answer.
        self.it.sleep(20 * MS).await;
    }

    /// The source removes the replaced and the aborted records of the keys.
    async fn compact(&self) {
        self.it.sleep(400 * MS).await;
        self.write_plainly(&mut [record(KEYS, FILLER, Some(0))]).await;
        self.it.sleep(1_600 * MS).await;
    }

    /// The open transaction leaves neither records nor a marker.
    async fn abort_without_trace(&mut self) {
        self.writer.end(false).await.unwrap();
        self.compact().await;
        self.compact().await;
        self.it.sleep(HORIZON_MS * MS).await;
        self.compact().await;
    }

    async fn end(&self, site: usize, topic: &str) -> i64 {
        let at = [first_of(topic)];
        self.it.client(site).places_at_async(0, &at, LATEST).await.unwrap().remove(&at[0]).unwrap().unwrap().offset
    }

    /// The source keeps only the last offsets.
    async fn delete_but(&self, topic: &str, kept: i64) {
        self.it.client(SOURCE).delete_records_async(topic, 0, self.end(SOURCE, topic).await - kept).await.unwrap();
    }

    /// A consumer of the target must get these values of [`KEY`].
    async fn require(&self, topic: &str, wanted: &[u64]) -> Verdict {
        let records = read_log(&mut self.it.client(TARGET), topic, 0).await?.records.into_iter();
        let found = Vec::from_iter(records.filter(|it| it.1 == KEY).filter_map(|it| it.2?.parse::<u64>().ok()));
        if found == wanted { Ok(()) } else { Err(format!("{topic} has {found:?} instead of {wanted:?}")) }
    }

    async fn back_up_and_restore(&mut self, meanwhile: impl AsyncFnOnce(&mut Story)) -> Verdict {
        let it = &self.it.clone();
        join(meanwhile(self), succeed(it, SOURCE, "backup create --to s3://bucket/place")).await.1?;
        succeed(it, TARGET, "backup restore --from s3://bucket/place").await
    }

    /// Stops the standby's next turn right before its cut. The copiers go on.
    fn next_turn(&self) -> Arc<Trap> {
        self.it.stall(SOURCE, DescribeClientQuotas, "")
    }

    async fn turns(&self, mut turn: Arc<Trap>, count: usize) -> Arc<Trap> {
        for _ in 0..count {
            turn = turn.until(self.next_turn()).await;
        }
        turn
    }

    /// Starts a standby, and stops it after so many turns.
    async fn follow(&mut self, turns: usize) -> Arc<Trap> {
        let (it, words) = (self.it.clone(), format!("adopt --standby --from {}", self.it.address(SOURCE)));
        self.standby = Some(self.it.spawn(async move { drop(command(&it, TARGET, &words).await) }));
        self.turns(self.next_turn().sprung().await, turns).await
    }

    fn lose_source(&mut self) {
        self.standby = None;
        self.it.site(SOURCE).world.crash(0);
    }

    async fn promote(&mut self) -> Verdict {
        self.lose_source();
        succeed(&self.it, TARGET, "adopt promote").await
    }

    /// The source replaces a record of a cut before the standby has staged it, and is lost after that turn.
    async fn replace_after_the_cut(&mut self, turn: Arc<Trap>) -> Verdict {
        self.it.sleep(SETTLE_US).await;
        let staging = turn.until(self.it.stall(SOURCE, Fetch, KEYS)).await;
        self.commit(KEYS, 2).await;
        self.compact().await;
        let _turn = staging.until(self.next_turn()).await;
        self.promote().await?;
        self.require(KEYS, &[]).await?;
        self.require(PAY, &[]).await
    }
}

#[test]
fn a_stalled_pass_of_a_backup_hides_no_abort() {
    pin(Mutant::PassIsDatedLate, "keys has [1, 2]", async |story| {
        story.write(KEYS, 1).await;
        let meanwhile = async |story: &mut Story| {
            let first = story.it.stall(SOURCE, Fetch, KEYS).sprung().await;
            // Another pass follows a slow one. It has its offsets when it reads the clicks, and the keys come next.
            story.it.sleep(6 * SECOND).await;
            let _second = first.until(story.it.stall(SOURCE, Fetch, CLICKS)).await;
            story.abort_without_trace().await;
            story.commit(KEYS, 2).await;
        };
        story.back_up_and_restore(meanwhile).await?;
        story.require(KEYS, &[2]).await
    });
}

#[test]
fn a_failed_pass_of_a_backup_hides_no_abort() {
    pin(Mutant::FailedPassKeepsItsDate, "keys has [1, 2]", async |story| {
        story.write(KEYS, 1).await;
        let meanwhile = async |story: &mut Story| {
            let first = story.it.stall(SOURCE, Fetch, KEYS).sprung().await;
            // Each pass begins with the topics' settings.
            let second = first.until(story.it.stall(SOURCE, DescribeConfigs, KEYS)).await;
            story.abort_without_trace().await;
            story.commit(KEYS, 2).await;
            let _failure = second.until(story.it.refuse(SOURCE, Fetch, KEYS)).await;
            story.it.stall(SOURCE, DescribeConfigs, KEYS).sprung().await;
        };
        story.back_up_and_restore(meanwhile).await?;
        story.require(KEYS, &[2]).await
    });
}

#[test]
fn a_standby_stages_an_abort_that_the_source_has_removed() {
    pin(Mutant::StagingAddsNoAborts, "keys has [1, 2]", async |story| {
        story.write(KEYS, 1).await;
        let turn = story.follow(1).await;
        // The commit of another producer holds the copy, so the gap is left to staging.
        let mut other = Writer::new(&story.it, SOURCE, Some("other"));
        other.flush(&story.it, &mut [record(KEYS, "other", Some(0))]).await.unwrap();
        other.end(true).await.unwrap();
        story.it.sleep(SETTLE_US).await;
        story.abort_without_trace().await;
        // The standby's own compaction would hide a wrong record.
        let lag = [("min.compaction.lag.ms", Some("86400000"))];
        story.it.client(SOURCE).alter_configs_async(&Resource::topic(KEYS), &lag).await.unwrap();
        story.commit(KEYS, 2).await;
        let _turn = story.turns(turn, 2).await;
        story.promote().await?;
        story.require(KEYS, &[2]).await
    });
}

#[test]
fn a_standby_makes_no_checkpoint_over_a_gap() {
    pin(Mutant::CheckpointIgnoresGaps, "pay has [1]", async |story| {
        let turn = story.follow(1).await;
        let copier = story.it.stall(SOURCE, Fetch, KEYS).sprung().await;
        story.write(PAY, 1).await;
        story.commit(KEYS, 1).await;
        drop(copier);
        story.replace_after_the_cut(turn).await
    });
}

#[test]
fn records_before_the_start_make_up_for_no_gap() {
    pin(Mutant::DeletedRecordsFillGaps, "pay has [1]", async |story| {
        let turn = story.follow(1).await;
        let copier = story.it.stall(SOURCE, Fetch, KEYS).sprung().await;
        story.write_plainly(&mut ["a", "b", "c"].map(|key| record(KEYS, key, Some(0)))).await;
        story.write(PAY, 1).await;
        story.commit(KEYS, 1).await;
        drop(copier);
        story.it.sleep(SETTLE_US).await;
        // The log now starts inside a batch.
        story.delete_but(KEYS, 3).await;
        story.replace_after_the_cut(turn).await
    });
}

/// Only a checkpoint may continue a held copy. A free copier would skip the deleted records.
async fn require_held(story: &mut Story, turn: Arc<Trap>) -> Verdict {
    let end = story.end(TARGET, PAY).await;
    story.delete_but(PAY, 0).await;
    story.it.sleep(3 * SECOND).await;
    if story.end(TARGET, PAY).await != end {
        return Err("a held copy grows".into());
    }
    let _turn = story.turns(turn, 1).await;
    // The checkpoint has set the copier free.
    story.write_plainly(&mut [record(PAY, KEY, Some(2))]).await;
    story.it.sleep(2 * SECOND).await;
    story.promote().await?;
    story.require(PAY, &[2]).await
}

#[test]
fn a_copy_that_waits_for_staged_schemas_is_held() {
    pin(Mutant::SchemasHoldNoCopier, "a held copy grows", async |story| {
        let turn = story.follow(1).await;
        story.commit(SCHEMAS_TOPIC, 1).await;
        story.it.sleep(SETTLE_US).await;
        story.write_plainly(&mut [record(PAY, KEY, Some(1))]).await;
        story.it.sleep(SETTLE_US).await;
        require_held(story, turn).await
    });
}

#[test]
fn a_copy_stays_held_after_a_failure() {
    pin(Mutant::FailureFreesCopier, "a held copy grows", async |story| {
        let turn = story.follow(1).await;
        let copier = story.it.stall(SOURCE, Fetch, PAY).sprung().await;
        story.delete_but(PAY, 0).await;
        let turn = story.turns(turn, 1).await;
        story.commit(PAY, 1).await;
        // One response has both the commit and the new start.
        let failure = copier.until(story.it.refuse(TARGET, DeleteRecords, PAY)).await;
        story.it.agenda.after(2 * SECOND, || drop(failure));
        require_held(story, turn).await
    });
}

#[test]
fn a_first_copy_that_begins_again_is_not_held() {
    pin(Mutant::FirstCopyStaysHeld, "has not finished its first copy", async |story| {
        let turn = story.follow(0).await;
        story.commit(PAY, 1).await;
        story.it.sleep(SETTLE_US).await;
        let failure = turn.until(story.it.refuse(TARGET, Produce, "")).await;
        story.it.client(TARGET).delete_topic_async(PAY).await.unwrap();
        story.it.agenda.after(2 * SECOND, || drop(failure));
        story.it.sleep(10 * SECOND).await;
        story.promote().await?;
        story.require(PAY, &[1]).await
    });
}

#[test]
fn a_promotion_brings_no_deleted_key_back() {
    pin(Mutant::PromotionKeepsOldStarts, "keys has [1]", async |story| {
        let turn = story.follow(1).await;
        story.write(KEYS, 1).await;
        story.write_plainly(&mut [record(KEYS, KEY, Some(1))]).await;
        story.it.sleep(SETTLE_US).await;
        story.writer.end(true).await.unwrap();
        story.it.sleep(SETTLE_US).await;
        // The held copy never gets this tombstone.
        story.write_plainly(&mut [record(KEYS, KEY, None)]).await;
        story.delete_but(KEYS, 0).await;
        let _copier = story.it.stall(SOURCE, Fetch, CLICKS).sprung().await;
        let _turn = story.turns(turn, 1).await;
        story.promote().await?;
        story.require(KEYS, &[]).await
    });
}

#[test]
fn the_status_has_the_age_of_the_checkpoint_even_without_the_source() {
    let status = async |story: &Story| {
        let ran = command(&story.it, TARGET, "adopt status --output json").await;
        let json: Value = serde_json::from_str(ran.said.lines().find(|line| line.starts_with('{')).unwrap()).unwrap();
        (ran.is_ok(), json["checkpoint"][0].clone())
    };
    let story = async |story: &mut Story| {
        let turn = story.follow(0).await;
        assert_eq!(status(story).await, (true, serde_json::json!({ "age_ms": null, "timestamp": null })));
        let _turn = story.turns(turn, 1).await;
        for has_source in [true, false] {
            story.it.sleep(3 * SECOND).await;
            let (now_ms, (is_ok, checkpoint)) = (story.it.agenda.unix_ms(), status(story).await);
            let [age_ms, time_ms] = ["age_ms", "timestamp"].map(|name| checkpoint[name].as_i64().unwrap());
            assert!((3_000..9_000).contains(&age_ms) && (now_ms..=story.it.agenda.unix_ms()).contains(&(time_ms + age_ms)));
            assert_eq!(is_ok, has_source);
            if has_source {
                story.lose_source();
            }
        }
        Ok(())
    };
    tell(None, &story).unwrap();
}

#[test]
fn a_compacted_partition_that_stays_away_keeps_no_unchecked_pass() {
    pin(Mutant::FailedPassKeepsItsDate, "keys has [1]", async |story| {
        story.commit(KEYS, 1).await;
        let it = &story.it.clone();
        let meanwhile = async {
            let first = it.stall(SOURCE, Fetch, KEYS).sprung().await;
            story.write_plainly(&mut [record(KEYS, FILLER, Some(0))]).await;
            it.sleep(6 * SECOND).await;
            let second = first.until(it.stall(SOURCE, Fetch, CLICKS)).await;
            (second.until(it.refuse(SOURCE, Fetch, KEYS)).await, it.refuse(SOURCE, ListOffsets, KEYS))
        };
        assert!(!join(meanwhile, command(it, SOURCE, "backup create --to s3://bucket/place")).await.1.is_ok());
        assert!(!command(it, TARGET, "backup restore --from s3://bucket/place --skip-damage").await.is_ok());
        story.require(KEYS, &[]).await
    });
}
