//! `ottla quota`: sets, removes and lists the quotas of users, client ids and IP addresses.

use super::output::{Cell, Report, Section};
use super::{Failed, Print, Reach};
use crate::client::access::user_name;
use ottla_core::security::{QuotaEntity, QuotaKind, QuotaName, QuotaValue};
use std::net::IpAddr;
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla quota set --user alice --producer-byte-rate 1048576
  ottla quota list
  ottla quota remove --user alice --producer-byte-rate";

const SET_EXAMPLES: &str = "\
Examples:
  ottla quota set --user alice --producer-byte-rate 1048576
  ottla quota set --default-user --client-id reports --consumer-byte-rate 5000000 --request-percentage 20
  ottla quota set --ip 10.0.0.7 --connection-creation-rate 10";

const REMOVE_EXAMPLES: &str = "\
Examples:
  ottla quota remove --user alice --producer-byte-rate
  ottla quota remove --ip 10.0.0.7";

/// A verb of `ottla quota`.
#[derive(Debug, clap::Subcommand)]
pub enum QuotaCommand {
    /// Set quotas for a user, a client id, a combination of user and client id, or an IP address. Each broker enforces a quota
    /// separately.
    #[command(after_help = SET_EXAMPLES, mut_group("owner", |group| group.required(true)))]
    Set {
        #[command(flatten)]
        owner: Owner,
        #[command(flatten)]
        rates: Rates,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Remove quotas of a user, a client id or an IP address. The command removes all of them, unless you select some with flags
    /// such as --producer-byte-rate.
    #[command(after_help = REMOVE_EXAMPLES, mut_group("owner", |group| group.required(true)))]
    Remove {
        #[command(flatten)]
        owner: Owner,
        #[command(flatten)]
        kinds: Kinds,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// List quotas. To list only some, select a user, a client id or an IP address.
    #[command(after_help = "Examples:\n  ottla quota list\n  ottla quota list --user alice")]
    List {
        #[command(flatten)]
        owner: Owner,
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
}

/// The clients to which quotas apply.
#[derive(Debug, clap::Args)]
#[group(id = "owner", multiple = true)]
pub struct Owner {
    /// Select the quotas of this user.
    #[arg(long, value_name = "NAME", value_parser = user_name, conflicts_with = "default_user")]
    user: Option<String>,
    /// Select the default quotas, which apply to each user that has no quota of its own.
    #[arg(long, visible_alias = "user-defaults")]
    default_user: bool,
    /// Select the quotas of this client.id.
    #[arg(long, visible_alias = "client", value_name = "ID", conflicts_with = "default_client_id")]
    client_id: Option<String>,
    /// Select the default quotas, which apply to each client id that has no quota of its own.
    #[arg(long, visible_alias = "client-defaults")]
    default_client_id: bool,
    /// Select the quota of this IP address.
    #[arg(long, conflicts_with_all = ["user", "default_user", "client_id", "default_client_id", "default_ip"])]
    ip: Option<IpAddr>,
    /// Select the default quota, which applies to each IP address that has no quota of its own.
    #[arg(long, visible_alias = "ip-defaults", conflicts_with_all = ["user", "default_user", "client_id", "default_client_id"])]
    default_ip: bool,
}

/// Makes the options of the rates: with values for `set`, and without for `remove`.
macro_rules! rates {
    ($($option:ident: $kind:ident, $value:literal, $help:literal;)*) => {
        /// New quotas.
        #[derive(Debug, clap::Args)]
        #[group(required = true, multiple = true)]
        pub struct Rates {
            $(#[arg(long, value_name = $value, help = concat!("Limit ", $help), value_parser = rate)]
            $option: Option<QuotaValue>,)*
        }

        /// Quotas to remove.
        #[derive(Debug, clap::Args)]
        pub struct Kinds {
            $(#[arg(long, help = concat!("Remove the quota on ", $help))] $option: bool,)*
        }

        impl Rates {
            fn named(&self) -> Vec<(QuotaKind, QuotaValue)> {
                [$(self.$option.map(|value| (QuotaKind::$kind, value)),)*].into_iter().flatten().collect()
            }
        }

        impl Kinds {
            fn named(&self) -> Vec<QuotaKind> {
                [$(self.$option.then_some(QuotaKind::$kind),)*].into_iter().flatten().collect()
            }
        }
    };
}

rates! {
    producer_byte_rate: Produce, "BYTES", "the bytes per second that producers may write";
    consumer_byte_rate: Fetch, "BYTES", "the bytes per second that consumers may read";
    request_percentage: RequestTime, "PERCENT", "the time that a broker spends on requests, in percent of one thread";
    controller_mutation_rate: Mutations, "PARTITIONS", "the partitions per second that clients may create or delete";
    connection_creation_rate: Connections, "CONNECTIONS", "the new connections per second from an IP address";
}

impl QuotaCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            QuotaCommand::Set { owner, rates, reach, print } => {
                let (entity, rates) = (owner.entity(), rates.named());
                if rates.iter().any(|(kind, _)| (*kind == QuotaKind::Connections) != (entity.ip != QuotaName::Absent)) {
                    let rule = "--connection-creation-rate is for IP addresses, and the other rates are for users and client ids";
                    return Err(Failed(rule.to_owned()));
                }
                let edits: Vec<_> = rates.iter().map(|(kind, value)| (*kind, Some(value.get()))).collect();
                reach.client().alter_quotas(&entity, &edits)?;
                print.acknowledge(&format!("Set {} for {entity}.", names(&rates)), table("set", [(&entity, rates.clone())]))?;
            }
            QuotaCommand::Remove { owner, kinds, reach, print } => {
                let (entity, kinds, mut client) = (owner.entity(), kinds.named(), reach.client());
                let own = client.quotas()?.0.remove(&entity).unwrap_or_default();
                let rates: Vec<_> = own.into_iter().filter(|(kind, _)| kinds.is_empty() || kinds.contains(kind)).collect();
                if rates.is_empty() {
                    return Err(Failed(format!("{entity} has no such quota; `ottla quota list` shows all quotas")));
                }
                client.alter_quotas(&entity, &rates.iter().map(|(kind, _)| (*kind, None)).collect::<Vec<_>>())?;
                let sentence = format!("Removed {} for {entity}.", names(&rates));
                print.acknowledge(&sentence, table("removed", [(&entity, rates)]))?;
            }
            QuotaCommand::List { owner, reach, print } => {
                let (asked, quotas) = (owner.entity(), reach.client().quotas()?.0);
                let is_asked = |entity: &QuotaEntity| {
                    asked
                        .parts()
                        .into_iter()
                        .zip(entity.parts())
                        .all(|(asked, own)| *asked.1 == QuotaName::Absent || asked == own)
                };
                let found = quotas.iter().filter(|(entity, _)| is_asked(entity));
                let mut report = Report::default();
                report.add(table("quotas", found.map(|(entity, rates)| (entity, Vec::from_iter(rates.clone())))));
                print.report(&report)?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

impl Owner {
    fn entity(&self) -> QuotaEntity {
        let part = |name: Option<String>, is_default: bool| match name {
            Some(name) => QuotaName::Named(name),
            None if is_default => QuotaName::Default,
            None => QuotaName::Absent,
        };
        QuotaEntity {
            user: part(self.user.clone(), self.default_user),
            client_id: part(self.client_id.clone(), self.default_client_id),
            ip: part(self.ip.map(|ip| ip.to_string()), self.default_ip),
        }
    }
}

/// One row for each quota.
fn table<'a>(title: &'static str, quotas: impl IntoIterator<Item = (&'a QuotaEntity, Vec<(QuotaKind, QuotaValue)>)>) -> Section {
    let mut section = Section::new(title, &["user", "client id", "ip", "quota", "value"]);
    for (entity, rates) in quotas {
        let parts = entity.parts().map(|(_, name)| match name {
            QuotaName::Absent => Cell::None,
            QuotaName::Default => "<default>".into(),
            QuotaName::Named(name) => name.as_str().into(),
        });
        for (kind, value) in rates {
            section.row(parts.iter().cloned().chain([kind.name().into(), Cell::Decimal(value.get().to_string())]).collect());
        }
    }
    section
}

fn names(rates: &[(QuotaKind, QuotaValue)]) -> String {
    rates.iter().map(|(kind, value)| format!("{}={}", kind.name(), value.get())).collect::<Vec<_>>().join(", ")
}

fn rate(text: &str) -> Result<QuotaValue, String> {
    text.parse().ok().and_then(QuotaValue::new).ok_or_else(|| "a rate is a number above 0".to_owned())
}
