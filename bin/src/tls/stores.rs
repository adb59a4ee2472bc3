//! Loads the key store and the trust store that Kafka's `ssl.*` settings name, for a broker or a client.
//!
//! The broker recognises PEM and PKCS#12 by the content of the file, whatever its name and `ssl.keystore.type` say. If a store
//! can't be loaded, the error message names the `ssl.*` setting at fault. It never contains a password, and ends without a full
//! stop.

use super::certificate::{Certificate, key_bits};
use super::password::{Locked, decrypt_key};
use super::pkcs12::{self, CERTIFICATE, ENCRYPTED_KEY, Entry, KEY};
use crate::configuration::ListenerSettings;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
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
const INLINE_TRUST: &str = "ssl.truststore.certificates";
/// A file such as `/dev/zero` must not fill the memory. All public authorities together take 250 KB.
const FILE_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// The key and its chain of certificates; `None` if the settings name no key store.
pub fn key_store(settings: &ListenerSettings) -> Result<Option<CertifiedKey>, String> {
    let Some((place, entries)) = open(settings, KEY_STORE, KEY_STORE_PASSWORD, &[INLINE_KEY, INLINE_CHAIN])? else {
        return Ok(None);
    };
    let (label, bytes) = entries.iter().find(|(label, _)| label.ends_with(KEY)).ok_or(format!("{place} has no private key"))?;
    let plain = if label == ENCRYPTED_KEY {
        let setting = if settings.get(KEY_PASSWORD).is_some() || settings.get(KEY_STORE_PASSWORD).is_none() {
            KEY_PASSWORD
        } else {
            KEY_STORE_PASSWORD
        };
        decrypt_key(bytes, settings.get(setting).unwrap_or_default()).map_err(|why| locked(&place, &why, settings, setting))?
    } else {
        bytes.clone()
    };
    let key = PrivateKeyDer::try_from(plain).ok().and_then(|key| any_supported_type(&key).ok());
    let key =
        key.ok_or(format!("{place} has a key of another kind than RSA of 2048 to 4096 bits, ECDSA P-256 or P-384, and Ed25519"))?;
    let all = certificates(&place, &entries)?;
    let public = key.public_key();
    let is_own = |der: &&CertificateDer<'_>| Certificate::parse(der).map(|own| own.key) == public.as_deref().and_then(key_bits);
    let own = all.iter().find(is_own).ok_or(format!("{place} has a key that matches none of its certificates"))?;
    Ok(Some(CertifiedKey::new(chain_of(own, &all), key)))
}

/// The trusted certificates; `None` if the settings name no trust store.
pub fn trust_store(settings: &ListenerSettings) -> Result<Option<Vec<CertificateDer<'static>>>, String> {
    let opened = open(settings, TRUST_STORE, "ssl.truststore.password", &[INLINE_TRUST])?;
    opened.map(|(place, entries)| certificates(&place, &entries)).transpose()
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
        let entries = pem(&texts.join("\n")).map_err(|why| format!("{names} {why}"))?;
        return Ok((!texts.is_empty()).then_some((names, entries)));
    };
    let place = format!("{}={path}", settings.name_of(location));
    if !texts.is_empty() {
        return Err(format!("{place} and {names} are both set; remove one of them"));
    }
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes));
    read.map_err(|error| format!("{place} can't be read: {error}"))?;
    let entries = match bytes[..] {
        [0xfe, 0xed, 0xfe, 0xed, ..] | [0xce, 0xce, 0xce, 0xce, ..] => {
            return Err(format!(
                "{place} has Java's own format (JKS), which Ottla does not read; convert it with `keytool -importkeystore \
                 -srckeystore {path} -destkeystore {path}.p12 -deststoretype PKCS12`, and name the new file"
            ));
        }
        _ if Certificate::parse(&bytes).is_some() => vec![(CERTIFICATE.to_string(), bytes)],
        [0x30, 0x80..=0x84, ..] => {
            pkcs12::entries(&bytes, settings.get(password)).map_err(|why| locked(&place, &why, settings, password))?
        }
        _ => pem(&String::from_utf8_lossy(&bytes)).map_err(|why| format!("{place} {why}"))?,
    };
    if entries.is_empty() {
        return Err(format!("{place} is empty, or neither PEM nor PKCS#12"));
    }
    Ok(Some((place, entries)))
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

fn certificates(place: &str, entries: &[Entry]) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Vec<CertificateDer<'_>> =
        entries.iter().filter(|(label, _)| label == CERTIFICATE).map(|(_, bytes)| bytes.clone().into()).collect();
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
