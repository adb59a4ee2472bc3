//! Loads a file and everything that it imports into a [`Pool`].
//!
//! An import is a source of that name, or else a built-in file. A source that no file imports is not parsed. This module knows
//! nothing of subjects.

use super::pool::Pool;
use super::{built_in, descriptor, link, text};
use crate::excerpt::clipped;
use crate::{Budget, Invalid, Source};
use protox::prost_reflect::prost_types::FileDescriptorProto;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// Parses `text` in either form, and links it as the latest file of a new pool.
pub fn load(text: &str, sources: &[Source<'_>], budget: &mut Budget) -> Result<(Pool, FileDescriptorProto), Invalid> {
    budget.spend(sources.len())?;
    let sources = sources.iter().map(|source| (source.name, source.text)).collect();
    let mut loader = Loader { pool: Pool::new(), sources, exports: BTreeMap::new() };
    let mut file = parse(text, budget)?;
    loader.add(&mut file, None, budget)?;
    Ok((loader.pool, file))
}

/// A pool with `descriptor.proto`, which defines the standard options for files that do not import it.
pub fn standard() -> Option<&'static Pool> {
    static POOL: LazyLock<Option<Pool>> = LazyLock::new(|| {
        load("import \"google/protobuf/descriptor.proto\";", &[], &mut Budget::of(u64::MAX)).ok().map(|(pool, _)| pool)
    });
    POOL.as_ref()
}

fn parse(text: &str, budget: &mut Budget) -> Result<FileDescriptorProto, Invalid> {
    if descriptor::is_base64(text) { descriptor::parse(text, budget) } else { text::parse(text, budget) }
}

fn within(name: Option<&str>, error: Invalid) -> Invalid {
    name.map(|name| Invalid::new(format!("in the imported file '{}', {error}", clipped(name)))).unwrap_or(error)
}

struct Loader<'a> {
    pool: Pool,
    sources: BTreeMap<&'a str, &'a str>,
    /// The numbers of the files that an import of this name makes visible. `None` while the file's own imports are loaded.
    exports: BTreeMap<String, Option<BTreeSet<usize>>>,
}

impl Loader<'_> {
    /// Links `file` after its imports. Returns its number and those of the files that it imports publicly.
    fn add(
        &mut self,
        file: &mut FileDescriptorProto,
        name: Option<&str>,
        budget: &mut Budget,
    ) -> Result<BTreeSet<usize>, Invalid> {
        let is_import = |index: &i32| usize::try_from(*index).is_ok_and(|index| index < file.dependency.len());
        if !file.public_dependency.iter().chain(&file.weak_dependency).all(is_import) {
            return Err(within(name, Invalid::new("the descriptor marks an import as public or weak that it does not have")));
        }
        let public: BTreeSet<_> = file.public_dependency.iter().map(|index| *index as usize).collect();
        let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::new());
        for (index, import) in file.dependency.iter().enumerate() {
            let files = budget.nested(|budget| self.import(import, budget))?;
            budget.spend(files.len())?;
            if public.contains(&index) {
                exported.extend(&files);
            }
            visible.extend(files);
        }
        self.pool.file += 1;
        visible.insert(self.pool.file);
        exported.insert(self.pool.file);
        self.pool.visible = visible;
        link::link(&mut self.pool, file, budget).map_err(|error| within(name, error))?;
        Ok(exported)
    }

    fn import(&mut self, name: &str, budget: &mut Budget) -> Result<BTreeSet<usize>, Invalid> {
        let refuse = |reason: &str| Invalid::new(format!("the imported file '{}' {reason}", clipped(name)));
        if let Some(known) = self.exports.get(name) {
            return known.clone().ok_or_else(|| refuse("imports itself, directly or not: remove one import"));
        }
        self.exports.insert(name.to_owned(), None);
        let mut file = Box::new(match self.sources.get(name) {
            Some(text) => parse(text, budget).map_err(|error| within(Some(name), error))?,
            None => built_in::file(name, budget)?.ok_or_else(|| refuse("is missing: add a reference with this name"))?,
        });
        let files = self.add(&mut file, Some(name), budget)?;
        self.exports.insert(name.to_owned(), Some(files.clone()));
        Ok(files)
    }
}
