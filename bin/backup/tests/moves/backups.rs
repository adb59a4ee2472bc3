//! A user who backs up, verifies, deletes and restores, and who loses clusters meanwhile. All clusters share one place.

use crate::agenda::SECOND;
use crate::bucket::{MANIFESTS, is_listed};
use crate::image::{Image, read_topics};
use crate::ledger::{ORDERS, PAY};
use crate::owner::Owner;
use crate::process::{self, Fate, Ran};
use crate::promise::{Promise, chosen};
use crate::query;
use crate::rights;
use crate::round::Round;
use crate::simulation::{Simulation, Verdict};
use crate::sites::{SCRATCH, SOURCE, TARGET, site_at};
use ottla_store::SegmentObject;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

const PLACE: &str = "s3://backups/nightly";
const SUFFIX: &str = "-old";
/// After the faults, a command must succeed within so many attempts.
const ATTEMPTS: usize = 4;

/// A backup whose manifest has left its command.
struct Backup {
    made_by: Ran,
    /// Whether it is of the source's first life, which the ledger describes.
    is_original: bool,
}

/// The names that a manifest has.
#[derive(Default)]
struct Contents {
    topics: BTreeSet<String>,
    objects: Vec<String>,
}

impl Contents {
    fn of(manifest: &[u8]) -> Contents {
        let manifest: Value = serde_json::from_slice(manifest.splitn(2, |byte| *byte == b'\n').last().unwrap()).unwrap();
        let (mut contents, all) = (Contents::default(), |list: &Value| list.as_array().unwrap().clone());
        for saved in all(&manifest["topics"]) {
            let [name, id] = ["name", "id"].map(|field| saved["topic"][field].as_str().unwrap());
            contents.topics.insert(name.to_owned());
            for (partition, log) in all(&saved["logs"]).iter().enumerate() {
                for object in all(&log["objects"]) {
                    let (base_offset, end_offset, length, checksum) = serde_json::from_value(object).unwrap();
                    let folder = format!("backups/topics/{name}/{id}/{partition}");
                    contents.objects.push(SegmentObject { base_offset, end_offset, length, checksum }.name(&folder));
                }
            }
        }
        contents
    }
}

struct User<'a> {
    it: &'a Rc<Simulation>,
    /// `None` after the loss of the source.
    owner: Option<Owner>,
    has_query: bool,
    /// Of ten commands, the user picks so many that delete a backup.
    deletions: u64,
    backups: BTreeMap<String, Backup>,
    /// Each manifest that the place has had.
    contents: BTreeMap<String, Contents>,
    history: Vec<Ran>,
    /// The lives of clusters in which the user has deleted topics.
    tidied: BTreeSet<usize>,
    /// The backups that have been restored and checked.
    proven: BTreeSet<String>,
}

pub async fn run(it: &Rc<Simulation>) -> Verdict {
    let owner = Owner::start(it, it.chance(1, 2)).await;
    let (backups, contents, history, tidied, proven) = Default::default();
    let (has_query, deletions) = (owner.query.is_some(), it.pick(&[0, 2, 4]));
    let mut user = User { it, has_query, deletions, owner: Some(owner), backups, contents, history, tidied, proven };
    for _ in 0..2 + it.below(4) {
        user.meddle().await?;
        user.play().await?;
    }
    user.recover().await
}

