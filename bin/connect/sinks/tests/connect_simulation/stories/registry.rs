//! A schema registry that lags.

use super::probe::target;
use super::{LETTERS, NAME, SINK, STRINGS, tell};
use crate::link::Shared;
use crate::model::{Rows, Server};
use crate::worker::Definition;
use ottla_connect_runtime::HttpResponse;
use std::cell::{RefCell, RefMut};
use std::rc::Rc;

/// It has a schema at the paths with this start.
struct Registry(&'static str);

impl Shared for RefCell<Registry> {
    fn server(&self) -> RefMut<'_, dyn Server> {
        self.borrow_mut()
    }
}

impl Server for Registry {
    fn settings(&self) -> Vec<(&'static str, String)> {
        vec![("value.converter.schema.registry.url", "http://registry.invalid/a,http://registry.invalid/b".into())]
    }

    fn http(&mut self, _: &str, path: &str, _: &[u8]) -> HttpResponse {
        let (status, body) =
            if path.starts_with(self.0) { (200, r#"{"schema":"\"string\""}"#) } else { (404, r#"{"error_code":40403}"#) };
        HttpResponse { status, body: body.into() }
    }

    fn disturb(&mut self, _: &mut ottla_base::random::Random) -> &'static str {
        unreachable!("a story has no random faults")
    }

    fn rows(&self) -> Rows {
        unreachable!("a registry has no rows")
    }
}

#[test]
fn a_record_is_bad_only_if_no_server_learns_its_schema() {
    tell(&[SINK], async |story| {
        let registry = Rc::new(RefCell::new(Registry("/none")));
        story.definition = Definition::new(NAME, Some(registry.clone())).with(STRINGS).with(SINK).with(LETTERS);
        story.produce("\0\0\0\0\x01\x02a \0\0\0\0\x02\x02b \0\0\0\0\x03\x02c").await;
        story.start_with("value.converter=AvroConverter").await;
        story.assert_waits("does not know the schema");
        registry.borrow_mut().0 = "/b/schemas/ids/1";
        for _ in 0..4 {
            story.wait().await;
        }
        assert_eq!((target(), story.status().counters.dead_letters, story.status().outage), ("a".into(), 2, None));
    });
}
