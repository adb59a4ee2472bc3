//! A source that fails some seconds after each start.

use super::tell;
use ottla_connect_runtime::{Batch, Build, Class, Error, Findings, Io, Source, SourceConnector, Work};
use serde_json::Value as Json;
use std::cell::Cell;

pub const RELAPSE: Class = Class { name: "Relapse", build: Build::Source(|_| Box::new(Relapse { reads: 0 })) };

thread_local! {
    static IS_MENDED: Cell<bool> = const { Cell::new(false) };
}

struct Relapse {
    reads: u32,
}

impl SourceConnector for Relapse {
    fn check<'a>(&'a self, _: &'a Io, _: &'a mut Findings) -> Work<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    fn open<'a>(&'a self, _: &'a Io, _: Option<Json>) -> Work<'a, Box<dyn Source>> {
        Box::pin(async { Ok(Box::new(Relapse { reads: 0 }) as Box<dyn Source>) })
    }

    fn partition(&self) -> Json {
        Json::Null
    }

    fn alter(&self, _: Option<&Json>, offset: &Json) -> Result<Json, String> {
        Ok(offset.clone())
    }
}

impl Source for Relapse {
    fn read<'a>(&'a mut self, _: &'a mut Batch<'_>) -> Work<'a, ()> {
        self.reads += 1;
        Box::pin(std::future::ready(if self.reads < 100 || IS_MENDED.get() { Ok(()) } else { Err(Error::Outage("late".into())) }))
    }

    fn position(&self) -> Json {
        Json::Null
    }

    fn confirm(&mut self) -> Work<'_, ()> {
        Box::pin(async { Ok(()) })
    }
}

#[test]
fn an_error_that_comes_late_in_each_attempt_keeps_its_age() {
    tell(&["connector.class=Relapse"], async |story| {
        story.start().await;
        story.wait().await;
        story.assert_waits("late");
        for (is_mended, outage) in [(false, story.status().outage), (true, None)] {
            IS_MENDED.set(is_mended);
            story.wait().await;
            story.wait().await;
            assert_eq!(story.status().outage, outage);
        }
    });
}
