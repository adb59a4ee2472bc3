//! A user who lets the target follow the source, looks at the copies, and tries to finish while the source may still be in use.

use crate::agenda::{MS, SECOND};
use crate::image::{Image, read_offsets, read_topics};
use crate::ledger::{CLICKS, EDITION, Fact, MORTAL, ORDERS, PAY, READER, TOPICS};
use crate::owner::{Owner, create_topic};
use crate::process::{self, Fate, Ran};
use crate::promise::{Promise, chosen};
use crate::query;
use crate::rights;
use crate::round::Round;
use crate::simulation::{Simulation, Spawned, Verdict};
use crate::sites::{Hold, SOURCE, TARGET};
use ottla_client::Resource;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

/// After the faults, `finish` must succeed within so many attempts.
const ATTEMPTS: usize = 8;
/// The user gives an open copy this edition, which the source never has.
const OWN_EDITION: i64 = 999_999;

/// `ottla adopt` without a command. A drop kills it.
struct Follower {
    fate: Fate,
    ran: Rc<RefCell<Option<Ran>>>,
    _task: Spawned,
}

struct User<'a> {
    it: &'a Rc<Simulation>,
    owner: Owner,
    has_query: bool,
    /// The topic that all commands leave out.
    excluded: Option<&'static str>,
    followers: Vec<Follower>,
    /// The topics that a client has created in the target, before their copies.
    taken: BTreeSet<String>,
    /// The copies that the user has deleted, so that the next ones get new ids.
    deleted: BTreeSet<String>,
}

pub async fn run(it: &Rc<Simulation>) -> Verdict {
    let (owner, (followers, taken, deleted)) = (Owner::start(it, it.chance(1, 2)).await, Default::default());
    let excluded = it.chance(1, 8).then_some(MORTAL[0]);
    let mut user = User { it, has_query: owner.query.is_some(), owner, excluded, followers, taken, deleted };
    for _ in 0..1 + it.below(4) {
        user.meddle().await?;
        if let Some(finish) = user.play().await? {
            return user.check_finish(&finish).await;
        }
    }
    if it.chance(1, 8) { user.lose_source().await } else { user.recover().await }
}

