//! Words the problems of a [`Resolution`] as faults with paths.
//!
//! A path has the reader's field names, `[]` for the items of an array and `{}` for the values of a map: `/lines[]/price`. The
//! faults of a named type appear once, at its first use. This file does not decide compatibility. The kinds are those of Java's
//! Avro.

use super::resolution::{Finding, Problem, Resolution};
use crate::excerpt::shown;
use crate::{Budget, Comparison, FAULTS_MAX, Fault, Invalid};

/// A longer path loses its start.
const PATH_BYTES_MAX: usize = 256;

/// A description lists at most so many symbols.
const SYMBOLS_MAX: usize = 5;

/// The first [`FAULTS_MAX`] faults, in the order of the reader's fields.
pub fn report(resolution: &Resolution<'_>, comparison: Comparison, budget: &mut Budget) -> Result<Vec<Fault>, Invalid> {
    let mut faults = Vec::new();
    let mut is_reported = vec![false; resolution.pairs.len()];
    // For each open pair: its path, its remaining findings, and the last branch that got a fault.
    let mut stack = vec![(String::new(), resolution.pairs[0].findings.iter(), None)];
    while faults.len() < FAULTS_MAX
        && let Some((base, findings, last_branch)) = stack.last_mut()
    {
        let Some(Finding { place, problem }) = findings.next() else {
            stack.pop();
            continue;
        };
        let need = if let Problem::Need(index) = problem { Some(&resolution.needs[*index]) } else { None };
        if need.is_some_and(|need| !need.has_failed) {
            continue;
        }
        budget.spend(2 + (base.len() + place.field.map_or(0, str::len) + place.containers.len()) / 32)?;
        let path = joined(base, place.field, &place.containers);
        if let Some((length, written)) = place.branch {
            let branch = Some((place.field, std::ptr::from_ref(written)));
            if std::mem::replace(last_branch, branch) != branch {
                let (Comparison { reader, writer, .. }, written) = (comparison, resolution.writer.describe(written));
                let description = format!(
                    "The {writer} schema can write {written}, and the matching branch of the union in the {reader} schema \
                     can't read it. Repair the faults inside that branch."
                );
                faults.push(fault("MISSING_UNION_BRANCH", &joined(base, place.field, &place.containers[..length]), description));
            }
        }
        faults.extend(describe(resolution, problem, comparison).map(|(kind, description)| fault(kind, &path, description)));
        if let Some(pair) = need.and_then(|need| need.first_pair)
            && !std::mem::replace(&mut is_reported[pair], true)
        {
            stack.push((path, resolution.pairs[pair].findings.iter(), None));
        }
    }
    faults.truncate(FAULTS_MAX);
    Ok(faults)
}

fn fault(kind: &'static str, path: &str, description: String) -> Fault {
    Fault { kind, path: if path.starts_with(['/', '.']) { path.to_owned() } else { format!("/{path}") }, description }
}

fn joined(base: &str, field: Option<&str>, containers: &str) -> String {
    let path = [base, if field.is_some() { "/" } else { "" }, field.unwrap_or(""), containers].concat();
    match path.len().checked_sub(PATH_BYTES_MAX).and_then(|start| (start..path.len()).find_map(|start| path.get(start..))) {
        Some(end) => format!("...{end}"),
        None => path,
    }
}

/// The kind and the description. A need has neither: the problems of its pair speak for it.
fn describe(resolution: &Resolution<'_>, problem: &Problem<'_>, comparison: Comparison) -> Option<(&'static str, String)> {
    let Comparison { reader, writer, .. } = comparison;
    // The user can change only the new schema, so the repair depends on the direction.
    let repair = |backward: &'static str, forward| if reader == Comparison::BACKWARD.reader { backward } else { forward };
    let (kind, fact, repair) = match problem {
        Problem::Need(_) => return None,
        Problem::Type(reads, writes) => {
            let (reads, writes) = (resolution.reader.describe(reads), resolution.writer.describe(writes));
            let fact = format!("The {writer} schema can write {writes}, which the {reader} schema can't read as {reads}");
            ("TYPE_MISMATCH", fact, "Keep the old type, or add a field with another name for the new type")
        }
        Problem::Name(reads, writes) => {
            let fact = format!(
                "The {} of the {reader} schema is {} in the {writer} schema",
                reads.describe(),
                shown(writes.name.full())
            );
            ("NAME_MISMATCH", fact, repair("Keep the old name, or add it to the aliases", "Keep the old name"))
        }
        Problem::Size(named, reads, writes) => {
            let fact =
                format!("The {} has {reads} bytes in the {reader} schema and {writes} in the {writer} schema", named.describe());
            ("FIXED_SIZE_MISMATCH", fact, "Keep the old size")
        }
        Problem::Symbols(named, symbols) => {
            let mut list: Vec<String> = symbols.iter().take(SYMBOLS_MAX).map(|symbol| shown(symbol)).collect();
            list.extend((symbols.len() > SYMBOLS_MAX).then(|| format!("and {} more", symbols.len() - SYMBOLS_MAX)));
            let (named, list) = (named.describe(), list.join(", "));
            let fact = format!("The {writer} schema can write symbols that the {named} of the {reader} schema lacks: {list}");
            let forward = "First register a version that gives the enum a default, then add symbols";
            ("MISSING_ENUM_SYMBOLS", fact, repair("Keep the symbols, or give the enum a default", forward))
        }
        Problem::NoDefault(field) => {
            let name = shown(&field.name);
            let fact = format!("The field {name} has no default in the {reader} schema and is missing in the {writer} schema");
            let forward = "Keep the field, or first register a version that gives it a default";
            ("READER_FIELD_MISSING_DEFAULT_VALUE", fact, repair("Give the field a default", forward))
        }
        Problem::AmbiguousField(field) => {
            let name = shown(&field.name);
            let fact =
                format!("The field {name} of the {reader} schema and its aliases match several fields of the {writer} schema");
            ("NAME_MISMATCH", fact, repair("Remove an alias", "Keep only one of these fields"))
        }
        Problem::NoBranch(writes) => {
            let writes = resolution.writer.describe(writes);
            let fact =
                format!("The {writer} schema can write {writes}, and the union in the {reader} schema has no branch for it");
            ("MISSING_UNION_BRANCH", fact, repair("Add the type to the union", "Add a field with another name for the new type"))
        }
    };
    Some((kind, format!("{fact}. {repair}.")))
}
