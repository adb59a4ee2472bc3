//! A user who loses the source with all its disks, and brings a tiered topic back from its objects.

use crate::agenda::{MS, SECOND};
use crate::image::Image;
use crate::ledger::{CLICKS, ORDERS, Record};
use crate::owner::Owner;
use crate::process::{self, Fate};
use crate::promise::Promise;
use crate::round::Round;
use crate::simulation::{Simulation, Verdict};
use crate::sites::{SOURCE, TARGET};
use ottla_store::{Listed, SegmentObject};
use std::rc::Rc;

pub async fn run(it: &Rc<Simulation>) -> Verdict {
    let mut owner = Owner::start(it, true).await;
    for _ in 0..2 {
        it.site(SOURCE).world.store().delay_us_max = it.pick(&[MS, 200 * MS]);
        it.start_traffic(SECOND, 10, false);
        Round::draw(it).play(&[], Some(&mut owner)).await;
        it.sleep(SECOND).await;
    }
    it.count("lost sources");
    drop(owner);
    let objects = std::mem::take(&mut it.site(SOURCE).world.store().objects);
    it.store.lock().unwrap().objects = objects;
    it.wipe(SOURCE);
    let (topic, partitions) = it.pick(&[(ORDERS, crate::statements::PARTITIONS), (CLICKS, 1)]);
    let reach = format!("--bootstrap-server {} --patience-ms 3000", it.address(TARGET));
    let line = format!("tiered recover --from s3://tiers --topic {topic} --partitions {partitions} {reach}");
    for _ in 0..2 {
        for ran in Round::draw(it).play(&vec![line.clone(); 1 + it.index(2)], None).await.iter().filter(|ran| ran.is_ok()) {
            check(it, topic).await.map_err(|why| ran.blame(why))?;
        }
    }
    let ran = process::run(it, &line, Fate::default()).await;
    it.sleep(20 * MS).await;
    // The loss may have cut an upload short, even after its index.
    let is_missing = |name: &str| name.starts_with("tiered/") && !it.store.lock().unwrap().objects.contains_key(name);
    let has_gap = (0..partitions).any(|number| has_hole(it, topic, number)) || ran.said.split(' ').any(is_missing);
    let is_cut = ran.said.contains("the objects have gaps") && has_gap;
    let is_excused = is_cut || (0..partitions).all(|number| uploaded(it, topic, number) == 0);
    let verdict =
        if ran.is_ok() { check(it, topic).await } else { is_excused.then_some(()).ok_or("the faults have ended".to_owned()) };
    verdict.map_err(|why| ran.blame(why))
}

fn objects(it: &Simulation, topic: &str, partition: i32) -> Vec<SegmentObject> {
    let (store, folder) = (it.store.lock().unwrap(), format!("/{topic}-{partition}."));
    let listed = store.objects.keys().filter(|name| name.contains(&folder)).map(|name| Listed { name: name.clone(), length: 0 });
    listed.filter_map(|listed| SegmentObject::parse(&listed)).collect()
}

/// The end of a partition's objects.
fn uploaded(it: &Simulation, topic: &str, partition: i32) -> i64 {
    objects(it, topic, partition).iter().map(|object| object.end_offset).max().unwrap_or(0)
}

/// The first offset that is in no object.
fn first_hole(it: &Simulation, topic: &str, partition: i32) -> i64 {
    let objects = objects(it, topic, partition);
    (0..i64::MAX).find(|offset| !objects.iter().any(|it| (it.base_offset..it.end_offset).contains(offset))).unwrap()
}

fn has_hole(it: &Simulation, topic: &str, partition: i32) -> bool {
    first_hole(it, topic, partition) < uploaded(it, topic, partition)
}

/// The end of the objects, without those after a hole in an upload that has no index.
fn promised(it: &Simulation, topic: &str, partition: i32) -> i64 {
    let (hole, folder) = (first_hole(it, topic, partition), format!("/{topic}-{partition}."));
    let objects = &it.store.lock().unwrap().objects;
    let has_index = |name: &&String| objects.contains_key(&format!("{}/index", name.rsplit_once('/').unwrap().0));
    let indexed = objects.keys().filter(|name| name.contains(&folder)).filter(has_index);
    let indexed = indexed.filter_map(|name| SegmentObject::parse(&Listed { name: name.clone(), length: 0 }));
    indexed.map(|object| object.end_offset).fold(hole, i64::max)
}

/// The copy has the uploaded records, and no aborted one. It may lack each writer's last transaction, whose marker was not uploaded.
async fn check(it: &Simulation, topic: &'static str) -> Verdict {
    let image = Image::read(it, TARGET, |name| name == topic).await?;
    let (ledger, logs) = (&it.ledger.borrow(), image.logs.get(topic).ok_or("the topic refuses producers")?);
    let values = Promise { ledger, image: &image, topics: [topic].into(), suffix: "", time_us: 0..u64::MAX }.check_origins()?;
    for (partition, log) in (0..).zip(logs) {
        let end = promised(it, topic, partition);
        if log.end < end {
            return Err(format!("partition {partition} ends at offset {}, and its objects at {end}", log.end));
        }
        for has_group in [false, true] {
            let writes = ledger.writes.iter().filter(|write| write.offset.is_some() == has_group && write.time_us.end < u64::MAX);
            let is_uploaded = |it: &&Record| (it.topic, it.partition) == (topic, partition) && it.offset < Some(end);
            let firsts = writes.filter_map(|write| write.records.iter().find(is_uploaded));
            if let Some(record) = firsts.rev().skip(1).find(|record| !values.contains(&record.value.unwrap())) {
                return Err(format!("the copy lacks {record:?}"));
            }
        }
    }
    it.count("checked recoveries");
    Ok(())
}
