//! The command topic: the one record of a service's definitions.
//!
//! Each server, active or not, learns of a change only by reading the topic (`follower`). So a restart and a takeover run the
//! same code as a request does.
//!
//! A consumer group proposes the active server (`election`). That server fences the topic's last producer and writes a takeover
//! entry. It is active from the moment at which it reads this entry, and until it reads another takeover or fails to write.
//! Safety depends only on the fencing, never on the group or on clocks.

mod election;
mod follower;
mod writer;

pub use follower::follow;
pub use writer::CommandWriter;

use crate::node::Node;
use crate::settings::Endpoint;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::sync::Arc;

/// The result of applying the entries of a command topic in order. It does no I/O.
pub trait Metastore: Clone + Default + Send + Sync + 'static {
    /// The value of a record, in JSON.
    type Entry: Serialize + DeserializeOwned;
    /// The key of each record: a name, a slash, and the version of the form.
    const KEY: &str;

    /// The entry with which a server becomes active.
    fn takeover(term: String, url: String) -> Self::Entry;
    fn apply(&mut self, offset: i64, entry: Self::Entry) -> Result<(), String>;
    /// The offset after the last entry.
    fn offset_end(&self) -> i64;
    /// The term of the last takeover.
    fn term(&self) -> &str;
    /// The server of the last takeover.
    fn active(&self) -> Option<&Endpoint>;

    /// Whether it knows enough of the topic to give a takeover its key.
    fn can_sign(&self) -> bool {
        true
    }

    /// The key of the entry with this number in a writer's term. Number 0 is the takeover.
    fn sign(&self, _term: &str, _number: u64, _value: &[u8]) -> String {
        Self::KEY.to_owned()
    }

    /// The key of the next record without its signature, or `None` if that is not valid.
    fn verify<'a>(&mut self, _offset: i64, key: &'a [u8], _value: &[u8]) -> Result<Option<&'a [u8]>, String> {
        Ok(Some(key))
    }

    /// `None` for a record that no such server wrote.
    fn read(key: &[u8], value: &[u8]) -> Result<Option<Self::Entry>, String> {
        if key == Self::KEY.as_bytes() {
            serde_json::from_slice(value).map(Some).map_err(|error| error.to_string())
        } else if key.starts_with(Self::KEY.trim_end_matches(char::is_numeric).as_bytes()) {
            Err("a newer version of Ottla wrote it, so upgrade this server".to_owned())
        } else {
            Ok(None)
        }
    }
}

/// A server that runs what its command topic defines.
pub trait Follower: Send + Sync + 'static {
    type Metastore: Metastore;

    fn node(&self) -> &Node<Self::Metastore>;
    /// The metastore before the first entry of the topic with this id.
    fn empty_metastore(&self, topic_id: &str) -> Arc<Self::Metastore>;
    /// Starts and stops jobs to match the metastore. Only the active server has a writer. Called after each read of the topic.
    fn reconcile(self: &Arc<Self>, metastore: &Self::Metastore, writer: Option<&Arc<CommandWriter>>);
    fn stop_all(&self);
    fn after_takeover(&self) {}
}
