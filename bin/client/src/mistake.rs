//! Makes each [`Mistake`]: explains why a TLS handshake or a login has failed, and how to fix it. Every command line tool prints these
//! explanations, and `ottla doctor` shows them in a table.
//!
//! Wrong TLS or login settings cause errors that no retry can fix, so the user must change the settings. The messages for these
//! errors never contain a password or a token.

use crate::configuration::Address;
use crate::{Mistake, datetime};
use ottla_base::protocol::ErrorCode;
use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError};
use std::time::{Duration, UNIX_EPOCH};

/// Letters of a broker's own text that a sentence shows.
const SHOWN_MAX: usize = 300;
/// Where the settings of a tool are.
const FILE: &str = "the client's properties (--command-config FILE)";
/// The last second of the year 9999, the latest time in a certificate.
const SECONDS_MAX: u64 = 253_402_300_799;

fn of_channel(wrong: impl Into<String>, remedy: impl Into<String>) -> Mistake {
    Mistake { code: ErrorCode::NetworkException, wrong: wrong.into(), remedy: remedy.into() }
}

fn of_login(code: ErrorCode, wrong: impl Into<String>, remedy: impl Into<String>) -> Mistake {
    Mistake { code, wrong: wrong.into(), remedy: remedy.into() }
}

/// A client without TLS has met a listener with TLS.
pub fn tls_missing(address: &str, has_login: bool) -> Mistake {
    let protocol = if has_login { "SASL_SSL" } else { "SSL or SASL_SSL" };
    of_channel(
        format!("{address} speaks TLS, but this client does not."),
        format!("Set security.protocol={protocol} in {FILE}, or use the port of a listener without TLS."),
    )
}

/// A client with TLS has met a listener without.
pub fn tls_unexpected(address: &str) -> Mistake {
    of_channel(
        format!("{address} does not speak TLS, but this client does."),
        "Use the port of a listener with TLS, or set security.protocol=PLAINTEXT or SASL_PLAINTEXT in the client.",
    )
}

/// The TLS handshake has failed. `trusted` says where the client's CAs come from.
pub fn of_tls(address: &str, error: &rustls::Error, has_certificate: bool, trusted: &str) -> Mistake {
    if let rustls::Error::InvalidCertificate(error) = error {
        return of_certificate(address, error, trusted);
    }
    if matches!(error, rustls::Error::InvalidMessage(_)) {
        return tls_unexpected(address);
    }
    if let rustls::Error::AlertReceived(alert) = error
        && is_about_certificates(*alert)
    {
        return of_own_certificate(address, *alert, has_certificate);
    }
    of_channel(
        format!("The TLS handshake with {address} failed: {error}."),
        "Check that the broker has a key (ssl.keystore.location), and that its ssl.enabled.protocols and ssl.cipher.suites allow \
         TLS 1.2 or 1.3 with AES-GCM or ChaCha20. If it has ssl.client.auth=required, the client needs a certificate.",
    )
}

fn of_certificate(address: &str, error: &CertificateError, trusted: &str) -> Mistake {
    let certificate = format!("The certificate of {address}");
    if let CertificateError::NotValidForNameContext { presented, .. } = error {
        let host = Address::parse(address).map_or_else(|_| address.to_owned(), |address| address.host);
        let names = if presented.is_empty() { "no host (subjectAltName)".to_owned() } else { names(presented) };
        return of_channel(
            format!("{certificate} is not for the host {host}: it names {names}."),
            format!(
                "Use one of the certificate's names in bootstrap.servers and advertised.listeners, or give the broker a certificate \
                 that names {host}."
            ),
        );
    }
    if let CertificateError::ExpiredContext { time, not_after } = error {
        return of_channel(
            format!("{certificate} expired on {}; this machine's clock shows {}.", date(*not_after), date(*time)),
            "Renew the broker's certificate, for example with `ottla security init --renew`. If the clock is wrong, set it.",
        );
    }
    if let CertificateError::NotValidYetContext { time, not_before } = error {
        return of_channel(
            format!("{certificate} is not valid before {}, but this machine's clock shows {}.", date(*not_before), date(*time)),
            "Set the clock of this machine, or of the machine that made the certificate: one of them is wrong.",
        );
    }
    // Another CA with the same name gives a bad signature.
    if matches!(error, CertificateError::UnknownIssuer | CertificateError::BadSignature) {
        return of_channel(
            format!("{certificate} is signed by a CA that this client does not trust; it has tried {trusted}."),
            format!("Set ssl.truststore.location in {FILE} to the certificate of the cluster's CA, such as ca.pem."),
        );
    }
    of_channel(
        format!("{certificate} is not acceptable: {error}."),
        "Give the broker an X.509 v3 certificate for servers (serverAuth) that is not itself a CA, and trust its CA in the client.",
    )
}

