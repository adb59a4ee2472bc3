//! The queries of `jepsen sql`, their input, and a model of their results.
//!
//! One query counts in windows, and drops late records. Two more split the input, and a fourth joins their results again.

use crate::Result;
use crate::dice::Dice;
use std::collections::BTreeMap;

pub const INPUT: &str = "events";
pub const PARTITIONS: u32 = 2;
const WINDOW_MS: u64 = 1000;

/// Each is one request, which may be repeated.
pub const STATEMENTS: [&str; 5] = [
    "CREATE STREAM IF NOT EXISTS events (k STRING KEY, id BIGINT, ms BIGINT)
     WITH (kafka_topic='events', partitions=2, value_format='DELIMITED', timestamp='ms');",
    "SET 'ottla.bad.records'='dead-letter';
     CREATE TABLE IF NOT EXISTS counts AS SELECT k, WINDOWSTART AS first_ms, COUNT(*) AS n, SUM(id) AS total FROM events
     WINDOW TUMBLING (SIZE 1 SECOND, RETENTION 2 SECONDS, GRACE PERIOD 1 SECOND) GROUP BY k;",
    "CREATE STREAM IF NOT EXISTS evens AS SELECT k, id FROM events WHERE id % 2 = 0;",
    "CREATE STREAM IF NOT EXISTS odds AS SELECT k, id FROM events WHERE id % 2 = 1;",
    "CREATE STREAM IF NOT EXISTS pairs AS SELECT e.k, e.id, o.id FROM evens e
     JOIN odds o WITHIN 1 SECOND GRACE PERIOD 1 DAY ON e.k = o.k;",
];

/// A line for `ottla produce`. Some records are late, and some are bad.
pub fn input_line(id: u64, dice: &mut Dice) -> String {
    let (key, delay) = (dice.below(8), if dice.chance(30) { dice.below(5 * WINDOW_MS) } else { 0 });
    if dice.chance(5) { format!("k{key}:bad{id}\n") } else { format!("k{key}:{id},{}\n", 10_000 + 100 * id - delay) }
}

/// The values that each topic must have. Each partition of the input is a text with lines `key,value`.
pub fn results(partitions: &[String]) -> [(&'static str, Vec<String>); 3] {
    let (mut counts, mut dead_letters, mut windows, mut rows) = (Vec::new(), Vec::new(), BTreeMap::new(), BTreeMap::new());
    for partition in partitions {
        let mut stream_time = 0;
        for (key, value) in partition.lines().filter_map(|line| line.split_once(',')) {
            let Some((Ok(id), Ok(ms))) = value.split_once(',').map(|(id, ms)| (id.parse::<u64>(), ms.parse::<u64>())) else {
                dead_letters.push(value.to_owned());
                continue;
            };
            rows.insert((key, ms, id), id % 2 == 0);
            stream_time = ms.max(stream_time);
            let start = ms - ms % WINDOW_MS;
            if stream_time < start + 2 * WINDOW_MS {
                let (count, sum) = windows.entry((key, start)).or_insert((0, 0));
                (*count, *sum) = (*count + 1, *sum + id);
                counts.push(format!("{start},{count},{sum}"));
            }
        }
    }
    let pairs = rows.iter().filter(|(_, is_even)| **is_even).flat_map(|(&(key, ms, even), _)| {
        let near = rows.range((key, ms.saturating_sub(WINDOW_MS), 0)..=(key, ms + WINDOW_MS, u64::MAX));
        near.filter(|(_, is_even)| !**is_even).map(move |((_, _, odd), _)| format!("{even},{odd}"))
    });
    [("COUNTS", counts), ("PAIRS", pairs.collect()), ("COUNTS-dead-letters", dead_letters)]
}

/// Fails unless `found` has exactly the expected lines, in any order.
pub fn compare(topic: &str, expected: &[String], found: &str) -> Result<()> {
    let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    expected.iter().for_each(|line| counts.entry(line).or_default().0 += 1);
    found.lines().for_each(|line| counts.entry(line).or_default().1 += 1);
    counts.retain(|_, (expected, found)| expected != found);
    let Some((line, (expected, found))) = counts.first_key_value() else { return Ok(()) };
    Err(format!("topic {topic} has `{line}` {found} times instead of {expected}; {} values differ in all", counts.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_check_finds_lost_repeated_and_late_records() {
        let [(_, counts), (_, pairs), (_, dead)] = results(&["a,1,1000\na,2,1999\nb,3,3000\na,4,1500\na,bad5\n".to_owned()]);
        assert_eq!((pairs.join(" "), dead.join(" ")), ("4,1 2,1".to_owned(), "bad5".to_owned()));
        let check = |more: &str| compare("t", &counts, &format!("3000,1,3\n1000,1,1\n{more}"));
        assert_eq!(check("1000,2,3"), Ok(()));
        assert!(["", "1000,2,3\n1000,2,3", "1000,2,3\n1000,3,7"].into_iter().all(|more| check(more).is_err()));
    }
}
