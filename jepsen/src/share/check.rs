//! Judges the events of a share group's workers.
//!
//! A worker can't see when its lock ends: a closed connection or a new leader ends it early. So the check orders a job's
//! deliveries by their counts, which Ottla stores before it delivers. A confirmed acknowledgement proves that its worker still
//! had the lock, unless the job was finished by then: as in Kafka, an acknowledgement below the start offset succeeds.

use crate::Result;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

/// The group's `share.delivery.count.limit`. The count stops there, so a new leader may repeat the last delivery.
pub const DELIVERY_LIMIT: u64 = 10;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Anomaly {
    /// No worker has accepted the job, and it is no dead letter.
    Lost,
    /// A worker or the dead-letter topic got a job that the topic does not have.
    Phantom,
    /// The job is a dead letter, although no worker has rejected it and it had deliveries left.
    WronglyDead,
    /// Two workers had the job's lock at once.
    LockedTwice,
    /// The job came again after a confirmed acceptance or rejection.
    Redelivered,
    /// The job came again with a count that it had before, or a lower one.
    CountFell,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Answer {
    Accept,
    Release,
    Reject,
}

/// One delivery of a job. The times are microseconds.
#[derive(Clone, Copy, Debug)]
struct Delivery {
    worker: usize,
    count: u64,
    got: u64,
    answer: Option<(Answer, u64)>,
    confirmed: Option<u64>,
}

impl Delivery {
    fn has(&self, wanted: Answer) -> bool {
        self.answer.is_some_and(|(answer, _)| answer == wanted)
    }

    fn is_answered_before(&self, time: u64) -> bool {
        self.answer.is_some_and(|(_, sent)| sent <= time)
    }
}

/// All that the clients of a round saw.
pub struct History {
    jobs: BTreeSet<u64>,
    dead: BTreeMap<u64, u64>,
    deliveries: BTreeMap<u64, Vec<Delivery>>,
}

impl History {
    /// Takes the events of each worker, the jobs of the topic, and those of the dead-letter topic with their delivery counts.
    pub fn parse(workers: &[String], jobs: BTreeSet<u64>, dead: BTreeMap<u64, u64>) -> Result<History> {
        let mut history = History { jobs, dead, deliveries: BTreeMap::new() };
        for (worker, events) in workers.iter().enumerate() {
            // A kill may cut the last line.
            for line in events.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n')) {
                history.add(worker, line).ok_or_else(|| format!("worker {worker} has the invalid event {line:?}"))?;
            }
        }
        Ok(history)
    }

    fn add(&mut self, worker: usize, line: &str) -> Option<()> {
        let [time, event, job, count] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
        let (time, count) = (time.parse().ok()?, count.parse().ok()?);
        let deliveries = self.deliveries.entry(job.parse().ok()?).or_default();
        if event == "got" {
            deliveries.push(Delivery { worker, count, got: time, answer: None, confirmed: None });
            return Some(());
        }
        let delivery = deliveries.iter_mut().rfind(|delivery| (delivery.worker, delivery.count) == (worker, count))?;
        match event {
            "accept" => delivery.answer = Some((Answer::Accept, time)),
            "release" => delivery.answer = Some((Answer::Release, time)),
            "reject" => delivery.answer = Some((Answer::Reject, time)),
            "confirmed" => delivery.confirmed = Some(time),
            _ => return None,
        }
        Some(())
    }

    /// The number of confirmed acknowledgements of repeated deliveries within these times.
    pub fn repeated_within(&self, times: &Range<u64>) -> usize {
        let repeated = self.deliveries.values().flatten().filter(|delivery| delivery.count > 1);
        repeated.filter(|delivery| delivery.confirmed.is_some_and(|time| times.contains(&time))).count()
    }

    /// One sentence for each kind of anomaly, with its first job.
    pub fn findings(&self) -> Vec<String> {
        let sentence = |(anomaly, jobs): (Anomaly, Vec<u64>)| {
            format!("{anomaly:?}: {} job(s). Job {} has the deliveries {:?}", jobs.len(), jobs[0], self.deliveries_of(jobs[0]))
        };
        self.anomalies().into_iter().map(sentence).collect()
    }

    fn anomalies(&self) -> BTreeMap<Anomaly, Vec<u64>> {
        let mut found: BTreeMap<Anomaly, Vec<u64>> = BTreeMap::new();
        for &job in self.jobs.iter().chain(self.dead.keys()).chain(self.deliveries.keys()).collect::<BTreeSet<_>>() {
            if let Some(anomaly) = self.judge(job) {
                found.entry(anomaly).or_default().push(job);
            }
        }
        found
    }

    fn deliveries_of(&self, job: u64) -> &[Delivery] {
        self.deliveries.get(&job).map_or(&[], Vec::as_slice)
    }

    fn judge(&self, job: u64) -> Option<Anomaly> {
        let all = self.deliveries_of(job);
        if !self.jobs.contains(&job) {
            return Some(Anomaly::Phantom);
        }
        if self.dead.get(&job).is_some_and(|count| *count < DELIVERY_LIMIT)
            && !all.iter().any(|delivery| delivery.has(Answer::Reject))
        {
            return Some(Anomaly::WronglyDead);
        }
        // An acceptance that a later delivery follows has had no effect.
        let last = all.iter().map(|delivery| delivery.count).max();
        let is_accepted = all.iter().any(|delivery| delivery.has(Answer::Accept) && Some(delivery.count) == last);
        let conflict = (0..all.len()).find_map(|place| conflict(&all[place], &[&all[..place], &all[place + 1..]].concat()));
        conflict.or((!is_accepted && !self.dead.contains_key(&job)).then_some(Anomaly::Lost))
    }
}

