//! Writes one simulation as an HTML page that needs no other file. The page embeds the events as JSON, the script of `sim/page`,
//! and the files of Ottla's web console.
//!
//! The Content Security Policy of the generated HTML page forbids every network request. Texts from the simulation appear only
//! inside the page's JSON, where each `<` is escaped.

use super::journal::{Kind, Lane};
use super::names::{self, broker, node_of, number_of};
use super::recorder::Recorder;
use super::state::sentence;
use crate::cast::INSPECTOR;
use crate::network::End;
use crate::run::recorded::Recorded;
use ottla_core::ids::LogId;
use ottla_core::sorted::SortedMap;
use std::fmt::Write as _;

macro_rules! console {
    ($name:literal) => {
        include_str!(concat!("../../../bin/console/", $name))
    };
}

/// The modules of the page, each under the last part of the address by which others import it.
const MODULES: [(&str, &str); 8] = [
    ("api.js", console!("api.js")),
    ("format.js", console!("format.js")),
    ("ui.js", console!("ui.js")),
    ("timeline.js", console!("screens/timeline.js")),
    ("run.js", include_str!("../../page/run.js")),
    ("lanes.js", include_str!("../../page/lanes.js")),
    ("details.js", include_str!("../../page/details.js")),
    ("main.js", include_str!("../../page/main.js")),
];
const LIBRARIES: [&str; 3] = [console!("vendor/preact.umd.js"), console!("vendor/hooks.umd.js"), console!("vendor/htm.umd.js")];
const STYLES: [&str; 2] = [console!("style.css"), include_str!("../../page/page.css")];
const NOTICE: &str = concat!(
    "This page contains htm (Copyright Google Inc., Apache License 2.0, https://www.apache.org/licenses/LICENSE-2.0) and Preact:\n",
    console!("vendor/LICENSE-preact.txt")
);

/// `plan` is the text of the plan.
pub(crate) fn write(run: &Recorded, plan: &str) -> String {
    let imports: Vec<String> = MODULES.iter().map(|(name, text)| format!("\"{name}\":\"{}\"", script(&by_name(text)))).collect();
    let libraries: String = LIBRARIES.iter().map(|text| format!("<script src=\"{}\"></script>\n", script(text))).collect();
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; script-src 'unsafe-inline' data:; \
         style-src 'unsafe-inline'; img-src data:\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>Seed {seed} · Ottla's simulator</title>\n<link rel=\"icon\" href=\"{icon}\">\n<!--\n{NOTICE}-->\n\
         <style>\n{styles}</style>\n<script type=\"importmap\">{{\"imports\":{{{imports}}}}}</script>\n{libraries}</head>\n<body>\n\
         <noscript>This page needs JavaScript. `cargo sim replay --trace` prints the same events.</noscript>\n\
         <script type=\"application/json\" id=\"run\">{data}</script>\n<script type=\"module\">import 'main.js';</script>\n\
         </body>\n</html>\n",
        seed = run.report.seed,
        icon = address("image/svg+xml", console!("icon.svg")),
        styles = STYLES.concat(),
        imports = imports.join(","),
        data = data(run, plan),
    )
}

/// A module in a `data:` address has no folder, so it must import the others by their names.
fn by_name(module: &str) -> String {
    let import = |line: &str| match line.split_once(" from '.") {
        Some((start, path)) => format!("{start} from '{}\n", path.rsplit('/').next().unwrap_or(path)),
        None => format!("{line}\n"),
    };
    module.lines().map(import).collect()
}

fn script(text: &str) -> String {
    address("text/javascript;charset=utf-8", text)
}

fn address(kind: &str, text: &str) -> String {
    let mut address = format!("data:{kind},");
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b" !$'()*+,-./:;=?@[]^_`{|}~".contains(&byte) {
            address.push(char::from(byte));
        } else {
            let _ = write!(address, "%{byte:02x}");
        }
    }
    address
}

