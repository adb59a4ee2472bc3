//! Reads a broker's settings from environment variables such as `KAFKA_LOG_DIRS`, as Kafka's container images do.
//!
//! The name of an environment variable says which setting it sets: `KAFKA_LOG_DIRS` sets `log.dirs`. The broker removes the
//! prefix `KAFKA_` and changes the rest to lower case. Then `_` stands for a dot, `__` for an underscore, and `___` for a dash.
//!
//! Ottla maps environment variables to settings as Apache Kafka's container image does (`kafka.docker.KafkaDockerWrapper`), and
//! skips the same variables that are not broker settings. Ottla also accepts the names of Bitnami's image: the prefix
//! `KAFKA_CFG_` for `KAFKA_`, and `KAFKA_KRAFT_CLUSTER_ID` for `CLUSTER_ID`.
//!
//! The images copy each value into a properties file. So a backslash in a value of Kafka's settings is an escape here, too.

use super::{Entry, Finding, Origin, java_properties};

/// Variables that images use for the JVM, its logging, or the image itself.
const FOR_OTHERS: [&str; 19] = [
    "KAFKA_CLASSPATH",
    "KAFKA_DATA_DIR",
    "KAFKA_DEBUG",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_HOME",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_JMX_OPTS",
    "KAFKA_JMX_PORT",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_LOG4J_TOOLS_ROOT_LOGLEVEL",
    "KAFKA_MIRROR",
    "KAFKA_OPTS",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    "KAFKA_VERSION",
    "KAFKA_VOLUME_DIR",
];

/// Variables that Kubernetes sets in every container if there is a service called `kafka`.
const OF_KUBERNETES: [&str; 3] = ["KAFKA_PORT", "KAFKA_SERVICE_HOST", "KAFKA_SERVICE_PORT"];

/// Whether a Kafka or Ottla broker reads this variable.
#[must_use]
pub fn belongs_to_kafka(name: &str) -> bool {
    name.starts_with("KAFKA_") || name == "CLUSTER_ID"
}

/// The settings of an environment, sorted by name, and its contradictions.
#[must_use]
pub fn parse(environment: &[(String, String)]) -> (Vec<Entry>, Vec<Finding>) {
    let mut sorted: Vec<&(String, String)> = environment.iter().collect();
    sorted.sort();
    let (mut entries, mut contradictions): (Vec<Entry>, Vec<Finding>) = (Vec::new(), Vec::new());
    for (variable, value) in sorted {
        let Some(name) = setting_name(variable) else { continue };
        let origin = Origin::Environment(variable.clone());
        let is_of_kafka = super::layers::is_known(&name) && !name.starts_with("ottla.");
        let plain = if is_of_kafka { java_properties::unescape(value) } else { Ok(value.clone()) };
        let value = plain.unwrap_or_else(|why| {
            contradictions.push(Finding::at(&origin, format!("{name} {why}.")));
            value.clone()
        });
        if let Some(other) = entries.iter().find(|other| other.name == name && other.value != value) {
            let sentence = format!("{} sets {name} to another value; remove one of the two.", other.origin);
            contradictions.push(Finding::at(&origin, sentence));
        }
        entries.push(Entry { name, value, origin });
    }
    (entries, contradictions)
}

/// The setting of a variable; `None` if the variable is no setting.
fn setting_name(variable: &str) -> Option<String> {
    let is_of_kubernetes = OF_KUBERNETES
        .iter()
        .any(|known| variable.strip_prefix(known).is_some_and(|rest| rest.is_empty() || rest.starts_with('_')));
    if FOR_OTHERS.contains(&variable) || is_of_kubernetes {
        return None;
    }
    if variable == "CLUSTER_ID" || variable == "KAFKA_KRAFT_CLUSTER_ID" {
        return Some("cluster.id".to_string());
    }
    let rest = variable.strip_prefix("KAFKA_CFG_").or_else(|| variable.strip_prefix("KAFKA_"))?;
    let dotted = rest.to_lowercase().replace('_', ".");
    Some(dotted.replace("...", "-").replace("..", "_")).filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rule_of_the_images() {
        for (variable, expect) in [
            ("KAFKA_NODE_ID", Some("node.id")),
            ("KAFKA_BROKER_ID", Some("broker.id")),
            ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", Some("offsets.topic.replication.factor")),
            ("KAFKA_ZOOKEEPER_CONNECT", Some("zookeeper.connect")),
            ("KAFKA_LISTENER_NAME_A__B_SSL_KEY", Some("listener.name.a_b.ssl.key")),
            ("KAFKA_A___B", Some("a-b")),
            ("KAFKA_A____B", Some("a-.b")),
            ("KAFKA_CFG_NODE_ID", Some("node.id")),
            ("CLUSTER_ID", Some("cluster.id")),
            ("KAFKA_CLUSTER_ID", Some("cluster.id")),
            ("KAFKA_KRAFT_CLUSTER_ID", Some("cluster.id")),
            ("KAFKA_OPTS", None),
            ("KAFKA_HEAP_OPTS", None),
            ("KAFKA_LOG4J_ROOT_LOGLEVEL", None),
            ("KAFKA_PORT", None),
            ("KAFKA_PORT_9092_TCP_ADDR", None),
            ("KAFKA_SERVICE_HOST", None),
            ("KAFKA_", None),
            ("NODE_ID", None),
            ("kafka_node_id", None),
        ] {
            assert_eq!(setting_name(variable).as_deref(), expect, "{variable}");
        }
    }

    #[test]
    fn two_names_for_one_setting_must_agree() {
        let pairs = |pairs: &[(&str, &str)]| -> Vec<(String, String)> {
            pairs.iter().map(|(name, value)| ((*name).to_string(), (*value).to_string())).collect()
        };
        let (entries, contradictions) = parse(&pairs(&[("KAFKA_NODE_ID", "1"), ("PATH", "/"), ("KAFKA_CFG_NODE_ID", "1")]));
        assert_eq!((entries.len(), contradictions.len()), (2, 0));
        let (_, contradictions) = parse(&pairs(&[("KAFKA_NODE_ID", "1"), ("KAFKA_CFG_NODE_ID", "2")]));
        let expect = "KAFKA_NODE_ID: KAFKA_CFG_NODE_ID sets node.id to another value; remove one of the two.";
        assert_eq!(contradictions.iter().map(ToString::to_string).collect::<Vec<_>>(), [expect]);
    }
}
