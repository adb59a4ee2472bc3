//! Reads the endpoint and the keys of a bucket from settings, or else from AWS's variables. This module does no I/O.

use crate::Place;
use crate::key_file::{DEFAULT_PROFILE, KeyFile};
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

/// The settings of a bucket, without the caller's prefix.
pub const KEYS: [&str; 13] = [
    ENDPOINT,
    REGION,
    KEY_SETTINGS[0],
    KEY_SETTINGS[1],
    KEY_SETTINGS[2],
    KEY_FILE,
    PROFILE,
    INSTANCE_ROLE,
    CHECKSUM,
    ENCRYPTION,
    KMS_KEY,
    ADDRESS_STYLE,
    BULK_DELETE,
];

const ENDPOINT: &str = "s3.endpoint";
const REGION: &str = "s3.region";
const KEY_FILE: &str = "s3.credentials.file";
const PROFILE: &str = "s3.profile";
const INSTANCE_ROLE: &str = "s3.instance.role";
const CHECKSUM: &str = "s3.checksum";
const ENCRYPTION: &str = "s3.encryption";
const KMS_KEY: &str = "s3.kms.key.id";
const ADDRESS_STYLE: &str = "s3.address.style";
const BULK_DELETE: &str = "s3.bulk.delete";
pub(crate) const KEY_SETTINGS: [&str; 3] = ["s3.access.key.id", "s3.secret.access.key", "s3.session.token"];
pub(crate) const KEY_VARIABLES: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];
/// EKS and ECS give a role to a container with these variables.
const ROLE_VARIABLES: [&str; 6] = [
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_ROLE_ARN",
    "AWS_ROLE_SESSION_NAME",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
];

type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// A place, and all that is needed to reach it. `Debug` shows only the place.
#[derive(Clone, PartialEq, Eq)]
pub struct StoreSettings {
    pub(crate) place: Place,
    pub(crate) endpoint: Option<String>,
    pub(crate) region: Option<String>,
    /// The keys or the role, by the names of AWS's variables.
    pub(crate) credentials: Vec<(&'static str, String)>,
    /// The file that has the keys instead.
    pub(crate) key_file: Option<KeyFile>,
    /// The file that had the settings.
    pub(crate) origin: Option<PathBuf>,
    pub(crate) dialect: Dialect,
    pub(crate) patience: Option<Duration>,
}

/// The form of the requests that a bucket demands.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Dialect {
    /// The algorithm and the kind of encryption, in the words of the library.
    pub(crate) checksum: Option<&'static str>,
    pub(crate) encryption: Option<&'static str>,
    pub(crate) kms_key: Option<String>,
    pub(crate) is_virtual_hosted: bool,
    pub(crate) deletes_singly: bool,
}

impl Dialect {
    fn read(prefix: &str, setting: Lookup<'_>) -> Result<Dialect, String> {
        // The first word is the default.
        let choice = |key: &str, words: &[&'static str]| {
            let given = setting(key);
            let found = words.iter().find(|word| given.as_ref().is_none_or(|given| given.eq_ignore_ascii_case(word)));
            found.copied().ok_or_else(|| format!("{prefix}{key} must be one of {}", words.join(", ")))
        };
        let unless_none = |word: &'static str| Some(word).filter(|word| *word != "none");
        let encryption = unless_none(choice(ENCRYPTION, &["none", "AES256", "aws:kms", "aws:kms:dsse"])?);
        let kms_key = setting(KMS_KEY);
        if kms_key.as_ref().is_some_and(|key| !consists_of(key, "-_:/") || !encryption.is_some_and(|it| it.contains("kms"))) {
            return Err(format!(
                "{prefix}{KMS_KEY} must be the id, alias or ARN of a key, and needs {prefix}{ENCRYPTION}=aws:kms"
            ));
        }
        Ok(Dialect {
            checksum: unless_none(choice(CHECKSUM, &["sha256", "crc64nvme", "none"])?),
            encryption,
            kms_key,
            is_virtual_hosted: choice(ADDRESS_STYLE, &["path", "virtual"])? == "virtual",
            deletes_singly: choice(BULK_DELETE, &["true", "false"])? == "false",
        })
    }
}

