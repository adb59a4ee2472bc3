//! [`Entity`]: the options of `kafka-configs` that select the topic, user or other entity to describe or alter. Both of Kafka's
//! forms work: `--entity-type topics --entity-name a` and `--topic a`.

use crate::cli::Failed;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, ValueEnum};
use ottla_core::security::QuotaName;

/// Kinds of things that have settings.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum EntityType {
    Topics,
    Clients,
    Users,
    Brokers,
    BrokerLoggers,
    Ips,
    ClientMetrics,
    Groups,
}

/// Kinds of things that have settings in Kafka's API for configs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Topics,
    Brokers,
    BrokerLoggers,
    ClientMetrics,
    Groups,
}

/// One part of the owner of quotas or credentials.
#[derive(Debug)]
pub struct Part {
    /// Its type in Kafka's protocol.
    pub entity_type: &'static str,
    /// Its name; `None` if the command line has none.
    pub name: Option<QuotaName>,
}

/// The owner of the settings.
#[derive(Debug)]
pub enum Chosen {
    /// A kind and a name: empty for the defaults of all brokers, `None` if there is no name.
    Resource(Kind, Option<String>),
    /// A user, a client id, both, or an IP address.
    Clients(Vec<Part>),
}

/// The topic, broker or other thing to which the settings belong.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
#[expect(clippy::struct_excessive_bools, reason = "they are Kafka's options")]
pub struct Entity {
    /// The type of the settings' owner. Name both users and clients for the quotas of one user's client id.
    #[arg(long, value_name = "TYPE")]
    entity_type: Vec<EntityType>,
    /// Short for --entity-type topics --entity-name TOPIC.
    #[arg(long)]
    topic: Option<String>,
    /// Short for --entity-type clients --entity-name ID.
    #[arg(long, value_name = "ID")]
    client: Option<String>,
    /// Short for --entity-type clients --entity-default.
    #[arg(long)]
    client_defaults: bool,
    /// Short for --entity-type users --entity-name USER.
    #[arg(long)]
    user: Option<String>,
    /// Short for --entity-type users --entity-default.
    #[arg(long)]
    user_defaults: bool,
    /// Short for --entity-type brokers --entity-name ID.
    #[arg(long, value_name = "ID")]
    broker: Option<String>,
    /// Short for --entity-type brokers --entity-default.
    #[arg(long)]
    broker_defaults: bool,
    /// Short for --entity-type broker-loggers --entity-name ID.
    #[arg(long, value_name = "ID")]
    broker_logger: Option<String>,
    /// Short for --entity-type ips --entity-name IP.
    #[arg(long)]
    ip: Option<String>,
    /// Short for --entity-type ips --entity-default.
    #[arg(long)]
    ip_defaults: bool,
    /// Short for --entity-type client-metrics --entity-name NAME.
    #[arg(long, value_name = "NAME")]
    client_metrics: Option<String>,
    /// Short for --entity-type groups --entity-name GROUP.
    #[arg(long)]
    group: Option<String>,
}

/// The values of `--entity-name`, and an empty one for each `--entity-default`. Their order pairs them with the types.
#[derive(Debug)]
pub struct Names(Vec<String>);

const NAME: &str = "entity-name";
const DEFAULT: &str = "entity-default";

impl Args for Names {
    fn augment_args(command: Command) -> Command {
        let option = |name| Arg::new(name).long(name).action(ArgAction::Append).requires("entity_type");
        let name = option(NAME).value_name("NAME").value_parser(clap::builder::NonEmptyStringValueParser::new());
        let default = option(DEFAULT).num_args(0).default_missing_value("");
        command
            .arg(name.help("The owner's name; for a broker its id. Without it, --describe shows all"))
            .arg(default.help("The defaults for all brokers, users, clients or IP addresses"))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Names::augment_args(command)
    }
}

impl FromArgMatches for Names {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Names, clap::Error> {
        let placed = |id| matches.indices_of(id).into_iter().flatten().zip(matches.get_many::<String>(id).into_iter().flatten());
        let mut names: Vec<_> = placed(NAME).chain(placed(DEFAULT)).collect();
        names.sort();
        Ok(Names(names.into_iter().map(|(_, name)| name.clone()).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Names::from_arg_matches(matches).map(|names| *self = names)
    }
}

impl Entity {
    /// The owner that the command line names.
    pub fn chosen(&self, Names(names): &Names) -> Result<Chosen, Failed> {
        let default = |is_default: bool| is_default.then(String::new);
        let short = [
            (EntityType::Topics, self.topic.clone()),
            (EntityType::Clients, self.client.clone()),
            (EntityType::Users, self.user.clone()),
            (EntityType::Brokers, self.broker.clone()),
            (EntityType::BrokerLoggers, self.broker_logger.clone()),
            (EntityType::Ips, self.ip.clone()),
            (EntityType::ClientMetrics, self.client_metrics.clone()),
            (EntityType::Groups, self.group.clone()),
            (EntityType::Clients, default(self.client_defaults)),
            (EntityType::Users, default(self.user_defaults)),
            (EntityType::Brokers, default(self.broker_defaults)),
            (EntityType::Ips, default(self.ip_defaults)),
        ];
        let mut all: Vec<_> = short.into_iter().filter(|(_, name)| name.is_some()).collect();
        if !all.is_empty() && !self.entity_type.is_empty() {
            return Err(Failed(
                "--entity-{type,name,default} should not be used in conjunction with specific entity flags".to_owned(),
            ));
        } else if names.len() > self.entity_type.len() {
            return Err(Failed("More entity names specified than entity types".to_owned()));
        }
        all.extend(self.entity_type.iter().enumerate().map(|(at, kind)| (*kind, names.get(at).cloned())));
        let part = |entity_type, name: &Option<String>| Part {
            entity_type,
            name: name.clone().map(|name| if name.is_empty() { QuotaName::Default } else { QuotaName::Named(name) }),
        };
        Ok(match all.as_slice() {
            [(EntityType::Topics, name)] => Chosen::Resource(Kind::Topics, name.clone()),
            [(EntityType::Brokers, name)] => Chosen::Resource(Kind::Brokers, name.clone()),
            [(EntityType::BrokerLoggers, name)] => Chosen::Resource(Kind::BrokerLoggers, name.clone()),
            [(EntityType::ClientMetrics, name)] => Chosen::Resource(Kind::ClientMetrics, name.clone()),
            [(EntityType::Groups, name)] => Chosen::Resource(Kind::Groups, name.clone()),
            [(EntityType::Users, name)] => Chosen::Clients(vec![part("user", name)]),
            [(EntityType::Clients, name)] => Chosen::Clients(vec![part("client-id", name)]),
            [(EntityType::Ips, name)] => Chosen::Clients(vec![part("ip", name)]),
            [(EntityType::Users, user), (EntityType::Clients, id)] => {
                Chosen::Clients(vec![part("user", user), part("client-id", id)])
            }
            [(EntityType::Clients, id), (EntityType::Users, user)] => {
                Chosen::Clients(vec![part("client-id", id), part("user", user)])
            }
            _ => return Err(Failed("Only 'users' and 'clients' entity types may be specified together".to_owned())),
        })
    }
}
