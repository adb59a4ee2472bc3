//! [`Keys`]: encrypt a connector's passwords for the command topic, which an ACL for Read on all topics includes.
//!
//! A seal is the base64 of a random nonce and of the hidden settings, as a JSON object under ChaCha20-Poly1305. It also covers the
//! connector's name, author and other settings. So a copy of it in a record with another host does not open.

use crate::metastore::Definition;
use crate::secrets::{is_hidden, shown};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_connect_data::{Config, Problem};
use ottla_service::settings::Values;
use ottla_system::configuration::settings_file::read_text;
use ottla_system::entropy::random_bytes;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use serde_json::json;

pub const SECRET: &str = "ottla.password.secret";
pub const SECRET_FILE: &str = "ottla.password.secret.file";
/// The oldest secret of a group that has begun without one.
pub const NO_SECRET: &str = "none";
const SECRET_CHARS_MIN: usize = 32;
pub const RECIPE: &str = "`openssl rand -hex 32`";
/// Blanks fill the passwords up to a multiple of this, to hide their length.
const PADDING_BYTES: usize = 128;

/// The worker's secrets. The first one seals, and each one opens.
#[derive(Clone)]
pub struct Keys {
    pub secrets: Vec<String>,
    /// Whether the command topic may begin with entries that have no signature.
    pub accepts_unsigned: bool,
}

impl Keys {
    /// The error is a sentence without a full stop.
    pub fn read(values: &Values) -> Result<Keys, String> {
        let (setting, text) = match (values.text(SECRET), values.text(SECRET_FILE)) {
            ("", "") => return Ok(Keys { secrets: Vec::new(), accepts_unsigned: true }),
            (text, "") => (SECRET, text.to_owned()),
            ("", path) => {
                let unreadable = |why| format!("{SECRET_FILE}: {why}. Copy it from another worker, or make one with {RECIPE}");
                (SECRET_FILE, read_text(path.as_ref()).map_err(unreadable)?)
            }
            _ => return Err(format!("{SECRET} and {SECRET_FILE} are both set; remove one of them")),
        };
        let mut secrets = Vec::from_iter(
            text.lines().filter(|line| !line.starts_with("# ")).flat_map(str::split_whitespace).map(str::to_owned),
        );
        let accepts_unsigned = secrets.pop_if(|last| last.as_str() == NO_SECRET).is_some();
        if secrets.is_empty() || secrets.iter().any(|secret| secret.chars().count() < SECRET_CHARS_MIN) {
            return Err(format!(
                "{setting}: a secret needs at least {SECRET_CHARS_MIN} random characters without blanks. Make one with {RECIPE}"
            ));
        }
        Ok(Keys { secrets, accepts_unsigned })
    }

    pub fn appear_in(&self, text: &str) -> bool {
        self.secrets.iter().any(|secret| text.contains(secret))
    }

    /// Gives a definition these settings, with the passwords in its seal. Returns a problem for each that it can't seal.
    pub fn seal(&self, definition: &mut Definition, mut config: Config) -> Vec<Problem> {
        definition.config = shown(&config);
        config.retain(|name, value| is_hidden(name, value));
        match (!config.is_empty()).then(|| self.encrypt(definition, &config)).transpose() {
            Ok(sealed) => definition.sealed = sealed,
            Err(why) => return config.keys().map(|name| Problem::new(name, why.clone())).collect(),
        }
        Vec::new()
    }

    /// The settings as the user has sent them.
    pub fn open(&self, definition: &Definition) -> Result<Config, Problem> {
        const REMEDY: &str = "This worker lacks the secret that has encrypted the connector's passwords. Start it with that secret, \
            or send the passwords again with `ottla connect update`. The connector keeps its position.";
        let Some(sealed) = &definition.sealed else { return Ok(definition.config.clone()) };
        let passwords = self.secrets.iter().find_map(|secret| decrypt(secret, definition, sealed));
        Ok(definition.config.clone().into_iter().chain(passwords.ok_or_else(|| Problem::new(SECRET, REMEDY))?).collect())
    }

    fn encrypt(&self, definition: &Definition, passwords: &Config) -> Result<String, String> {
        let secret = self.secrets.first().ok_or_else(|| {
            format!(
                "The worker has no secret to encrypt this value. Set its {SECRET} to the output of {RECIPE}, \
                 followed by the word `none` if its group has had connectors. Or set its \
                 config.providers, and make the whole value one placeholder, such as ${{file:PATH:KEY}}."
            )
        })?;
        let (nonce, mut bytes) = (random_bytes::<NONCE_LEN>()?, json!(passwords).to_string().into_bytes());
        bytes.resize(bytes.len().next_multiple_of(PADDING_BYTES), b' ');
        let sealed = key(secret).seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), covered(definition), &mut bytes);
        sealed.expect("settings are far below the cipher's limit");
        Ok(STANDARD.encode([&nonce[..], &bytes[..]].concat()))
    }
}

fn decrypt(secret: &str, definition: &Definition, sealed: &str) -> Option<Config> {
    let mut bytes = STANDARD.decode(sealed).ok()?;
    let (nonce, rest) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
    serde_json::from_slice(key(secret).open_in_place(Nonce::assume_unique_for_key(*nonce), covered(definition), rest).ok()?).ok()
}

fn key(secret: &str) -> LessSafeKey {
    let extracted = Salt::new(HKDF_SHA256, b"ottla-connect/1").extract(secret.as_bytes());
    LessSafeKey::new(extracted.expand(&[], &CHACHA20_POLY1305).expect("a key is short").into())
}

fn covered(Definition { name, author, config, .. }: &Definition) -> Aad<String> {
    Aad::from(json!([name, author, config]).to_string())
}
