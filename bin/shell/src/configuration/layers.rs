//! [`Layers`]: merges the settings from the file, the environment and the command line, and validates them.
//!
//! If its configuration file or environment has an unknown setting, the broker only warns, because Kafka's plugins and
//! container images have settings of their own. An unknown setting on the command line is an error, and `ottla config check`
//! treats every unknown setting as one. The broker accepts Kafka settings that have no effect in Ottla, but logs their names,
//! so that the operator does not rely on them.

use super::java_options::SYSTEM_PROPERTY;
use super::listener_settings::why_prefix_is_idle;
use super::{Entry, Finding, NodeConfiguration, OWN_SETTINGS, Origin, own_setting, setting_behind_prefix};
use super::{is_provider_setting, java_classes};
use ottla_core::config::{BrokerSettings, broker_setting, nearest_broker_setting, nearest_setting, topic_setting};
use std::collections::BTreeMap;
use std::process::ExitCode;

/// The effective entries, by name.
pub type Counting<'a> = BTreeMap<&'a str, &'a Entry>;

/// The settings from all sources.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Layers {
    /// All entries. A later entry overrides earlier ones with the same name.
    pub entries: Vec<Entry>,
    /// Errors of the sources: syntax errors of the file, contradictions in the environment.
    pub faults: Vec<Finding>,
    /// Warnings about the sources.
    pub remarks: Vec<Finding>,
    /// The names of the settings with a placeholder that has no value. Each has an error in `faults`.
    pub unresolved: Vec<String>,
}

/// How much to validate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Thoroughness {
    /// Effective values only: for a broker that starts.
    Counting,
    /// Overridden values, too. Unknown names in the file are errors.
    Everything,
}

/// The result of the validation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Judgement {
    /// The configuration for the shell; `None` if there are errors.
    pub node: Option<NodeConfiguration>,
    /// Errors.
    pub faults: Vec<Finding>,
    /// Ignored settings, with the reason.
    pub remarks: Vec<Finding>,
    /// Settings of Kafka without effect in Ottla.
    pub idle: Vec<Entry>,
}

impl Judgement {
    /// The exit code: 1 if there are errors.
    #[must_use]
    pub fn code(&self) -> ExitCode {
        if self.faults.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    /// A sentence about each setting without effect.
    pub fn idle_findings(&self) -> impl Iterator<Item = Finding> {
        self.idle.iter().filter_map(|entry| {
            let explanation = broker_setting(&entry.name).or_else(|| setting_behind_prefix(&entry.name))?.explanation();
            let (first, rest) = explanation.split_at_checked(1)?;
            Some(Finding::at(&entry.origin, format!("{} is {}{rest}", entry.name, first.to_lowercase())))
        })
    }
}

/// Prefixes of settings for Kafka's plugins and single listeners, and why Ottla does not have them.
const NOT_AVAILABLE: &[(&str, &str)] = &[("sasl.mechanism", "only clients have it; a broker has sasl.enabled.mechanisms")];

fn why_not_available(name: &str) -> Option<&'static str> {
    let is_meant = |known: &str| if known.ends_with('.') { name.starts_with(known) } else { name == known };
    NOT_AVAILABLE.iter().find(|(known, _)| is_meant(known)).map(|(_, why)| *why)
}

/// The warning for a broker that expects to find the others through ZooKeeper.
const ALONE: &str = "zookeeper.connect has no effect, so this broker is a cluster of its own. For a cluster of several brokers, write \
                     controller.quorum.voters=ID@HOST:PORT,... on each.";

fn has_quorum(counting: &Counting<'_>) -> bool {
    let names = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];
    names.iter().any(|name| counting.get(name).is_some_and(|entry| !entry.value.trim().is_empty()))
}

/// Whether Kafka's broker or Ottla has a setting of this name.
pub(super) fn is_known(name: &str) -> bool {
    broker_setting(name).or_else(|| setting_behind_prefix(name)).is_some()
        || own_setting(name).is_some()
        || is_provider_setting(name)
}

