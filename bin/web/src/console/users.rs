//! The console's HTTP handlers that list, create and delete SCRAM users, and replace their passwords.
//!
//! If a request creates a user or replaces a password without giving one, the console generates a password and returns it. No
//! other response contains a password.

use super::input::{Input, parsed, patient};
use super::listing::{Key, Listing};
use crate::client::Client;
use crate::client::access::user_name;
use crate::entropy::random_secret;
use crate::http::limits::CREDENTIAL_BYTES_MAX;
use crate::http::{Call, Refusal, Reply};
use ottla_core::protocol::ErrorCode;
use serde_json::{Value, json};

/// `GET /api/users`
pub fn list(call: &mut Call) -> Result<Reply, Refusal> {
    let listing = Listing::of(call, &["name"])?;
    let found = call.client().users()?.into_iter().filter(|(name, _)| listing.finds(name));
    Ok(Reply::Json(listing.page(found, |(name, _)| Key::text(name)).json(|(name, mechanisms)| {
        let mechanisms =
            mechanisms.iter().map(|(mechanism, iterations)| json!({ "name": mechanism.name(), "iterations": iterations }));
        json!({ "name": name, "mechanisms": mechanisms.collect::<Value>() })
    })))
}

/// `POST /api/users`
pub fn create(call: &mut Call) -> Result<Reply, Refusal> {
    let input = Input::of(call, &["name", "password"])?;
    let (name, password) = (parsed("name", user_name(input.needed_text("name")?))?, input.text("password")?);
    let client = patient(call);
    if client.users()?.contains_key(&name) {
        return Err(Refusal::new(409, ErrorCode::DuplicateResource.name(), format!("User {name} already exists.")));
    }
    set(client, &name, password)
}

/// `PATCH /api/users/{user}`
pub fn replace_password(call: &mut Call) -> Result<Reply, Refusal> {
    let (name, input) = (call.part("user").to_owned(), Input::of(call, &["password"])?);
    let (password, client) = (input.text("password")?, patient(call));
    if !client.users()?.contains_key(&name) {
        return Err(unknown(&name));
    }
    set(client, &name, password)
}

/// `DELETE /api/users/{user}`
pub fn delete(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("user").to_owned();
    Input::of(call, &[])?.confirm(&name)?;
    if call.caller().principal == format!("User:{name}") {
        return Err(Refusal::invalid(format!(
            "You are logged in as {name}. Log in as another administrator to delete this user."
        )));
    }
    let remains = patient(call).delete_user(&name)?.ok_or_else(|| unknown(&name))?;
    Ok(Reply::Json(json!({ "deleted": name, "acls_left": remains.acls, "tokens_left": remains.tokens })))
}

fn set(client: &mut Client, name: &str, given: Option<&str>) -> Result<Reply, Refusal> {
    if given.is_some_and(|given| given.len() > CREDENTIAL_BYTES_MAX) {
        return Err(Refusal::invalid(format!("A password may have at most {CREDENTIAL_BYTES_MAX} bytes.")));
    }
    let password = given.map_or_else(random_secret, |given| Ok(given.to_owned()));
    let password = password.map_err(|why| Refusal::new(500, ErrorCode::UnknownServerError.name(), why))?;
    client.set_password(name, &password)?;
    Ok(Reply::Json(json!({ "name": name, "password": given.is_none().then_some(password) })))
}

fn unknown(name: &str) -> Refusal {
    Refusal::not_found(ErrorCode::ResourceNotFound.name(), format!("User {name} does not exist."))
}
