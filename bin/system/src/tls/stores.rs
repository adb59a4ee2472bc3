//! Loads the key store and the trust store that Kafka's `ssl.*` settings name, for a broker or a client.
//!
//! The broker recognises PEM, PKCS#12 and JKS by the content, whatever the file's name and `ssl.keystore.type` say. If a store
//! can't be loaded, the error message names the `ssl.*` setting at fault. It never contains a password, and ends without a full
//! stop.

use super::certificate::Certificate;
use super::der::{Der, SEQUENCE};
use super::jks::{self, SIGNER};
use super::limits::{STORE_BYTES_MAX, STORE_KEYS_MAX};
use super::password::{Locked, decrypt_key};
use super::pkcs12::{self, CERTIFICATE, ENCRYPTED_KEY, Entry, KEY};
use super::private_key::PrivateKey;
use crate::configuration::ListenerSettings;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::sign::CertifiedKey;
use std::io::Read;

/// The file with the key and its certificates.
pub const KEY_STORE: &str = "ssl.keystore.location";
/// The file with the trusted certificates.
pub const TRUST_STORE: &str = "ssl.truststore.location";
const KEY_STORE_PASSWORD: &str = "ssl.keystore.password";
const KEY_PASSWORD: &str = "ssl.key.password";
const INLINE_KEY: &str = "ssl.keystore.key";
const INLINE_CHAIN: &str = "ssl.keystore.certificate.chain";
/// The setting with the trusted certificates as PEM text.
pub const INLINE_TRUST: &str = "ssl.truststore.certificates";

/// The usable keys with their chains of certificates, those that are valid now first. Empty if the settings name no key store.
pub fn key_store(settings: &ListenerSettings) -> Result<Vec<CertifiedKey>, String> {
    let Some((place, entries)) = open(settings, KEY_STORE, KEY_STORE_PASSWORD, &[INLINE_KEY, INLINE_CHAIN])? else {
        return Ok(Vec::new());
    };
    let keys: Vec<&Entry> = entries.iter().filter(|(label, _)| label.ends_with(KEY)).collect();
    if keys.len() > STORE_KEYS_MAX {
        return Err(format!("{place} has more than {STORE_KEYS_MAX} private keys"));
    }
    let (mut usable, mut fault) = (Vec::new(), None);
    for key in keys {
        match certified(settings, &place, key, &entries) {
            Ok(key) => usable.push(key),
            Err(why) => fault = fault.or(Some(why)),
        }
    }
    usable.sort_by_cached_key(|key| !key.cert.first().is_some_and(is_valid_now));
    if usable.is_empty() { Err(fault.unwrap_or(format!("{place} has no private key"))) } else { Ok(usable) }
}

fn is_valid_now(der: &CertificateDer<'_>) -> bool {
    Certificate::parse(der).is_some_and(|parsed| (parsed.valid.0..=parsed.valid.1).contains(&UnixTime::now().as_secs()))
}

/// One key of a store, with its chain.
fn certified(
    settings: &ListenerSettings,
    place: &str,
    (label, bytes): &Entry,
    entries: &[Entry],
) -> Result<CertifiedKey, String> {
    let plain = if label == ENCRYPTED_KEY {
        let setting = if settings.get(KEY_PASSWORD).is_some() || settings.get(KEY_STORE_PASSWORD).is_none() {
            KEY_PASSWORD
        } else {
            KEY_STORE_PASSWORD
        };
        decrypt_key(bytes, settings.get(setting).unwrap_or_default()).map_err(|why| {
            let sentence = locked(place, &why, settings, setting);
            if why == Locked::Password && setting == KEY_STORE_PASSWORD {
                format!("{sentence}; if its key has a password of its own, set {KEY_PASSWORD}")
            } else {
                sentence
            }
        })?
    } else {
        bytes.clone()
    };
    let key = PrivateKey::parse(&plain)
        .ok_or(format!("{place} has a key of another kind than RSA of 2048 to 4096 bits, ECDSA P-256 or P-384, and Ed25519"))?;
    let all = certificates(place, entries, &[CERTIFICATE, SIGNER])?;
    let own = all.iter().filter_map(|der| Some((der, key.signer_for(&Certificate::parse(der)?)?)));
    let own = own.min_by_key(|(der, _)| !is_valid_now(der));
    let (own, signer) = own.ok_or(format!("{place} has a key that matches none of its certificates"))?;
    Ok(CertifiedKey::new(chain_of(own, &all), signer))
}

/// The trusted certificates; `None` if the settings name no trust store.
pub fn trust_store(settings: &ListenerSettings) -> Result<Option<Vec<CertificateDer<'static>>>, String> {
    let opened = open(settings, TRUST_STORE, "ssl.truststore.password", &[INLINE_TRUST])?;
    opened.map(|(place, entries)| certificates(&place, &entries, &[CERTIFICATE])).transpose()
}

