//! `ottla user`: creates, lists and deletes SCRAM users, and changes their passwords.
//!
//! `ottla user` never takes a password as a command line argument, because other users of the machine can see those arguments.
//! It reads the password from a file or standard input, or generates one.

use super::output::{Format, Report, Section};
use super::{Failed, Print, Reach, print};
use crate::client::access::user_name;
use crate::client::{Client, Remains};
use crate::configuration::property;
use crate::entropy::random_secret;
use crate::private_file;
use crate::text_file;
use ottla_core::security::{ScramMechanism, WILDCARD};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla user create alice
  ottla user list
  ottla user delete alice";

const CREATE_EXAMPLES: &str = "\
Examples:
  ottla user create alice
  ottla user create bob --write-config bob.properties";

const PASSWORD_EXAMPLES: &str = "\
Examples:
  ottla user password alice
  echo 'correct horse battery staple' | ottla user password alice --password-file -";

/// A verb of `ottla user`.
#[derive(Debug, clap::Subcommand)]
pub enum UserCommand {
    /// Create a user for SCRAM-SHA-256 and SCRAM-SHA-512.
    ///
    /// The command generates a random password and prints it once; the brokers store only its hash. If the cluster uses ACLs,
    /// give the new user access with `ottla acl allow` or `ottla role grant`.
    #[command(after_help = CREATE_EXAMPLES)]
    Create(Credentials),
    /// Replace a user's password.
    #[command(after_help = PASSWORD_EXAMPLES)]
    Password(Credentials),
    /// List the SCRAM users with their mechanisms.
    #[command(after_help = "Example:\n  ottla user list")]
    List {
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Delete a user's credentials. The user's ACLs and delegation tokens remain; the command lists them if you may describe
    /// them.
    #[command(after_help = "Example:\n  ottla user delete alice")]
    Delete {
        /// The user's name.
        #[arg(value_parser = user_name)]
        name: String,
        /// Allow deleting your own user: the one with which this command logs in to the cluster.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
}

/// A user with a new password.
#[derive(Debug, clap::Args)]
pub struct Credentials {
    /// The user's name.
    #[arg(value_parser = user_name)]
    name: String,
    /// Take the password from the first line of this file; `-` is standard input. By default, the password is random.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Create this client properties file with the user's name and password, instead of printing the password. Pass the file to
    /// --command-config or to a Java client. Only you can read the file.
    #[arg(long, value_name = "FILE")]
    write_config: Option<PathBuf>,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl UserCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            UserCommand::Create(user) => {
                let (mut client, name) = (user.reach.client(), &user.name);
                if client.users()?.contains_key(name) {
                    return Err(Failed(format!("user {name} already exists; `ottla user password` replaces its password")));
                }
                user.set(&mut client, "created", &format!("Created user {name}."))?;
            }
            UserCommand::Password(user) => {
                let (mut client, name) = (user.reach.client(), &user.name);
                if !client.users()?.contains_key(name) {
                    return Err(missing(name));
                }
                user.set(&mut client, "changed", &format!("Replaced the password of {name}."))?;
            }
            UserCommand::List { reach, print } => {
                let mut section = Section::new("users", &["user", "mechanism", "iterations"]);
                for (user, mechanisms) in reach.client().users()? {
                    for (mechanism, iterations) in mechanisms {
                        section.row(vec![user.as_str().into(), mechanism.name().into(), iterations.into()]);
                    }
                }
                let mut report = Report::default();
                report.add(section);
                print.report(&report)?;
            }
            UserCommand::Delete { name, force, reach, print } => {
                let mut client = reach.client();
                if !force && client.security().user() == Some(name.as_str()) {
                    return Err(Failed(format!(
                        "this command logs in as {name}, so deleting that user could lock you out; \
                         log in as another administrator, or add --force"
                    )));
                }
                delete(&mut client, &name, &print)?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl Credentials {
    fn set(&self, client: &mut Client, title: &'static str, sentence: &str) -> Result<(), Failed> {
        let password = self.password_file.as_deref().map_or_else(|| random_secret().map_err(Failed), read_password)?;
        // The file comes first: if it can't be written, the cluster must not have a password that is lost.
        if let Some(path) = &self.write_config {
            private_file::create(path, &self.config(&password))
                .map_err(|error| Failed(format!("{} can't be created: {error}", path.display())))?;
        }
        if let Err(failure) = client.set_password(&self.name, &password) {
            drop(self.write_config.as_ref().map(fs::remove_file));
            let advice = "; one mechanism may have the new password, so set it again with `ottla user password`";
            return Err(Failed(format!("{failure}{}", if failure.may_pass() { advice } else { "" })));
        }
        let shown = (self.password_file.is_none() && self.write_config.is_none()).then_some(password.as_str());
        let file = self.write_config.as_ref().map(|path| path.display().to_string());
        let sentence = match (&file, shown) {
            (Some(file), _) => format!("{sentence} {file} has its password and client properties."),
            (None, Some(_)) => format!("{sentence} Store the password now: the brokers keep only a hash of it."),
            (None, None) => sentence.to_owned(),
        };
        let mut done = Section::new(title, &["user", "password", "config"]);
        done.row(vec![self.name.as_str().into(), shown.into(), file.into()]);
        self.print.acknowledge(&sentence, done)?;
        shown.filter(|_| self.print.output == Format::Table).map_or(Ok(()), |password| print(&format!("{password}\n")))
    }

    /// The user's properties, with the addresses that this command has used and with its mechanism, if that is SCRAM.
    fn config(&self, password: &str) -> String {
        const SERVERS: &str = "bootstrap.servers";
        let own = self.reach.config.file();
        let mechanism = own.get("sasl.mechanism").or(own.get("sasl.mechanisms")).and_then(ScramMechanism::of_name);
        let text = own.for_user(&self.name, password, mechanism.unwrap_or(ScramMechanism::Sha512).name());
        let rest: String = text.split_inclusive('\n').filter(|line| !line.starts_with(SERVERS)).collect();
        property(SERVERS, &self.reach.servers().join(",")) + &rest
    }
}

fn delete(client: &mut Client, name: &str, print: &Print) -> Result<(), Failed> {
    let Remains { acls, tokens, needs_login } = client.delete_user(name)?.ok_or_else(|| missing(name))?;
    let mut lines = vec![format!("Deleted user {name}.")];
    if acls.is_some_and(|count| count > 0) {
        lines.push(format!(
            "ACLs still name it, and would apply to a new user {name}. `ottla acl remove {name} --all` removes them."
        ));
    }
    if tokens.is_some_and(|count| count > 0) {
        lines.push(
            "Clients can still log in with its delegation tokens. `kafka-delegation-tokens --expire` ends a token.".to_owned(),
        );
    }
    if needs_login {
        lines.push("If it has delegation tokens, they still work. Only a command with a login can look for them.".to_owned());
    }
    let mut deleted = Section::new("deleted", &["user", "acls left", "tokens left"]);
    deleted.row(vec![name.into(), acls.into(), tokens.into()]);
    print.acknowledge_all(&lines, deleted)
}

/// Points out a user's name that may be misspelt. Says nothing if the cluster has no SCRAM users, or does not show them.
pub(super) fn note_if_unknown(client: &mut Client, principal: &str) {
    if let Some(name) = principal.strip_prefix("User:").filter(|name| ![WILDCARD, "ANONYMOUS"].contains(name))
        && client.users().is_ok_and(|users| !users.is_empty() && !users.contains_key(name))
    {
        eprintln!("No SCRAM user has the name {name}. Unless it logs in another way, check the spelling with `ottla user list`.");
    }
}

fn missing(name: &str) -> Failed {
    Failed(format!("user {name} does not exist; `ottla user list` shows all users"))
}

fn read_password(path: &Path) -> Result<String, Failed> {
    let text = if path == Path::new("-") {
        let line = io::stdin().lines().next().unwrap_or(Ok(String::new()));
        line.map_err(|error| error.to_string()).and_then(|line| text_file::decode(line.as_bytes()))
    } else {
        text_file::read(path)
    };
    let text = text.map_err(|error| Failed(format!("{} can't be read: {error}", path.display())))?;
    let password = text_file::lines(&text).next().filter(|line| !line.is_empty());
    password.map(str::to_owned).ok_or_else(|| Failed("the password is empty".to_owned()))
}
