//! Reads the `key=value` words of one line of a plan (the text file that describes a test run). Does not know the kinds of lines.

use crate::statement::Argument;

/// A line has at most so many values.
const ARGUMENTS_MAX: usize = 100;

/// The words of a line that no value has taken yet.
pub(crate) struct Arguments<'a> {
    pairs: Vec<(&'a str, &'a str)>,
    first_id: usize,
}

impl<'a> Arguments<'a> {
    /// Splits the words. A word without `=` is a key with the value `yes`. `first_id` is the id of the first broker.
    pub(crate) fn new(words: &[&'a str], first_id: usize) -> Result<Arguments<'a>, String> {
        if words.len() > ARGUMENTS_MAX {
            return Err(format!("A line has at most {ARGUMENTS_MAX} values."));
        }
        let mut pairs: Vec<(&str, &str)> = Vec::new();
        for word in words {
            let (key, value) = word.split_once('=').unwrap_or((word, "yes"));
            if pairs.iter().any(|(other, _)| *other == key) {
                return Err(format!("The line has `{key}` twice."));
            }
            pairs.push((key, value));
        }
        Ok(Arguments { pairs, first_id })
    }

    /// Takes the value of a key.
    pub(crate) fn take(&mut self, key: &str) -> Option<&'a str> {
        let place = self.pairs.iter().position(|(other, _)| *other == key)?;
        Some(self.pairs.remove(place).1)
    }

    /// Takes all keys with a dot. They are settings of Kafka.
    pub(crate) fn take_dotted(&mut self) -> Vec<(String, String)> {
        let dotted = self.pairs.extract_if(.., |(key, _)| key.contains('.'));
        dotted.map(|(key, value)| (key.to_string(), value.to_string())).collect()
    }

    /// Gives each value of the line `name` its word or its default. No word may be left over.
    pub(crate) fn fill(mut self, name: &str, wanted: Vec<Argument<'_>>) -> Result<(), String> {
        if let Some((key, _)) = self.pairs.iter().find(|(key, _)| wanted.iter().all(|it| it.key != *key)) {
            let keys: Vec<&str> = wanted.iter().map(|it| it.key).collect();
            let keys = if keys.is_empty() { "no values".into() } else { keys.join(", ") };
            return Err(format!("`{name}` has no `{key}`. It takes {keys}."));
        }
        for Argument { key, default, mut field } in wanted {
            let text = self.take(key).or(default).ok_or_else(|| format!("`{name}` needs `{key}={}`.", field.placeholder()))?;
            field.read(text, self.first_id).map_err(|why| format!("{key}: {why}"))?;
        }
        Ok(())
    }
}
