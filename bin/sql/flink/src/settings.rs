//! [`Settings`]: the server's settings that concern Flink. A statement can't change them.

use ottla_system::http_client::Url;
use std::collections::BTreeMap;

pub const GATEWAY_URL: &str = "ottla.flink.gateway.url";
pub const HIDDEN: &str = "[hidden]";

/// Flink's settings that `ottla.flink.config.*` can replace.
const CONFIG_DEFAULTS: [(&str, &str); 4] = [
    ("execution.checkpointing.interval", "5s"),
    // A join or a final window waits this long for a partition without records.
    ("table.exec.source.idle-timeout", "30s"),
    // The planner otherwise tries to multiply out each condition.
    ("table.optimizer.cnf-nodes-limit", "100"),
    ("pipeline.object-reuse", "true"),
];

/// The address of the gateway, and the settings of each job.
#[derive(Clone, Default)]
pub struct Settings {
    pub(crate) gateway: Option<Url>,
    /// For Flink's Kafka clients.
    pub(crate) kafka: BTreeMap<String, String>,
    /// For Flink itself.
    pub(crate) config: BTreeMap<String, String>,
}

impl Settings {
    /// Picks from all of the server's settings. Fails for a wrong address, and for an unknown name below `ottla.flink.`.
    pub fn new(all: &BTreeMap<String, String>) -> Result<Settings, String> {
        let gateway = all.get(GATEWAY_URL).filter(|url| !url.is_empty()).map(|url| parse_url(url)).transpose()?;
        let config = CONFIG_DEFAULTS.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
        let mut settings = Settings { gateway, kafka: BTreeMap::new(), config };
        for (name, value) in all {
            if let Some(name) = name.strip_prefix("ottla.flink.kafka.") {
                settings.kafka.insert(name.to_owned(), value.clone());
            } else if let Some(name) = name.strip_prefix("ottla.flink.config.") {
                settings.config.insert(name.to_owned(), value.clone());
            } else if name.starts_with("ottla.flink.") && name != GATEWAY_URL {
                return Err(format!("{name} is unknown. Use {GATEWAY_URL}, ottla.flink.kafka.NAME or ottla.flink.config.NAME."));
            }
        }
        settings.inherit(all)?;
        if let Some(jaas) =
            settings.kafka.get_mut("sasl.jaas.config").filter(|jaas| jaas.trim_start().starts_with("org.apache.kafka."))
        {
            // Flink's connector has Kafka's classes under another name.
            *jaas = format!("org.apache.flink.kafka.shaded.{}", jaas.trim_start());
        }
        Ok(settings)
    }

    /// Flink connects as the server does, unless it has a protocol of its own.
    fn inherit(&mut self, all: &BTreeMap<String, String>) -> Result<(), String> {
        const PROTOCOL: &str = "security.protocol";
        let bootstrap = all.get("bootstrap.servers").map_or("localhost:9092", String::as_str);
        self.kafka.entry("bootstrap.servers".to_owned()).or_insert_with(|| bootstrap.to_owned());
        if self.kafka.contains_key(PROTOCOL)
            || all.get(PROTOCOL).is_none_or(|protocol| protocol.eq_ignore_ascii_case("PLAINTEXT"))
        {
            return Ok(());
        }
        if self.gateway.as_ref().is_some_and(|url| !url.has_tls && !url.is_loopback()) {
            return Err(format!(
                "The server does not send its own login to another machine without TLS. Use https in {GATEWAY_URL}, \
                 or give Flink a login with ottla.flink.kafka.{PROTOCOL} and further ottla.flink.kafka.* settings."
            ));
        }
        for (name, value) in
            all.iter().filter(|(name, _)| *name == PROTOCOL || name.starts_with("sasl.") || name.starts_with("ssl."))
        {
            self.kafka.entry(name.clone()).or_insert_with(|| value.clone());
        }
        Ok(())
    }

    /// Flink's words without secrets. Flink may repeat a whole secret, or only the word of it that it can't parse.
    pub(crate) fn without_secrets(&self, text: &str) -> String {
        let secrets = self.kafka.iter().chain(&self.config).filter(|(name, _)| is_secret(name));
        let words = secrets.flat_map(|(_, value)| value.split(|mark: char| mark.is_whitespace() || "\"'=;\\".contains(mark)));
        let mut is_hidden = vec![false; text.len()];
        for (start, word) in words.flat_map(|word| text.match_indices(word)) {
            is_hidden[start..start + word.len()].fill(true);
        }
        text.char_indices().map(|(at, character)| if is_hidden[at] { '*' } else { character }).collect()
    }
}

/// Whether the value of a setting of Kafka or Flink must stay hidden.
pub fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let words = ["passw", "passphrase", "secret", "jaas", "token", "credential", "auth", "key.pem", "account.key", "java.opts"];
    name.ends_with("key") || words.iter().any(|word| name.contains(word))
}

fn parse_url(text: &str) -> Result<Url, String> {
    let url = match text.trim().split_once(':') {
        Some((scheme @ ("http" | "https"), rest)) => Url::parse(scheme == "https", rest).ok(),
        _ => None,
    };
    url.ok_or_else(|| format!("{GATEWAY_URL} must have the form http://HOST:PORT or https://HOST:PORT."))
}