fn of_own_certificate(address: &str, alert: AlertDescription, has_certificate: bool) -> Mistake {
    if !has_certificate {
        return of_channel(
            format!("{address} requires a client certificate (ssl.client.auth=required), but this client has none."),
            format!("Set ssl.keystore.location in {FILE} to a key with a certificate from a CA that the broker trusts."),
        );
    }
    let why = if alert == AlertDescription::CertificateExpired {
        "by the broker's clock, it has expired or is not valid yet".to_owned()
    } else {
        format!("its TLS alert is {alert:?}")
    };
    of_channel(
        format!("{address} rejects this client's certificate: {why}."),
        "Use a valid certificate for clients (clientAuth) from a CA in the broker's ssl.truststore.location.",
    )
}

/// A client without a login has met a listener with SASL.
pub fn sasl_missing(address: &str, enabled: &[String], has_tls: bool) -> Mistake {
    let protocol = if has_tls { "SASL_SSL" } else { "SASL_PLAINTEXT" };
    of_login(
        ErrorCode::IllegalSaslState,
        format!("{address} requires a SASL login ({}), but this client has none.", listed(enabled)),
        format!("Set security.protocol={protocol}, sasl.mechanism and sasl.jaas.config in {FILE}."),
    )
}

/// A client with a login has met a listener without SASL.
pub fn sasl_unexpected(address: &str, has_tls: bool) -> Mistake {
    let protocol = if has_tls { "SSL" } else { "PLAINTEXT" };
    of_login(
        ErrorCode::IllegalSaslState,
        format!("{address} does not use SASL, but this client wants to log in."),
        format!("Use the port of a listener with SASL, or set security.protocol={protocol} in the client."),
    )
}

/// The listener does not have the client's mechanism.
pub fn mechanism(address: &str, ours: &str, enabled: &[String]) -> Mistake {
    of_login(
        ErrorCode::UnsupportedSaslMechanism,
        format!("{address} does not accept the SASL mechanism {ours}; it has enabled {}.", listed(enabled)),
        format!("Set the client's sasl.mechanism to one of those, or add {ours} to the broker's sasl.enabled.mechanisms."),
    )
}

/// The broker rejects a user name with a password.
pub fn password(address: &str, user: &str, mechanism: &str, says: &str) -> Mistake {
    of_login(
        ErrorCode::SaslAuthenticationFailed,
        format!(
            "{address} rejects the user {user}: the password is wrong, or there is no such user for {mechanism}{}.",
            quoted(says)
        ),
        "Check the name and the password in the client's sasl.jaas.config. A SCRAM user has a separate password for each mechanism.",
    )
}

/// The broker rejects an OAuth token or a delegation token.
pub fn token(address: &str, says: &str) -> Mistake {
    of_login(
        ErrorCode::SaslAuthenticationFailed,
        format!("{address} rejects this client's token{}.", quoted(says)),
        "Get a new token, and check the clocks. An OAuth token must have the issuer and the audience that the broker expects.",
    )
}

/// The server breaks the rules of the mechanism.
pub fn server(address: &str, why: &str) -> Mistake {
    of_login(
        ErrorCode::SaslAuthenticationFailed,
        format!("This client ends its login at {address}: {why}."),
        "Check that this address belongs to your cluster, and use TLS, so that no other program can pose as a broker.",
    )
}

/// The client can't read its own token.
pub fn no_token(why: String) -> Mistake {
    let remedy = "Write the token into the file that sasl.oauthbearer.token.endpoint.url names.";
    of_login(ErrorCode::SaslAuthenticationFailed, why, remedy)
}

fn is_about_certificates(alert: AlertDescription) -> bool {
    use AlertDescription as Alert;
    [
        Alert::CertificateRequired,
        Alert::BadCertificate,
        Alert::UnsupportedCertificate,
        Alert::CertificateRevoked,
        Alert::CertificateExpired,
        Alert::CertificateUnknown,
        Alert::UnknownCA,
        Alert::DecryptError,
        Alert::AccessDenied,
    ]
    .contains(&alert)
}

/// The names of a certificate, which rustls writes as `DnsName("a")` or `IpAddress(127.0.0.1)`.
fn names(presented: &[String]) -> String {
    let bare = |name: &String| name.split_once('(').map_or(name.as_str(), |(_, rest)| rest.trim_matches(['"', ')'])).to_owned();
    listed(&presented.iter().map(bare).collect::<Vec<_>>())
}

fn listed(words: &[String]) -> String {
    if words.is_empty() { "none".to_owned() } else { harmless(&words.join(", ")) }
}

fn quoted(says: &str) -> String {
    if says.is_empty() { String::new() } else { format!(" (it says: {})", harmless(says)) }
}

/// A server's text must not steer the terminal.
fn harmless(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control()).take(SHOWN_MAX).collect()
}

fn date(time: UnixTime) -> String {
    datetime::format(UNIX_EPOCH + Duration::from_secs(time.as_secs().min(SECONDS_MAX)), "yyyy-MM-dd HH:mm:ss") + " UTC"
}