/// Compares a delivery with the other deliveries of its job.
fn conflict(one: &Delivery, others: &[Delivery]) -> Option<Anomaly> {
    let twin = others.iter().find(|other| other.count == one.count && other.got >= one.got && one.count < DELIVERY_LIMIT);
    if let Some(twin) = twin {
        return Some(if one.is_answered_before(twin.got) { Anomaly::CountFell } else { Anomaly::LockedTwice });
    }
    let confirmed = one.confirmed?;
    let may_have_finished = |other: &Delivery| {
        let is_final = other.is_answered_before(confirmed) && !other.has(Answer::Release);
        other.count >= one.count && (is_final || (other.count >= DELIVERY_LIMIT && other.got <= confirmed))
    };
    if others.iter().any(may_have_finished) {
        return None;
    }
    let later = others.iter().filter(|other| other.count > one.count || (other.count == one.count && other.got > confirmed));
    let later = later.min_by_key(|other| other.got)?;
    // Without the confirmation, a lower count could be a former leader's late answer.
    if later.got < one.got && later.is_answered_before(one.got) {
        return Some(Anomaly::CountFell);
    }
    if !one.is_answered_before(later.got) {
        // A lock belongs to the member, so the worker may have answered its own later delivery.
        return (later.worker != one.worker).then_some(Anomaly::LockedTwice);
    }
    (!one.has(Answer::Release)).then_some(Anomaly::Redelivered)
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = self.deliveries.values().flatten();
        let confirmed = all.clone().filter(|delivery| delivery.confirmed.is_some()).count();
        let (jobs, deliveries, dead) = (self.jobs.len(), all.count(), self.dead.len());
        write!(f, "{jobs} jobs, {deliveries} deliveries, {confirmed} confirmed acknowledgements, {dead} dead letters")
    }
}

#[cfg(test)]
mod tests {
    use super::Anomaly::{CountFell, LockedTwice, Lost, Phantom, Redelivered, WronglyDead};
    use super::*;

    /// The events of job 7 in their order: the worker `a` or `b`, the delivery count, and what happens.
    #[track_caller]
    fn check(story: &str, dead: &[(u64, u64)], expected: &[Anomaly]) {
        let (mut workers, mut time) = ([String::new(), String::new()], 0);
        for (who, events) in story.split(", ").filter_map(|part| part.split_once(' ')) {
            for event in events.split(' ') {
                time += 1;
                workers[usize::from(who.starts_with('b'))] += &format!("{time} {event} 7 {}\n", &who[1..]);
            }
        }
        let history = History::parse(&workers, [7].into(), dead.iter().copied().collect()).expect("valid events");
        assert_eq!(history.anomalies().into_keys().collect::<Vec<_>>(), expected);
        assert_eq!(history.findings().len(), expected.len());
    }

    #[test]
    fn releases_expired_locks_and_lost_answers_are_no_anomalies() {
        check("a1 got accept", &[], &[]);
        check("a1 got reject confirmed", &[(7, 1)], &[]);
        check("a1 got release, b2 got, a1 confirmed, b2 accept confirmed", &[], &[]);
        check("a1 got, b3 got, a1 accept, b3 accept confirmed", &[], &[]);
        check("a1 got, b2 got accept confirmed, a1 accept confirmed", &[], &[]);
        check("a10 got release, b10 got release confirmed", &[(7, 10)], &[]);
    }

    #[test]
    fn each_job_is_accepted_or_dead() {
        check("", &[], &[Lost]);
        check("a1 got reject confirmed", &[], &[Lost]);
        check("a1 got accept, b2 got release confirmed", &[], &[Lost]);
        check("a1 got accept confirmed", &[(8, 1)], &[Phantom]);
        check("a1 got release confirmed", &[(7, 1)], &[WronglyDead]);
    }

    #[test]
    fn two_workers_never_hold_one_job() {
        check("a1 got, b1 got accept, a1 accept", &[], &[LockedTwice]);
        check("a1 got, b2 got, a1 release confirmed, b2 accept", &[], &[LockedTwice]);
    }

    #[test]
    fn a_finished_job_never_comes_again() {
        check("a1 got accept confirmed, b2 got accept confirmed", &[], &[Redelivered]);
        check("a10 got accept confirmed, b10 got accept", &[], &[Redelivered]);
        check("a1 got accept, b2 got accept confirmed, b3 got accept", &[], &[Redelivered]);
        check("a1 got reject confirmed, a2 got reject", &[(7, 1)], &[Redelivered]);
    }

    #[test]
    fn a_count_never_repeats_or_falls() {
        check("a1 got release confirmed, a2 got, b1 got accept", &[], &[CountFell]);
        check("a3 got release confirmed, a2 got release confirmed, a4 got accept", &[], &[CountFell]);
    }

    #[test]
    fn an_answer_without_its_delivery_is_invalid() {
        assert!(History::parse(&["1 accept 7 1\n".into()], [7].into(), [].into()).is_err());
    }
}
