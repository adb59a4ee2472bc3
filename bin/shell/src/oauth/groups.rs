//! [`groups`]: reads a user's groups from the claims of a token.
//!
//! A group that the broker misses might be one that an ACL denies. So a token is invalid if it shows that its list is incomplete,
//! or has the list in a form that is open to doubt. A token without any trace of the claim has no groups: servers leave out an
//! empty list.
//!
//! Source: OpenID Connect Core, section 5.6.2 (`_claim_names`); Microsoft's "groups overage claim"; RFC 8693 for `scope`.

use super::limits::GROUPS_MAX;
use serde_json::Value;

const ELSEWHERE: &str = "the OAuth server has left the user's groups out of the token, as Entra ID does above 200 groups; have it \
                         send fewer groups, or set ottla.oauth.groups.claim to nothing if no ACL names a group";
const JOINED: &str = "the token seems to have several groups in one text; have the OAuth server send a JSON list";
/// With these claims, Entra ID says that the groups did not fit.
const OVERAGE: [&str; 3] = ["hasgroups", "groups:src1", "http://schemas.microsoft.com/claims/groups.link"];

/// The names in the claim at this path. The error is for the broker's logs.
pub(super) fn groups<'a>(claims: &'a Value, path: &str) -> Result<Vec<&'a str>, &'static str> {
    if path.is_empty() {
        return Ok(Vec::new());
    }
    let path = path.strip_prefix("$.").unwrap_or(path);
    let (claim, references) = (find(claims, path)?, &claims["_claim_names"]);
    let is_reference = splits(path).map(|(outer, _)| outer).chain([path]).any(|name| references.get(name).is_some());
    let is_set = |name: &str| !matches!(claims[name], Value::Null | Value::Bool(false));
    let has_overage = references.get("groups").is_some() || OVERAGE.into_iter().any(is_set);
    // Entra ID can send the groups under another name, such as `roles`.
    if is_reference || has_overage && (path == "groups" || claim.is_null()) {
        return Err(ELSEWHERE);
    }
    let names = match claim {
        Value::Null if path.contains(['[', '*']) => return Err("ottla.oauth.groups.claim must be names with dots, not JSONPath"),
        Value::Null => Some(Vec::new()),
        Value::String(text) if matches!(path, "scope" | "scp") => Some(text.split_whitespace().collect()),
        Value::String(text) if looks_like_a_list(text) => return Err(JOINED),
        Value::String(text) => Some(vec![text.as_str()]),
        Value::Array(names) => names.iter().map(Value::as_str).collect(),
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => None,
    };
    let names = names.ok_or("a group in the token is no text")?;
    if names.len() > GROUPS_MAX { Err("the token has too many groups") } else { Ok(names) }
}

/// The value at a path, or null. A dot leads into an object, or is part of a name, as in `kubernetes.io.namespace`.
fn find<'a>(value: &'a Value, path: &str) -> Result<&'a Value, &'static str> {
    let members = value.as_object().ok_or("ottla.oauth.groups.claim leads through a claim that is no JSON object")?;
    let member = |name: &str| match members.get(name) {
        None if members.keys().any(|other| other.eq_ignore_ascii_case(name)) => {
            Err("the token has the claim of ottla.oauth.groups.claim in another letter case")
        }
        found => Ok(found.unwrap_or(&Value::Null)),
    };
    let mut found = member(path)?;
    for (outer, rest) in splits(path) {
        if found.is_null() && !member(outer)?.is_null() {
            found = find(&value[outer], rest)?;
        }
    }
    Ok(found)
}

/// The texts before and after each dot.
fn splits(path: &str) -> impl Iterator<Item = (&str, &str)> {
    path.match_indices('.').map(|(dot, _)| (&path[..dot], &path[dot + 1..]))
}

/// The commas in a name from LDAP, such as `CN=sales,DC=org`, make no list.
fn looks_like_a_list(text: &str) -> bool {
    let is_of_ldap = text.replace("\\,", "").split(',').all(|part| part.contains('='));
    text.starts_with('[') && text.ends_with(']') || text.contains(';') || text.contains(',') && !is_of_ldap
}
