//! Sends a converter's requests to the worker's own schema registry, with the worker's TLS and login.
//!
//! The login serves only to register and to read the schemas of topics that the connector's author may use. It never goes to
//! another address.

use super::TaskHost;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_client::{ClientFile, REGISTRY_URL, RegistryFailure};
use ottla_connect_runtime::{Error, HttpRequest, HttpResponse, Result};
use ottla_core::security::Operation;
use ottla_service::registry::{connect, topic_of};
use ottla_system::url;
use serde_json::{Value, json};

impl TaskHost {
    /// `None` if the request may go out as it is.
    pub(super) fn ask_registry(&self, request: &HttpRequest<'_>) -> Result<Option<HttpResponse>> {
        let values = &self.worker.settings.server.values;
        let below = |base: &str| request.url.strip_prefix(base.trim_end_matches('/'))?.strip_prefix('/');
        let of_worker = values.list(REGISTRY_URL).find_map(below);
        // A connector inherits the login of the worker's converters, so their registry needs the same checks.
        let has_login = values.given.keys().any(|name| name.contains(".converter.") && name.ends_with(".user.info"));
        let settings = values.given.keys().filter(|name| has_login && name.ends_with(REGISTRY_URL));
        let Some(rest) = of_worker.or_else(|| settings.flat_map(|name| values.list(name)).find_map(below)) else {
            return Ok(None);
        };
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        let path = Vec::from_iter(path.split('/').map(url::decode));
        match (request.method, &Vec::from_iter(path.iter().map(String::as_str))[..]) {
            ("POST", ["subjects", subject] | ["subjects", subject, "versions"]) => {
                self.gate.check(Operation::Write, topic_of(subject), &self.leash)?;
            }
            ("GET", ["subjects", subject, "versions", _]) => self.gate.check(Operation::Read, topic_of(subject), &self.leash)?,
            ("GET", ["schemas", "ids", id]) if self.gate.has_author() => {
                let subjects = if of_worker.is_some() {
                    self.send_to_registry(request, [&path[..], &["subjects".to_owned()]].concat(), query)?
                } else {
                    let url = format!("{}/subjects", request.url.split('?').next().unwrap_or_default());
                    self.call(&HttpRequest { url: &url, ..*request })?
                };
                if subjects.status != 200 {
                    return Ok(Some(subjects));
                }
                self.check_subjects(id, &serde_json::from_slice::<Vec<String>>(&subjects.body).unwrap_or_default())?;
            }
            ("GET", ["schemas", "ids", _]) => {}
            _ => return Ok(None),
        }
        of_worker.map(|_| self.send_to_registry(request, path, query)).transpose()
    }

    fn check_subjects(&self, id: &str, subjects: &[String]) -> Result<()> {
        if self.gate.readable(&Vec::from_iter(subjects.iter().map(|subject| topic_of(subject))), &self.leash)?.is_empty() {
            return Err(Error::Outage(format!(
                "to read the schema {id}, the connector's author needs an ACL for Read on the topic of its subject"
            )));
        }
        Ok(())
    }

    fn send_to_registry(&self, request: &HttpRequest<'_>, path: Vec<String>, query: &str) -> Result<HttpResponse> {
        let (server, method, query) = (&self.worker.settings.server, request.method.to_owned(), url::pairs(query));
        let mut values = server.values.given.clone();
        values.extend(login_of(request).map(|login| ("schema.registry.basic.auth.user.info".to_owned(), login)));
        let client = ClientFile::of_values(values).and_then(|file| connect(server, &file, &server.client.security, REGISTRY_URL));
        let (client, body) = (client.map_err(Error::Outage)?, serde_json::from_slice::<Value>(request.body).unwrap_or_default());
        let (status, answer) = self.leash.aside("the schema registry", request.patience, move || {
            let query = Vec::from_iter(query.iter().map(|(name, value)| (name.as_str(), value.as_str())));
            match client.ok_or("it has no address")?.send(&method, &Vec::from_iter(path.iter().map(String::as_str)), &query, body)
            {
                Ok(answer) => Ok((200, answer)),
                Err(RegistryFailure { status: Some(status @ 300..), code, message }) => {
                    Ok((status, json!({ "error_code": code, "message": message })))
                }
                Err(failure) => Err(failure.message),
            }
        })?;
        Ok(HttpResponse { status, body: answer.to_string().into_bytes() })
    }
}

/// The converter's own login, which replaces that of the worker.
fn login_of(request: &HttpRequest<'_>) -> Option<String> {
    let (_, value) = request.headers.iter().find(|(name, _)| name.eq_ignore_ascii_case("authorization"))?;
    String::from_utf8(STANDARD.decode(value.strip_prefix("Basic ")?).ok()?).ok()
}
