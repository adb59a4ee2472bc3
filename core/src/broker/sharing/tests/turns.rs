//! Tests that each partition with records gets its turn, whatever the members do between their fetches.

use super::super::partitions::REVIEW_MS;
use super::super::turns::PATIENCE_MS;
use super::*;

/// The topic and the partition of each part of an answer that has records.
fn served(answer: &share_fetch::Response) -> Vec<(Uuid, i32)> {
    let parts = answer.responses.iter().flat_map(|topic| topic.partitions.iter().map(|one| (topic.topic_id, one)));
    parts.filter(|(_, one)| !one.acquired_records.is_empty()).map(|(topic, one)| (topic, one.partition_index)).collect()
}

fn backlog(partitions: i32) -> Queue {
    let mut queue = Queue::with(partitions, &[], &[("share.record.lock.duration.ms", "60000")]);
    (0..20).for_each(|_| queue.produce(2));
    queue
}

/// Uses up an epoch of the member's session, as a commit does.
fn commit(queue: &mut Queue, member: &str) {
    let share_fetch::Request { group_id, member_id, share_session_epoch, .. } = queue.request(member, 0);
    let request = share_acknowledge::Request { group_id, member_id, share_session_epoch, ..Default::default() };
    assert_eq!(queue.rig.ask(&request, 2).error_code, 0);
}

/// Each run of as many fetches as there are partitions must serve them all.
fn assert_fair(mut queue: Queue, case: &str, mut fetch: impl FnMut(&mut Queue, usize) -> share_fetch::Response) {
    let count = usize::try_from(queue.partitions).expect("few");
    let all: Vec<_> = (0..3 * count).map(|number| served(&fetch(&mut queue, number))).collect();
    for run in all.windows(count) {
        let partitions: crate::sorted::SortedSet<_> = run.iter().flatten().collect();
        assert_eq!(partitions.len(), count, "{case}: {all:?}");
    }
}

#[test]
fn commits_members_and_limits_starve_no_partition() {
    for (partitions, commits, members) in [(2, 1, 1), (6, 1, 1), (3, 2, 1), (4, 0, 3), (6, 1, 3)] {
        for (max_records, max_bytes, share_acquire_mode) in [(1, i32::MAX, 1), (1, i32::MAX, 0), (500, 1, 0)] {
            let case = format!("{commits} commits, {members} members, {max_records} records, mode {share_acquire_mode}");
            assert_fair(backlog(partitions), &case, |queue, number| {
                let member = (number % members).to_string();
                let request = share_fetch::Request { max_bytes, share_acquire_mode, ..queue.request(&member, max_records) };
                let answer = queue.ask(&request);
                (0..commits).for_each(|_| commit(queue, &member));
                answer
            });
        }
    }
}

#[test]
fn members_that_fetch_once_and_go_take_turns() {
    assert_fair(backlog(3), "new sessions", |queue, number| {
        let request = share_fetch::Request { max_wait_ms: 0, ..queue.request(&number.to_string(), 1) };
        let answer = queue.ask(&request);
        queue.rig.close();
        answer
    });
}

#[test]
fn a_session_that_forgets_and_adds_a_partition_starves_no_other() {
    let mut queue = backlog(4);
    let mut counts = [0; 4];
    for number in 0..16 {
        let mut request = queue.request("a", 1);
        if number % 2 == 1 {
            request.topics[0].partitions.remove(0);
            let forgotten = share_fetch::request::ForgottenTopicsData { topic_id: queue.topic_id, partitions: vec![0] };
            request.forgotten_topics_data.push(forgotten);
        }
        served(&queue.ask(&request)).into_iter().for_each(|(_, partition)| counts[partition.unsigned_abs() as usize] += 1);
    }
    assert_eq!(counts, [4; 4]);
}

/// The member subscribes to a second topic, or only names it in its fetches.
fn with_second_topic(is_subscribed: bool) -> (Queue, Topics) {
    let mut queue = backlog(1);
    let topic_id = queue.rig.topic("urgent", 1, &[]).into();
    if is_subscribed {
        let subscribed_topic_names = Some(vec!["jobs".into(), "urgent".into()]);
        let (group_id, member_id) = ("g".into(), "a".into());
        queue.rig.ask(&share_group_heartbeat::Request { group_id, member_id, subscribed_topic_names, ..Default::default() }, 1);
    }
    (queue, Topics { topic_id, partitions: vec![Partitions::default()] })
}

