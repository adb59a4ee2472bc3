//! Keeps a user from the files and offsets of other users' connectors. They hold data of topics, but have no ACLs.

use crate::access::{ADMIN, Access, operations};
use crate::metastore::Definition;
use crate::worker::Worker;
use ottla_connect_data::{Config, Problem, Settings};
use ottla_service::error::Error;
use ottla_service::user::User;
use std::path::Path;

const FILE: &str = "file";

/// The real path of a file connector's file.
pub fn file_of(worker: &Worker, config: &Config) -> Option<String> {
    let path = Settings::new(&worker.settings.providers.resolve(config).ok()?).optional(FILE)?;
    Some(worker.settings.files.admit(&path).ok()?.display().to_string())
}

/// Why the user may not have this connector's name or file.
pub fn problem(worker: &Worker, user: &User, definition: &Definition) -> Result<Option<Problem>, Error> {
    const NAME_TAKEN: &str = "A deleted connector of another user has left its offsets under this name. Choose another name.";
    const FILE_TAKEN: &str = "This file belongs to a connector of another user. Choose another file.";
    Ok(if user.name.is_none() {
        None
    } else if has_foreign_offsets(worker, user, &definition.name)? {
        Some(Problem::new("name", NAME_TAKEN))
    } else {
        has_foreign_file(worker, user, definition)?.then(|| Problem::new(FILE, FILE_TAKEN))
    })
}

fn has_foreign_offsets(worker: &Worker, user: &User, name: &str) -> Result<bool, Error> {
    let deleted = worker.node.metastore().deleted.get(name).filter(|old| old.definition.author != user.name).cloned();
    deleted.map_or(Ok(false), |old| Ok(Access::of(worker, user, old)?.full().is_err()))
}

/// Even an administrator can't share a file with another user's connector, because that user would get the records.
fn has_foreign_file(worker: &Worker, user: &User, definition: &Definition) -> Result<bool, Error> {
    let (metastore, Some(file)) = (worker.node.metastore(), &definition.file) else { return Ok(false) };
    let mut others = metastore.connectors.values().map(|other| &other.definition).filter(|other| other.name != definition.name);
    if others.any(|other| other.file == definition.file && other.author != user.name) {
        return Ok(true);
    }
    if metastore.file_authors.get(file).is_none_or(|author| *author == user.name) || !Path::new(file).exists() {
        return Ok(false);
    }
    let granted = operations(user, [&*worker.node.command_topic].into_iter())?;
    Ok(!granted.values().any(|granted| ADMIN.iter().all(|operation| granted.contains(operation))))
}
