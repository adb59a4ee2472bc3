//! `kafka-delegation-tokens`: creates, renews, expires and describes delegation tokens.
//!
//! Differs from Kafka's tool: times are in UTC, and the last line ends with a line break.

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::exception::Exception;
use crate::cli::{Failed, print};
use crate::client::{Client, Token, printable};
use crate::datetime;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::{ArgGroup, Parser};
use std::process::ExitCode;
use std::time::{Duration, UNIX_EPOCH};

const EXAMPLES: &str = "\
Examples:
  ottla kafka-delegation-tokens --create --max-life-time-period -1 --renewer-principal User:bob --bootstrap-server 127.0.0.1:9092
  ottla kafka-delegation-tokens --describe --bootstrap-server 127.0.0.1:9092";

/// Create, renew, expire and describe delegation tokens. The tool must log in: see --command-config.
#[derive(Parser)]
#[command(after_help = EXAMPLES, group = ArgGroup::new("action").required(true))]
#[expect(clippy::struct_excessive_bools, reason = "they are Kafka's options")]
pub struct DelegationTokens {
    /// Create a token. Clients log in with SCRAM, its id as user name, its HMAC as password, and tokenauth=true.
    #[arg(long, group = "action", requires = "max_life_time_period")]
    create: bool,
    /// Move a token's expiry, at most to the end of its lifetime.
    #[arg(long, group = "action", requires_all = ["hmac", "renew_time_period"])]
    renew: bool,
    /// End a token.
    #[arg(long, group = "action", requires_all = ["hmac", "expiry_time_period"])]
    expire: bool,
    /// Show the tokens that you may see.
    #[arg(long, group = "action")]
    describe: bool,
    /// With --create, the token's owner if that is another user. With --describe, only the tokens of this principal.
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal, conflicts_with_all = ["renew", "expire"])]
    owner_principal: Vec<String>,
    /// A principal that may renew the token, such as User:bob.
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal, conflicts_with = "renew")]
    renewer_principal: Vec<String>,
    /// The token's lifetime; -1 for the broker's delegation.token.max.lifetime.ms.
    #[arg(long, value_name = "MS", conflicts_with_all = ["renew", "expire", "describe"])]
    max_life_time_period: Option<i64>,
    /// The time from now to the new expiry; -1 for the broker's delegation.token.expiry.time.ms.
    #[arg(long, value_name = "MS", conflicts_with_all = ["create", "expire", "describe"])]
    renew_time_period: Option<i64>,
    /// The time from now to the token's end; -1 ends it at once.
    #[arg(long, value_name = "MS", conflicts_with_all = ["create", "renew", "describe"])]
    expiry_time_period: Option<i64>,
    /// The token's HMAC, as --create and --describe print it.
    #[arg(long, conflicts_with_all = ["create", "describe"])]
    hmac: Option<String>,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl KafkaTool for DelegationTokens {
    fn run(self) -> Result<ExitCode, Failed> {
        self.ask(&mut self.bootstrap.client()?).map_err(|exception| Failed(exception.of_request()))?;
        Ok(ExitCode::SUCCESS)
    }
}

impl DelegationTokens {
    /// Clap allows each period only with its own action.
    fn ask(&self, client: &mut Client) -> Result<(), Exception> {
        let (hmac, owners) = (self.hmac.as_deref().unwrap_or_default(), &self.owner_principal);
        let bytes = STANDARD.decode(hmac).map_err(|_| Exception::illegal_argument("--hmac is not in base64"))?;
        let done = if let Some(ms) = self.max_life_time_period {
            let renewers = self.renewer_principal.join(", ");
            print(&format!("Calling create token operation with renewers :[{renewers}] , max-life-time-period :{ms}\n"))?;
            let token = client.create_token(owners.first().map(String::as_str), &self.renewer_principal, ms)?;
            format!("Created delegation token with tokenId : {}\n{}", token.facts.id.clone(), table(&[token]))
        } else if let Some(ms) = self.renew_time_period {
            print(&format!("Calling renew token operation with hmac :{hmac} , renew-time-period :{ms}\n"))?;
            format!("Completed renew operation. New expiry date : {}\n", date(client.renew_token(&bytes, ms)?))
        } else if let Some(ms) = self.expiry_time_period {
            print(&format!("Calling expire token operation with hmac :{hmac} , expire-time-period :{ms}\n"))?;
            format!("Completed expire operation. New expiry date : {}\n", date(client.expire_token(&bytes, ms)?))
        } else {
            let whose = if owners.is_empty() { "current user.".to_owned() } else { format!("owners: [{}]", owners.join(", ")) };
            print(&format!("Calling describe token operation for {whose}\n"))?;
            let tokens = client.tokens(owners)?;
            format!("Total number of tokens : {}{}", tokens.len(), table(&tokens))
        };
        Ok(print(&done)?)
    }
}

/// Each line comes after a line break, as in Kafka's tool.
fn table(tokens: &[Token]) -> String {
    let line = |cells: [String; 8]| {
        let cells = cells.iter().zip([15, 30, 15, 15, 25, 15, 15, 15]).map(|(cell, width)| format!("{:width$}", printable(cell)));
        format!("\n{}\n", cells.collect::<Vec<_>>().join(" "))
    };
    let head = ["TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE", "MAXDATE"].map(str::to_owned);
    let rows = tokens.iter().map(|Token { facts, hmac }| {
        let [issued, expiry, max] = [facts.issued_ms, facts.expiry_ms, facts.max_ms].map(date);
        let renewers = format!("[{}]", facts.renewers.join(", "));
        [facts.id.clone(), STANDARD.encode(hmac), facts.owner.clone(), facts.requester.clone(), renewers, issued, expiry, max]
    });
    [head].into_iter().chain(rows).map(line).collect()
}

fn date(ms: i64) -> String {
    datetime::format(UNIX_EPOCH + Duration::from_millis(ms.try_into().unwrap_or_default()), "yyyy-MM-ddTHH:mm")
}

fn principal(text: &str) -> Result<String, &'static str> {
    text.contains(':').then(|| text.trim().to_owned()).ok_or("expected a string in format principalType:principalName")
}
