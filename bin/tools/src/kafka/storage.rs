//! `kafka-storage`: formats and shows the data folder of a broker.
//!
//! `kafka-storage format` is optional, because a broker formats an empty data folder when it starts. A script can still run it
//! before the first start, to choose the cluster id and to find errors in the configuration.

use super::KafkaTool;
use crate::cli::{Failed, print};
use crate::configuration::{Finding, NodeConfiguration, Sources, Thoroughness, first_controllers};
use crate::data_folder::{identity_of, inspect};
use crate::data_folders::{DataFolders, random_id};
use crate::first_users;
use clap::{Args, Parser, Subcommand};
use std::path::PathBuf;
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-storage random-uuid
  ottla kafka-storage format --cluster-id 4L6g3nShT-eMCtK--X86sw --config server.properties";

/// Format and show the data folder of a broker. Ottla also formats an empty folder itself when a broker starts.
#[derive(Parser)]
#[command(after_help = EXAMPLES)]
pub struct Storage {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Print a random id for a new cluster.
    #[command(after_help = "Example:\n  ottla kafka-storage random-uuid")]
    RandomUuid,
    /// Check the configuration, and write the ids of broker and cluster to the data folder.
    #[command(
        after_help = "Example:\n  ottla kafka-storage format --cluster-id 4L6g3nShT-eMCtK--X86sw --config server.properties"
    )]
    Format(Format),
    /// Show the ids in the data folder.
    #[command(after_help = "Example:\n  ottla kafka-storage info --config server.properties")]
    Info {
        /// The broker's configuration.
        #[arg(long, short, value_name = "FILE")]
        config: PathBuf,
    },
}

#[derive(Args)]
struct Format {
    /// The broker's configuration.
    #[arg(long, short, value_name = "FILE")]
    config: PathBuf,
    /// Id of the cluster, the same for all its brokers.
    #[arg(long, short = 't', value_name = "ID")]
    cluster_id: String,
    /// Succeed if the folder is formatted.
    #[arg(long, short = 'g')]
    ignore_formatted: bool,
    /// This node is the only first controller. Without it, controller.quorum.voters lists them.
    #[arg(long, short)]
    standalone: bool,
    /// The first controllers of the cluster, with commas between them. Give the same list to each of them.
    #[arg(long, short = 'I', value_name = "ID@HOST:PORT:DIRECTORY_ID", conflicts_with = "standalone")]
    initial_controllers: Option<String>,
    /// This node joins a cluster through controller.quorum.bootstrap.servers. It also does so without this option.
    #[arg(long, short = 'N', conflicts_with_all = ["standalone", "initial_controllers"])]
    no_initial_controllers: bool,
    #[arg(
        long,
        short = 'S',
        value_name = "USER",
        help = "A SCRAM user with which the cluster begins, such as 'SCRAM-SHA-512=[name=admin,password=secret]'"
    )]
    add_scram: Vec<String>,
    /// Has no effect: brokers of one version of Ottla have the same features.
    #[arg(long, short, value_name = "VERSION")]
    release_version: Option<String>,
    /// Has no effect, for the same reason.
    #[arg(long, short, value_name = "FEATURE=LEVEL")]
    feature: Vec<String>,
}

impl KafkaTool for Storage {
    fn run(self) -> Result<ExitCode, Failed> {
        match self.action {
            Action::RandomUuid => {
                print(&format!("{}\n", random_id().map_err(Failed)?))?;
                Ok(ExitCode::SUCCESS)
            }
            Action::Format(format) => format.run(),
            Action::Info { config } => info(config),
        }
    }
}

