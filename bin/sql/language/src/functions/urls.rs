//! The functions of URLs. They cut a URL as RFC 3986, appendix B, does, and normalise nothing, like Java's `URI`.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::{Call, Function, strict};
use crate::Failure;

const PART: &str = "url STRING -> STRING";
const ESCAPED_IN_FORMS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'*').remove(b' ');

pub(super) const FUNCTIONS: &[Function] = &[
    strict("URL_DECODE_PARAM", "text STRING -> STRING", "Undoes URL_ENCODE_PARAM.", |call| {
        Ok(decode(&check_escapes(call.text(0))?.replace('+', " ")).into())
    }),
    strict("URL_ENCODE_PARAM", "text STRING -> STRING", "Escapes a text as a web form does. A space gives +.", |call| {
        Ok(utf8_percent_encode(call.text(0), ESCAPED_IN_FORMS).to_string().replace(' ', "+").into())
    }),
    strict("URL_EXTRACT_FRAGMENT", PART, "The part after #, decoded.", |call| Ok(Url::of(call)?.fragment.map(decode).into())),
    strict("URL_EXTRACT_HOST", PART, "The host.", |call| Ok(Url::of(call)?.host.into())),
    strict("URL_EXTRACT_PARAMETER", "url STRING, name STRING -> STRING", "The first value of a parameter, decoded.", |call| {
        let mut parameters = Url::of(call)?.query.unwrap_or_default().split('&').map(|parameter| cut(parameter, '='));
        Ok(parameters.find(|(name, _)| decode(name) == call.text(1)).and_then(|(_, value)| value).map(decode).into())
    }),
    strict("URL_EXTRACT_PATH", PART, "The path, decoded.", |call| Ok(Url::of(call)?.path.map(decode).into())),
    strict("URL_EXTRACT_PORT", "url STRING -> INT", "The port, if the URL names one.", |call| Ok(Url::of(call)?.port.into())),
    strict("URL_EXTRACT_PROTOCOL", PART, "The scheme, such as https.", |call| Ok(Url::of(call)?.scheme.into())),
    strict("URL_EXTRACT_QUERY", PART, "The part between ? and #, decoded.", |call| Ok(Url::of(call)?.query.map(decode).into())),
];

#[derive(Default)]
struct Url<'a> {
    scheme: Option<&'a str>,
    host: Option<&'a str>,
    port: Option<i32>,
    path: Option<&'a str>,
    query: Option<&'a str>,
    fragment: Option<&'a str>,
}

impl<'a> Url<'a> {
    fn of(call: &Call<'a>) -> Result<Self, Failure> {
        let text = check_escapes(call.text(0))?;
        let (rest, fragment) = cut(text, '#');
        let (rest, query) = cut(rest, '?');
        let (scheme, rest) = rest
            .split_once(':')
            .filter(|(scheme, _)| !scheme.contains('/'))
            .map_or((None, rest), |(scheme, rest)| (Some(scheme), rest));
        let is_forbidden = |letter: char| letter.is_whitespace() || letter.is_control() || "\"<>\\^`{|}".contains(letter);
        let is_in_scheme = |letter: char| letter.is_ascii_alphanumeric() || "+-.".contains(letter) || call.is_version_1;
        let is_scheme = |scheme: &str| scheme.starts_with(char::is_alphabetic) && scheme.chars().all(is_in_scheme);
        if text.contains(is_forbidden) || !scheme.is_none_or(is_scheme) {
            return Err(Failure::is_not(text, "a URL"));
        }
        // A URL such as mailto:ann@example.com has no further parts.
        if scheme.is_some() && !rest.starts_with('/') {
            return Ok(Self { scheme, fragment, ..Self::default() });
        }
        let (authority, path) =
            rest.strip_prefix("//").map_or(("", rest), |rest| rest.split_at(rest.find('/').unwrap_or(rest.len())));
        let server = authority.rsplit('@').next().unwrap_or_default();
        let (host, port) = server.rsplit_once(':').filter(|_| !server.ends_with(']')).unwrap_or((server, ""));
        let host = Some(host).filter(|host| !host.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit()));
        Ok(Self { scheme, host, port: host.and(port.parse().ok()), path: Some(path), query, fragment })
    }
}

fn cut(text: &str, sign: char) -> (&str, Option<&str>) {
    text.split_once(sign).map_or((text, None), |(before, after)| (before, Some(after)))
}

fn check_escapes(text: &str) -> Result<&str, Failure> {
    let is_valid = text.split('%').skip(1).all(|after| after.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2);
    if is_valid { Ok(text) } else { Err(Failure::is_not(text, "escaped correctly: % needs two hex digits")) }
}

fn decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
