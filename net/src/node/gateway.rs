//! Gives the web console its access to a running broker: the `Gateway` for requests on behalf of a user, and the password check
//! for logins. Gives the connections their access to the schema registry.

use super::Node;
use crate::host::Host;
use crate::peer::{Gateway, GatewaySettings};
use crate::reception::Passwords;
use crate::schema_check::SchemaDirectory;

impl<H: Host> Node<H> {
    /// Opens the node's gateway, and returns it with the check of passwords.
    pub fn open_gateway(&self, settings: GatewaySettings) -> (Gateway, Passwords) {
        let passwords = Passwords::new(self.reception.clone(), settings.listeners.len(), self.peers.secret().clone());
        (Gateway::open(&self.peers, self.clients.home.clone(), settings), passwords)
    }

    /// Lets the connections check schema ids in this directory. Only the first call counts.
    pub fn check_schemas_in(&self, directory: impl SchemaDirectory + 'static) {
        let _ = self.reception.schemas.set(Box::new(directory));
    }
}
