//! Reads the place and the keys of the remote store. They stay in the shell: the core, which answers clients, never gets them.

use super::layers::Counting;
use super::own::REMOTE_STORAGE;
use super::{Finding, NodeConfiguration};
use ottla_store::{Place, StoreSettings};

const ENABLE: &str = "remote.log.storage.system.enable";

/// The broker's store, if tiered storage is on. Keys that no setting has come from the variables of this process.
///
/// # Errors
/// A sentence without a credential.
pub fn read_remote_store(counting: &Counting<'_>, node: &NodeConfiguration) -> Result<Option<StoreSettings>, String> {
    let Some(place) = filled(counting, REMOTE_STORAGE).filter(|_| is_enabled(counting) && node.profile.is_broker) else {
        return Ok(None);
    };
    let place = Place::parse(&place).map_err(|reason| format!("{REMOTE_STORAGE}: {reason}."))?;
    let prefix = REMOTE_STORAGE.trim_end_matches("storage");
    let settings = StoreSettings::read(place, prefix, &|name| filled(counting, name), &|name| std::env::var(name).ok());
    settings.map(Some).map_err(|reason| format!("{REMOTE_STORAGE}: {reason}."))
}

/// Adds the errors and the warnings. Turns tiered storage off on a broker without a place: earlier releases started with that.
pub(super) fn judge(
    counting: &Counting<'_>,
    node: &mut NodeConfiguration,
    faults: &mut Vec<Finding>,
    remarks: &mut Vec<Finding>,
) {
    let about = |name: &str, sentence| Finding { origin: counting.get(name).map(|entry| entry.origin.clone()), sentence };
    match read_remote_store(counting, node) {
        Err(sentence) => faults.push(about(REMOTE_STORAGE, sentence)),
        Ok(None) if is_enabled(counting) && node.profile.is_broker => {
            node.settings.retain(|(name, _)| name != ENABLE);
            remarks.push(about(ENABLE, format!("{ENABLE} has no effect until {REMOTE_STORAGE} names a bucket or a folder.")));
        }
        Ok(None) if !is_enabled(counting) && filled(counting, REMOTE_STORAGE).is_some() => {
            remarks.push(about(REMOTE_STORAGE, format!("{REMOTE_STORAGE} has no effect without {ENABLE}=true.")));
        }
        Ok(_) => {}
    }
}

fn is_enabled(counting: &Counting<'_>) -> bool {
    filled(counting, ENABLE).is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

fn filled(counting: &Counting<'_>, name: &str) -> Option<String> {
    counting.get(name).map(|entry| entry.value.trim().to_string()).filter(|value| !value.is_empty())
}
