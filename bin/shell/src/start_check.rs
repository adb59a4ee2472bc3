//! Finds what would stop a broker besides its settings: its stores, files, data folders and ports. Changes nothing on disk.
//!
//! Each check calls the code that a start runs. A port that is not free gives only a note, because operators check a file while
//! its broker runs, or on another machine.

use crate::configuration::{
    AUDIT_FILE, Address, CONSOLE_LISTENER, Finding, HTTP_USERS_FILE, HttpPlace, Judgement, Layers, METRICS_LISTENER,
    NodeConfiguration, REGISTRY_LISTENER, key_file_faults,
};
use crate::http_users::HttpUsers;
use crate::tls::ListenerCredentials;
use crate::{data_folder, data_folders, first_users, ports};
use rustix::fs::Access;
use std::fs::File;
use std::path::Path;

/// Adds errors and notes to the judgement of the settings, also if that has errors already.
pub fn complete(layers: &Layers, judgement: &mut Judgement) {
    let counting = layers.counting();
    let Some(node) = NodeConfiguration::read(&counting, &mut Vec::new()) else { return };
    let at = |name: &str, sentence: String| Finding { origin: counting.get(name).map(|entry| entry.origin.clone()), sentence };
    let at_first_named = |sentence: &str| {
        let name = sentence.split([' ', '=', ':', ';', ',']).find(|word| word.contains('.') && counting.contains_key(word));
        at(name.unwrap_or_default(), sentence.to_owned())
    };
    let has_id = !judgement.faults.iter().any(|fault| fault.sentence.starts_with("node.id"));
    let Judgement { faults, remarks, .. } = judgement;
    match ListenerCredentials::load(&node) {
        Ok(credentials) => remarks.extend(credentials.doubts().iter().map(|sentence| at_first_named(sentence))),
        // The text of a placeholder opens no store, and has its own error.
        Err(_) if layers.unresolved.iter().any(|name| name.contains("ssl.")) => {}
        Err(sentences) => faults.extend(sentences.lines().map(at_first_named)),
    }
    faults.extend(key_file_faults(&node).into_iter().map(|(name, sentence)| at(&name, sentence)));
    faults.extend(HttpUsers::load(&node.http).err().map(|sentence| at(HTTP_USERS_FILE, sentence)));
    if let Some(path) = &node.audit_file
        && let Err(why) = check_file(path)
    {
        faults.push(at(AUDIT_FILE, format!("{AUDIT_FILE}={} can't be written: {why}; write {AUDIT_FILE}=FILE.", path.display())));
    }
    faults.extend(folder_faults(&node, has_id).into_iter().map(|sentence| at("log.dirs", sentence)));
    faults.extend(shared_ports(&node).into_iter().map(|(name, sentence)| at(name, sentence)));
    remarks.extend(node.openness_note().map(|sentence| at("process.roles", sentence)));
    remarks.extend(port_notes(&node).into_iter().map(|(name, sentence)| at(name, sentence)));
}

fn folder_faults(node: &NodeConfiguration, has_id: bool) -> Vec<String> {
    let Some((first, further)) = node.data.split_first() else { return Vec::new() };
    // Once a broker has used its folders, it starts without a further one that has failed.
    let needed = if data_folder::identity_of(first).is_some() { &node.data[..1] } else { &node.data };
    let unusable = needed.iter().filter_map(|path| {
        let existing = path.ancestors().find(|above| above.exists()).unwrap_or(Path::new("."));
        let why = check_folder(existing).err()?;
        Some(format!("The data folder {} can't be used: {why}; write log.dirs=FOLDER with one that can.", path.display()))
    });
    let mut faults: Vec<String> = unusable.collect();
    if faults.is_empty() && has_id {
        faults.extend(data_folder::inspect(first, node.broker, node.cluster_id.as_deref()).err());
    }
    faults.extend(data_folders::check_order(first, further).err());
    faults.extend(first_users::read(&node.data).err());
    faults
}

fn check_folder(path: &Path) -> Result<(), String> {
    if path.is_dir() { check_access(path) } else { Err(format!("{} is no folder", path.display())) }
}

fn check_file(path: &Path) -> Result<(), String> {
    match path.metadata() {
        Ok(found) if found.is_dir() => Err("it is a folder".to_owned()),
        Ok(_) => check_access(path),
        Err(_) => check_folder(path.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."))),
    }
}

fn check_access(path: &Path) -> Result<(), String> {
    rustix::fs::access(path, Access::WRITE_OK).map_err(|error| format!("{}: {error}", path.display()))
}

fn port_notes(node: &NodeConfiguration) -> Vec<(&'static str, String)> {
    let lock = node.data.first().and_then(|first| File::open(first.join("lock")).ok());
    if lock.is_some_and(|lock| lock.try_lock_shared().is_err()) {
        return vec![("log.dirs", "A broker runs on this data folder, so the ports are not checked.".to_owned())];
    }
    let notes = addresses(node).into_iter().filter_map(|(name, address)| {
        let error = ports::listen(address).err()?;
        Some((name, format!("{name}: a broker on this machine can't listen on {address} now: {error}; choose another address.")))
    });
    notes.collect()
}

/// The listeners that could not start beside an earlier one on any machine.
fn shared_ports(node: &NodeConfiguration) -> Vec<(&'static str, String)> {
    let all = addresses(node);
    let faults = all.iter().enumerate().filter_map(|(place, &(name, own))| {
        let is_same_family = |other: &Address| own.host.contains(':') == other.host.contains(':');
        let overlaps =
            |other: &Address| own.host == other.host || (own.is_wildcard() || other.is_wildcard()) && is_same_family(other);
        let &(earlier, other) =
            all[..place].iter().find(|(_, other)| own.port == other.port && own.port != 0 && overlaps(other))?;
        // The check of `listeners` has reported two equal addresses in it.
        ((earlier, other) != (name, own)).then(|| (name, format!("{name}: {own} has the port of {other} in {earlier}.")))
    });
    faults.collect()
}

/// The addresses without which the broker does not start, each with its setting.
fn addresses(node: &NodeConfiguration) -> Vec<(&'static str, &Address)> {
    let of_kafka = node.clients.iter().map(|at| &at.address).chain(&node.peers).map(|address| ("listeners", address));
    let of_http =
        [(METRICS_LISTENER, &node.metrics), (CONSOLE_LISTENER, &node.console.place), (REGISTRY_LISTENER, &node.registry)];
    let of_http =
        of_http.into_iter().filter_map(|(name, place)| if let HttpPlace::At(at) = place { Some((name, at)) } else { None });
    of_kafka.chain(of_http).collect()
}
