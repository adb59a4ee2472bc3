//! From a JDBC URL to a login.

use crate::url::{Url, decoded};
use ottla_connect_data::Settings;
use ottla_connect_postgres::{Login, SslMode};

pub(super) const URL: &str = "connection.url";
pub(super) const USER: &str = "connection.username";
const FORM: &str = "jdbc:postgresql://HOST:PORT/DATABASE";

/// The parameters that only tune Java's driver.
const JAVA_ONLY: [&str; 9] = [
    "ApplicationName",
    "connectTimeout",
    "loggerLevel",
    "loginTimeout",
    "prepareThreshold",
    "reWriteBatchedInserts",
    "socketTimeout",
    "stringtype",
    "tcpKeepAlive",
];

pub(super) fn read(settings: &mut Settings) -> Login {
    let url = Url::parse(&settings.required(URL, FORM), &["jdbc:postgresql"]);
    if url.is_none() && settings.has(URL) {
        settings.problem(URL, format!("Set it to {FORM}, with one host. For other databases, run Apache's workers."));
    }
    let url = url.unwrap_or_default();
    let mut login = Login {
        host: url.host,
        port: url.port.unwrap_or(5432),
        database: decoded(&url.path),
        user: settings.optional(USER).or(url.user).unwrap_or_default(),
        password: settings.password("connection.password").or(url.password),
        parameters: vec![("TimeZone".into(), "UTC".into()), ("DateStyle".into(), "ISO".into())],
        ..Login::default()
    };
    let mut parameters = url.parameters;
    // So `sslmode` comes after `ssl`, and wins.
    parameters.sort();
    for (name, value) in parameters {
        apply(&mut login, &name, value, settings);
    }
    if login.user.is_empty() {
        settings.required(USER, "the role that writes the tables");
    }
    login
}

fn apply(login: &mut Login, name: &str, value: String, settings: &mut Settings) {
    match name {
        "user" => login.user = value,
        "password" => login.password = Some(value),
        "currentSchema" => login.parameters.push(("search_path".into(), value)),
        "options" => login.parameters.push(("options".into(), value)),
        "ssl" if value == "false" => {}
        "ssl" => login.ssl_mode = SslMode::VerifyFull,
        "sslmode" => match SslMode::CHOICES.iter().find(|(word, _)| *word == value) {
            Some(&(_, mode)) => login.ssl_mode = mode,
            None => settings.problem(URL, "Set its sslmode to disable, allow, prefer, require, verify-ca or verify-full."),
        },
        "sslrootcert" => login.tls.ca_file = Some(value),
        "sslcert" => login.tls.certificate_file = Some(value),
        "sslkey" => login.tls.key_file = Some(value),
        "sslpassword" => login.tls.key_password = Some(value),
        _ if JAVA_ONLY.contains(&name) => {
            settings.warn(URL, format!("Its parameter {name} only tunes Java. It has no effect here."))
        }
        // The name may be the rest of a password with an `&`.
        _ => settings.problem(
            URL,
            "Remove its parameters other than user, password, currentSchema, options, ssl, sslmode, sslrootcert, sslcert, sslkey \
             and sslpassword.",
        ),
    }
}
