//! `ottla security init`: makes the keys, certificates and properties files of a cluster with TLS, users and ACLs. The command
//! only writes files: it does not connect to a cluster or start a broker.

mod authority;
mod folder;
mod snippets;

pub use folder::{DAYS_DEFAULT, Hosts, Plan, SecurityFolder};
pub use snippets::for_clients;

use super::{Failed, print};
use crate::client::CONFIG_VARIABLE;
use crate::shell_word::quote;
use std::path::{PathBuf, absolute};
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla security init                          # three brokers on this machine
  ottla security init --add-broker localhost   # a fourth one
  ottla security init --renew                  # new certificates from the same CA
  ottla security init --dir prod --data /var/lib/ottla --broker a.example.com,10.0.0.1 --broker b.example.com --broker c.example.com";

/// The name of the first user, unless `--user` gives another one.
pub const USER_DEFAULT: &str = "admin";
const PORT_DEFAULT: u16 = 9092;

/// A verb of `ottla security`.
#[derive(Debug, clap::Subcommand)]
pub enum SecurityCommand {
    /// Create a certificate authority (CA) and a super user. For each broker, create a certificate and a configuration file.
    ///
    /// With the generated configuration, brokers require TLS and a SCRAM password, and deny each operation that no ACL allows.
    /// The command creates a super user with a random password. It overwrites no file. Run it again with --add-broker or --renew
    /// to create more certificates with the same CA.
    #[command(after_help = EXAMPLES)]
    Init(Init),
}

/// The command line of `ottla security init`.
#[derive(Debug, clap::Args)]
pub struct Init {
    /// Folder for the files. The configuration files contain its absolute path.
    #[arg(long, value_name = "DIR", default_value = "ottla-security")]
    dir: PathBuf,
    /// Host names and IP addresses of one broker, separated by commas. Its certificate names all of them, and it advertises the
    /// first one. Repeat the option for each broker. Without it, the cluster has three brokers on localhost.
    #[arg(long, value_name = "HOSTS", value_parser = Hosts::parse)]
    broker: Vec<Hosts>,
    /// Port on which a broker listens for clients; 9092 by default. If several brokers share a host, they use consecutive ports.
    /// Each broker also listens on its client port plus 100 for other brokers, and on its client port plus 200 for metrics.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Parent folder of the brokers' data folders (log.dirs). The default is the folder `data` inside --dir.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Name of the super user that the command creates.
    #[arg(long, value_name = "NAME", default_value = USER_DEFAULT, value_parser = user_name)]
    user: String,
    /// Number of days for which the brokers' certificates are valid.
    #[arg(long, default_value_t = DAYS_DEFAULT, value_parser = clap::value_parser!(u32).range(1..=3650))]
    days: u32,
    /// Create the certificate and configuration of one more broker, which has these host names and IP addresses. --dir must be
    /// the folder that `ottla security init` created earlier.
    #[arg(long, value_name = "HOSTS", value_parser = Hosts::parse, conflicts_with_all = ["broker", "user"])]
    add_broker: Option<Hosts>,
    /// Create a new key and certificate for each broker in --dir. The command keeps the old key and certificate in a numbered
    /// backup file, broker.pem.N.
    #[arg(long, conflicts_with_all = ["broker", "user", "add_broker", "port", "data"])]
    renew: bool,
}

fn user_name(text: &str) -> Result<String, String> {
    let is_plain = !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-@".contains(letter));
    is_plain.then(|| text.to_owned()).ok_or_else(|| "use letters, digits, and the signs . _ - @".to_owned())
}

impl SecurityCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let SecurityCommand::Init(init) = self;
        print(&init.write().map_err(Failed)?)?;
        if let [hosts] = init.broker.as_slice()
            && let names @ [_, _, ..] = hosts.names().as_slice()
        {
            eprintln!(
                "These files are for ONE broker with the names {}. For several brokers, use a new --dir and repeat the option: --broker {}",
                names.join(", "),
                names.join(" --broker ")
            );
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl Init {
    /// Writes the files, and returns the next steps for the user.
    fn write(&self) -> Result<String, String> {
        let folder = SecurityFolder::at(&self.dir)?;
        let data =
            self.data.as_deref().map(absolute).transpose().map_err(|error| format!("--data is no usable path: {error}"))?;
        let start = |id| format!("   ottla serve --config {}\n", quote(&folder.config(id)));
        if self.renew {
            let files: String = folder.renew(self.days)?.iter().map(|path| format!("   {}\n", path.display())).collect();
            return Ok(format!(
                "These files have new keys and certificates, valid for {} days:\n{files}\
                 Copy each one to its broker, which loads it without a restart. Clients need no change.\n",
                self.days
            ));
        }
        if let Some(hosts) = &self.add_broker {
            let id = folder.add(hosts, self.port, data.as_deref(), self.days)?;
            return Ok(format!(
                "Copy the folder broker-{id} to the same path on the broker's machine, and start it:\n{}",
                start(id)
            ));
        }
        let brokers = if self.broker.is_empty() { vec![Hosts::local(); 3] } else { self.broker.clone() };
        let data = data.unwrap_or_else(|| folder.path().join("data"));
        let port = self.port.unwrap_or(PORT_DEFAULT);
        let places = folder.create(&Plan { brokers: &brokers, port, user: &self.user, data: &data, days: self.days })?;
        let servers: Vec<String> = places.iter().map(ToString::to_string).collect();
        // The values of the other settings are secrets.
        let shown = |line: &str| match line.split_once('=') {
            Some((name @ ("ottla.scram.first.users" | "delegation.token.secret.key"), _)) => {
                format!("   {name}=(see the file)\n")
            }
            Some(_) | None => format!("   {line}\n"),
        };
        let lines: String = (folder.key_settings(1) + &folder.shared_settings()?).lines().map(shown).collect();
        Ok(format!(
            "The files are in {}. Keep ca.key safe: it signs certificates, and no broker needs it.\n\n\
             Each folder broker-N has all that its broker needs, with lines such as these in server.properties:\n{lines}\n\
             Copy each folder to the same path on its broker's machine, and start the brokers:\n{}\n\
             Then work as the super user {}:\n   export {CONFIG_VARIABLE}={}\n   ottla cluster status\n\n{}",
            folder.path().display(),
            (1..=brokers.len()).map(start).collect::<String>(),
            self.user,
            quote(&folder.admin()),
            for_clients(&folder, &servers, &self.user),
        ))
    }
}
