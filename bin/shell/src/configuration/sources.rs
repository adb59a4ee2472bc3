//! [`Sources`]: the places that a broker reads its settings from: the configuration file, the environment and `--set`.

use super::layers::is_known;
use super::{
    Entry, Finding, Layers, Origin, environment, java_options, java_properties, providers, settings_file, toml_file, variables,
};
use std::path::{Path, PathBuf};

/// The sources. Each one overrides those above it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Sources {
    /// A file: TOML if its name ends in `.toml`, otherwise Kafka's `.properties`.
    pub file: Option<PathBuf>,
    /// All environment variables.
    pub environment: Vec<(String, String)>,
    /// `--set`, in order.
    pub set: Vec<(String, String)>,
}

impl Sources {
    /// The sources of this process. Ignores variables that are not Unicode.
    #[must_use]
    pub fn of_process(file: Option<PathBuf>, set: Vec<(String, String)>) -> Sources {
        Sources { file, environment: variables::of_process(), set }
    }

    /// Reads all sources, and resolves their placeholders.
    ///
    /// # Errors
    /// A sentence: the file can't be read. Syntax errors are in [`Layers::faults`].
    pub fn read(&self) -> Result<Layers, String> {
        let mut layers = match &self.file {
            Some(path) => of_text(path, &settings_file::read_text(path).map_err(|why| why + ".")?),
            None => Layers::default(),
        };
        let (entries, contradictions) = environment::parse(&self.environment);
        layers.entries.extend(entries);
        layers.faults.extend(contradictions);
        layers.entries.extend(self.set.iter().map(|(name, value)| Entry {
            name: name.clone(),
            value: value.clone(),
            origin: Origin::CommandLine,
        }));
        let lookalikes: Vec<Finding> = layers.counting().into_values().filter_map(providers::lookalike).collect();
        layers.remarks.extend(lookalikes);
        for (name, fault) in providers::resolve(&mut layers.entries, &self.environment, is_known) {
            layers.unresolved.push(name);
            layers.faults.push(fault);
        }
        layers.entries.iter_mut().for_each(|entry| entry.value = entry.value.trim().to_owned());
        layers.entries.extend(java_options::system_properties(&self.environment));
        Ok(layers)
    }
}

fn of_text(path: &Path, text: &str) -> Layers {
    let origin = |line: usize| Origin::Line { file: path.display().to_string(), line };
    let is_toml = path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("toml"));
    let mut layers = Layers::default();
    let (lines, wrong) = if is_toml {
        toml_file::parse(text)
    } else {
        let is_ambiguous = |line: &str| !line.trim().is_ascii() && !line.trim_start().starts_with(['#', '!']);
        let sentence =
            "this line is not ASCII, and Kafka's Java tools read a file in UTF-8 as Latin-1; write such characters as \\uXXXX.";
        layers
            .remarks
            .extend(java_properties::lines(text).position(is_ambiguous).map(|index| Finding::at(&origin(index + 1), sentence)));
        let (lines, wrong) = java_properties::parse(text);
        (lines, wrong.into_iter().map(|(line, why)| (line, format!("this line {why}."))).collect())
    };
    layers.faults.extend(wrong.into_iter().map(|(line, sentence)| Finding::at(&origin(line), sentence)));
    for line in lines {
        match settings_file::misspelling(&line.name, is_known) {
            Some(sentence) => layers.faults.push(Finding::at(&origin(line.number), sentence + ".")),
            None => layers.entries.push(Entry { name: line.name, value: line.value, origin: origin(line.number) }),
        }
    }
    layers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    fn pair(name: &str, value: &str) -> (String, String) {
        (name.to_string(), value.to_string())
    }

    /// Every way to set one value in some of the places or in none, with both kinds of file.
    #[test]
    fn the_strongest_place_counts_and_is_named() {
        let folder = Scratch::new();
        for (file, line) in [("a.properties", "\nnum.partitions=1"), ("b.toml", "[num]\npartitions = 1")] {
            for ways in 0..8 {
                let (in_file, in_environment, is_set) = (ways & 1 > 0, ways & 2 > 0, ways & 4 > 0);
                let path = folder.path().join(file);
                std::fs::write(&path, if in_file { line } else { "" }).expect("written");
                let sources = Sources {
                    file: Some(path.clone()),
                    environment: if in_environment { vec![pair("KAFKA_NUM_PARTITIONS", "2")] } else { Vec::new() },
                    set: if is_set { vec![pair("num.partitions", "9"), pair("num.partitions", "3")] } else { Vec::new() },
                };
                let layers = sources.read().expect("readable");
                assert_eq!(layers.faults, [], "{file} {ways}");
                let got = layers.counting().get("num.partitions").map(|entry| format!("{} {}", entry.value, entry.origin));
                let expect = match (is_set, in_environment, in_file) {
                    (true, _, _) => Some("3 --set".to_string()),
                    (false, true, _) => Some("2 KAFKA_NUM_PARTITIONS".to_string()),
                    (false, false, true) => Some(format!("1 {}:2", path.display())),
                    (false, false, false) => None,
                };
                assert_eq!(got, expect, "{file} {ways}");
            }
        }
    }

    #[test]
    fn a_missing_file_is_an_error() {
        let sources = Sources { file: Some(PathBuf::from("/nowhere/a.toml")), ..Sources::default() };
        assert!(sources.read().expect_err("no file").starts_with("/nowhere/a.toml can't be read: "));
    }
}
