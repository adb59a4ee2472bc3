//! Writes Nexmark's events as lines of JSON, into a file for each kind: `ottla-nexmark FOLDER COUNT KIND...`.
//!
//! The files have `COUNT` events together, in Nexmark's proportions. Each file ends with one more event, hours later, which closes
//! all windows.

use nexmark::EventGenerator;
use nexmark::config::NexmarkConfig;
use nexmark::event::{Event, EventType};
use std::error::Error;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;

/// The start of 2026. The generator's default is the clock.
const BASE_TIME_MS: u64 = 1_767_225_600_000;
const HOUR_MS: u64 = 3_600_000;

fn main() -> Result<(), Box<dyn Error>> {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let [folder, count, wanted @ ..] = &words[..] else { return Err("usage: ottla-nexmark FOLDER COUNT KIND...".into()) };
    let config = NexmarkConfig { base_time: BASE_TIME_MS, ..NexmarkConfig::default() };
    let mut kinds = vec![
        ("person", EventType::Person, config.person_proportion),
        ("auction", EventType::Auction, config.auction_proportion),
        ("bid", EventType::Bid, config.bid_proportion),
    ];
    kinds.retain(|(name, ..)| wanted.iter().any(|word| word == name));
    let shares: usize = kinds.iter().map(|(.., share)| share).sum();
    for ((name, kind, share), hours) in kinds.into_iter().zip(1..) {
        let count = count.parse::<usize>()? * share / shares;
        let mut out = BufWriter::with_capacity(1 << 20, File::create(Path::new(folder).join(name))?);
        for (number, event) in (0..=count).zip(EventGenerator::new(config.clone()).with_type_filter(kind)) {
            let date_time = event.timestamp() + if number == count { hours * HOUR_MS } else { 0 };
            match event {
                Event::Person(person) => serde_json::to_writer(&mut out, &nexmark::event::Person { date_time, ..person }),
                Event::Auction(auction) => serde_json::to_writer(&mut out, &nexmark::event::Auction { date_time, ..auction }),
                Event::Bid(bid) => serde_json::to_writer(&mut out, &nexmark::event::Bid { date_time, ..bid }),
            }?;
            out.write_all(b"\n")?;
        }
        out.flush()?;
    }
    Ok(())
}
