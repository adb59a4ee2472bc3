//! The parsers of the binary `ottla`, for the fuzzer. They are private to their packages, so this crate includes their files.

#![expect(dead_code, reason = "the included files have more than their parsers")]

#[path = "../../../bin/system/src/tls"]
mod tls {
    mod ber;
    mod certificate;
    mod der;
    pub mod invariants;
    pub mod jks;
    mod password;
    pub mod pkcs12;
    mod private_key;
    #[path = "limits.rs"]
    mod real_limits;
    mod version_1;

    mod limits {
        pub use super::real_limits::STORE_DEPTH_MAX;
        /// With the real limit, the fuzzer would spend its time on hashing passwords.
        pub const STORE_ITERATIONS_MAX: u32 = 4;
    }
}

#[path = "../../../bin/shell/src/oauth"]
mod oauth {
    mod groups;
    pub mod invariants;
    mod keys;
    mod limits;
    mod token;
}

#[path = "../../../bin/system/src/configuration"]
mod configuration {
    pub mod jaas;
    pub mod java_properties;
}

use configuration::{jaas, java_properties};
pub use oauth::invariants::of_jwt as jwt;
pub use tls::invariants::of_der as der;

/// Reads the bytes as a PKCS#12 store.
pub fn pkcs12(bytes: &[u8]) {
    tls::invariants::of_store(tls::pkcs12::entries, bytes);
}

/// Reads the bytes as a JKS store.
pub fn jks(bytes: &[u8]) {
    tls::invariants::of_store(tls::jks::entries, bytes);
}

/// An error names a line of the file, and any text survives as a quoted password.
pub fn jaas(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    if let Err((line, _)) = jaas::parse_file(&text) {
        assert!((1..=text.split(['\n', '\r']).count()).contains(&line));
    }
    assert!(jaas::LoginModule::parse(&text).is_err() || text.contains(';'));
    assert!(jaas::expand(&text, |_| Some("")).is_ok_and(|expanded| expanded.len() <= text.len()));
    let quoted = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n").replace('\r', "\\r");
    let module = jaas::LoginModule::parse(&format!("M required password=\"{quoted}\";")).expect("it is quoted");
    assert_eq!(module.options["password"], text);
}

/// Line ends do not matter, and any text survives as a written value.
pub fn properties(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    assert_eq!(java_properties::parse(&text), java_properties::parse(&text.replace("\r\n", "\n").replace('\r', "\n")));
    assert_eq!(java_properties::parse(&java_properties::property("name", &text)).0[0].value, text);
}