impl User<'_> {
    fn line(&self, words: &str) -> String {
        let (target, parallel) = (self.it.address(TARGET), self.it.pick(&[1, 1, 2]));
        let excluded = self.excluded.map_or(String::new(), |name| format!(" --exclude-topic {name}"));
        format!("adopt {words} --bootstrap-server {target} --patience-ms 3000 --parallel {parallel}{excluded}")
    }

    fn follow(&mut self, fate: Fate) {
        let (it, line) = (self.it.clone(), self.line(&format!("--from {}", self.it.address(SOURCE))));
        let ran = Rc::new(RefCell::new(None));
        let ended = ran.clone();
        let task = self.it.spawn(async move {
            let ran = process::run(&it, &line, fate).await;
            ended.replace(Some(ran));
        });
        self.followers.push(Follower { fate, ran, _task: task });
    }

    /// Forgets the followers that have ended. Nobody has opened the topics, so none may report success.
    fn reap(&mut self) -> Verdict {
        let ended = Vec::from_iter(self.followers.extract_if(.., |follower| follower.ran.borrow().is_some()));
        let success = ended.iter().filter_map(|follower| follower.ran.take()).find(Ran::is_ok);
        success.map_or(Ok(()), |ran| Err(ran.blame("the adoption is not finished")))
    }

    async fn meddle(&mut self) -> Verdict {
        let it = self.it;
        self.reap()?;
        let (client, name) = (&mut it.client(TARGET), it.pick(&TOPICS));
        match it.below(12) {
            0 => self.followers.clear(),
            1 | 2 | 4 if self.followers.is_empty() && !read_topics(client).await?.contains_key(name) => {
                it.count("taken names");
                create_topic(client, name, (1, 1), &[]).await.unwrap();
                if read_topics(client).await?[name].import.is_none() {
                    self.taken.insert(name.to_owned());
                }
            }
            3 => self.delete_copy(name).await,
            _ => {}
        }
        if it.chance(if self.followers.is_empty() { 9 } else { 1 }, 10) {
            let round = Round::draw(it);
            let step = || it.chance(1, 4).then(|| it.below(400));
            let fate =
                Fate { killed_at_step: step(), stalls_at_step: step(), stall_us: it.below(10 * SECOND), ..Fate::default() };
            let hold = it.chance(1, 4).then(|| Hold { changes: it.below(14), us: it.below(20 * SECOND) });
            self.follow(Fate { hold, latency_us: round.latency_us, ..fate });
            it.sleep(round.span_us + it.below(2 * round.span_us)).await;
        }
        if it.chance(1, 4) { self.watch_offsets().await } else { Ok(()) }
    }

    async fn delete_copy(&mut self, name: &str) {
        self.it.note(format_args!("the user deletes the copy {name}"));
        self.deleted.insert(name.to_owned());
        self.taken.remove(name);
        let _ = self.it.client(TARGET).delete_topic_async(name).await;
    }

    /// While the clicks go on, their group must get its offset in the target.
    async fn watch_offsets(&mut self) -> Verdict {
        let (it, client) = (self.it, &mut self.it.client(TARGET));

        let Some(follower) = self
            .followers
            .iter()
            .find(|it| it.fate.stalls_at_step.is_none() && it.fate.hold.is_none() && it.fate.latency_us > MS)
            .filter(|_| !self.taken.contains(CLICKS))
        else {
            return Ok(());
        };
        // A turn has about 60 requests, and then rests four times as long.
        let turn_us = 2 * SECOND + 300 * (follower.fate.latency_us + MS);
        // After a turn that has waited for a broker, it rests for up to 15 seconds.
        let (limit_us, pause_us) = (3 * turn_us + 15 * SECOND, (6 * follower.fate.latency_us).min(80 * MS));
        it.start_traffic(limit_us, limit_us / pause_us, true);
        it.sleep(200 * MS).await;
        let (deadline_us, wanted) = (it.now_us() + limit_us - SECOND, it.ledger.borrow().latest(Fact::Offset(READER, CLICKS)));
        while follower.ran.borrow().is_none() {
            let found = read_offsets(client, READER).await?.get(CLICKS).map(|(offset, _)| *offset);
            if found >= wanted {
                it.count("followed offsets");
                break;
            } else if it.now_us() > deadline_us {
                return Err(format!("`adopt` runs, but group {READER} stays at {found:?}, and had {wanted:?} long ago"));
            }
            it.sleep(400 * MS).await;
        }
        it.stop_traffic().await;
        Ok(())
    }

    /// Returns the `finish` that has succeeded, if one has.
    async fn play(&mut self) -> Verdict<Option<Ran>> {
        let (it, round) = (self.it, Round::draw(self.it));
        let finish = format!("finish --quiet-ms {}", round.span_us / MS);
        let words = ["status", "verify", &finish, &finish];
        let lines = Vec::from_iter((0..it.pick(&[0, 1, 1, 1, 2])).map(|_| self.line(it.pick(&words))));
        if it.chance(1, 3) {
            it.start_traffic(2 * round.span_us, 6, false);
        } else {
            it.stop_traffic().await;
        }
        let commands = round.play(&lines, Some(&mut self.owner)).await;
        let is_opened = commands.iter().any(|ran| ran.deeds.opened_us.is_some());
        for ran in commands.iter().filter(|ran| ran.is_ok()) {
            if ran.line.starts_with("adopt finish") {
                return Ok(Some(ran.clone()));
            }
            self.check_look(ran).await.map_err(|why| ran.blame(why))?;
        }
        if is_opened {
            it.count("adoptions that begin again");
            (self.followers, self.taken, self.deleted) = Default::default();
            it.wipe(TARGET);
        }
        Ok(None)
    }

    /// `status` fails for a name that is taken, and `verify` also for a topic without a copy.
    async fn check_look(&self, ran: &Ran) -> Verdict {
        let copies = read_topics(&mut self.it.client(TARGET)).await?;
        for name in chosen(None, self.excluded) {
            let fewest = self.it.ledger.borrow().possible(Fact::Partitions(name), &ran.time_us).pop_first().flatten();
            let is_behind = copies.get(name).map(|copy| copy.partitions.into()) < fewest;
            if (fewest.is_some() && self.taken.contains(name)) || (is_behind && ran.line.starts_with("adopt verify")) {
                return Err(format!("topic {name} has no whole copy"));
            }
        }
        Ok(())
    }

    /// The target has all that the source had when the topics opened, and the followers end.
    async fn check_finish(mut self, ran: &Ran) -> Verdict {
        let (it, opened_us) = (self.it, ran.deeds.opened_us.unwrap_or(ran.time_us.end));
        it.stop_traffic().await;
        drop(self.owner);
        let is_steady = |name| it.ledger.borrow().possible(Fact::Edition(name), &(ran.time_us.start..u64::MAX)).len() == 1;
        // A follower goes on for a topic that is newer than the end.
        let must_end = MORTAL.into_iter().all(is_steady);
        it.sleep(20 * MS).await;
        let client = &mut it.client(TARGET);
        let right = rights::read(client).await;
        if !it.ledger.borrow().possible(Fact::Right, &(opened_us..u64::MAX)).contains(&right) {
            return Err(ran.blame(format_args!("the ACL is {right:?}, unlike that of the source")));
        }
        // The cluster now belongs to its users, and no late command may undo their changes.
        let (pay, edition) = (Resource::topic(PAY), read_topics(client).await?.get(PAY).map_or(0, |copy| copy.edition));
        client.alter_configs_async(&pay, &[(EDITION, Some(&OWN_EDITION.to_string()))]).await.map_err(|why| ran.blame(why))?;
        rights::revoke(client).await.unwrap();
        it.sleep(20 * MS).await;
        let deadline_us = it.now_us() + if must_end { 120 } else { 5 } * SECOND;
        while !self.followers.is_empty() && it.now_us() < deadline_us {
            it.sleep(100 * MS).await;
            self.followers.retain(|follower| follower.ran.borrow().is_none());
        }
        if must_end && !self.followers.is_empty() {
            return Err(ran.blame("`adopt` goes on"));
        }
        self.followers.clear();
        let mut topics = chosen(None, self.excluded);
        // A client's own topic is no copy, if the source has none of its name.
        let is_absent = |name| it.ledger.borrow().possible(Fact::Edition(name), &(opened_us..ran.time_us.end)).contains(&None);
        topics.retain(|name| !(self.taken.contains(*name) && is_absent(*name)));
        let mut image = Image::read(it, TARGET, |name| topics.contains(name)).await?;
        let later = std::mem::replace(&mut image.topics.get_mut(PAY).unwrap().edition, edition);
        if later != OWN_EDITION || (must_end && rights::read(client).await.is_some()) {
            return Err(ran.blame("a late command has changed a setting or an ACL"));
        }
        let time_us = opened_us..u64::MAX;
        Promise { ledger: &it.ledger.borrow(), image: &image, topics, suffix: "", time_us }
            .check()
            .map_err(|why| ran.blame(why))?;
        it.count("checked adoptions");
        if self.has_query {
            let has_new_id = self.deleted.contains(ORDERS) && image.topics[ORDERS].id != it.ledger.borrow().ids[ORDERS];
            query::check(it, TARGET, has_new_id).await.map_err(|why| ran.blame(why))?;
        }
        Ok(())
    }

    /// The faults have ended, and the clients stop. The user follows the remedies that `finish` names.
    async fn recover(mut self) -> Verdict {
        let it = self.it;
        it.stop_traffic().await;
        if let Some(query) = self.owner.query.take() {
            query.stop(it).await;
        }
        for attempt in 1.. {
            self.reap()?;
            let ran = process::run(it, &self.line("finish --quiet-ms 100"), Fate::default()).await;
            if ran.is_ok() {
                return self.check_finish(&ran).await;
            } else if ran.said.contains("the topics are open, but") && self.followers.iter().any(|it| it.fate.hold.is_some()) {
                // A held change has arrived right before the opening, and `finish` says so.
                it.count("spoilt openings");
                return Ok(());
            } else if attempt == ATTEMPTS {
                return Err(ran.blame("the faults have ended"));
            }
            let errors = ran.said.lines().filter(|line| line.starts_with("error: ") && ran.said.contains("delete th"));
            let copies = read_topics(&mut it.client(TARGET)).await?;
            let words = BTreeSet::from_iter(errors.flat_map(|line| line.split([' ', ',', ';', ':'])));
            let is_named = |name: &&String| words.iter().any(|word| word.strip_prefix(*name).is_some_and(|rest| rest.len() <= 2));
            for name in copies.keys().filter(is_named) {
                self.delete_copy(name).await;
            }
            if ran.said.contains("--keep-own-acls") {
                rights::revoke(&mut it.client(TARGET)).await.unwrap();
            }
            // At first, the user overlooks a command that hangs.
            self.followers.retain(|follower| attempt < 3 && follower.fate.hold.is_some());
            self.follow(Fate::default());
            it.sleep(SECOND).await;
        }
        unreachable!("the attempts have a limit")
    }

    /// The copies open as they are. They may lack records, but have no wrong ones.
    async fn lose_source(mut self) -> Verdict {
        let (it, line) = (self.it, self.line("finish --without-source --keep-own-acls --quiet-ms 300"));
        it.count("lost sources");
        drop(self.owner);
        it.wipe(SOURCE);
        it.sleep(it.below(3 * SECOND)).await;
        self.followers.clear();
        it.sleep(100 * MS).await;
        let mut copies = read_topics(&mut it.client(TARGET)).await?;
        copies.retain(|_, copy| copy.import.is_some());
        let ran = process::run(it, &line, Fate::default()).await;
        if ran.is_ok() == copies.is_empty() {
            return Err(ran.blame(format_args!("there are {} copies", copies.len())));
        }
        it.sleep(20 * MS).await;
        let image = Image::read(it, TARGET, |name| TOPICS.contains(&name)).await?;
        if let Some((name, _)) = image.topics.iter().find(|(_, copy)| copy.import.is_some()) {
            return Err(ran.blame(format_args!("topic {name} refuses producers")));
        }
        let promise =
            Promise { ledger: &it.ledger.borrow(), image: &image, topics: TOPICS.into(), suffix: "", time_us: 0..u64::MAX };
        promise.check_origins().map(drop).map_err(|why| ran.blame(why))
    }
}