/// The run as JSON. `sim/page/run.js` reads it, and names the columns of each list.
fn data(run: &Recorded, plan: &str) -> String {
    let Recorder { journal, names, .. } = &*run.recorder;
    let mut lanes = Places::default();
    let mut place = |lane: Lane| {
        let (home, side) = home(lane);
        format!("{},{side}", lanes.of(home))
    };
    place(Lane::Run);
    for node in 0..run.brokers {
        place(Lane::Broker(node));
        place(Lane::Disk(node));
        (0..node).for_each(|other| _ = place(Lane::Link(End::Broker(other), End::Broker(node))));
    }
    (0..=INSPECTOR).for_each(|client| _ = place(Lane::Client(client)));
    let (mut texts, mut kinds) = (Places::default(), Places::<Kind>::default());
    let events = list(journal.entries().map(|entry| {
        let (causes, logs) = (list(entry.causes.iter().map(usize::to_string)), list(entry.logs.iter().map(LogId::to_string)));
        format!("[{},{},{},{},{causes},{logs}]", entry.at, place(entry.lane), kinds.of(entry.kind), texts.of(entry.text.as_str()))
    }));
    let end = run.report.failure.as_ref().map_or(run.report.simulated_us, |failure| failure.at);
    let bands = list(journal.bands.iter().map(|band| {
        let (label, sentence, to) = (quoted(band.label), quoted(&sentence(band)), band.to.min(end + 1));
        format!("[{},{label},{sentence},{},{},{to},{}]", place(band.lane), band.event, band.from, band.ended_by)
    }));
    let changes = list(journal.changes.iter().map(|change| {
        let state = change.replica.as_ref().map_or(String::new(), |replica| {
            let (view, voters) = (&replica.view, list(replica.voters.iter().map(|node| number_of(*node).to_string())));
            let leader = view.leader.map_or("null".into(), |leader| number_of(node_of(leader)).to_string());
            let ends = format!("{},{},{},{}", view.log_start, view.log_end, replica.durable_end, view.high_watermark);
            format!(",\"{}\",{},{leader},{ends},{},{voters}", replica.role(), view.term, view.commit)
        });
        format!("[{},{},{},{}{state}]", change.event, change.at, number_of(change.node), change.log_id)
    }));
    let lanes = list(lanes.list.iter().map(|lane| {
        let (group, name, key) = match *lane {
            Lane::Run => ("run", "cluster".into(), 0),
            Lane::Broker(node) => ("broker", broker(node), number_of(node)),
            Lane::Disk(node) => ("disk", format!("disk {}", number_of(node)), number_of(node)),
            Lane::Link(a, b) => ("link", format!("{} ↔ {}", names::end(a), names::end(b)).replace("broker ", ""), 0),
            Lane::Client(client) => ("client", names::client(client), 0),
        };
        format!("[\"{group}\",{},{key}]", quoted(&name))
    }));
    let logs = [LogId::CONTROLLER].into_iter().chain(names.logs().map(|(log_id, _)| log_id));
    let logs = list(logs.map(|log_id| format!("[{log_id},{}]", quoted(&names.log(log_id)))));
    format!(
        "{{\"seed\":\"{}\",\"hash\":\"{:016x}\",\"end\":{end},\"first\":{},\"plan\":{},\"timeline\":{},\n\"lanes\":{lanes},\n\
         \"logs\":{logs},\n\"kinds\":{},\n\"texts\":{},\n\"events\":{events},\n\"bands\":{bands},\n\"changes\":{changes}}}",
        run.report.seed,
        run.report.hash,
        journal.first(),
        quoted(plan),
        quoted(&run.timeline),
        list(kinds.list.iter().map(|kind| format!("\"{kind:?}\"").to_lowercase())),
        list(texts.list.iter().map(|text| quoted(text))),
    )
}

/// The lane in which the page draws something. Both directions of a link share one: the side is 1 for the direction from the lower
/// broker to the higher one, 2 for the other, and 0 elsewhere. A client's links are in its own lane.
fn home(lane: Lane) -> (Lane, u8) {
    match lane {
        Lane::Link(End::Client(client), _) | Lane::Link(_, End::Client(client)) => (Lane::Client(client), 0),
        Lane::Link(from, to) if from < to => (lane, 1),
        Lane::Link(from, to) => (Lane::Link(to, from), 2),
        Lane::Run | Lane::Broker(_) | Lane::Disk(_) | Lane::Client(_) => (lane, 0),
    }
}

/// Numbers values in the order of their first use.
struct Places<T> {
    list: Vec<T>,
    places: SortedMap<T, usize>,
}

impl<T> Default for Places<T> {
    fn default() -> Places<T> {
        Places { list: Vec::new(), places: SortedMap::new() }
    }
}

impl<T: Copy + Ord> Places<T> {
    fn of(&mut self, value: T) -> usize {
        *self.places.entry(value).or_insert_with(|| {
            self.list.push(value);
            self.list.len() - 1
        })
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(","))
}

/// A string of JSON that can end neither itself nor the element around it.
fn quoted(text: &str) -> String {
    let mut quoted = String::from('"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' => quoted.extend(['\\', letter]),
            '\0'..' ' | '<' => _ = write!(quoted, "\\u{:04x}", u32::from(letter)),
            _ => quoted.push(letter),
        }
    }
    quoted + "\""
}
