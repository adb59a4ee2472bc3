//! The place of a store, as users write it: a folder, or `s3://bucket/prefix`.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

/// Where objects lie.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Place {
    /// A folder of this machine.
    Folder(PathBuf),
    /// A bucket of S3, or of a server with its protocol.
    Bucket {
        /// The bucket's name.
        bucket: String,
        /// All names begin with this folder. It may be empty, and has no slash at its ends.
        prefix: String,
    },
}

impl Place {
    /// Reads a place.
    ///
    /// # Errors
    /// A sentence that says what to write. It does not repeat the text, because a URL may have a password.
    pub fn parse(text: &str) -> Result<Place, String> {
        const FORMS: &str = "write a folder or s3://bucket/prefix";
        let text = text.trim();
        if text.is_empty() {
            return Err(format!("the place is empty: {FORMS}"));
        }
        if text.contains(char::is_control) || text.starts_with(['"', '\'', '“', '„', '‘']) {
            return Err(format!("the place has quotes or control characters: {FORMS}"));
        }
        match text.split_once(':').map(|(scheme, rest)| (scheme.to_ascii_lowercase(), rest.strip_prefix("//"))) {
            Some((scheme, Some(rest))) if scheme == "s3" => Place::bucket(rest),
            Some((scheme, Some(path))) if scheme == "file" && path.starts_with('/') => Ok(Place::Folder(path.into())),
            Some((scheme, rest)) if scheme == "s3" || rest.is_some() || !scheme.contains('/') && text.contains('@') => {
                Err(format!("the place is an unknown kind of URL: {FORMS}, and name your own S3 server in AWS_ENDPOINT_URL"))
            }
            Some(_) | None => Ok(Place::Folder(text.into())),
        }
    }

    fn bucket(text: &str) -> Result<Place, String> {
        let (bucket, prefix) = text.split_once('/').unwrap_or((text, ""));
        let prefix = prefix.trim_end_matches('/');
        let is_plain = |part: &str| {
            !["", ".", ".."].contains(&part)
                && part.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-=".contains(letter))
        };
        if !is_plain(bucket) || !(prefix.is_empty() || prefix.split('/').all(is_plain)) {
            return Err("each part of s3://bucket/prefix must be a name of letters, digits, '.', '_', '-' and '='".to_string());
        }
        Ok(Place::Bucket { bucket: bucket.to_string(), prefix: prefix.to_string() })
    }
}

impl FromStr for Place {
    type Err = String;

    fn from_str(text: &str) -> Result<Place, String> {
        Place::parse(text)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Folder(path) => write!(out, "{}", path.display()),
            Place::Bucket { bucket, prefix } if prefix.is_empty() => write!(out, "s3://{bucket}"),
            Place::Bucket { bucket, prefix } => write!(out, "s3://{bucket}/{prefix}"),
        }
    }
}
