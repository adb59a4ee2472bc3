//! [`ConnectorFile`]: a connector's settings from JSON or properties. No error quotes the file, which may have a password.

use ottla_client::connect::without_secrets;
use ottla_connect_data::settings::is_secret;
use ottla_system::configuration::java_properties;
use ottla_system::text_file;
use ottla_tools::cli::Failed;
use serde_json::{Value, json};
use std::fs::File;
use std::path::{Path, PathBuf};

const FILE_BYTES_MAX: u64 = 1024 * 1024;

pub struct ConnectorFile {
    pub name: String,
    pub class: String,
    /// The body of the request that creates the connector.
    pub request: Value,
}

impl ConnectorFile {
    /// Apache's workers quote the values that they refuse.
    pub fn scrub(&self, text: &str) -> String {
        let settings = self.request["config"].as_object().into_iter().flatten();
        let settings = settings.filter_map(|(name, value)| Some((name.as_str(), value.as_str()?)));
        let (mut secrets, public): (Vec<_>, Vec<_>) = settings.partition(|(name, value)| is_secret(name, value));
        // If a password is also the user's name, a gap would tell it, and spoil the remedy.
        secrets.retain(|(_, secret)| !public.iter().any(|(name, value)| name.contains(secret) || value.contains(secret)));
        without_secrets(text, &Value::from_iter(secrets))
    }
}

/// Reads all files before a command acts on the first.
pub fn read_all(paths: &[PathBuf]) -> Result<Vec<ConnectorFile>, Failed> {
    paths.iter().map(|path| read_text(path).and_then(|text| parse(&text)).map_err(|why| in_file(path, &why))).collect()
}

pub fn read_json(path: &Path) -> Result<Value, Failed> {
    read_text(path).and_then(|text| parse_json(&text)).map_err(|why| in_file(path, &why))
}

fn in_file(path: &Path, why: &str) -> Failed {
    Failed(format!("{}: {why}.", path.display()))
}

fn read_text(path: &Path) -> Result<String, String> {
    if path.as_os_str() == "-" {
        return text_file::read_from(std::io::stdin(), FILE_BYTES_MAX);
    }
    text_file::read_from(File::open(path).map_err(|error| error.to_string())?, FILE_BYTES_MAX)
}

fn parse_json(text: &str) -> Result<Value, String> {
    serde_json::from_str(text)
        .map_err(|error| format!("this is not JSON: {error}. JSON has straight double quotes and no comments"))
}

fn parse_properties(text: &str) -> Result<Value, String> {
    let (lines, faults) = java_properties::parse(text);
    match faults.first() {
        Some((line, why)) => Err(format!("line {line}: {why}")),
        None => Ok(lines.into_iter().map(|line| (line.name, line.value.trim_end().to_owned())).collect()),
    }
}

fn parse(text: &str) -> Result<ConnectorFile, String> {
    if text.trim().is_empty() {
        return Err("this is empty. Write a connector's settings as JSON or properties".to_owned());
    }
    if text.lines().any(|line| line.trim_start().starts_with("```")) {
        return Err("this has a code fence of Markdown. Remove the lines that begin with ```".to_owned());
    }
    let is_json = text.trim_start().starts_with(['{', '[', '/']);
    let given = if is_json { parse_json(text)? } else { parse_properties(text)? };
    let mut request = if given["config"].is_object() { given } else { json!({ "config": given }) };
    let name = request["name"].as_str().or(request["config"]["name"].as_str()).map(|name| name.trim().to_owned());
    let name = name.ok_or(r#"the connector has no name. Write one connector as {"name": "…", "config": {…}}"#)?;
    let class = request["config"]["connector.class"].as_str().map(|class| class.trim().to_owned());
    let class = class.ok_or("set connector.class to a class that `ottla connect plugins` lists")?;
    request["name"] = json!(name);
    if request["config"]["name"].is_null() {
        request["config"]["name"] = json!(name);
    }
    Ok(ConnectorFile { name, class, request })
}
