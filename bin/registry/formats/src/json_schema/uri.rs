//! Resolves a relative URI against a base, and decodes fragments.
//!
//! A base may be relative or empty, because the name of a reference often is a bare file name. Source: RFC 3986, section 5.

/// Splits a URI at `#`. The fragment is empty if there is none.
pub fn split_fragment(uri: &str) -> (&str, &str) {
    uri.split_once('#').unwrap_or((uri, ""))
}

/// The URI that `relative` means in a document at `base`. Neither has a fragment.
pub fn resolve(base: &str, relative: &str) -> String {
    let (base, new) = (Parts::of(base), Parts::of(relative));
    let scheme = if new.scheme.is_empty() { base.scheme } else { new.scheme };
    let (authority, path, query) = if !new.scheme.is_empty() || !new.authority.is_empty() {
        (new.authority, new.path.to_owned(), new.query)
    } else if new.path.is_empty() {
        (base.authority, base.path.to_owned(), if new.query.is_empty() { base.query } else { new.query })
    } else if new.path.starts_with('/') {
        (base.authority, new.path.to_owned(), new.query)
    } else {
        let top = if base.authority.is_empty() { "" } else { "/" };
        let folder = base.path.rfind('/').map_or(top, |slash| &base.path[..=slash]);
        (base.authority, format!("{folder}{}", new.path), new.query)
    };
    format!("{scheme}{authority}{}{query}", without_dots(&path))
}

/// Replaces each `%xx` with its byte. A `%` without two hexadecimal digits stands for itself.
pub fn percent_decoded(text: &str) -> String {
    let (mut rest, mut bytes) = (text.as_bytes(), Vec::new());
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    while let [first, tail @ ..] = rest {
        if let [b'%', high, low, after @ ..] = rest
            && let (Some(high), Some(low)) = (digit(high), digit(low))
        {
            bytes.push((high * 16 + low) as u8);
            rest = after;
        } else {
            bytes.push(*first);
            rest = tail;
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The parts of a URI, each with its punctuation.
struct Parts<'a> {
    scheme: &'a str,
    authority: &'a str,
    path: &'a str,
    query: &'a str,
}

impl Parts<'_> {
    fn of(uri: &str) -> Parts<'_> {
        let (rest, query) = uri.split_at(uri.find('?').unwrap_or(uri.len()));
        let colon = rest.find([':', '/']).filter(|&at| rest[at..].starts_with(':'));
        let (scheme, rest) = rest.split_at(colon.map_or(0, |at| at + 1));
        let end = rest.strip_prefix("//").map_or(0, |host| 2 + host.find('/').unwrap_or(host.len()));
        let (authority, path) = rest.split_at(end);
        Parts { scheme, authority, path, query }
    }
}

/// Removes the segments `.` and `..`. A relative path keeps its leading `..`, so that `../a.json` and `a.json` stay two names.
fn without_dots(path: &str) -> String {
    let (top, rest) = path.split_at(usize::from(path.starts_with('/')));
    let mut kept = Vec::new();
    for segment in rest.split('/') {
        if segment == ".." && (!top.is_empty() || kept.last().is_some_and(|last| *last != "..")) {
            kept.pop();
        } else if segment != "." {
            kept.push(segment);
        }
    }
    if matches!(rest.rsplit('/').next(), Some("." | "..")) {
        kept.push("");
    }
    format!("{top}{}", kept.join("/"))
}
