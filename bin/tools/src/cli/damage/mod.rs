//! `ottla damage`: lists the damage that brokers know of, has them check all files, and gives up lost records.

mod give_up;
mod remote;
mod scrub;

use super::output::{Cell, Report, Section};
use super::{Failed, Print, Reach};
use crate::client::{Client, Failure, Link, Security, Target, printable};
use ottla_core::api::damage::{DamageOrder, DamageReport, DamagedPlace, full_folders};
use ottla_core::protocol::messages::describe_configs::DescribeConfigsResponse;
use ottla_core::protocol::messages::metadata::MetadataResponse;
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_millis(200);
/// `ottla cluster status` waits so long for the damage of a broker.
const GLANCE: Duration = Duration::from_secs(2);

const ONLY_KNOWN: &str =
    "A broker knows only the damage that it has read since its start. `ottla damage scrub` checks all files.";

pub(super) const TIE_ADVICE: &str = "The replicas have different records, and no majority of them agrees. Start all their brokers. \
    If that does not decide it, compare the files with `ottla log dump`, stop the broker with the wrong one, \
    delete that file, and start it.";

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla damage list
  ottla damage scrub";

/// The report of each broker.
type Reports = BTreeMap<i32, DamageReport>;

/// A verb of `ottla damage`.
#[derive(Debug, clap::Subcommand)]
pub enum DamageCommand {
    /// List the damaged places that the brokers have found, and have not repaired yet.
    ///
    /// The command exits with code 1 if there is damage, or if a broker is offline.
    #[command(mut_arg("disks_only", |arg| arg.hide(true)))]
    #[command(after_help = "Examples:\n  ottla damage list\n  ottla damage list --broker 2 --output json")]
    List(Brokers),
    /// Check all files for damage now, as fast as the disks allow, and wait for the repairs.
    ///
    /// The command exits with code 1 if damage remains, or if a broker is offline. It stops waiting after --patience-ms without
    /// progress. If you interrupt it, the brokers go on. After the files, it reads the records that only tiered storage has.
    #[command(after_help = "Examples:\n  ottla damage scrub\n  ottla damage scrub --broker 2")]
    Scrub(Brokers),
    /// Give up the damaged records of a partition that no replica has. You can't undo this.
    ///
    /// The command shows their offsets, and asks before it changes anything. Consumers then skip these offsets, as after a
    /// compaction. All other records keep their offsets.
    #[command(after_help = "Examples:\n  ottla damage give-up orders --partition 0")]
    GiveUp(give_up::GiveUp),
}

/// One broker or all.
#[derive(Debug, clap::Args)]
pub struct Brokers {
    /// Ask only the broker with this node.id.
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Leave out the records that only tiered storage has. Otherwise the command reads them all, as a consumer does.
    #[arg(long)]
    disks_only: bool,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl DamageCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            DamageCommand::List(brokers) => brokers
                .show(false, |client, ids, _| ask_all(client, ids, &DamageOrder::List(None)))
                .inspect(|_| eprintln!("{ONLY_KNOWN}")),
            DamageCommand::Scrub(brokers) => scrub::run(&brokers),
            DamageCommand::GiveUp(give_up) => give_up.run().map(|()| ExitCode::SUCCESS),
        }
    }
}