impl Layers {
    /// The effective entries, by name.
    #[must_use]
    pub fn counting(&self) -> Counting<'_> {
        self.entries.iter().map(|entry| (entry.name.as_str(), entry)).collect()
    }

    /// Validates the settings, and lists all errors at once.
    #[must_use]
    pub fn judge(&self, how: Thoroughness) -> Judgement {
        let (mut faults, mut remarks, mut idle) = (Vec::new(), self.remarks.clone(), Vec::new());
        let is_of_file = |origin: &Origin| matches!(origin, Origin::Line { .. });
        let is_file_broken = self.faults.iter().any(|fault| fault.origin.as_ref().is_some_and(is_of_file))
            && !self.entries.iter().any(|entry| is_of_file(&entry.origin));
        let counting = self.counting();
        for entry in &self.entries {
            let counts = counting.get(entry.name.as_str()).is_some_and(|found| std::ptr::eq(*found, entry));
            let is_of_java = entry.name.starts_with(SYSTEM_PROPERTY) && matches!(entry.origin, Origin::Environment(_));
            if (!counts && how == Thoroughness::Counting) || is_of_java || is_provider_setting(&entry.name) {
                continue;
            }
            let say = |sentence: String| Finding::at(&entry.origin, sentence);
            let setting = broker_setting(&entry.name).or_else(|| setting_behind_prefix(&entry.name));
            if let Some(sentence) = java_classes::refusal(entry, &counting).filter(|_| counts) {
                faults.push(say(sentence));
            } else if let Some(sentence) = java_classes::warning(entry).filter(|_| counts) {
                remarks.push(say(sentence));
            } else if counts && setting.is_some_and(|setting| !setting.is_used) {
                idle.push(entry.clone());
            }
            let listeners = counting.get("listeners").map_or("PLAINTEXT://:9092", |entry| &entry.value);
            // A broker connects to the controllers with the settings of their listener, even if it has none itself.
            let controllers = counting.get("controller.listener.names").map_or("CONTROLLER", |entry| &entry.value);
            let listeners = &format!("{listeners},{}://:0", controllers.split(',').next().unwrap_or_default().trim());
            if let Some(why) = why_prefix_is_idle(&entry.name, listeners).filter(|_| counts) {
                remarks.push(say(format!("{} has no effect: {why}.", entry.name)));
            }
            match setting {
                // The shell gives better messages for the settings that it reads itself. Overridden values are checked here.
                Some(setting) if !counts || !NodeConfiguration::reads(&entry.name) => {
                    faults.extend(setting.check(&entry.value).err().map(|reason| say(format!("{reason}."))));
                }
                Some(_) => {}
                None if own_setting(&entry.name).is_some() => {}
                None if entry.name == "zookeeper.connect" && !has_quorum(&counting) => remarks.push(say(ALONE.to_string())),
                None if entry.name.starts_with("confluent.") => {
                    remarks.push(say(format!("{} has no effect: only Confluent's brokers have it.", entry.name)));
                }
                None if entry.name.starts_with("zookeeper.") => {
                    remarks.push(say(format!("{} has no effect: Ottla needs no ZooKeeper.", entry.name)));
                }
                None if why_not_available(&entry.name).is_some() => {
                    let why = why_not_available(&entry.name).unwrap_or_default();
                    remarks.push(say(format!("{} is known to Kafka, not available here: {why}.", entry.name)));
                }
                None => {
                    let is_fault = match entry.origin {
                        Origin::CommandLine => true,
                        Origin::Line { .. } => how == Thoroughness::Everything,
                        Origin::Environment(_) => false,
                    };
                    let list = if is_fault { &mut faults } else { &mut remarks };
                    let is_ignored = if is_fault { "" } else { " is ignored" };
                    list.push(say(format!("unknown setting {}{is_ignored}{}", entry.name, hint(&entry.name))));
                }
            }
        }
        // A setting that seems to be missing may be in the unreadable part of the file.
        let mut node = if is_file_broken { None } else { NodeConfiguration::read(&counting, &mut faults) };
        node.iter_mut().for_each(|node| super::remote::judge(&counting, node, &mut faults, &mut remarks));
        if let Some((node, entry)) = node.as_ref().zip(counting.get(super::CLIENT_AUTH)) {
            remarks.extend(super::protection::ignored_client_auth(node).map(|sentence| Finding::at(&entry.origin, sentence)));
        }
        remarks.extend(
            node.iter().flat_map(super::sasl::unusable_mechanisms).map(|(name, sentence)| Finding {
                origin: counting.get(name.as_str()).map(|entry| entry.origin.clone()),
                sentence,
            }),
        );
        remarks.extend(
            node.iter()
                .filter_map(NodeConfiguration::controller_warning)
                .map(|sentence| Finding { origin: counting.get("process.roles").map(|entry| entry.origin.clone()), sentence }),
        );
        faults.extend(contradiction(node.as_ref(), &counting));
        // The text of a placeholder is no value, so errors about that text would mislead.
        for entry in self.unresolved.iter().filter_map(|name| counting.get(name.as_str())) {
            faults.retain(|fault| fault.origin.as_ref() != Some(&entry.origin) || !fault.sentence.contains(&entry.name));
        }
        faults.splice(..0, self.faults.iter().cloned());
        faults.sort_by_key(|fault| fault.origin.as_ref().map_or((1, 0), place_in_order));
        Judgement { node: node.filter(|_| faults.is_empty()), faults, remarks, idle }
    }
}