fn fetch_both(queue: &mut Queue, second: &Topics) -> Vec<(Uuid, i32)> {
    let mut request = queue.request("a", 1);
    request.topics.push(second.clone());
    let answer = queue.ask(&request);
    commit(queue, "a");
    served(&answer)
}

#[test]
fn a_single_job_of_another_topic_comes_with_the_next_fetch() {
    let (mut queue, urgent) = with_second_topic(true);
    for _ in 0..2 {
        (0..3).for_each(|_| assert_eq!(fetch_both(&mut queue, &urgent), [(queue.topic_id, 0)]));
        let mut batch = BatchBuilder::new();
        batch.push(queue.rig.now.wall.0, None, Some(b"now"));
        queue.rig.ask(&to("urgent", -1, &[(0, Some(batch.build().freeze()))]), 9);
        assert_eq!(fetch_both(&mut queue, &urgent), [(urgent.topic_id, 0)]);
    }
}

#[test]
fn a_refused_partition_at_the_front_holds_no_other_back() {
    let (mut queue, refused) = with_second_topic(false);
    (0..3).for_each(|_| assert_eq!(fetch_both(&mut queue, &refused), [(queue.topic_id, 0)]));
}

/// After the restart, partition 0 has its backlog only on the disk. Partition 1 has its own in memory.
fn cold_and_warm() -> Queue {
    let mut queue = Queue::with(2, &[], &[]);
    queue.partitions = 1;
    queue.produce(20);
    queue = queue.restart();
    queue.partitions = 2;
    queue.produce(20);
    queue
}

#[test]
fn a_slow_member_gets_the_records_on_the_disk_as_well_as_those_in_memory() {
    let mut queue = cold_and_warm();
    queue.set("share.record.lock.duration.ms", "60000");
    assert_fair(queue, "slow", |queue, _| {
        queue.heartbeat(0);
        queue.rig.advance(REVIEW_MS);
        let request = queue.request("a", 1);
        queue.ask(&request)
    });
}

#[test]
fn a_stalled_read_delays_a_fetch_only_briefly() {
    let mut queue = cold_and_warm();
    queue.rig.read_stalls_from = Some(1);
    let request = queue.request("a", 1);
    let number = queue.rig.send(&request, 2);
    queue.rig.advance(PATIENCE_MS - 1);
    assert_eq!(queue.answer(number), None);
    queue.rig.advance(1);
    assert_eq!(queue.answer(number).map(|answer| served(&answer)), Some(vec![(queue.topic_id, 1)]));
    let request = queue.request("a", 1);
    queue.rig.send(&request, 2);
    queue.rig.close();
    assert!(queue.rig.broker.sharing.awaited_turns.is_empty());
}

#[test]
fn a_partition_that_only_fills_a_fetch_up_keeps_its_turn() {
    let mut queue = Queue::with(2, &[], &[]);
    queue.produce(3);
    assert_eq!(queue.fetch("a", 4), [(0, 2, 1), (0, 0, 1)]);
    queue.produce(3);
    assert_eq!(queue.fetch("a", 4), [(1, 2, 1), (3, 4, 1)]);
}

#[test]
fn waiting_fetches_share_the_partitions_that_fill_up() {
    let mut queue = Queue::with(3, &[], &[]);
    let numbers = ["a", "b", "c"].map(|member| {
        let request = share_fetch::Request { max_wait_ms: 500, ..queue.request(member, 1) };
        queue.rig.send(&request, 2)
    });
    queue.produce(9);
    let mut all: Vec<_> =
        numbers.into_iter().flat_map(|number| served(&queue.answer(number).expect("it has a record"))).collect();
    assert_eq!(all.len(), 3);
    for member in ["a", "b"] {
        let request = queue.request(member, 1);
        all.extend(served(&queue.ask(&request)));
    }
    assert!((0..3).all(|partition| all.contains(&(queue.topic_id, partition))), "{all:?}");
}
