//! Models of the three targets. They speak the real protocols, as far as the sinks use them.

mod postgres;
mod redis;
mod search;
mod wire;

use crate::model::Target;
use ottla_base::random::Random;
use ottla_connect_data::envelope::PLACEHOLDER;

pub fn postgres(random: &mut Random) -> Box<dyn Target> {
    Box::new(postgres::Postgres::new(batch_size(random)))
}

pub fn redis(random: &mut Random) -> Box<dyn Target> {
    Box::new(redis::Redis::new(if random.below(2) == 0 { "HSET" } else { "SET" }))
}

pub fn search(random: &mut Random) -> Box<dyn Target> {
    Box::new(search::Search::new(batch_size(random)))
}

fn batch_size(random: &mut Random) -> u64 {
    [1, 4, 500][random.below(3) as usize]
}

fn assert_no_placeholder(bytes: &[u8]) {
    assert!(!String::from_utf8_lossy(bytes).contains(PLACEHOLDER), "a sink has sent the placeholder of a large value");
}