/// Finds values that are legal alone but contradict each other, even if other settings are wrong.
fn contradiction(node: Option<&NodeConfiguration>, counting: &Counting<'_>) -> Option<Finding> {
    let others =
        counting.values().filter(|entry| !NodeConfiguration::reads(&entry.name) && broker_setting(&entry.name).is_some());
    let all =
        node.map_or_else(|| others.map(|entry| (entry.name.clone(), entry.value.clone())).collect(), NodeConfiguration::for_core);
    let (wrong, legal): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|(name, value)| broker_setting(name).is_some_and(|setting| setting.check(value).is_err()));
    let sentence = format!("{}.", BrokerSettings::parse(&legal).err()?);
    // The default of a wrong setting is not what the user meant.
    wrong.iter().all(|(name, _)| !sentence.contains(name)).then_some(Finding { origin: None, sentence })
}

/// Sorts by the lines of the file, then all others in their order.
fn place_in_order(origin: &Origin) -> (u8, usize) {
    match origin {
        Origin::Line { line, .. } => (0, *line),
        Origin::Environment(_) | Origin::CommandLine => (1, 0),
    }
}

/// Suggests the nearest known setting.
fn hint(name: &str) -> String {
    // In a broker's file the defaults of topics have names of their own.
    let default_of_topics = topic_setting(name).and_then(|setting| setting.synonym);
    let ours = || nearest_setting(name, OWN_SETTINGS.iter().map(|own| own.name));
    let near = default_of_topics.or_else(|| nearest_broker_setting(name)).or_else(ours);
    near.map_or_else(|| ".".to_string(), |near| format!("; did you mean {near}?"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::Sources;
    use crate::scratch::Scratch;

    const ENOUGH: &str = "node.id=1\nlog.dirs=x\n";

    /// Faults and remarks of a file, an environment and `--set`.
    fn judged(text: &str, environment: &[(&str, &str)], set: &[(&str, &str)], how: Thoroughness) -> (Vec<String>, Vec<String>) {
        judged_as("f", text, environment, set, how)
    }

    /// The same of a file with this name, shown as `f`.
    fn judged_as(
        name: &str,
        text: &str,
        environment: &[(&str, &str)],
        set: &[(&str, &str)],
        how: Thoroughness,
    ) -> (Vec<String>, Vec<String>) {
        let folder = Scratch::new();
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("written");
        let own = |pairs: &[(&str, &str)]| -> Vec<(String, String)> {
            pairs.iter().map(|(name, value)| ((*name).to_string(), (*value).to_string())).collect()
        };
        let layers = Sources { file: Some(path.clone()), environment: own(environment), set: own(set) }.read().expect("readable");
        let shown = |findings: &[Finding]| -> Vec<String> {
            findings.iter().map(|finding| finding.to_string().replace(&path.display().to_string(), "f")).collect()
        };
        let judgement = layers.judge(how);
        assert_eq!(judgement.node.is_some(), judgement.faults.is_empty());
        let told: Vec<Finding> = judgement.remarks.iter().cloned().chain(judgement.idle_findings()).collect();
        (shown(&judgement.faults), shown(&told))
    }

    #[test]
    fn an_unknown_name_is_ignored_by_a_broker_and_a_fault_to_a_check() {
        let text = format!("{ENOUGH}log.retention.mss=1\nretention.ms=1\nx.y=1\n");
        let (faults, remarks) = judged(&text, &[], &[], Thoroughness::Counting);
        assert_eq!(faults, Vec::<String>::new());
        assert_eq!(remarks[0], "f:3: unknown setting log.retention.mss is ignored; did you mean log.retention.ms?");
        let (faults, _) = judged(&text, &[], &[], Thoroughness::Everything);
        let expect = [
            "f:3: unknown setting log.retention.mss; did you mean log.retention.ms?",
            "f:4: unknown setting retention.ms; did you mean log.retention.ms?",
            "f:5: unknown setting x.y.",
        ];
        assert_eq!(faults, expect);
    }

    #[test]
    fn an_unknown_name_is_a_remark_in_the_environment_and_an_error_in_set() {
        let (faults, remarks) = judged(
            ENOUGH,
            &[("KAFKA_CREATE_TOPICS", "a"), ("KAFKA_ZOOKEEPER_CONNECT", "z:2181"), ("KAFKA_OPTS", "-X")],
            &[("num.partition", "1")],
            Thoroughness::Everything,
        );
        assert_eq!(faults, ["--set: unknown setting num.partition; did you mean num.partitions?"]);
        let expect =
            ["KAFKA_CREATE_TOPICS: unknown setting create.topics is ignored.", &format!("KAFKA_ZOOKEEPER_CONNECT: {ALONE}")];
        assert_eq!(remarks, expect);
    }

    #[test]
    fn settings_of_kafka_without_effect_are_named() {
        let text = format!(
            "{ENOUGH}super.users=User:a\nlistener.name.plaintext.ssl.client.auth=required\nsasl.mechanism=PLAIN\nnum.io.threads=8\n\
             log.cleaner.threads=2\nnum.partitions=2\nauthorizer.class.name=\n"
        );
        for how in [Thoroughness::Counting, Thoroughness::Everything] {
            let (faults, remarks) = judged(&text, &[], &[], how);
            assert_eq!(faults, Vec::<String>::new());
            let expect = [
                "f:5: sasl.mechanism is known to Kafka, not available here: only clients have it; a broker has sasl.enabled.mechanisms.",
                "f:6: num.io.threads is known to Kafka, without effect here.",
                "f:7: log.cleaner.threads is known to Kafka, without effect here. Each shard compacts one partition at a time.",
            ];
            assert_eq!(remarks, expect);
        }
    }

    #[test]
    fn settings_that_contradict_each_other_are_a_fault() {
        let (faults, _) = judged(&format!("{ENOUGH}replica.lag.time.max.ms=100\n"), &[], &[], Thoroughness::Everything);
        assert!(faults.len() == 1 && faults[0].contains("replica.fetch.wait.max.ms"), "{faults:?}");
    }

    #[test]
    fn all_errors_are_listed_at_once_and_overridden_ones_only_by_a_check() {
        let text = "num.partitions=x\nlisteners=A://h:1,A://h:2\nmessage.max.bytes=-1\nbroker.id=7\nbroker.id=x";
        let environment = [("KAFKA_NUM_PARTITIONS", "3"), ("KAFKA_BROKER_ID", "1")];
        let wrong = |name: &str, value: &str, why: &str| format!("Invalid value {value} for configuration {name}: {why}.");
        let counting = [
            "f:2: listeners names A twice; each listener needs its own name.".to_string(),
            format!("f:3: {}", wrong("message.max.bytes", "-1", "Value must be at least 0")),
            "log.dirs is missing: set it to the folder for this broker's data.".to_string(),
        ];
        assert_eq!(judged(text, &environment, &[], Thoroughness::Counting).0, counting);
        let mut everything = counting.to_vec();
        everything.insert(0, format!("f:1: {}", wrong("num.partitions", "x", "Not a number of type INT")));
        everything.insert(3, format!("f:5: {}", wrong("broker.id", "x", "Not a number of type INT")));
        assert_eq!(judged(text, &environment, &[], Thoroughness::Everything).0, everything);
    }

    #[test]
    fn a_file_of_which_nothing_is_understood_lacks_nothing() {
        let (faults, _) = judged_as("f.toml", "node.id = = 1\n", &[], &[], Thoroughness::Counting);
        assert!(faults.len() == 1 && faults[0].starts_with("f:1: "), "{faults:?}");
        let text = "node.id = 1\nnum.partitions = 2026-11-21\nlisteners = [\"x\"]";
        let (faults, _) = judged_as("f.toml", text, &[], &[], Thoroughness::Counting);
        let lines: Vec<&str> = faults.iter().map(|fault| &fault[..4]).collect();
        assert_eq!(lines, ["f:2:", "f:3:", "log."], "{faults:?}");
    }
}
