//! `ottla damage scrub`: has brokers check all their files, shows the progress, and waits for the repairs.
//!
//! A pass leaves out replicas that are offline. So a broker that had damage makes another pass after its repairs.

use super::{Brokers, LOOK_EVERY, Reports, ask_all, number, read, unplaced};
use crate::cli::Failed;
use crate::cli::output::{Report, Section};
use crate::client::{Client, Target};
use ottla_core::api::damage::{DamageOrder, DamageReport, uncompared};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// A disk that has new damage in each of so many passes gets no further one.
const PASSES: usize = 5;
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

/// Runs the command.
pub(super) fn run(brokers: &Brokers) -> Result<ExitCode, Failed> {
    let mut uncompared = 0;
    let code = brokers.show(!brokers.disks_only, |client, ids, report| {
        let after;
        (after, uncompared) = scrub(client, ids, report)?;
        Ok(after)
    })?;
    if uncompared > 0 {
        let remedy = "see `ottla cluster status`, and scrub again";
        return Err(Failed(format!(
            "{uncompared} replica(s) were not compared yet, because the others were silent or behind; {remedy}"
        )));
    }
    Ok(code)
}

/// The brokers' reports, and the number of their replicas that still wait for a comparison.
fn look(client: &mut Client, brokers: &[i32]) -> Result<(Reports, usize), Failed> {
    let (mut reports, mut count) = (Reports::new(), 0_usize);
    for &broker in brokers {
        let (report, answer) = client.persist(|client| {
            let answer = client.ask(Target::Broker(broker), &DamageOrder::List(None).request())?;
            Ok((read(broker, &answer)?, answer))
        })?;
        reports.insert(broker, report);
        count = count.saturating_add(answer.results.first().map_or(0, |result| uncompared(&result.configs)));
    }
    Ok((reports, count))
}

/// Adds the work of each broker to `report`. Returns a last [`look`].
fn scrub(client: &mut Client, brokers: &[i32], report: &mut Report) -> Result<(Reports, usize), Failed> {
    let before = ask_all(client, brokers, &DamageOrder::List(None))?;
    let (mut open, mut first) = (brokers.to_vec(), None);
    for _ in 0..PASSES {
        let begun = ask_all(client, &open, &DamageOrder::Scrub)?;
        let ended = wait(client, &open, &begun, false)?;
        open.retain(|id| !is_repairing(&ended[id]) && (is_repairing(&begun[id]) || ended[id].found > begun[id].found));
        first.get_or_insert(begun);
    }
    if let Some(id) = open.first() {
        return Err(Failed(format!("broker {id} has found new damage in each of {PASSES} passes; test its disk and its memory")));
    }
    let (mut after, mut uncompared) = look(client, brokers)?;
    // With damage, the command fails in any case.
    if let Some(first) = first.filter(|_| uncompared > 0 && after.values().all(|it| it.replicas.is_empty())) {
        wait(client, brokers, &first, true)?;
        (after, uncompared) = look(client, brokers)?;
    }
    // The scrub of remote records follows, and an object may be back by then.
    after.values_mut().for_each(|report| report.places.retain(|place| !(place.is_remote() && place.is_lost)));
    let mut section = Section::new("brokers", &["broker", "bytes checked", "places found", "bytes repaired"]);
    for ((id, now), before) in after.iter().zip(before.values()) {
        let (found, repaired) =
            (now.found.saturating_sub(before.found), now.bytes_repaired.saturating_sub(before.bytes_repaired));
        section.row(vec![(*id).into(), number(now.bytes_total), number(found), number(repaired)]);
    }
    report.add(section);
    Ok((after, uncompared))
}

fn is_repairing(report: &DamageReport) -> bool {
    report.places.iter().any(|place| !place.is_lost && !place.is_remote()) || unplaced(report).next().is_some()
}

/// Waits until the passes have ended, and the repairs have ended or stand still.
fn wait(client: &mut Client, brokers: &[i32], begun: &Reports, awaits_comparisons: bool) -> Result<Reports, Failed> {
    let (mut last, mut moved_at, mut shown_at) = ((Vec::new(), 0), Instant::now(), Instant::now());
    loop {
        let (now, uncompared) = look(client, brokers)?;
        if let Some(id) = brokers.iter().copied().find(|id| now[id].pass < begun[id].pass) {
            return Err(Failed(format!("broker {id} has restarted during its scrub; run the command again")));
        }
        // A later pass has either replaced ours or followed it.
        let is_reading = |id: &i32| now[id].pass_ended < begun[id].pass;
        let progress =
            |(id, it): (&i32, &DamageReport)| (is_reading(id).then_some(it.bytes_read), it.bytes_repaired, it.replicas.len());
        let progress = (Vec::from_iter(now.iter().map(progress)), uncompared);
        if progress != last {
            (last, moved_at) = (progress, Instant::now());
        }
        let is_stuck = moved_at.elapsed() > client.patience();
        match brokers.iter().copied().find(is_reading) {
            Some(id) if is_stuck => return Err(Failed(format!("the scrub of broker {id} makes no progress; see its log"))),
            None if is_stuck || (uncompared == 0 || !awaits_comparisons) && !now.values().any(is_repairing) => return Ok(now),
            Some(_) | None => {}
        }
        if shown_at.elapsed() >= PROGRESS_EVERY {
            shown_at = Instant::now();
            for (id, it) in now.iter().filter(|(id, it)| is_reading(id) || is_repairing(it)) {
                let read = if is_reading(id) { it.bytes_read.min(it.bytes_total) } else { it.bytes_total };
                eprintln!(
                    "Broker {id}: {} of {} MiB checked, {} replica(s) damaged.",
                    read >> 20,
                    it.bytes_total >> 20,
                    it.replicas.len()
                );
            }
        }
        std::thread::sleep(LOOK_EVERY);
    }
}
