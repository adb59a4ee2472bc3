//! `sim replay`: repeats one simulation, from its random seed or from a plan (a text file that lists its faults and client
//! operations).

use super::source::Source;
use super::words::Words;
use super::{Job, commit, print};
use ottla_plan::Plan;
use ottla_sim::files::say;
use ottla_sim::{FailureKind, Options, Report, Stop, World};

/// `sim replay --help`.
pub const HELP: &str = "\
Run one seed or plan again, to look at a failure. A failed run prints this command.

Usage: cargo sim replay SEED|PLAN [OPTIONS]

  --trace            print every event with its number, its simulated time and its causes
  --html FILE        write the run as one page for a browser: lanes, leaders, faults, and the causes of each event
  --until N          stop after event N, and print the state of every broker
  --timeline FILE    write the faults and the brokers' events to a file, which the console's timeline opens
  --edn FILE         write the clients' history in the form of Jepsen's Kafka workload, and print the checker's verdict
  --plan FILE        keep the lines of this plan, and draw only the others from the seed
  --mutant NUMBER    build this deliberate bug into the brokers, 0 for none (default: the plan's `bug` line)
  --madsim           run the real network shell over madsim

Exit code: as for `cargo sim run`.

Example:
  cargo sim replay 4490 --trace
  cargo sim replay 4490 --html 4490.html
  cargo sim replay 4490 --until 1000
  cargo sim replay 4490 --edn 4490.edn
  cargo sim replay 4490 --timeline 4490.jsonl";

struct Replay {
    is_traced: bool,
    world: World,
    timeline: Option<String>,
    html: Option<String>,
    edn: Option<String>,
    until: Option<u64>,
    source: Source,
}

/// Takes the options of the command.
pub fn parse(words: &mut Words) -> Result<Job, String> {
    let replay = Replay {
        is_traced: words.flag("--trace"),
        world: World::of(words.flag("--madsim")),
        timeline: words.value("--timeline", "a file")?,
        html: words.value("--html", "a file")?,
        edn: words.value("--edn", "a file")?,
        until: words.optional_number("--until")?,
        source: Source::parse(words, "replay")?,
    };
    let choices = [replay.timeline.is_some(), replay.html.is_some(), replay.edn.is_some(), replay.until.is_some()];
    if choices.into_iter().filter(|is_chosen| *is_chosen).count() > 1 {
        return Err("--html, --until, --timeline and --edn exclude each other".to_owned());
    }
    if replay.until == Some(0) {
        return Err("--until needs the number of an event, and the first one is 1".to_owned());
    }
    Ok(Box::new(move || replay.run()))
}

impl Replay {
    fn run(&self) -> Result<u8, String> {
        let (plan, mutant) = self.source.load()?;
        let options = Options { mutant, is_traced: self.is_traced };
        print(&numbering(&plan))?;
        if let Some(event) = self.until {
            return self.stop_after(event, &plan, &options);
        }
        let report = match (&self.html, &self.timeline) {
            (Some(file), _) => {
                let (report, text) = self.world.page(&plan, &options).map_err(|error| error.to_string())?;
                std::fs::write(file, text).map_err(|error| format!("the page can't be written to {file}: {error}"))?;
                say(format_args!("page: open {file} in a browser"));
                report
            }
            (None, Some(file)) => {
                let (report, text) = self.world.run_with_timeline(&plan, &options).map_err(|error| error.to_string())?;
                std::fs::write(file, text).map_err(|error| format!("the timeline can't be written to {file}: {error}"))?;
                say(format_args!("timeline: choose \"Open a file\" on the console's screen Timeline, and pick {file}"));
                report
            }
            (None, None) if let Some(file) = &self.edn => {
                let (report, history) = self.world.run_with_history(&plan, &options).map_err(|error| error.to_string())?;
                std::fs::write(file, history.to_string())
                    .map_err(|error| format!("the history can't be written to {file}: {error}"))?;
                if report.failure.is_some() {
                    say("A failed run may end before its final reads. Its last records are then `unseen`.");
                }
                say(ottla_history::check(&history));
                report
            }
            (None, None) => self.world.run_plan(&plan, &options).map_err(|error| error.to_string())?,
        };
        say(&report);
        warn_of_spared(report.counters.spared);
        if report.failure.is_some() {
            print_commands(&self.source, &report, self.world);
            say(format_args!("commit: {}", commit::commit()));
        }
        let counters: Vec<String> = report.counters.list().iter().map(|(name, n)| format!("{name}={n}")).collect();
        say(format_args!("simulated_us={} {}", report.simulated_us, counters.join(" ")));
        Ok(report.failure.map_or(0, |failure| failure.kind.exit_code()))
    }

    fn stop_after(&self, event: u64, plan: &Plan, options: &Options) -> Result<u8, String> {
        let stop = self.world.until(plan, options, usize::try_from(event).unwrap_or(usize::MAX));
        let Stop { event, report, mut text } = stop.map_err(|error| error.to_string())?;
        let command = |event: usize| format!("cargo sim replay {}{} --until {event}\n", self.source, self.world.option());
        text += "\n";
        if event > 1 {
            text += &format!("back:    {}", command(event - 1));
        }
        text += &match report {
            Some(_) => format!("Event {event} is the last one of the run.\n"),
            None => format!("forward: {}", command(event + 1)),
        };
        print(&text)?;
        Ok(report.and_then(|report| report.failure).map_or(0, |failure| failure.kind.exit_code()))
    }
}

/// A line about the ids of brokers, if the plan has other ones than the simulator's messages.
pub fn numbering(plan: &Plan) -> String {
    match plan.first_id() {
        0 => String::new(),
        id => format!("The simulator counts brokers from 0: its broker 0 is broker {id} of the plan.\n"),
    }
}

/// Says that a run which passed proves less than its plan states.
pub fn warn_of_spared(spared: u64) {
    if spared > 0 {
        say(format_args!(
            "WARNING: The simulator left out {spared} of the losses of disks or folders, because another broker had not recovered \
             yet. A real cluster may lose records with these faults."
        ));
    }
}

/// Prints the commands with which a person goes on after a failed run.
pub fn print_commands(source: &Source, report: &Report, world: World) {
    let host = world.option();
    // A person who calls the program by its path gets commands with that path.
    let sim = std::env::args().next().filter(|path| path.ends_with("debug/sim")).unwrap_or_else(|| "cargo sim".into());
    say(format_args!("replay: {sim} replay {source}{host} --trace"));
    say(format_args!("look:   {sim} replay {source}{host} --html run.html"));
    if report.failure.as_ref().is_some_and(|failure| failure.kind != FailureKind::Harness) {
        say(format_args!("shrink: {sim} shrink {source}{host}"));
    }
}
