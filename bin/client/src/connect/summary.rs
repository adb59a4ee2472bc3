//! [`Summary`]: what SQL and the console show of a connector. Apache's workers answer with passwords, and none gets past this file.

use super::{ConnectClient, ConnectFailure};
use serde_json::Value;
use std::time::Duration;

/// Parts of the names of settings whose values are secrets.
const SECRET_WORDS: [&str; 9] = ["pass", "pwd", "secret", "token", "credential", "jaas", "user.info", "keyfile", "authorization"];

/// A connector without its settings.
#[derive(Clone, Debug)]
pub struct Summary {
    /// Its name.
    pub name: String,
    /// `connector.class`; null if the user may not see the settings.
    pub class: Value,
    /// The answer of `/connectors/NAME/status`.
    pub status: Value,
}

impl Summary {
    fn new(name: &str, mut status: Value, config: &Value) -> Summary {
        let hide = |part: &mut Value| {
            if let Some(Value::String(trace)) = part.get_mut("trace") {
                *trace = without_secrets(trace, config);
            }
        };
        status.get_mut("connector").into_iter().for_each(hide);
        status.get_mut("tasks").and_then(Value::as_array_mut).into_iter().flatten().for_each(hide);
        Summary { name: name.to_owned(), class: config["connector.class"].clone(), status }
    }

    /// The status of each task.
    pub fn tasks(&self) -> &[Value] {
        self.status["tasks"].as_array().map_or(&[], Vec::as_slice)
    }

    /// The first line of the reason why it has failed, or waits.
    pub fn cause(&self) -> Option<&str> {
        let mut parts = self.tasks().iter().chain([&self.status["connector"]]);
        parts.find_map(|part| part["trace"].as_str().or(part["problem"].as_str())?.lines().next())
    }
}

impl ConnectClient {
    /// All connectors, in the order of their names.
    pub fn summaries(&self, patience: Duration) -> Result<Vec<Summary>, ConnectFailure> {
        let answer = self.send("GET", &["connectors"], "expand=status&expand=info", None, patience)?;
        let all = answer.as_object().ok_or_else(|| self.unanswered("the answer is no list of connectors"))?;
        let mut all =
            Vec::from_iter(all.iter().map(|(name, one)| Summary::new(name, one["status"].clone(), &one["info"]["config"])));
        all.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(all)
    }

    /// One connector, and the topics that it has used.
    pub fn summary(&self, name: &str, patience: Duration) -> Result<(Summary, Vec<Value>), ConnectFailure> {
        let get = |part| self.send("GET", &["connectors", name, part], "", None, patience);
        // A user may lack the right to the settings, and Apache's worker may not track topics.
        let if_allowed =
            |part| get(part).or_else(|failure| if failure.status == Some(403) { Ok(Value::Null) } else { Err(failure) });
        let summary = Summary::new(name, get("status")?, &if_allowed("config")?);
        Ok((summary, if_allowed("topics")?[name]["topics"].as_array().cloned().unwrap_or_default()))
    }
}

/// A worker's text, without the values of those settings that look like secrets or like addresses with a login.
pub fn without_secrets(text: &str, config: &Value) -> String {
    let has_word = |text: &str| SECRET_WORDS.iter().any(|word| text.to_lowercase().contains(word));
    let is_secret = |(name, value): &(&String, &str)| {
        let has_login = value.contains("://") && (value.contains('@') || has_word(value));
        let is_key = name.ends_with("key") && *name != "redis.key";
        // An error about a placeholder must name it.
        !value.is_empty() && !value.starts_with("${") && (has_word(name) || is_key || has_login)
    };
    let settings = config.as_object().into_iter().flatten().filter_map(|(name, value)| Some((name, value.as_str()?)));
    let mut is_hidden = vec![false; text.len()];
    for (start, secret) in settings.filter(is_secret).flat_map(|(_, secret)| text.match_indices(secret)) {
        is_hidden[start..][..secret.len()].fill(true);
    }
    text.char_indices().map(|(place, letter)| if is_hidden[place] { '*' } else { letter }).collect()
}
