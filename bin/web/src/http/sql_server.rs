//! [`SqlServer`]: the SQL server behind the console's SQL page, and the login with which the console reaches it.
//!
//! The console has no login of its own there. It passes on the user's HTTP Basic login, so the server applies that user's ACLs.
//! A session cookie is not enough, because it has no password.

use super::{Caller, Refusal};
use crate::client::sql::{SqlClient, SqlFailure};
use crate::configuration::{CONSOLE_SQL_URL, ListenerSettings, NodeConfiguration};
use ottla_core::security::Proof;
use std::time::Duration;

/// Time in which the server must tell whether it needs a login.
const PROBE_MAX: Duration = Duration::from_secs(3);

/// The server that `ottla.console.sql.url` names.
pub(crate) struct SqlServer {
    client: SqlClient,
    /// Whether the cluster tells its clients apart. A server without logins would then lend its rights to every user.
    checks_clients: bool,
}

impl SqlServer {
    /// The server of this broker's settings. The error is a sentence.
    pub(crate) fn of(node: &NodeConfiguration) -> Result<Option<SqlServer>, String> {
        let Some((url, settings)) = &node.console.sql else { return Ok(None) };
        let client = SqlClient::new(url, &trust_of(settings)).map_err(|reason| format!("{CONSOLE_SQL_URL}: {reason}."))?;
        Ok(Some(SqlServer { client, checks_clients: node.checks_clients() }))
    }

    /// A client with the rights of the caller, whose request has this header `Authorization`. Blocks the thread.
    pub(crate) fn client(&self, caller: &Caller, authorization: Option<&str>) -> Result<SqlClient, Refusal> {
        if !self.checks_clients {
            return Ok(self.client.clone());
        }
        let Err(failure) = self.client.get("/status", PROBE_MAX) else {
            let message = "The SQL server has no logins, so it can't apply your ACLs. Start it with authentication.method=BASIC.";
            return Err(Refusal::new(409, "SQL_SERVER_WITHOUT_LOGIN", message));
        };
        match authorization.filter(|_| failure.status == Some(401) && caller.proof == Proof::Sasl) {
            Some(login) => Ok(self.client.clone().with_authorization(login.to_owned())),
            None => Err(failure.into()),
        }
    }
}

/// Only the trust store. The console shows no certificate, because it must not act as the broker.
pub(super) fn trust_of(settings: &ListenerSettings) -> impl Fn(&str) -> Option<String> {
    |name| settings.get(name).filter(|_| name.starts_with("ssl.truststore.")).map(str::to_owned)
}

impl From<SqlFailure> for Refusal {
    fn from(failure: SqlFailure) -> Refusal {
        let (status, error) = match failure.status {
            // With 401, the page would take the console's own session for ended.
            Some(401) => (403, "SQL_LOGIN_REQUIRED"),
            Some(403) => (403, "SQL_AUTHORIZATION_FAILED"),
            Some(429) => (503, "BUSY"),
            Some(500..) | None => (503, "SQL_SERVER_NOT_AVAILABLE"),
            Some(_) => (400, "INVALID_STATEMENT"),
        };
        Refusal::new(status, error, failure.message)
    }
}