impl Brokers {
    fn show(
        &self,
        reads_remote: bool,
        look: impl FnOnce(&mut Client, &[i32], &mut Report) -> Result<Reports, Failed>,
    ) -> Result<ExitCode, Failed> {
        let (mut client, mut report) = (self.reach.client(), Report::default());
        let metadata = client.persist(|client| client.metadata(None))?;
        let replicas = metadata.topics.iter().flat_map(|topic| &topic.partitions).flat_map(|one| &one.replica_nodes);
        let all = || metadata.brokers.iter().map(|broker| broker.node_id).chain(replicas.copied()).collect();
        let wanted: BTreeSet<i32> = self.broker.map_or_else(all, |id| [id].into());
        let (online, offline): (Vec<i32>, Vec<i32>) = wanted.into_iter().partition(|id| client.address(*id).is_ok());
        let reports = look(&mut client, &online, &mut report)?;
        let mut is_remote_whole = true;
        if !reports.is_empty() {
            // The damage of the files is shown even if this part fails.
            let remote = if reads_remote { remote::scrub(&mut client, self.broker) } else { Ok(None) };
            is_remote_whole = remote.iter().flatten().all(Section::is_empty);
            // An empty table would tell a person that nothing is damaged.
            let places = places(&reports);
            if is_remote_whole || !places.is_empty() || self.print.output != super::output::Format::Table {
                report.add(places);
            }
            let remote = remote.map(|section| section.into_iter().for_each(|section| report.add(section)));
            self.print.report(&report)?;
            advise(&reports);
            remote?;
        }
        if !is_remote_whole {
            eprintln!("{}", remote::ADVICE);
        }
        if let Some(id) = offline.first() {
            return Err(Failed(format!("broker {id} is not online or does not exist, so its damage is unknown")));
        }
        let is_whole = is_remote_whole && reports.values().all(is_clean);
        Ok(if is_whole { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

fn ask(client: &mut Client, broker: i32, order: &DamageOrder) -> Result<DamageReport, Failure> {
    client.persist(|client| read(broker, &client.ask(Target::Broker(broker), &order.request())?))
}

fn ask_all(client: &mut Client, brokers: &[i32], order: &DamageOrder) -> Result<Reports, Failed> {
    brokers.iter().map(|broker| Ok((*broker, ask(client, *broker, order)?))).collect()
}

fn read(broker: i32, response: &DescribeConfigsResponse) -> Result<DamageReport, Failure> {
    let unknown =
        || Failure::Nonsense(format!("broker {broker} has no reports of damage: it runs Kafka, or an older release of Ottla"));
    let result = response.results.first().ok_or_else(unknown)?;
    Failure::check(result.error_code, result.error_message.as_ref(), || format!("broker {broker}"))?;
    DamageReport::decode(&result.configs).ok_or_else(unknown)
}

/// Asks one broker once, on a connection of its own.
pub(super) fn report_at(broker: i32, address: &str, security: &Security, patience: Duration) -> Result<DamageReport, Failure> {
    read(broker, &answer_at(address, security, patience)?)
}

fn answer_at(address: &str, security: &Security, patience: Duration) -> Result<DescribeConfigsResponse, Failure> {
    Link::connect(address, security, patience)?.ask(&DamageOrder::List(None).request(), patience)
}

/// The reports of those brokers that give one at once, and a row for each of their data folders that is full.
pub(super) fn glance(client: &mut Client, metadata: &MetadataResponse) -> (Reports, Section) {
    let (answers, mut full) = (quick_answers(client, metadata), Section::new("full disks", &["broker", "full data folder"]));
    for (broker, answer) in &answers {
        let paths = answer.results.iter().flat_map(|result| full_folders(&result.configs));
        paths.for_each(|path| full.row(vec![(*broker).into(), path.into()]));
    }
    (answers.iter().filter_map(|(broker, answer)| Some((*broker, read(*broker, answer).ok()?))).collect(), full)
}

/// The reports of those brokers that give one at once, and have no full data folder.
pub(super) fn of_brokers_with_space(client: &mut Client, metadata: &MetadataResponse) -> Reports {
    let mut answers = quick_answers(client, metadata);
    answers.retain(|_, answer| answer.results.iter().all(|result| full_folders(&result.configs).next().is_none()));
    answers.iter().filter_map(|(broker, answer)| Some((*broker, read(*broker, answer).ok()?))).collect()
}

fn quick_answers(client: &mut Client, metadata: &MetadataResponse) -> BTreeMap<i32, DescribeConfigsResponse> {
    // It is the bootstrap server, whose advertised address may be for another network.
    if let [only] = &metadata.brokers[..] {
        let answer = client.ask(Target::Any, &DamageOrder::List(None).request());
        return answer.map(|answer| (only.node_id, answer)).into_iter().collect();
    }
    let (security, patience) = (client.security(), client.patience().min(GLANCE));
    std::thread::scope(|scope| {
        let start = |id: i32| {
            let address = client.address(id).ok()?;
            let look = move || match answer_at(&address, security, patience) {
                Err(Failure::Unreachable { .. }) => {
                    eprintln!("Broker {id} does not answer, so the command can't tell whether it has damaged records.");
                    None
                }
                answer => Some((id, answer.ok()?)),
            };
            std::thread::Builder::new().spawn_scoped(scope, look).ok()
        };
        let threads: Vec<_> = metadata.brokers.iter().filter_map(|broker| start(broker.node_id)).collect();
        threads.into_iter().filter_map(|thread| thread.join().ok()?).collect()
    })
}

/// A row for each damaged place, and for each replica that is still looking for its place.
pub(super) fn places(reports: &Reports) -> Section {
    const COLUMNS: &[&str] =
        &["broker", "topic", "partition", "state", "offline", "first offset", "last offset", "position", "bytes", "file"];
    let mut section = Section::new("damaged places", COLUMNS);
    for (broker, report) in reports {
        for place in &report.places {
            let DamagedPlace { partition: (topic, partition), path, position, bytes, offsets, is_offline, .. } = place;
            section.row(vec![
                (*broker).into(),
                topic.as_str().into(),
                (*partition).into(),
                state(place).into(),
                (*is_offline).into(),
                offsets.start.into(),
                offsets.clone().next_back().into(),
                number(*position),
                number(*bytes),
                path.as_str().into(),
            ]);
        }
        for (topic, partition) in unplaced(report) {
            let mut row = vec![(*broker).into(), topic.as_str().into(), (*partition).into(), "checking".into()];
            row.resize(COLUMNS.len(), Cell::None);
            section.row(row);
        }
    }
    section
}

fn state(place: &DamagedPlace) -> &'static str {
    match (place.is_lost, place.is_remote()) {
        _ if place.is_tie() => "differs",
        (true, _) => "lost",
        (false, true) => "unconfirmed",
        (false, false) => "repairing",
    }
}

fn is_clean(report: &DamageReport) -> bool {
    report.replicas.is_empty() && report.places.is_empty()
}

/// The damaged replicas of which the broker knows no place yet.
fn unplaced(report: &DamageReport) -> impl Iterator<Item = &(String, i32)> {
    let is_placed = |name: &(String, i32)| report.places.iter().any(|place| place.partition == *name && !place.is_remote());
    report.replicas.iter().filter(move |name| report.left_out == 0 && !is_placed(name))
}

/// Whether a broker has damage that no replica can repair, or trouble with remote objects.
pub(super) fn needs_operator(reports: &Reports) -> bool {
    reports.values().flat_map(|report| &report.places).any(|place| place.is_lost || place.is_tie() || place.is_remote())
}

/// Says on standard error what the table leaves out, and what to do.
pub(super) fn advise(reports: &Reports) {
    for (broker, report) in reports.iter().filter(|(_, report)| report.left_out > 0) {
        eprintln!("Broker {broker} has {} more damaged places.", report.left_out);
    }
    let (remote, local): (Vec<_>, Vec<_>) =
        reports.values().flat_map(|report| &report.places).partition(|place| place.is_remote());
    if local.iter().any(|place| place.is_tie()) {
        eprintln!("{TIE_ADVICE}");
    }
    if local.iter().any(|place| place.is_lost && !place.is_tie()) {
        eprintln!("No replica has the lost records. Restore their files from a backup, or run `ottla damage give-up`.");
    }
    let waiting = local.iter().filter(|place| !place.is_lost && !place.is_tie());
    for cause in waiting.filter_map(|place| place.refusal.as_deref()).collect::<BTreeSet<_>>() {
        eprintln!("A repair is not complete: {}.", printable(cause));
    }
    let causes: BTreeSet<_> = remote.iter().filter(|place| !place.is_lost).filter_map(|place| place.refusal.as_deref()).collect();
    for cause in causes {
        eprintln!("Partitions with unconfirmed objects keep all their local segments. {}", printable(cause));
    }
    if remote.iter().any(|place| place.is_lost) {
        eprintln!("The lost remote objects are missing or damaged. Put them back, or run `ottla damage give-up`.");
    }
}

fn number(value: u64) -> Cell {
    i64::try_from(value).ok().into()
}