impl StoreSettings {
    /// Asks `setting` for each of [`KEYS`], with `prefix` before it, and `variable` for the environment. A folder needs neither.
    ///
    /// # Errors
    /// A sentence that names the setting to change, and never its value.
    pub fn read(place: Place, prefix: &str, setting: Lookup<'_>, variable: Lookup<'_>) -> Result<StoreSettings, String> {
        if matches!(place, Place::Folder(_)) {
            let (credentials, key_file, origin, dialect) = Default::default();
            return Ok(StoreSettings {
                place,
                endpoint: None,
                region: None,
                credentials,
                key_file,
                origin,
                dialect,
                patience: None,
            });
        }
        let given = |value: Option<String>| Some(value?.trim().to_string()).filter(|value| !value.is_empty());
        let setting = |key: &str| given(setting(&format!("{prefix}{key}")));
        let variable = |name: &str| given(variable(name));
        let endpoint = setting(ENDPOINT).or_else(|| variable("AWS_ENDPOINT_URL_S3")).or_else(|| variable("AWS_ENDPOINT_URL"));
        if endpoint.as_deref().is_some_and(|endpoint| !is_endpoint(endpoint)) {
            return Err(format!(
                "{prefix}{ENDPOINT} or AWS_ENDPOINT_URL must be like https://host:9000, without a user or password"
            ));
        }
        let region = setting(REGION).or_else(|| variable("AWS_REGION")).or_else(|| variable("AWS_DEFAULT_REGION"));
        if region.as_deref().is_some_and(|region| !consists_of(region, "-_")) {
            return Err(format!("{prefix}{REGION} or AWS_REGION must be a name like eu-west-1"));
        }
        let key_file = key_file(prefix, &setting, &variable)?;
        let credentials = if key_file.is_some() { Vec::new() } else { credentials(prefix, &setting, &variable)? };
        let dialect = Dialect::read(prefix, &setting)?;
        let endpoint = match (&place, endpoint) {
            (Place::Bucket { bucket, .. }, Some(endpoint)) if dialect.is_virtual_hosted => {
                let hosted = Some(endpoint.replacen("://", &format!("://{bucket}."), 1)).filter(|hosted| is_endpoint(hosted));
                Some(hosted.ok_or_else(|| format!("{prefix}{ADDRESS_STYLE}=virtual needs an endpoint with a host name"))?)
            }
            (_, endpoint) => endpoint,
        };
        Ok(StoreSettings { place, endpoint, region, credentials, key_file, origin: None, dialect, patience: None })
    }

    /// Repeats a request for at least this time while the bucket is away or asks to slow down. Without it, the store gives up after
    /// a few attempts, which suits a caller that tries again itself.
    #[must_use]
    pub fn with_patience(self, patience: Duration) -> StoreSettings {
        StoreSettings { patience: Some(patience), ..self }
    }

    /// Names the file that had the settings, without a prefix. If the keys are from there, the store follows their changes.
    #[doc(hidden)]
    #[must_use]
    pub fn with_origin(self, origin: Option<PathBuf>) -> StoreSettings {
        StoreSettings { origin, ..self }
    }

    /// The place.
    #[must_use]
    pub fn place(&self) -> &Place {
        &self.place
    }

    /// Makes one line of an error of the library, without credentials. S3 repeats keys, tokens and signatures in the XML of a
    /// refusal, also those of a role, so only the code of that XML stays.
    pub(crate) fn redact(&self, error: &str) -> String {
        let mut secrets: Vec<&str> = self.credentials.iter().map(|(_, value)| value.as_str()).collect();
        // One secret may be a part of another.
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        let error = secrets.into_iter().fold(error.to_string(), |line, secret| line.replace(secret, "[hidden]"));
        // A patient client has no such limit.
        let error = error.replace(&format!("max_retries: {}, ", usize::MAX), "");
        let mut line = error.split(['<', '{']).next().unwrap_or_default().to_string();
        if let Some((code, _)) = error.split_once("<Code>").and_then(|(_, rest)| rest.split_once('<')) {
            line.push_str(code);
        }
        // The query of a request for a role has a token.
        let words: Vec<&str> = line.split_whitespace().filter_map(|word| word.split('?').next()).collect();
        words.join(" ").chars().filter(|letter| !letter.is_control()).take(600).collect()
    }
}

