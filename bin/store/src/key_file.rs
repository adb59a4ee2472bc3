//! [`KeyFile`]: keys that another program renews in a file. The client reads the file before each request.
//!
//! ```text
//! [default]
//! aws_access_key_id = ...
//! aws_secret_access_key = ...
//! aws_session_token = ...
//! ```
//!
//! That is AWS's format. Lines before the first profile belong to `default`, and may have the names of our settings instead.

use crate::settings::{KEY_SETTINGS, KEY_VARIABLES};
use futures_util::future::{BoxFuture, ready};
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use std::io::Read;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

/// The client reads so many bytes of the file, and refuses a larger one.
const FILE_BYTES: u64 = 1 << 20;
pub(crate) const DEFAULT_PROFILE: &str = "default";

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct KeyFile {
    pub path: PathBuf,
    pub profile: String,
}

impl KeyFile {
    /// An error has no part of the file's content.
    pub(crate) fn read(&self) -> Result<AwsCredential, String> {
        let text = self.text().map_err(|why| format!("the key file {} can't be read: {why}", self.path.display()))?;
        let (mut profile, mut keys) = (DEFAULT_PROFILE, [None; 3]);
        for line in text.trim_start_matches('\u{feff}').lines().map(str::trim) {
            if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                profile = name.trim().strip_prefix("profile ").unwrap_or(name).trim();
            } else if let Some((name, value)) = line.split_once('=').filter(|_| profile == self.profile) {
                let is_named =
                    |at: &usize| name.trim().eq_ignore_ascii_case(KEY_VARIABLES[*at]) || name.trim() == KEY_SETTINGS[*at];
                if let Some(at) = (0..keys.len()).find(is_named) {
                    keys[at] = Some(value.trim()).filter(|value| !value.is_empty());
                }
            }
        }
        let fault = |what: &str| Err(format!("profile {} of the key file {} {what}", self.profile, self.path.display()));
        if keys.iter().flatten().any(|key| key.starts_with(['"', '\'']) || !key.bytes().all(|byte| byte.is_ascii_graphic())) {
            return fault("has a value with quotes, spaces or characters that are not ASCII");
        }
        match keys.map(|key| key.map(str::to_owned)) {
            [Some(key_id), Some(secret_key), token] => Ok(AwsCredential { key_id, secret_key, token }),
            _ => fault("needs aws_access_key_id and aws_secret_access_key"),
        }
    }

    fn text(&self) -> std::io::Result<String> {
        // A pipe would block, or be empty the second time.
        if !std::fs::metadata(&self.path).map(|found| found.is_file() && found.len() <= FILE_BYTES)? {
            return Err(std::io::Error::other("it must be a regular file of at most 1 MiB"));
        }
        let mut text = String::new();
        std::fs::File::open(&self.path)?.take(FILE_BYTES).read_to_string(&mut text).map(|_| text)
    }
}

/// The present keys of a file. While it is missing or incomplete, as during its renewal, the last ones stay.
pub(crate) struct Renewed {
    file: KeyFile,
    last: Mutex<Arc<AwsCredential>>,
}

impl Renewed {
    pub(crate) fn new(file: KeyFile, first: AwsCredential) -> Renewed {
        Renewed { file, last: Mutex::new(Arc::new(first)) }
    }
}

impl std::fmt::Debug for Renewed {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.file.fmt(out)
    }
}

impl CredentialProvider for Renewed {
    type Credential = AwsCredential;

    fn get_credential<'own, 'call>(&'own self) -> BoxFuture<'call, object_store::Result<Arc<AwsCredential>>>
    where
        'own: 'call,
        Self: 'call,
    {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Ok(keys) = self.file.read() {
            *last = Arc::new(keys);
        }
        Box::pin(ready(Ok(Arc::clone(&last))))
    }
}
