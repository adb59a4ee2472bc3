//! A user who keeps a standby, loses the whole source under load, promotes the standby, and later goes back to the old site.

use crate::agenda::{MS, SECOND};
use crate::image::{Image, read_offsets, read_topics};
use crate::ledger::{Fact, KEYS, MORTAL, TOPICS};
use crate::owner::Owner;
use crate::process::{self, Fate, Ran};
use crate::promise::{Promise, chosen};
use crate::round::Round;
use crate::simulation::{Simulation, Spawned, Verdict};
use crate::sites::{SOURCE, TARGET};
use crate::{query, rights};
use serde_json::Value;
use std::collections::BTreeSet;
use std::rc::Rc;

fn line(it: &Simulation, site: usize, words: &str) -> String {
    format!("adopt {words} --bootstrap-server {} --patience-ms 3000 --parallel {}", it.address(site), it.pick(&[1, 1, 2]))
}

/// Runs `ottla adopt --standby` as a service, which starts again after each end.
fn serve(it: &Rc<Simulation>, (from, to): (usize, usize), has_faults: bool) -> Spawned {
    let own = it.clone();
    it.spawn(async move {
        loop {
            let step = || (has_faults && own.chance(1, 2)).then(|| own.below(800));
            let (latency_us, stall_us) = (own.pick(&[0, MS, 2 * MS]), own.below(2 * SECOND));
            let fate = Fate { latency_us, killed_at_step: step(), stalls_at_step: step(), stall_us, ..Fate::default() };
            let ran = process::run(&own, &line(&own, to, &format!("--standby --from {}", own.address(from))), fate).await;
            own.sleep(if ran.result.is_some() { SECOND } else { own.below(SECOND) }).await;
        }
    })
}

/// Waits for a checkpoint from after this moment, and follows the remedies for stopped copies.
async fn await_checkpoint(it: &Rc<Simulation>, site: usize) -> Verdict {
    let (client, mut since_ms) = (&mut it.client(site), it.agenda.unix_ms());
    for turn in 1..=200 {
        it.sleep(300 * MS).await;
        let ran =
            process::run(it, &line(it, site, if turn % 10 == 0 { "verify --topic keys" } else { "status" }), Fate::default())
                .await;
        let is_recreated = |name: &&str| ran.said.contains("recreated") && ran.said.contains(*name);
        for name in MORTAL
            .into_iter()
            .filter(is_recreated)
            .chain((ran.said.contains("of topic keys") && ran.said.contains("error: ")).then_some(KEYS))
        {
            let _ = client.delete_topic_async(name).await;
            since_ms = it.agenda.unix_ms();
        }
        let told = read_offsets(client, "_ottla-standby").await?.into_values().next();
        if told.is_some_and(|(time_ms, _)| time_ms > since_ms) && ran.said.contains("checkpoint is") {
            return Ok(());
        }
    }
    Err("the faults have ended, but the standby makes no checkpoint".into())
}

pub async fn run(it: &Rc<Simulation>) -> Verdict {
    let mut owner = Owner::start(it, it.chance(1, 2)).await;
    let mut services = vec![serve(it, (SOURCE, TARGET), true)];
    for _ in 0..it.below(3) {
        it.start_traffic(SECOND, 6, false);
        Round::draw(it).play(&[], Some(&mut owner)).await;
        it.sleep(it.below(SECOND)).await;
    }
    services[0] = serve(it, (SOURCE, TARGET), false);
    await_checkpoint(it, TARGET).await?;
    let ready_us = it.now_us();
    if it.chance(1, 2) {
        services.truncate(it.chance(1, 8).into());
        owner.change(it).await;
        services.push(serve(it, (SOURCE, TARGET), true));
    }
    it.start_traffic(2 * SECOND, 20, false);
    it.sleep(it.below(2 * SECOND)).await;
    if it.chance(1, 3) {
        // A slow turn, so that the loss often falls into it.
        let words = line(it, TARGET, &format!("--standby --from {}", it.address(SOURCE)));
        services.clear();
        it.start_traffic(4 * SECOND, 24, false);
        process::run(it, &words, Fate { latency_us: 5 * MS, killed_at_step: Some(250 + it.below(250)), ..Fate::default() }).await;
    }
    let has_query = owner.query.is_some();
    drop(owner);
    let brokers = 0..it.site(SOURCE).brokers;
    brokers.clone().for_each(|broker| it.site(SOURCE).world.crash(broker));
    // The service may have run in that site.
    services.retain(|_| it.chance(1, 3));
    let Some(ran) = promote(it).await? else { return Ok(()) };
    let promoted = check_promotion(it, &ran, ready_us).await.map_err(|why| ran.blame(why))?;
    let goes_back = it.chance(1, 2);
    if goes_back {
        brokers.for_each(|broker| it.site(SOURCE).world.restart(broker));
        save(it, &promoted).await?;
        services.clear();
        go_back(it, &promoted).await?;
    }
    if has_query { query::check(it, if goes_back { SOURCE } else { TARGET }, false).await } else { Ok(()) }
}