impl User<'_> {
    /// The ids of the backups in the place.
    fn listed(&mut self) -> Vec<String> {
        let store = self.it.store.lock().unwrap();
        let manifests = store.objects.iter().filter_map(|(name, bytes)| Some((name.strip_prefix(MANIFESTS)?, bytes)));
        let ids = manifests.filter(|(id, _)| is_listed(&store, id)).map(|(id, bytes)| {
            self.contents.entry(id.to_owned()).or_insert_with(|| Contents::of(bytes));
            id.to_owned()
        });
        ids.collect()
    }

    fn reach(&self, site: usize) -> String {
        format!("--bootstrap-server {} --patience-ms 3000 --parallel {}", self.it.address(site), 1 + self.it.below(3))
    }

    fn draw_line(&self, listed: &[String]) -> String {
        let it = self.it;
        let sometimes = |one_in, words: String| if it.chance(1, one_in) { words } else { String::new() };
        let id = if it.chance(1, 2) { listed.last().cloned() } else { listed.get(it.index(listed.len().max(1))).cloned() };
        match (it.below(10), id) {
            (kind, Some(id)) if kind < self.deletions => format!("backup delete --from {PLACE} --backup {id}"),
            (kind, Some(id)) if kind < 4 || (kind == 4 && it.chance(2, 3)) => {
                let site = if self.owner.is_none() { it.pick(&[SOURCE, TARGET]) } else { TARGET };
                let choice = it.pick(&["", "", "", "", " --exclude-topic pay", " --topic pay --as pay-old"]);
                format!("backup restore --from {PLACE} {}{choice}{}", self.reach(site), sometimes(3, format!(" --backup {id}")))
            }
            (4, Some(id)) => format!("backup verify --from {PLACE}{}", sometimes(2, format!(" --backup {id}"))),
            (_, id) => {
                let site = if id.is_some() && it.chance(1, 5) { TARGET } else { SOURCE };
                let choice = it.pick(&["", "", "", "", "", "", " --exclude-topic pay", " --topic orders"]);
                let options = [
                    sometimes(4, format!(" --keep {}", 1 + it.below(2))),
                    sometimes(8, " --full".into()),
                    sometimes(6, " --job nightly".into()),
                    sometimes(8, " --take-over".into()),
                ];
                format!("backup create --to {PLACE} {}{choice}{}", self.reach(site), options.concat())
            }
        }
    }

    /// Loses a cluster, or deletes the target's topics.
    async fn meddle(&mut self) -> Verdict {
        match self.it.below(10) {
            0 if !self.listed().is_empty() => {
                self.it.count("lost sources");
                self.owner = None;
                self.it.wipe(SOURCE);
            }
            1 => self.it.wipe(TARGET),
            2 => self.tidy(TARGET).await?,
            _ => {}
        }
        Ok(())
    }

    async fn tidy(&mut self, site: usize) -> Verdict {
        let client = &mut self.it.client(site);
        for name in read_topics(client).await?.keys() {
            self.it.note(format_args!("the user deletes the copy {name}"));
            self.tidied.insert(self.it.site(site).life);
            let _ = client.delete_topic_async(name).await;
        }
        Ok(())
    }

    async fn play(&mut self) -> Verdict {
        let (it, before, round) = (self.it, self.listed(), Round::draw(self.it));
        let failed = self.history.last().filter(|ran| !ran.is_ok() && it.chance(1, 2)).map(|ran| ran.line.clone());
        let mut lines = vec![failed.unwrap_or_else(|| self.draw_line(&before))];
        lines.extend(
            (0..if before.is_empty() { it.pick(&[0, 0, 0, 1]) } else { it.pick(&[0, 1, 1, 2]) }).map(|_| self.draw_line(&before)),
        );
        if it.chance(2, 3) {
            it.start_traffic(3 * round.span_us / 2, 8, false);
        }
        let ran = round.play(&lines, self.owner.as_mut()).await;
        self.judge(ran, &before).await
    }

    /// Runs one command without faults.
    async fn type_calmly(&mut self, line: &str) -> Verdict<Ran> {
        let (before, ran) = (self.listed(), process::run(self.it, line, Fate::default()).await);
        self.it.sleep(SECOND / 50).await;
        self.judge(vec![ran.clone()], &before).await.map(|()| ran)
    }

    /// `before` has the backups that were listed before these commands.
    async fn judge(&mut self, commands: Vec<Ran>, before: &[String]) -> Verdict {
        for ran in &commands {
            if let Some(id) = &ran.deeds.published {
                let is_original = self.owner.is_some() && site_of(ran) == SOURCE;
                self.backups.insert(id.clone(), Backup { made_by: ran.clone(), is_original });
            }
        }
        self.history.extend(commands.iter().cloned());
        let after = self.listed();
        let throughout = Vec::from_iter(before.iter().filter(|id| after.contains(id)).cloned());
        for ran in commands.iter().filter(|ran| ran.is_ok()) {
            let verdict = match ran.line.split(' ').nth(1).unwrap() {
                "create" => self.check_create(ran, &throughout, &[before, &after].concat()),
                "restore" => {
                    let rivals = commands
                        .iter()
                        .filter(|other| other.line.starts_with("backup restore") && site_of(other) == site_of(ran));
                    self.check_restore(ran, &throughout, rivals.count() == 1).await
                }
                "verify" if ran.deeds.has_read_damage => Err("it has read a damaged object".into()),
                "delete" if throughout.iter().any(|id| ran.option("--backup") == Some(id)) => Err("the backup stays".into()),
                _ => Ok(()),
            };
            verdict.map_err(|why| ran.blame(why))?;
        }
        self.check_place(&after)
    }

    /// Each backup that has succeeded has all its objects, unless the user has given it up.
    fn check_place(&self, listed: &[String]) -> Verdict {
        let store = self.it.store.lock().unwrap();
        for (id, Backup { made_by, .. }) in self.backups.iter().filter(|(_, it)| it.made_by.is_ok()) {
            if !listed.contains(id) {
                if !self.may_be_deleted(id) {
                    return Err(made_by.blame(format_args!("its backup {id} is gone")));
                }
            } else if let Some(name) = self.contents[id].objects.iter().find(|name| !store.objects.contains_key(*name)) {
                return Err(made_by.blame(format_args!("its backup {id} lacks the object {name}")));
            }
        }
        Ok(())
    }

    fn may_be_deleted(&self, id: &str) -> bool {
        let later = self.backups.keys().filter(|other| other.as_str() > id).count();
        self.history.iter().any(|ran| {
            let is_named = ran.line.starts_with("backup delete") && ran.option("--backup") == Some(id);
            is_named || ran.option("--keep").is_some_and(|count| count.parse::<usize>().unwrap() <= later)
        })
    }

    /// `listed` has the backups from before and after the command: its `--keep` may delete the one that has taken the place over.
    fn check_create(&self, ran: &Ran, throughout: &[String], listed: &[String]) -> Verdict {
        let id = ran.deeds.published.as_ref().ok_or("it has written no manifest")?;
        let hidden =
            listed.iter().filter(|other| *other < id).max().filter(|it| throughout.contains(it) && self.backups[*it].is_original);
        match hidden {
            Some(hidden) if !self.backups[id].is_original && !ran.line.contains("--take-over") => {
                Err(format!("it hides backup {hidden} of another cluster"))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// `is_alone` means that no other restore of the round has used the same cluster.
    async fn check_restore(&mut self, ran: &Ran, throughout: &[String], is_alone: bool) -> Verdict {
        let (it, site) = (self.it, site_of(ran));
        let id = restored_by(ran).ok_or("it names no backup")?;
        let suffix = ran.option("--as").map_or("", |_| SUFFIX);
        let (made_by, wanted) = (&self.backups[id].made_by, chosen(ran.option("--topic"), ran.option("--exclude-topic")));
        let topics = &wanted & &chosen(made_by.option("--topic"), made_by.option("--exclude-topic"));
        if ran.option("--backup").is_none() {
            self.check_choice(ran, id, throughout, &(&wanted - &topics))?;
        }
        // A backup that came and went within one round has left no trace.
        let Some(contents) = self.contents.get(id) else { return Ok(()) };
        let is_restored = |name: &str| name.strip_suffix(suffix).is_some_and(|name| contents.topics.contains(name));
        let mut image = Image::read(it, site, |name| is_restored(name) && topics.iter().any(|it| name.starts_with(it))).await?;
        let is_default = ["--backup", "--topic", "--exclude-topic"].iter().all(|name| ran.option(name).is_none());
        let mut closed = image.topics.iter().filter(|(name, topic)| topic.import.is_some() && !name.ends_with(SUFFIX));
        if let Some((name, _)) = closed.next().filter(|_| is_default && is_alone) {
            return Err(format!("topic {name} refuses producers"));
        }
        if !self.backups[id].is_original {
            return Ok(());
        }
        image.topics.retain(|name, _| is_restored(name));
        let is_whole = topics.len() == crate::ledger::TOPICS.len();
        let promise =
            || Promise { ledger: &it.ledger.borrow(), image: &image, topics, suffix, time_us: made_by.time_us.clone() }.check();
        promise().map_err(|why| format!("with backup {id}, {why}"))?;
        if ran.option("--topic").is_none() {
            rights::check_restored(it, site, &made_by.time_us).await?;
        }
        it.count("checked restores");
        if is_whole && self.proven.insert(id.to_owned()) && self.has_query && is_alone {
            let is_tidied = self.tidied.contains(&it.site(site).life);
            query::check(it, site, is_tidied && image.topics[ORDERS].id != it.ledger.borrow().ids[ORDERS]).await?;
        }
        Ok(())
    }

    /// Without `--backup`, a restore continues an earlier one, or takes the newest backup of the source with all wanted topics.
    fn check_choice(&self, ran: &Ran, id: &str, throughout: &[String], lacking: &BTreeSet<&str>) -> Verdict {
        let is_earlier = |other: &&Ran| other.line.starts_with("backup restore") && other.time_us != ran.time_us;
        if self.history.iter().filter(is_earlier).any(|other| site_of(other) == site_of(ran) && may_have_begun(other, id)) {
            return Ok(());
        }
        let is_better = |other: &&String| {
            let has_more =
                [ORDERS, PAY].iter().any(|name| lacking.contains(name) && self.contents[*other].topics.contains(*name));
            other.as_str() > id || (self.backups[*other].is_original && (!self.backups[id].is_original || has_more))
        };
        throughout.iter().find(is_better).map_or(Ok(()), |other| Err(format!("it takes backup {id} beside backup {other}")))
    }

    /// The faults have ended. A backup and the last restore must succeed, and each listed backup must restore whole.
    async fn recover(&mut self) -> Verdict {
        let it = self.it;
        it.stop_traffic().await;
        // The last late operations arrive.
        it.sleep(3 * SECOND).await;
        if self.owner.is_some()
            && self.history.iter().rfind(|ran| ran.line.starts_with("backup create")).is_some_and(|ran| !ran.is_ok())
        {
            self.insist(format!("backup create --to {PLACE} {}", self.reach(SOURCE))).await?;
        }
        self.owner = None;
        let last = self.history.iter().rfind(|ran| ran.line.starts_with("backup restore")).filter(|ran| !ran.is_ok());
        if let Some(site) = last.map(site_of).filter(|_| self.newest_good().is_some()) {
            self.insist(format!("backup restore --from {PLACE} {}", self.reach(site))).await?;
        }
        for id in self.listed() {
            let verified = self.type_calmly(&format!("backup verify --from {PLACE} --backup {id}")).await?;
            let Backup { made_by, is_original } = &self.backups[&id];
            if made_by.is_ok() && !verified.is_ok() {
                return Err(made_by.blame(format_args!("later, {}", verified.said)));
            }
            if verified.is_ok() && *is_original && !self.proven.contains(&id) {
                it.sites.borrow_mut().start(SCRATCH, 1, false);
                let ran =
                    self.type_calmly(&format!("backup restore --from {PLACE} {} --backup {id}", self.reach(SCRATCH))).await?;
                if !ran.is_ok() {
                    return Err(ran.blame("the backup is whole"));
                }
            }
        }
        Ok(())
    }

    fn newest_good(&self) -> Option<String> {
        let store = self.it.store.lock().unwrap();
        let is_good = |id: &String, it: &Backup| it.is_original && it.made_by.is_ok() && is_listed(&store, id);
        self.backups.iter().rfind(|(id, it)| is_good(id, it)).map(|(id, _)| id.clone())
    }

    /// Repeats a command with the remedies that it names.
    async fn insist(&mut self, mut line: String) -> Verdict {
        for attempt in 1.. {
            let ran = self.type_calmly(&line).await?;
            let Some(Err(why)) = &ran.result else { break };
            if attempt == ATTEMPTS {
                return Err(ran.blame("the faults have ended"));
            } else if why.contains("add --take-over") {
                line += " --take-over";
            } else if why.contains("delete them") {
                self.tidy(site_of(&ran)).await?;
            } else if (why.contains("--backup") || why.contains("other backups")) && ran.option("--backup").is_none() {
                line += &format!(" --backup {}", self.newest_good().unwrap());
            }
        }
        self.it.count("repeated commands");
        Ok(())
    }
}

fn site_of(ran: &Ran) -> usize {
    site_at(ran.option("--bootstrap-server").unwrap())
}

fn restored_by(ran: &Ran) -> Option<&str> {
    ran.said.split_once(" from backup ")?.1.split('.').next()
}

/// A restore creates its topics before it names its backup.
fn may_have_begun(ran: &Ran, id: &str) -> bool {
    restored_by(ran).or(ran.option("--backup")).map_or(ran.deeds.has_created_topics, |own| own == id)
}
