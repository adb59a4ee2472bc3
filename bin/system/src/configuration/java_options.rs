//! Finds Java's system properties (`-Dname=value`) in the environment variables that reach Kafka's JVM.
//!
//! Source: Kafka's `kafka-run-class.sh` and `kafka-server-start.sh`, and the manual of the `java` command.

use super::{Entry, Origin};

/// Begins the name of an entry that is a system property and no setting.
pub const SYSTEM_PROPERTY: &str = "-D";

/// The variables with options. Each overrides those before it.
const VARIABLES: [&str; 10] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
    "_JAVA_OPTIONS",
];

/// Properties that Java sets itself, and the variables with the same values.
const BUILT_IN: [(&str, &str); 3] = [("-Duser.home", "HOME"), ("-Duser.name", "USER"), ("-Duser.dir", "PWD")];

/// The system properties, each with `-D` before its name. A later one overrides earlier ones.
pub fn system_properties(environment: &[(String, String)]) -> Vec<Entry> {
    let get = |variable: &str| environment.iter().find(|(name, _)| name == variable).map(|(_, value)| value.as_str());
    let entry = |name: &str, value: &str, variable: &str| Entry {
        name: name.to_owned(),
        value: value.to_owned(),
        origin: Origin::Environment(variable.to_owned()),
    };
    let mut entries: Vec<Entry> =
        BUILT_IN.iter().filter_map(|(name, variable)| Some(entry(name, get(variable)?, variable))).collect();
    for variable in VARIABLES {
        // Java obeys quotes in its own variables. The shell does not when it splits those of Kafka's scripts.
        let words = words(get(variable).unwrap_or_default(), variable.contains("JAVA_"));
        let pairs = words.iter().filter(|word| word.starts_with(SYSTEM_PROPERTY)).filter_map(|word| word.split_once('='));
        entries.extend(pairs.map(|(name, value)| entry(name, value, variable)));
    }
    entries
}

fn words(text: &str, obeys_quotes: bool) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    for c in text.chars() {
        match quote {
            Some(open) if c == open => quote = None,
            None if obeys_quotes && matches!(c, '"' | '\'') => quote = Some(c),
            None if c.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            Some(_) | None => word.push(c),
        }
    }
    words.push(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_come_in_the_order_in_which_java_applies_them() {
        let environment =
            [("EXTRA_ARGS", "-Da=3"), ("KAFKA_OPTS", "-Xmx1G\n -Da=it's -Db==2"), ("JAVA_TOOL_OPTIONS", "-Da='x y'")];
        let found = system_properties(&environment.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let found: Vec<String> = found.iter().map(|entry| format!("{} {}", entry.name, entry.value)).collect();
        assert_eq!(found, ["-Da x y", "-Da it's", "-Db =2", "-Da 3"]);
    }
}