impl fmt::Debug for StoreSettings {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("StoreSettings").field("place", &self.place).finish_non_exhaustive()
    }
}

/// Settings come before variables, and among the variables the keys come first, as in AWS's tools.
fn key_file(prefix: &str, setting: Lookup<'_>, variable: Lookup<'_>) -> Result<Option<KeyFile>, String> {
    let has_role = setting(INSTANCE_ROLE).is_some_and(|value| !value.eq_ignore_ascii_case("false"));
    let has_other = has_role || KEY_SETTINGS.iter().any(|key| setting(key).is_some());
    let is_set = setting(KEY_FILE).or_else(|| setting(PROFILE)).is_some();
    if is_set && has_other {
        return Err(format!("{prefix}{KEY_FILE} and {prefix}{PROFILE} exclude {prefix}{INSTANCE_ROLE} and keys in settings"));
    }
    let path = setting(KEY_FILE).or_else(|| variable("AWS_SHARED_CREDENTIALS_FILE"));
    let profile = setting(PROFILE).or_else(|| variable("AWS_PROFILE"));
    let has_keys = has_other || KEY_VARIABLES[..2].iter().any(|name| variable(name).is_some());
    if !is_set && (has_keys || (path.is_none() && profile.is_none())) {
        return Ok(None);
    }
    let path = path.or_else(|| Some(format!("{}/.aws/credentials", variable("HOME")?)));
    let path = path.ok_or_else(|| format!("a profile needs {prefix}{KEY_FILE}, because HOME is not set"))?.into();
    Ok(Some(KeyFile { path, profile: profile.unwrap_or_else(|| DEFAULT_PROFILE.to_owned()) }))
}

fn credentials(prefix: &str, setting: Lookup<'_>, variable: Lookup<'_>) -> Result<Vec<(&'static str, String)>, String> {
    let has_role = setting(INSTANCE_ROLE).map_or(Ok(false), |value| value.to_ascii_lowercase().parse());
    if has_role.map_err(|_| format!("{prefix}{INSTANCE_ROLE} must be true or false"))? {
        return Ok(ROLE_VARIABLES.into_iter().filter_map(|name| Some((name, variable(name)?))).collect());
    }
    // The three values belong together, so they come from one source.
    let (names, keys) = match KEY_SETTINGS.map(setting) {
        [None, None, None] => (KEY_VARIABLES.map(str::to_string), KEY_VARIABLES.map(variable)),
        keys => (KEY_SETTINGS.map(|key| format!("{prefix}{key}")), keys),
    };
    let is_odd = |key: &String| key.contains(|letter: char| !letter.is_ascii() || letter.is_control());
    if let Some(odd) = keys.iter().position(|key| key.as_ref().is_some_and(is_odd)) {
        return Err(format!("{} has a character that is not printable ASCII", names[odd]));
    }
    let is_quoted = |key: &String| ['"', '\''].into_iter().any(|quote| key.starts_with(quote) && key.ends_with(quote));
    if let Some(quoted) = keys.iter().position(|key| key.as_ref().is_some_and(is_quoted)) {
        return Err(format!("{} has quotes around its value: remove them", names[quoted]));
    }
    match keys {
        [Some(_), Some(_), _] => Ok(KEY_VARIABLES.into_iter().zip(keys).filter_map(|(name, key)| Some((name, key?))).collect()),
        [Some(_), None, _] => Err(format!("{} is set, so set {} too", names[0], names[1])),
        [None, Some(_), _] => Err(format!("{} is set, so set {} too", names[1], names[0])),
        [None, None, _] => Err(format!(
            "the bucket needs keys: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or {prefix}{} and {prefix}{}, or \
             {prefix}{KEY_FILE}. To use the role of this machine, set {prefix}{INSTANCE_ROLE}=true",
            KEY_SETTINGS[0], KEY_SETTINGS[1]
        )),
    }
}

fn is_endpoint(text: &str) -> bool {
    let rest = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    rest.is_some_and(|rest| !rest.starts_with('/') && consists_of(rest, ".-_:/[]")) && reqwest::Url::parse(text).is_ok()
}

fn consists_of(text: &str, signs: &str) -> bool {
    text.chars().all(|letter| letter.is_ascii_alphanumeric() || signs.contains(letter))
}
