//! [`quote`]: writes a path as one word of a shell command that the user can paste.

use std::path::Path;

/// The path, in quotes if it needs them.
pub fn quote(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "/._-+".contains(c));
    if is_plain { text } else { format!("'{}'", text.replace('\'', "'\\''")) }
}
