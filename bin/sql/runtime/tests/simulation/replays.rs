//! Shows that a replayed dead letter counts once. A query over numbers leaves the letters, and a query over text can read them.

use crate::cluster::{Cluster, DEAD_LETTERS};
use crate::stories::{COPY, cluster, empty};
use crate::workload::{ORDERS, PRICES, SINK, partition, plan};
use ottla_base::random::Random;
use ottla_sim::RECOVERY_US;
use ottla_sql_runtime::changelog_topic;
use ottla_sql_runtime::dead_letter::Letter;
use std::task::Poll;

const WORDS: &str = "CREATE STREAM results AS SELECT * FROM words;";

impl Cluster {
    fn with_letters(values: &str) -> Cluster {
        let mut cluster = cluster(COPY);
        cluster.write(values);
        cluster.start(empty());
        cluster
    }

    /// Kills the server, and starts one with this statement and without a store.
    fn replace(&mut self, statement: &str) {
        self.plan = plan(statement);
        self.servers = vec![self.active(empty())];
    }

    /// The same with another query, which begins at this offset or at the start.
    fn succeed(&mut self, statement: &str, offset: Option<i64>) {
        self.settings.name.push('2');
        self.settings.start_offsets = offset.map(|offset| (partition(ORDERS, 'a'), offset)).into_iter().collect();
        self.create(&[&changelog_topic(&self.settings.name)]);
        self.replace(statement);
    }

    fn letters(&mut self) -> Vec<Letter> {
        self.read_as(DEAD_LETTERS, |found| Letter::read(found).unwrap())
    }

    /// Replays the whole topic. Returns the number of skipped letters.
    fn replay(&mut self) -> usize {
        let letters = self.letters();
        self.servers[0].runner.replay(letters.clone());
        self.await_replay(letters.len(), RECOVERY_US).expect("the replay ends")
    }

    fn await_replay(&mut self, count: usize, us: u64) -> Option<usize> {
        self.run_for(us, |_, servers| {
            let replayed = servers[0].runner.replayed();
            if replayed.finished == count { Poll::Ready(replayed.skipped) } else { Poll::Pending }
        })
    }
}

#[test]
fn a_query_from_the_start_takes_only_the_letters_whose_records_have_expired() {
    let mut cluster = Cluster::with_letters("expired kept");
    cluster.delete_records(partition(ORDERS, 'a'), 1);
    cluster.succeed(WORDS, None);
    cluster.advance(2_000);
    cluster.replace(WORDS);
    assert_eq!(cluster.replay(), 1);
    assert_eq!([cluster.read(SINK), cluster.read(ORDERS)].concat(), ["a:expired", "a:kept", "a:kept"]);
}

#[test]
fn a_record_with_letters_of_two_queries_counts_once() {
    let mut cluster = Cluster::with_letters("bad");
    cluster.succeed(COPY, None);
    cluster.advance(2_000);
    cluster.succeed(WORDS, Some(1));
    assert_eq!([cluster.replay(), cluster.replay()], [1, 2]);
    assert_eq!(cluster.read_as(SINK, |found| (found.timestamp, found.record.headers.left())), [(7, 1)]);
}

#[test]
fn a_letter_from_a_deleted_topic_is_not_mistaken_for_the_record_at_its_offset() {
    let mut cluster = Cluster::with_letters("old");
    cluster.delete(ORDERS);
    cluster.create(&[ORDERS]);
    cluster.succeed(WORDS, None);
    cluster.write("new");
    cluster.replay();
    assert_eq!(cluster.read(SINK), ["a:new", "a:old"]);
}

#[test]
fn a_letter_replaces_no_newer_row_of_a_table() {
    for (before, after, expected) in [("bad 1", None, "a:1"), ("bad", Some("1"), "a:1"), ("1 older bad", None, "a:1 a:bad")] {
        let mut cluster = cluster("CREATE TABLE results AS SELECT * FROM prices;");
        cluster.write_to(partition(PRICES, 'a'), before);
        cluster.start(empty());
        cluster.replace("CREATE TABLE results AS SELECT * FROM labels;");
        after.into_iter().for_each(|value| cluster.write_to(partition(PRICES, 'a'), value));
        assert_eq!(cluster.replay(), 1);
        assert_eq!(cluster.read(SINK).join(" "), expected);
    }
}

#[test]
fn a_replay_counts_once_through_kills_and_lost_answers() {
    for seed in 0..40 {
        let (mut cluster, mut random) = (Cluster::with_letters("x y"), Random::stream(seed, 0));
        let (letters, statement) = (cluster.letters(), if seed % 4 == 0 { COPY } else { WORDS });
        cluster.replace(statement);
        cluster.servers[0].runner.replay(letters.clone());
        for _ in 0..3 {
            if cluster.await_replay(2, random.below(150_000)).is_some() {
                break;
            } else if random.below(2) == 0 {
                cluster.replace(statement);
                cluster.servers[0].runner.replay(letters.clone());
            } else {
                cluster.servers[0].impatient_until = cluster.world.now_us() + 200_000;
                cluster.world.drop_next_reply(cluster.servers[0].client);
            }
        }
        while cluster.await_replay(2, 5_000_000).is_none() {
            assert_eq!(cluster.servers[0].end, Some(ottla_sql_runtime::End::Fenced), "seed {seed}");
            cluster.replace(statement);
            cluster.servers[0].runner.replay(letters.clone());
        }
        cluster.replace(statement);
        cluster.advance(2_000);
        let found = (cluster.read(SINK).join(" "), cluster.letters().len());
        assert_eq!(found, if statement == COPY { (String::new(), 4) } else { ("a:x a:y".into(), 2) }, "seed {seed}");
    }
}

#[test]
fn a_query_skips_a_letter_only_after_it_has_committed_the_original() {
    let mut cluster = Cluster::with_letters("1 2 3 4 5 6 bad");
    cluster.succeed("CREATE TABLE results AS SELECT k, COUNT(id) + 10 FROM words GROUP BY k;", None);
    cluster.servers.clear();
    let letters = cluster.letters();
    // With this buffer, each record needs a commit.
    cluster.servers = vec![cluster.active(crate::store::SimulatedStore::new(100))];
    cluster.servers[0].runner.replay(letters);
    assert_eq!(cluster.await_replay(1, RECOVERY_US), Some(1));
    assert_eq!(cluster.servers[0].runner.status().counters.records_in, 7);
}

#[test]
fn a_letter_from_a_deleted_topic_replaces_no_row_of_its_successor() {
    let mut cluster = cluster("CREATE TABLE results AS SELECT * FROM prices;");
    cluster.write_to(partition(PRICES, 'a'), "old");
    cluster.start(empty());
    cluster.delete(PRICES);
    cluster.create(&[PRICES]);
    cluster.succeed("CREATE TABLE results AS SELECT * FROM labels;", None);
    cluster.write_to(partition(PRICES, 'a'), "new");
    assert_eq!(cluster.replay(), 1);
    assert_eq!(cluster.read(SINK), ["a:new"]);
}
