//! [`ConnectWorker`]: the worker behind the console's page of connectors. It gets the user's login, as the SQL server does.

use super::sql_server::trust_of;
use super::{Caller, Refusal};
use crate::client::connect::{ConnectClient, ConnectFailure};
use crate::configuration::{CONSOLE_CONNECT_URL, NodeConfiguration};
use ottla_core::security::Proof;

/// The worker that `ottla.console.connect.url` names.
pub(crate) struct ConnectWorker {
    client: ConnectClient,
    /// Whether the cluster tells its clients apart. A worker without logins would then lend its rights to every user.
    checks_clients: bool,
}

impl ConnectWorker {
    /// The worker of this broker's settings. The error is a sentence.
    pub(crate) fn of(node: &NodeConfiguration) -> Result<Option<ConnectWorker>, String> {
        let Some((url, settings)) = &node.console.connect else { return Ok(None) };
        let client =
            ConnectClient::new(url, &trust_of(settings)).map_err(|reason| format!("{CONSOLE_CONNECT_URL}: {reason}."))?;
        Ok(Some(ConnectWorker { client, checks_clients: node.checks_clients() }))
    }

    /// A client with the rights of the caller, whose request has this header `Authorization`. Blocks the thread.
    pub(crate) fn client(&self, caller: &Caller, authorization: Option<&str>) -> Result<ConnectClient, Refusal> {
        if !self.checks_clients {
            return Ok(self.client.clone());
        }
        if !self.client.needs_login()? {
            let message =
                "The Connect worker has no logins, so it can't apply your ACLs. Start it with authentication.method=BASIC.";
            return Err(Refusal::new(409, "CONNECT_WORKER_WITHOUT_LOGIN", message));
        }
        let login = authorization.filter(|_| caller.proof == Proof::Sasl).ok_or_else(login_required)?;
        Ok(self.client.clone().with_authorization(login.to_owned()))
    }
}

/// With 401, the page would take the console's own session for ended.
fn login_required() -> Refusal {
    Refusal::new(403, "CONNECT_LOGIN_REQUIRED", "The Connect worker needs a name and a password that it knows.")
}

impl From<ConnectFailure> for Refusal {
    fn from(failure: ConnectFailure) -> Refusal {
        let (status, error) = match failure.status {
            Some(401) => return login_required(),
            Some(403) => (403, "CONNECT_AUTHORIZATION_FAILED"),
            Some(404) => (404, "UNKNOWN_CONNECTOR"),
            Some(409 | 429) => (503, "BUSY"),
            Some(500..) | None => (503, "CONNECT_WORKER_NOT_AVAILABLE"),
            Some(_) => (400, "INVALID_REQUEST"),
        };
        Refusal::new(status, error, failure.message)
    }
}
