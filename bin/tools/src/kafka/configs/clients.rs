//! The part of `kafka-configs` for users, client ids and IP addresses: their quotas, and the SCRAM credentials of users.
//!
//! Differs from Kafka's tool: one command may set both SCRAM mechanisms, and no error repeats a password.

use super::entity::Part;
use crate::cli::print;
use crate::client::{Client, Password, printable};
use crate::kafka::exception::Exception;
use ottla_core::security::{QuotaEntity, QuotaKind, QuotaName, ScramMechanism};

/// The order in which Kafka's tool prints quotas.
const ORDER: [QuotaKind; 5] =
    [QuotaKind::Fetch, QuotaKind::RequestTime, QuotaKind::Produce, QuotaKind::Mutations, QuotaKind::Connections];

/// Prints the quotas of the entities with exactly these parts, and then the credentials of users.
pub fn describe(client: &mut Client, parts: &[Part]) -> Result<(), Exception> {
    let is_asked = |(kind, name): (&str, &QuotaName)| match parts.iter().find(|part| part.entity_type == kind) {
        Some(Part { name: Some(asked), .. }) => asked == name,
        Some(Part { name: None, .. }) => *name != QuotaName::Absent,
        None => *name == QuotaName::Absent,
    };
    for (entity, values) in client.quotas()?.0.iter().filter(|(entity, _)| entity.parts().into_iter().all(is_asked)) {
        let owner = entity.parts().into_iter().filter_map(|(kind, name)| {
            let kind = if kind == "user" { "user-principal" } else { kind };
            match name {
                QuotaName::Absent => None,
                QuotaName::Default => Some(format!("the default {kind}")),
                QuotaName::Named(name) => Some(format!("{kind} '{}'", printable(name))),
            }
        });
        let values = ORDER.iter().filter_map(|kind| Some(format!("{}={}", kind.name(), java_number(values.get(kind)?.get()))));
        print(&format!("Quota configs for {} are {}\n", join(owner), join(values)))?;
    }
    if let [Part { entity_type: "user", name: None | Some(QuotaName::Named(_)) }] = parts {
        for (user, mechanisms) in
            client.users()?.iter().filter(|(user, _)| is_asked(("user", &QuotaName::Named((*user).clone()))))
        {
            let values = mechanisms.iter().rev().map(|(mechanism, count)| format!("{}=iterations={count}", mechanism.name()));
            print(&format!("SCRAM credential configs for user-principal '{}' are {}\n", printable(user), join(values)))?;
        }
    }
    Ok(())
}

/// Sets quotas or credentials to these values, and removes those without a value.
pub fn alter(client: &mut Client, parts: &[Part], edits: &[(&str, Option<&str>)]) -> Result<(), Exception> {
    let mut entity = QuotaEntity::default();
    for Part { entity_type, name } in parts {
        let missing = || Exception::illegal_argument("Exactly one entity name must be specified for every entity type");
        *entity.part_mut(entity_type).expect("the types are those of quotas") = name.clone().ok_or_else(missing)?;
    }
    if edits.iter().any(|(name, _)| ScramMechanism::of_name(name).is_some()) {
        let [Part { entity_type: "user", name: Some(QuotaName::Named(user)) }] = parts else {
            return Err(Exception::illegal_argument("Only a user with a name, and without a client, has SCRAM credentials."));
        };
        alter_credentials(client, user, edits)?;
    } else {
        alter_quotas(client, &entity, edits)?;
    }
    let word = parts[0].entity_type.trim_end_matches("-id");
    let about = match &parts[0].name {
        Some(QuotaName::Named(name)) => format!("config for {word} {name}"),
        Some(QuotaName::Default | QuotaName::Absent) | None => format!("default config for {word}s in the cluster"),
    };
    Ok(print(&format!("Completed updating {about}.\n"))?)
}

fn alter_credentials(client: &mut Client, user: &str, edits: &[(&str, Option<&str>)]) -> Result<(), Exception> {
    let mixed = || Exception::illegal_argument("Cannot alter SCRAM credentials and other configs simultaneously for 'users'.");
    let edits = edits.iter().map(|(name, value)| {
        let mechanism = ScramMechanism::of_name(name).ok_or_else(mixed)?;
        Ok((mechanism, value.map(|value| password(name, value)).transpose().map_err(Exception::illegal_argument)?))
    });
    Ok(client.alter_user(user, &edits.collect::<Result<Vec<_>, Exception>>()?)?)
}

/// Parses `iterations=8192,password=secret`. The iterations may be missing.
fn password<'a>(mechanism: &str, value: &'a str) -> Result<Password<'a>, String> {
    let (least, most) = ScramMechanism::ITERATIONS.into_inner();
    let wrong = || format!("Invalid credential property: write {mechanism}=[iterations=NUMBER,password=PASSWORD]");
    let (count, rest) = value.strip_prefix("iterations=").and_then(|rest| rest.split_once(',')).unwrap_or(("-1", value));
    let text = rest.strip_prefix("password=").filter(|text| !text.is_empty()).ok_or_else(wrong)?;
    match count.parse().map_err(|_| wrong())? {
        -1 => Ok(Password { text, iterations: least }),
        count if count < least => Err(format!("Iterations {count} is less than the minimum {least} required for {mechanism}")),
        count if count > most => Err(format!("Iterations {count} is more than the maximum {most} allowed for {mechanism}")),
        iterations => Ok(Password { text, iterations }),
    }
}

fn alter_quotas(client: &mut Client, entity: &QuotaEntity, edits: &[(&str, Option<&str>)]) -> Result<(), Exception> {
    let known = client.quotas()?.0.remove(entity).unwrap_or_default();
    let edits = edits.iter().map(|(name, value)| match (QuotaKind::of_name(name), value) {
        (Some(kind), Some(value)) => {
            let number = value.parse().map_err(|_| format!("Cannot parse quota configuration value for {name}: {value}"))?;
            Ok((kind, Some(number)))
        }
        (Some(kind), None) if known.contains_key(&kind) => Ok((kind, None)),
        (Some(_) | None, _) => Err(format!("Invalid config(s): {name}")),
    });
    Ok(client.alter_quotas(entity, &edits.collect::<Result<Vec<_>, _>>().map_err(Exception::illegal_argument)?)?)
}

fn join(words: impl Iterator<Item = String>) -> String {
    words.collect::<Vec<_>>().join(", ")
}

/// A number above 0 as Java prints it: `1024.0`, but `1.048576E7`.
fn java_number(number: f64) -> String {
    if (1e-3..1e7).contains(&number) {
        return format!("{number:?}");
    }
    let text = format!("{number:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_look_like_javas() {
        let shown = [0.0005, 0.5, 1024.0, 1e7, 10_485_760.0].map(java_number);
        assert_eq!(shown, ["5.0E-4", "0.5", "1024.0", "1.0E7", "1.048576E7"]);
    }

    #[test]
    fn an_error_does_not_repeat_the_password() {
        let read = |value| password("SCRAM-SHA-256", value).map(|password| (password.iterations, password.text));
        assert_eq!(read("password=a,b=c"), Ok((4096, "a,b=c")));
        assert_eq!(read("iterations=8192,password=a"), Ok((8192, "a")));
        for wrong in ["hunter2", "iterations=hunter2,password=hunter2", "iterations=99999,password=hunter2", "password="] {
            assert!(read(wrong).is_err_and(|why| !why.contains("hunter2")), "{wrong}");
        }
    }
}
