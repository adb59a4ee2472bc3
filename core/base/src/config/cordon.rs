//! Validates `cordoned.log.dirs`, which names the data folders of a broker that get no new replicas.
//!
//! Source: KIP-1066; answers of a real Kafka 4.3.1.

/// The name of the setting.
#[doc(hidden)]
pub const SETTING: &str = "cordoned.log.dirs";

/// The entries of a list of folders.
#[doc(hidden)]
pub fn paths(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|path| !path.is_empty())
}

/// Checks that a value is `*`, or names only folders of `log_dirs`. The error is Kafka's message.
#[doc(hidden)]
pub fn check(value: &str, log_dirs: &str) -> Result<(), String> {
    if paths(value).any(|path| path == "*") {
        let is_alone = paths(value).all(|path| path == "*");
        return if is_alone { Ok(()) } else { Err(format!("When {SETTING} is set to *, it must not contain other values")) };
    }
    let missing: Vec<&str> = paths(value).filter(|path| !paths(log_dirs).any(|own| own == *path)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    Err(format!("All entries in {SETTING} must be present in log.dirs or log.dir. Missing entries : {}", missing.join(", ")))
}
