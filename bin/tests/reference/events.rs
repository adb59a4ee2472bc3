//! Checks the book's page `timeline.md`: it must have a row for each kind of event that the cluster's timeline can show.

use super::{expect, section, with_generated};
use ottla_net::{EVENT_KINDS, Place};

#[test]
fn the_book_lists_every_event_of_the_timeline() {
    let rows = EVENT_KINDS.iter().filter(|kind| kind.place != Place::Log).map(|kind| {
        let origin = if kind.place == Place::Simulator { " (simulator only)" } else { "" };
        vec![format!("`{}`{origin}", kind.name), kind.level_name().to_owned(), kind.sentence.to_owned(), kind.fields.join(", ")]
    });
    expect("timeline.md", &with_generated("timeline.md", &section("All events", &["kind", "level", "text", "fields"], rows)));
}