/// `None` if the command rightly refuses.
async fn promote(it: &Rc<Simulation>) -> Verdict<Option<Ran>> {
    for attempt in 0.. {
        let fate = Fate { killed_at_step: (attempt < 2 && it.chance(1, 3)).then(|| it.below(120)), ..Fate::default() };
        let ran = process::run(it, &line(it, TARGET, "promote"), fate).await;
        if ran.is_ok() {
            return Ok(Some(ran));
        } else if ran.said.contains(": keys (not compared with the source);") {
            // Its tombstones last only 200 ms.
            it.count("doubted standbys");
            break;
        } else if attempt == 5 {
            return Err(ran.blame("the standby was ready"));
        }
    }
    Ok(None)
}

async fn check_promotion(it: &Simulation, ran: &Ran, ready_us: u64) -> Verdict<Image> {
    it.sleep(20 * MS).await;
    let digits = ran.said.split("\"timestamp\":").nth(1).unwrap().trim_start().split(|it: char| !it.is_ascii_digit()).next();
    let age_ms = it.agenda.unix_ms() - digits.unwrap().parse::<i64>().unwrap();
    let time_us = it.now_us() - (age_ms.unsigned_abs() + 1) * MS..u64::MAX;
    if time_us.start + 20 * SECOND < ready_us {
        return Err("its checkpoint is older than the metric has said".into());
    }
    let (image, client) = (Image::read(it, TARGET, |name| TOPICS.contains(&name)).await?, &mut it.client(TARGET));
    let right = rights::read(client).await;
    rights::check_restored(it, TARGET, &time_us).await?;
    let (ledger, mut topics) = (it.ledger.borrow(), chosen(None, None));
    if !ledger.possible(Fact::Right, &time_us).contains(&right) {
        return Err(format!("the ACL is {right:?}, unlike that of the source"));
    }
    // A standby keeps the topics that the source has deleted.
    topics.retain(|name| !ledger.possible(Fact::Edition(name), &time_us).contains(&None));
    Promise { ledger: &ledger, image: &image, topics, suffix: "", time_us }.check()?;
    it.count("checked promotions");
    Ok(image)
}

/// The values of all records but the compacted ones.
fn values(image: &Image) -> BTreeSet<String> {
    let logs = image.logs.iter().filter(|(name, _)| *name != KEYS).flat_map(|(_, logs)| logs);
    logs.flat_map(|log| &log.records).filter_map(|(_, _, value)| value.clone()).collect()
}

/// The files must have exactly the records that only the old site has.
async fn save(it: &Rc<Simulation>, promoted: &Image) -> Verdict {
    for id in ["first", "second"] {
        crate::clients::Writer::new(it, SOURCE, Some(id)).start().await;
    }
    let words = format!("save --from {} --to s3://bucket/place --quiet-ms 100", it.address(TARGET));
    for attempt in 0.. {
        let ran = process::run(it, &line(it, SOURCE, &words), Fate::default()).await;
        if ran.is_ok() || ran.said.contains("all remaining records are saved") {
            break;
        } else if attempt == 20 {
            return Err(ran.blame("the old site is at rest"));
        }
        it.sleep(5 * SECOND).await;
    }
    let old = values(&Image::read(it, SOURCE, |name| TOPICS.contains(&name)).await?);
    let files = Vec::from_iter(it.store.lock().unwrap().objects.values().cloned()).concat();
    let records = serde_json::Deserializer::from_slice(&files).into_iter::<Value>().map(Result::unwrap);
    let records = records.filter(|it| it["topic"] != KEYS && TOPICS.iter().any(|name| it["topic"] == *name));
    let (saved, wanted) =
        (BTreeSet::from_iter(records.map(|it| it["value"].as_str().unwrap().to_owned())), &old - &values(promoted));
    saved.iter().for_each(|_| it.count("saved records"));
    if saved == wanted { Ok(()) } else { Err(format!("`save` has written {saved:?}, but only the old site has {wanted:?}")) }
}

async fn go_back(it: &Rc<Simulation>, promoted: &Image) -> Verdict {
    it.wipe(SOURCE);
    let _service = serve(it, (TARGET, SOURCE), false);
    await_checkpoint(it, SOURCE).await?;
    let ran = process::run(it, &line(it, SOURCE, "finish --quiet-ms 100"), Fate::default()).await;
    it.sleep(SECOND).await;
    let back = Image::read(it, SOURCE, |name| TOPICS.contains(&name)).await?;
    let is_open = read_topics(&mut it.client(SOURCE)).await?.values().all(|topic| topic.import.is_none());
    if !ran.is_ok() || !is_open || (values(&back), &back.offsets) != (values(promoted), &promoted.offsets) {
        return Err(ran.blame("the old site should have all records and offsets again"));
    }
    it.count("returns to the old site");
    Ok(())
}