impl Format {
    /// The voters that the options name and the configuration does not.
    fn first_controllers(&self, node: &NodeConfiguration) -> Result<Option<String>, Failed> {
        if self.no_initial_controllers && node.voters == [(node.broker, None)] {
            return Err(Failed("--no-initial-controllers needs another node in controller.quorum.bootstrap.servers".to_owned()));
        }
        let Some(voters) = self.initial_controllers.as_deref().map(first_controllers::as_voters) else {
            let is_first = self.standalone && node.voters.is_empty() && node.profile.is_controller;
            return Ok(is_first.then(|| format!("{}@{}", node.broker.0, node.profile.address)));
        };
        let named = configuration(self.config.clone(), vec![("controller.quorum.voters".to_owned(), voters.clone())]);
        let named = named.map_err(|Failed(why)| Failed(why.replace("--set", "--initial-controllers")))?;
        if node.voters.iter().any(|(_, address)| address.is_some()) && node.voters != named.voters {
            return Err(Failed("--initial-controllers contradicts controller.quorum.voters; remove one of them".to_owned()));
        }
        Ok(Some(voters))
    }

    fn run(self) -> Result<ExitCode, Failed> {
        let node = configuration(self.config.clone(), vec![("cluster.id".to_owned(), self.cluster_id.clone())])?;
        let voters = self.first_controllers(&node)?;
        if self.standalone && node.voters.len() > 1 {
            return Err(Failed(format!(
                "--standalone is for one broker, but controller.quorum.voters has {}",
                node.voters.len()
            )));
        }
        let users: Result<Vec<_>, _> = self.add_scram.iter().map(|user| first_users::parse(user)).collect();
        let users = users.map_err(|why| Failed(format!("--add-scram: {why}")))?;
        let (formatted, new): (Vec<&PathBuf>, Vec<&PathBuf>) = node.data.iter().partition(|path| identity_of(path).is_some());
        // Before the identity, after which a second run would leave the folder alone.
        if let Some(voters) = voters.filter(|_| new.contains(&&node.data[0])) {
            inspect(&node.data[0], node.broker, None).map_err(Failed)?;
            first_controllers::write(&node.data[0], &voters).map_err(Failed)?;
        }
        // Existing folders must belong to this broker and cluster, too.
        let folders = DataFolders::open(&node.data, node.broker, Some(&self.cluster_id), &self.cluster_id).map_err(Failed)?;
        folders.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
        for path in new.iter().filter(|path| identity_of(path).is_some()) {
            if !users.is_empty() {
                first_users::write(path, &users).map_err(Failed)?;
            }
            print(&format!("Formatted {} for broker {} of cluster {}.\n", path.display(), node.broker.0, self.cluster_id))?;
        }
        if new.is_empty() && self.ignore_formatted {
            print("All of the log directories are already formatted.\n")?;
        } else if new.is_empty() {
            let path = formatted[0].display();
            return Err(Failed(format!(
                "Log directory {path} is already formatted. Use --ignore-formatted to ignore this directory."
            )));
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn info(config: PathBuf) -> Result<ExitCode, Failed> {
    let node = configuration(config, Vec::new())?;
    let mut code = ExitCode::SUCCESS;
    for folder in &node.data {
        let path = folder.display();
        let Some(mut ids) = identity_of(folder) else {
            let why = if folder.exists() { "is not formatted" } else { "does not exist" };
            print(&format!("Found problem:\n  {path} {why}. A broker formats it when it starts.\n\n"))?;
            code = ExitCode::FAILURE;
            continue;
        };
        ids.sort();
        let ids: Vec<String> = ids.iter().map(|(name, value)| format!("{name}={value}")).collect();
        print(&format!("Found log directory:\n  {path}\n\nFound metadata: {{{}}}\n\n", ids.join(", ")))?;
    }
    Ok(code)
}

/// The configuration with which a broker would start.
fn configuration(file: PathBuf, set: Vec<(String, String)>) -> Result<NodeConfiguration, Failed> {
    let judgement = Sources::of_process(Some(file), set).read().map_err(Failed)?.judge(Thoroughness::Counting);
    let faults: Vec<String> = judgement.faults.iter().map(Finding::to_string).collect();
    judgement.node.ok_or_else(|| Failed(faults.join("\n")))
}
