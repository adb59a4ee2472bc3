//! Stores the SCRAM users that the operator gives to Ottla's version of `kafka-storage format --add-scram`, in a file in the
//! data folder.
//!
//! The file `first-users` lists the SCRAM users that a new cluster has from the start, one on each line, without their
//! passwords. A line has the same form as a user in the setting `ottla.scram.first.users`. The broker creates the users of both
//! the file and the setting. Source: KIP-900.

use crate::configuration::first_user::{FirstUser, from_line, to_line};
use crate::entropy;
use crate::private_file;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_core::security::{ScramCredential, ScramMechanism};
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

const FILE: &str = "first-users";
const FORM: &str = "write SCRAM-SHA-256=[name=NAME,password=PASSWORD], or the same with SCRAM-SHA-512";

/// Parses `SCRAM-SHA-256=[name=alice,password=secret]`. It may have `iterations`, `salt`, and `saltedpassword` instead of `password`.
///
/// # Errors
/// A sentence that repeats nothing of the text.
pub fn parse(text: &str) -> Result<FirstUser, String> {
    let (mechanism, list) = text.trim().strip_suffix(']').and_then(|text| text.split_once("=[")).ok_or(FORM)?;
    let mechanism = ScramMechanism::of_name(mechanism).ok_or(FORM)?;
    let pairs = list.split(',').map(|pair| {
        let (name, value) = pair.split_once('=')?;
        Some((name.trim(), value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(value)))
    });
    let mut pairs: BTreeMap<&str, &str> = pairs.collect::<Option<_>>().ok_or(FORM)?;
    let name = pairs.remove("name").filter(|name| !name.is_empty() && !name.contains(char::is_control)).ok_or(FORM)?;
    let (least, most) = ScramMechanism::ITERATIONS.into_inner();
    let iterations = pairs.remove("iterations").map_or(Some(least), |count| count.parse().ok());
    let iterations = iterations.filter(|count| (least..=most).contains(count));
    let iterations = iterations.ok_or_else(|| format!("iterations must be from {least} to {most}"))?;
    let mut bytes =
        |key| pairs.remove(key).map(|text| STANDARD.decode(text).map_err(|_| format!("{key} is not in base64"))).transpose();
    let (salt, salted) = (bytes("salt")?, bytes("saltedpassword")?);
    let (salt, salted) = match (pairs.remove("password"), salt, salted) {
        _ if !pairs.is_empty() => return Err(FORM.to_owned()),
        (None, Some(salt), Some(salted)) => (salt, salted),
        (Some(password), salt, None) if !password.is_empty() => {
            let salt = salt.map_or_else(entropy::salt, Ok)?;
            (salt.clone(), mechanism.salted_password(password.as_bytes(), &salt, iterations))
        }
        _ => return Err("a user needs either password, or both salt and saltedpassword".to_owned()),
    };
    Ok((name.to_owned(), mechanism, ScramCredential::new(mechanism, &salted, &salt, iterations)))
}

/// Writes the file, which only its owner may read.
///
/// # Errors
/// A sentence: the system refuses it.
pub fn write(folder: &Path, users: &[FirstUser]) -> Result<(), String> {
    let text: String = users.iter().map(|user| to_line(user) + "\n").collect();
    let path = folder.join(FILE);
    private_file::create(&path, &text).map_err(|error| format!("{} can't be written: {error}.", path.display()))
}

/// The users of the first of these folders that has the file.
///
/// # Errors
/// A sentence: the file is damaged or can't be read.
pub fn read(folders: &[PathBuf]) -> Result<Vec<FirstUser>, String> {
    let Some(path) = folders.iter().map(|folder| folder.join(FILE)).find(|path| path.exists()) else { return Ok(Vec::new()) };
    let users = fs::read_to_string(&path)
        .and_then(|text| text.lines().map(from_line).collect::<Option<_>>().ok_or(io::ErrorKind::InvalidData.into()));
    users.map_err(|error| format!("{} can't be read: {error}. If the cluster has its users, delete the file.", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_salted_password_gives_the_same_credential_as_its_password() {
        let salted = STANDARD.encode(ScramMechanism::Sha256.salted_password(b"a=b", b"salt", 4096));
        let user = parse("SCRAM-SHA-256=[name=\"alice\",salt=\"c2FsdA==\",password=a=b]").expect("valid");
        assert_eq!(parse(&format!("SCRAM-SHA-256=[name=alice,salt=c2FsdA==,saltedpassword=\"{salted}\"]")), Ok(user));
    }

    #[test]
    fn an_error_does_not_repeat_the_password() {
        for wrong in [
            "password=hunter2",
            "name=a,password=a,hunter2",
            "name=a,password=a,hunter2=b",
            "name=a,iterations=1,password=hunter2",
        ] {
            assert!(parse(&format!("SCRAM-SHA-512=[{wrong}]")).is_err_and(|why| !why.contains("hunter2")), "{wrong}");
        }
    }
}
