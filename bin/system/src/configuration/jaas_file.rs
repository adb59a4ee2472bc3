//! Finds the login module of a listener or a client in the JAAS file that `-Djava.security.auth.login.config` names.
//!
//! As in Kafka, the file is read only if a login needs it, and sections for other programs have no effect.
//!
//! Source: Kafka's `JaasContext`, `PlainServerCallbackHandler` and `SaslClientCallbackHandler`; Java's `ConfigFile`.

use super::jaas::{expand, parse_file};
use super::java_options::{SYSTEM_PROPERTY, system_properties};
use super::{ListenerSettings, LoginModule, settings_file, variables};
use std::path::Path;

/// The name of the entry with the file's path.
pub const JAAS_FILE: &str = "-Djava.security.auth.login.config";

/// The module of the section `KafkaClient`, if this process has a JAAS file. The error is a sentence without a full stop.
pub fn client_module(mechanism: &str) -> Result<Option<LoginModule>, String> {
    let properties = system_properties(&variables::of_process());
    // Of two values with one name, the first one stays.
    let settings = ListenerSettings::flat(properties.iter().rev().map(|entry| (entry.name.as_str(), entry.value.as_str())));
    module(&settings, &["KafkaClient"], mechanism)
}

/// The module of the section `listener.KafkaServer`, or else of `KafkaServer`.
pub fn server_module(settings: &ListenerSettings, mechanism: &str) -> Result<Option<LoginModule>, String> {
    module(settings, &[&format!("{}.KafkaServer", settings.listener().to_ascii_lowercase()), "KafkaServer"], mechanism)
}

fn module(settings: &ListenerSettings, names: &[&str], mechanism: &str) -> Result<Option<LoginModule>, String> {
    let Some(place) = settings.get(JAAS_FILE) else { return Ok(None) };
    let expanded = |text: &str| {
        expand(text, |name| settings.get(&format!("{SYSTEM_PROPERTY}{name}"))).map_err(|name| {
            if name.contains(':') {
                format!("has ${{{name}}}, but config.providers do not apply to JAAS files; move the module to sasl.jaas.config")
            } else {
                format!("has ${{{name}}}, which is not set; add -D{name}=VALUE to KAFKA_OPTS")
            }
        })
    };
    // A second equals sign tells Java to read no other file.
    let place = expanded(place.strip_prefix('=').unwrap_or(place)).map_err(|why| format!("{JAAS_FILE} {why}"))?;
    let path = place.strip_prefix("file://").or_else(|| place.strip_prefix("file:")).map_or(place.clone(), crate::url::decode);
    let text = settings_file::read_text(Path::new(&path)).map_err(|why| format!("the JAAS file {why}"))?;
    let sections = parse_file(&text).map_err(|(line, why)| format!("{path}:{line}: the JAAS file {why}"))?;
    let section = names.iter().find_map(|name| sections.get(*name).filter(|section| !section.modules.is_empty()));
    let Some((line, Some(mut module))) = section.map(|section| (section.line, merge(&section.modules, mechanism))) else {
        return Ok(None);
    };
    for value in module.options.values_mut() {
        *value = expanded(value).map_err(|why| format!("{path}:{line}: this section {why}"))?;
    }
    Ok(Some(module))
}

/// The modules of a section as one. An option comes from the first module of the mechanism that has it. But Kafka logs in with
/// the section's first name and password, whether their module is that of PLAIN or that of SCRAM.
fn merge(modules: &[LoginModule], mechanism: &str) -> Option<LoginModule> {
    let class = format!("{}LoginModule", mechanism.split('-').next().unwrap_or_default());
    let mut own = modules.iter().filter(|module| module.is_built_in() && module.simple_name().eq_ignore_ascii_case(&class));
    let mut merged = own.next().or_else(|| modules.iter().find(|module| !module.is_built_in())).or(modules.first())?.clone();
    for (name, value) in own.flat_map(|module| &module.options) {
        merged.options.entry(name.clone()).or_insert_with(|| value.clone());
    }
    for name in ["username", "password"] {
        let first = modules.iter().filter(|module| module.is_built_in()).find_map(|module| module.options.get(name));
        merged.options.extend(first.map(|value| (name.to_owned(), value.clone())));
    }
    Some(merged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn the_first_module_with_an_option_wins() {
        let folder = Scratch::new();
        let text = "KafkaServer { ScramLoginModule required username=s password=t user_x=no;
            PlainLoginModule required username=p password=q user_a=one; PlainLoginModule optional user_a=two user_b=three; };
            in.KafkaServer { };";
        std::fs::write(folder.path().join("a b"), text).expect("writable");
        let home = folder.path().display().to_string();
        let settings = ListenerSettings::of("IN", [(JAAS_FILE, "=file:${user.home}${/}a%20b"), ("-Duser.home", home.as_str())]);
        let module = server_module(&settings, "PLAIN").expect("legal").expect("a module");
        let options: Vec<String> = module.options.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(options, ["password=t", "user_a=one", "user_b=three", "username=s"]);
    }
}
