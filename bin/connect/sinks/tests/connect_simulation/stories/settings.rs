//! The settings that all connectors have.

use super::{LETTERS, NAME, SINK};
use crate::worker::Definition;

#[test]
fn a_wrong_setting_gets_one_problem_with_its_remedy() {
    const SOURCE: &str = "connector.class=FileStreamSourceConnector file=in topic=lines";
    let cases = [
        (SINK, "connector.class=", "ottla connect plugins"),
        (SINK, "connector.class=MySqlConnector", "run Apache's workers"),
        (SINK, "topics=", "Set either topics"),
        (SINK, "topics.regex=a.*", "Set either topics"),
        (SINK, "topics=a.*", "use topics.regex"),
        (SINK, "errors.tolerance=some", "none or all"),
        (SINK, "errors.tolerence=all", "Did you mean errors.tolerance?"),
        (SINK, "errors.deadletterqueue.topic.name=lines", "its own dead letters"),
        (SINK, "consumer.override.bootstrap.servers=127.0.0.1:1", "the worker's brokers"),
        (SINK, "consumer.override.isolation.level=read_uncommitted", "read_committed"),
        (SOURCE, "producer.override.sasl.jaas.config=x", "the worker's brokers"),
        (SOURCE, "topic=a,b", "Name one topic"),
        (SOURCE, "topic.creation.default.partitions=0", "at least 1"),
        (SOURCE, LETTERS, "only sinks have dead letters"),
    ];
    for (good, wrong, remedy) in cases {
        let (connector, report) = Definition::new(NAME, None).with(good).with(wrong).read();
        let is_named = matches!(&report.problems[..], [only] if only.message.contains(remedy));
        assert!(connector.is_none() && is_named, "{wrong}: {:?}", report.problems);
    }
}

#[test]
fn a_setting_without_effect_gets_a_warning() {
    for idle in ["errors.retry.timeout=1", "consumer.override.max.poll.records=1", "errors.deadletterqueue.topic.name=letters"] {
        let (connector, report) = Definition::new(NAME, None).with(SINK).with("name=it tasks.max=4").with(idle).read();
        assert!(connector.is_some() && report.warnings.len() == 1, "{idle}: {report:?}");
    }
}
