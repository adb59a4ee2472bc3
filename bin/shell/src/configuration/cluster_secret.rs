//! Reads the shared secret with which brokers prove to each other that they belong to the cluster. It comes from
//! `ottla.cluster.secret`, or from the file that `ottla.cluster.secret.file` names.

use super::layers::Counting;
use super::own::{SECRET, SECRET_FILE};
use ottla_net::Secret;

/// The configured secret; empty if none is set. The error has the setting's name and a sentence that does not reveal the secret.
pub fn read_secret(counting: &Counting<'_>) -> Result<Secret, (&'static str, String)> {
    let filled = |name: &str| counting.get(name).map(|entry| entry.value.trim()).filter(|text| !text.is_empty());
    match (filled(SECRET), filled(SECRET_FILE)) {
        (None, None) => Ok(Secret::default()),
        (Some(_), Some(_)) => Err((SECRET, format!("{SECRET} and {SECRET_FILE} are both set; remove one of them."))),
        (Some(text), None) => Secret::new(text).map_err(|reason| (SECRET, format!("{SECRET} {reason}."))),
        (None, Some(path)) => {
            let text = crate::text_file::read(path.as_ref())
                .map_err(|error| (SECRET_FILE, format!("{SECRET_FILE}={path} can't be read: {error}.")))?;
            Secret::new(text.trim()).map_err(|reason| (SECRET_FILE, format!("{SECRET_FILE}={path} {reason}.")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::Sources;
    use crate::scratch::Scratch;

    const TEXT: &str = "correct horse battery";

    fn read(pairs: &[(&str, &str)]) -> Result<Secret, (&'static str, String)> {
        let set = pairs.iter().map(|(name, value)| ((*name).to_string(), (*value).to_string())).collect();
        let layers = Sources { set, ..Sources::default() }.read().expect("there is no file");
        read_secret(&layers.counting())
    }

    #[test]
    fn a_secret_comes_from_its_setting_or_from_a_file() {
        let folder = Scratch::new();
        let file = folder.path().join("secret");
        std::fs::write(&file, format!("\u{feff}{TEXT}\r\n")).expect("writable");
        let file = file.display().to_string();
        assert_eq!(read(&[]), Ok(Secret::default()));
        let secret = read(&[(SECRET, TEXT)]);
        assert!(secret.as_ref().is_ok_and(|secret| !secret.is_none()));
        assert_eq!(read(&[(SECRET_FILE, &file)]), secret);
        assert!(read(&[(SECRET_FILE, &file), (SECRET, TEXT)]).is_err());
        assert!(read(&[(SECRET_FILE, "/nowhere/secret")]).is_err());
        let (_, sentence) = read(&[(SECRET, "hunter2")]).expect_err("too short");
        assert_eq!(sentence, "ottla.cluster.secret is too short: the secret needs 16 characters or more.");
    }
}
