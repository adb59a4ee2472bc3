//! Suggests Ottla's own flag or command when the user types one that only Kafka's tools have. The argument parser (clap) alone
//! would propose a flag that only looks similar, such as `--output` for `--group`.

use clap::error::{ContextKind, ContextValue, ErrorKind};

const ADVICE: &[(&[&str], &str)] = &[
    (&["--consumer-group"], "use --group"),
    (&["groups", "consumer-groups"], "use `ottla group`"),
    (
        &["--property", "--formatter-property", "--reader-property"],
        "use --key-separator TEXT to write or print keys, and `ottla consume --output json` to print offsets and timestamps",
    ),
    (
        &["--producer-property", "--consumer-property", "--command-property"],
        "put TLS and SASL settings into a file for --command-config; --help lists the other options",
    ),
    (&["--producer.config", "--consumer.config"], "use --command-config FILE"),
    (&["--broker-list", "--zookeeper"], "use --bootstrap-server HOST:PORT"),
    (&["--under-replicated-partitions", "--unavailable-partitions"], "use `ottla cluster status`"),
    (
        &["--describe", "--alter", "--entity-type", "--add-config", "describe", "alter"],
        "`ottla config get --topic NAME` shows settings, and `ottla config set --topic NAME KEY=VALUE` changes them",
    ),
];

/// Suggests Ottla's own flag or command where the command line has one that only Kafka's tools know.
pub fn about(error: &clap::Error) -> Option<String> {
    let kind = if error.kind() == ErrorKind::UnknownArgument { ContextKind::InvalidArg } else { ContextKind::InvalidSubcommand };
    let Some(ContextValue::String(word)) = error.get(kind) else { return None };
    let (_, advice) = ADVICE.iter().find(|(words, _)| words.contains(&word.as_str()))?;
    Some(format!("{word} is unknown: {advice}"))
}