/// The entries of a store, from its file or from the settings that hold PEM text, and its name for messages.
fn open(
    settings: &ListenerSettings,
    location: &str,
    password: &str,
    inline: &[&str],
) -> Result<Option<(String, Vec<Entry>)>, String> {
    let texts: Vec<&str> = inline.iter().filter_map(|key| settings.get(key)).collect();
    let names = inline.iter().map(|key| settings.name_of(key)).collect::<Vec<_>>().join(" with ");
    let Some(path) = settings.get(location) else {
        let entries =
            texts.iter().map(|text| pem(text)).collect::<Result<Vec<_>, _>>().map_err(|why| format!("{names} {why}"))?.concat();
        return Ok((!texts.is_empty()).then_some((names, entries)));
    };
    let place = format!("{}={path}", settings.name_of(location));
    if !texts.is_empty() {
        return Err(format!("{place} and {names} are both set; remove one of them"));
    }
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(STORE_BYTES_MAX + 1).read_to_end(&mut bytes));
    read.map_err(|error| format!("{place} can't be read: {error}"))?;
    if bytes.len() as u64 > STORE_BYTES_MAX {
        return Err(format!("{place} has more than {STORE_BYTES_MAX} bytes"));
    }
    let foreign = |format: &str| {
        format!(
            "{place} has the format {format}, which Ottla does not read; convert it with `keytool -importkeystore -srckeystore {path} \
             -srcstoretype {format} -destkeystore {path}.p12 -deststoretype PKCS12`, and name the new file"
        )
    };
    let entries = match bytes[..] {
        _ if bytes.starts_with(jks::MAGIC) => {
            jks::entries(&bytes, settings.get(password)).map_err(|why| locked(&place, &why, settings, password))?
        }
        [0xce, 0xce, 0xce, 0xce, ..] => return Err(foreign("JCEKS")),
        [0, 0, 0, 1 | 2, 0, 0, 0, 20, ..] => return Err(foreign("BKS")),
        _ if is_bcfks(&bytes) => return Err(foreign("BCFKS")),
        _ if Certificate::parse(&bytes).is_some() => vec![(CERTIFICATE.to_string(), bytes)],
        [0x30, 0x80..=0x84, ..] => {
            pkcs12::entries(&bytes, settings.get(password)).map_err(|why| locked(&place, &why, settings, password))?
        }
        _ => pem(&String::from_utf8_lossy(&bytes)).map_err(|why| format!("{place} {why}"))?,
    };
    if entries.is_empty() {
        return Err(format!("{place} is empty, or neither PEM nor PKCS#12 nor JKS"));
    }
    Ok(Some((place, entries)))
}

/// This format of Bouncy Castle begins with its encryption algorithm, two levels deep.
fn is_bcfks(bytes: &[u8]) -> bool {
    Der(bytes).enter(SEQUENCE).and_then(|mut store| store.enter(SEQUENCE)?.typed()).is_some()
}

fn locked(place: &str, why: &Locked, settings: &ListenerSettings, password: &str) -> String {
    match why {
        Locked::Password if settings.get(password).is_none() => format!("{place} needs a password; set {password}"),
        Locked::Password => format!("{place} does not open with the password in {}", settings.name_of(password)),
        Locked::Algorithm(number) => format!(
            "{place} is protected with an algorithm that Ottla lacks ({number}); write it again with `openssl pkcs12 -export` or \
             `openssl pkcs8 -topk8 -v2 aes256`"
        ),
        Locked::Damaged => format!("{place} is incomplete or damaged"),
    }
}

/// The blocks of a PEM text. Line breaks do not matter, because a properties file joins its lines.
fn pem(text: &str) -> Result<Vec<Entry>, &'static str> {
    let block = |block: &str| {
        let (label, body) =
            block.split_once("-----END ").and_then(|(block, _)| block.split_once("-----")).ok_or("is incomplete")?;
        if body.contains("Proc-Type:") {
            return Err("has a key in OpenSSL's old encrypted form; convert it with `openssl pkcs8 -topk8 -v2 aes256`");
        }
        let digits: String = body.replace("\\n", "").split_whitespace().collect();
        Ok((label.to_string(), BASE64_STANDARD.decode(digits).map_err(|_| "has a damaged PEM block")?))
    };
    text.split("-----BEGIN ").skip(1).map(block).collect()
}

fn certificates(place: &str, entries: &[Entry], labels: &[&str]) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Vec<CertificateDer<'_>> =
        entries.iter().filter(|(label, _)| labels.contains(&label.as_str())).map(|(_, bytes)| bytes.clone().into()).collect();
    if all.iter().any(|der| Certificate::parse(der).is_none()) {
        return Err(format!("{place} has a damaged certificate"));
    }
    if all.is_empty() { Err(format!("{place} has no certificate")) } else { Ok(all) }
}

/// A certificate, then its signer, and so on. A store has no order, and may hold certificates of others.
fn chain_of(own: &CertificateDer<'static>, all: &[CertificateDer<'static>]) -> Vec<CertificateDer<'static>> {
    let mut chain = vec![own.clone()];
    let signs = |signer: &CertificateDer<'_>, signed: &CertificateDer<'_>| {
        Certificate::parse(signer).zip(Certificate::parse(signed)).is_some_and(|(signer, signed)| signer.subject == signed.issuer)
    };
    while let Some(next) = all.iter().find(|der| !chain.contains(der) && chain.iter().any(|signed| signs(der, signed))) {
        chain.push(next.clone());
    }
    chain
}

#[cfg(test)]
#[path = "stores_tests.rs"]
mod tests;
