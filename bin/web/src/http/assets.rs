//! [`Assets`]: serves the static files of a web page, such as the console. The files are embedded in the binary, or come from a
//! folder.
//!
//! The server compresses an embedded file at the first request for it, so that the broker's start takes no longer. A browser
//! revalidates each file but the icon every time, and gets the status 304 while its ETag matches.

use super::Body;
use crate::url;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use hyper::header::{ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, ETAG, HeaderValue, IF_NONE_MATCH, VARY};
use hyper::{HeaderMap, Response, StatusCode};
use ring::digest::{SHA256, digest};
use std::io::Write;
use std::path::PathBuf;
use std::sync::OnceLock;

const MEDIA_TYPES: [(&str, &str); 9] = [
    (".html", "text/html; charset=utf-8"),
    (".css", "text/css; charset=utf-8"),
    (".js", "text/javascript; charset=utf-8"),
    (".mjs", "text/javascript; charset=utf-8"),
    (".json", "application/json"),
    (".svg", "image/svg+xml"),
    (".png", "image/png"),
    (".ico", "image/x-icon"),
    (".woff2", "font/woff2"),
];

/// The files of a page.
pub struct Assets(Source);

enum Source {
    Embedded(Vec<(&'static str, &'static [u8], OnceLock<File>)>),
    Folder(PathBuf),
}

#[derive(Clone)]
struct File {
    plain: Bytes,
    gzip: Option<Bytes>,
    tag: String,
}

impl Assets {
    /// The files of a table that `bin/build.rs` embeds.
    pub fn embedded(files: &'static [(&'static str, &'static [u8])]) -> Assets {
        Assets(Source::Embedded(files.iter().map(|(path, bytes)| (*path, *bytes, OnceLock::new())).collect()))
    }

    /// The files of a folder, read for each request.
    pub fn folder(folder: PathBuf) -> Assets {
        Assets(Source::Folder(folder))
    }

    /// Answers a request for this path of a URL. May block.
    pub fn answer(&self, path: &str, headers: &HeaderMap) -> Response<Body> {
        let path = url::decode(path.trim_start_matches('/'));
        let path = if path.is_empty() || path.ends_with('/') { path + "index.html" } else { path };
        let Some(file) = self.file(&path) else { return Body::text(StatusCode::NOT_FOUND, "Not found.\n") };
        let has =
            |name, word: &str| headers.get(name).and_then(|value| value.to_str().ok()).is_some_and(|all| all.contains(word));
        let media_type =
            MEDIA_TYPES.iter().find(|(end, _)| path.ends_with(end)).map_or("text/plain; charset=utf-8", |known| known.1);
        let mut response = if has(IF_NONE_MATCH, &file.tag) {
            Body::whole(StatusCode::NOT_MODIFIED, media_type, Bytes::new())
        } else if let Some(gzip) = file.gzip.filter(|_| has(ACCEPT_ENCODING, "gzip")) {
            let mut response = Body::whole(StatusCode::OK, media_type, gzip);
            response.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
            response
        } else {
            Body::whole(StatusCode::OK, media_type, file.plain)
        };
        // The tag is weak, because both encodings share it.
        response.headers_mut().insert(ETAG, HeaderValue::from_str(&format!("W/{}", file.tag)).expect("hex digits in quotes"));
        // Chromium asks for the page's icon again at each change of the address, unless it may keep the icon.
        let caching = if path == "icon.svg" { "max-age=3600" } else { "no-cache" };
        response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static(caching));
        response.headers_mut().insert(VARY, HeaderValue::from_static("Accept-Encoding"));
        response
    }

    fn file(&self, path: &str) -> Option<File> {
        match &self.0 {
            Source::Embedded(files) => {
                let (_, bytes, file) = files.iter().find(|(known, ..)| *known == path)?;
                Some(file.get_or_init(|| File::new(Bytes::from_static(bytes))).clone())
            }
            // Such a path could leave the folder.
            Source::Folder(_) if path.split('/').any(|name| name.is_empty() || name.starts_with('.')) => None,
            Source::Folder(folder) => std::fs::read(folder.join(path)).ok().map(|bytes| File::new(bytes.into())),
        }
    }
}

impl File {
    fn new(plain: Bytes) -> File {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
        let gzip = encoder.write_all(&plain).and_then(|()| encoder.finish()).ok().filter(|gzip| gzip.len() < plain.len());
        let hash = digest(&SHA256, &plain).as_ref().iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte));
        File { plain, gzip: gzip.map(Bytes::from), tag: format!("\"{hash:016x}\"") }
    }
}
