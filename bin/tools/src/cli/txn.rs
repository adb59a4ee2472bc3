//! `ottla txn`: lists, describes and aborts transactions.

use super::names::TransactionalId;
use super::output::{Cell, Report, Section};
use super::{Failed, Print, Reach};
use crate::client::{Client, Failure, internal, printable};
use crate::datetime::now_ms;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::list_transactions::ListTransactionsRequest;
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla txn list
  ottla txn describe import
  ottla txn abort import";

/// A verb of `ottla txn`.
#[derive(Debug, clap::Subcommand)]
pub enum TxnCommand {
    /// List all transactional ids with their states.
    #[command(visible_long_flag_alias = "list", after_help = "Example:\n  ottla txn list")]
    List {
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Show the producer of a transactional id, and the partitions of its transaction.
    #[command(visible_long_flag_alias = "describe", after_help = "Example:\n  ottla txn describe import")]
    Describe {
        #[command(flatten)]
        id: TransactionalId,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Abort the open transaction of a transactional id. This fences its producer, which you must then restart.
    ///
    /// An open transaction blocks `read_committed` consumers: they can't read past its first record. Without this command, the
    /// broker aborts the transaction only when the producer's transaction.timeout.ms expires.
    #[command(visible_long_flag_alias = "abort", after_help = "Example:\n  ottla txn abort import")]
    Abort {
        #[command(flatten)]
        id: TransactionalId,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
}

impl TxnCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            TxnCommand::List { reach, print } => print.report(&list(&mut reach.client())?)?,
            TxnCommand::Describe { id, reach, print } => print.report(&describe(&mut reach.client(), id.as_str())?)?,
            TxnCommand::Abort { id, reach, print } => {
                let id = id.as_str();
                if !reach.client().abort_open(id).map_err(|failure| explain(id, &failure))? {
                    eprintln!("Transactional id {} has no open transaction.", printable(id));
                    return Ok(ExitCode::SUCCESS);
                }
                let mut aborted = Section::new("aborted", &["transactional id"]);
                aborted.row(vec![id.into()]);
                print.acknowledge(&format!("Aborted the transaction of {id}."), aborted)?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn explain(id: &str, failure: &Failure) -> Failed {
    if failure.is(ErrorCode::TransactionalIdNotFound) {
        return Failed(format!("transactional id {id} does not exist"));
    }
    Failed(failure.to_string())
}

fn list(client: &mut Client) -> Result<Report, Failed> {
    let mut section =
        Section::new("transactions", &["transactional id", "state", "producer id", "coordinator", "internal"]).with_rare_flag();
    let all = ListTransactionsRequest { duration_filter: -1, ..ListTransactionsRequest::default() };
    for (coordinator, listed) in client.transactions(&all)? {
        section.row(vec![
            listed.transactional_id.as_str().into(),
            listed.transaction_state.as_str().into(),
            listed.producer_id.into(),
            coordinator.into(),
            internal::transactional_id(&listed.transactional_id).is_some().into(),
        ]);
    }
    let mut report = Report::default();
    report.add(section);
    Ok(report)
}

fn describe(client: &mut Client, id: &str) -> Result<Report, Failed> {
    let (coordinator, described) = client.transaction(id).map_err(|failure| explain(id, &failure))?;
    let columns = &["transactional id", "state", "producer id", "epoch", "coordinator", "open seconds", "timeout seconds"];
    let mut head = Section::new("transactions", columns);
    let is_open = described.transaction_state == "Ongoing";
    let lasted = is_open.then(|| now_ms().saturating_sub(described.transaction_start_time_ms) / 1000);
    head.row(vec![
        id.into(),
        described.transaction_state.as_str().into(),
        described.producer_id.into(),
        i32::from(described.producer_epoch).into(),
        coordinator.into(),
        lasted.into(),
        (described.transaction_timeout_ms / 1000).into(),
    ]);
    let mut partitions = Section::new("partitions", &["topic", "partitions"]);
    for topic in described.topics {
        partitions.row(vec![topic.topic.as_str().into(), Cell::Numbers(topic.partitions)]);
    }
    let mut report = Report::default();
    report.add(head);
    report.add(partitions);
    Ok(report)
}
