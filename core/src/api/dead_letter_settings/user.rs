//! [`LetterUser`]: the user who has set up a group's dead letters. The broker writes them with that user's rights.
//!
//! The group's setting [`DEAD_LETTER_USER`] stores it. Each field is its length in bytes, a colon, and its text:
//!
//! ```text
//! | "password" if the broker has the user's password, else "other" | address, or empty | principal | OAuth groups, up to the end |
//! ```

use crate::api::View;
use crate::config::Values;
use crate::config::share::{DEAD_LETTER_TOPIC, DEAD_LETTER_USER};
use crate::security::{Identity, Operation, Proof};
use core::net::IpAddr;

const PASSWORD: &str = "password";
const OTHER: &str = "other";

/// A client as it was when it changed the setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::api) struct LetterUser {
    pub(in crate::api) identity: Identity,
    pub(in crate::api) address: Option<IpAddr>,
    /// Whether the broker had its password. Only then can the broker tell that the user was deleted.
    pub(in crate::api) had_password: bool,
}

impl LetterUser {
    pub(in crate::api) fn encode(&self) -> String {
        let address = self.address.map(|address| address.to_string()).unwrap_or_default();
        let first = [if self.had_password { PASSWORD } else { OTHER }, &address, &self.identity.principal];
        let mut text = String::new();
        for field in first.into_iter().chain(self.identity.groups.iter().map(String::as_str)) {
            text.extend([&field.len().to_string(), ":", field]);
        }
        text
    }

    pub(super) fn decode(mut text: &str) -> Option<LetterUser> {
        let mut fields = Vec::new();
        while !text.is_empty() {
            let (length, rest) = text.split_once(':')?;
            let (field, rest) = rest.split_at_checked(length.parse().ok()?)?;
            fields.push(field);
            text = rest;
        }
        let [kind @ (PASSWORD | OTHER), address, principal, ref groups @ ..] = fields[..] else { return None };
        let groups = groups.iter().copied().map(str::to_owned).collect();
        Some(LetterUser {
            identity: Identity { principal: principal.to_owned(), groups, proof: Proof::None },
            address: if address.is_empty() { None } else { Some(address.parse().ok()?) },
            had_password: kind == PASSWORD,
        })
    }
}

impl View<'_> {
    /// Checks that the user in a group's settings may write to `target`, and read the topic `copied`. The settings of earlier releases
    /// have no user, and pass.
    ///
    /// # Errors
    /// The cause and its remedy.
    pub(crate) fn check_letter_rights(&self, group: &Values, target: &str, copied: Option<&str>) -> Result<(), String> {
        let Some(stored) = group.get(DEAD_LETTER_USER) else { return Ok(()) };
        let user = LetterUser::decode(stored)
            .ok_or_else(|| format!("The broker can't read their user. Set {DEAD_LETTER_TOPIC} again."))?;
        let refusal = |fact: &str, remedy: &str| {
            let name = &user.identity.principal;
            format!("{name} has set up the dead letters, and {fact}. {remedy}, or set {DEAD_LETTER_TOPIC} again as another user.")
        };
        if user.had_password && !self.has_password(Some(&user.identity)) {
            return Err(refusal("was deleted", "Create the user"));
        }
        let needs = [(Operation::Write, "WRITE", Some(target)), (Operation::Read, "READ", copied)];
        for (operation, name, topic) in needs {
            if let Some(topic) = topic.filter(|topic| !self.allows_absent(&user, operation, topic)) {
                return Err(refusal(&format!("lacks {name} on the topic {topic}"), "Allow that"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_text_never_changes() {
        let identity = Identity { groups: vec!["Group:3:a".into()], ..Identity::user("CN=jö, O=x", Proof::None) };
        let user = LetterUser { identity, address: "::1".parse().ok(), had_password: true };
        let text = "8:password3:::116:User:CN=jö, O=x9:Group:3:a";
        assert_eq!((user.encode(), LetterUser::decode(text)), (text.to_owned(), Some(user)));
        for wrong in ["", "8:password0:", "5:other1:x6:User:a", "3:new0:6:User:a", "5:other0:7:User:a", "5:other0:6:User:ö"] {
            assert_eq!(LetterUser::decode(wrong), None, "{wrong}");
        }
    }
}
