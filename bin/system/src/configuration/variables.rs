//! Reads the environment variables, for the settings of brokers and clients.

/// The variables of this process, without those that are not Unicode.
pub fn of_process() -> Vec<(String, String)> {
    let text = |text: std::ffi::OsString| text.into_string().ok();
    std::env::vars_os().filter_map(|(name, value)| Some((text(name)?, text(value)?))).collect()
}
