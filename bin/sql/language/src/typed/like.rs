//! `LIKE`. The matcher returns only to the last `%`, so it needs no compiled pattern and no recursion.

use super::context::check_steps;
use crate::{Context, Failure};

pub(super) fn matches(text: &str, pattern: &str, escape: Option<char>, context: &mut Context) -> Result<bool, Failure> {
    let is_plain = |part: &&str| escape.is_none() && !part.contains(['%', '_']);
    if let Some(part) = pattern.strip_prefix('%').and_then(|rest| rest.strip_suffix('%')).filter(is_plain) {
        return Ok(text.contains(part));
    }
    let (mut text, mut pattern, mut retry, mut steps) = (text.chars(), pattern.chars(), None, 0);
    loop {
        steps += 1;
        check_steps(steps)?;
        context.spend(|| 1)?;
        let is_match = match pattern.next() {
            None if text.as_str().is_empty() => return Ok(true),
            None => false,
            letter if letter == escape => text.next() == pattern.next().or(escape),
            Some('%') if pattern.as_str().is_empty() => return Ok(true),
            Some('%') => {
                retry = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            letter => text.next() == letter,
        };
        if !is_match {
            let Some((rest, after_wildcard)) = &mut retry else { return Ok(false) };
            if rest.next().is_none() {
                return Ok(false);
            }
            (text, pattern) = (rest.clone(), after_wildcard.clone());
        }
    }
}
