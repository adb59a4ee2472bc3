//! [`Directive`]: a command of ksqlDB's CLI that scripts have between their statements. It takes one line and needs no semicolon.

use crate::limits::COLUMN_WIDTH_MAX;
use crate::output::Format;

/// A command that the server never sees.
#[derive(Debug, PartialEq, Eq)]
pub enum Directive {
    Output(Format),
    /// `None` fits the columns to the terminal.
    ColumnWidth(Option<usize>),
    Wrap(bool),
    /// The file that gets a copy of the output. `None` ends the copy.
    Spool(Option<String>),
    RunScript(String),
}

impl Directive {
    /// `None` if the line is no directive. An error is a hint for a wrong one.
    pub fn parse(line: &str) -> Option<Result<Directive, String>> {
        let line = line.trim().trim_end_matches(';').trim_end();
        let plain = line.to_lowercase().replace(['\'', '='], " ");
        Some(Ok(match Vec::from_iter(plain.split_whitespace())[..] {
            ["output", "json"] => Directive::Output(Format::Json),
            ["output", "tabular"] => Directive::Output(Format::Tabular),
            ["output", ..] => return Some(Err("Write OUTPUT JSON or OUTPUT TABULAR.".to_owned())),
            ["set", "cli", ref words @ ..] => return Some(setting(words)),
            ["spool", "off"] => Directive::Spool(None),
            ["spool", ..] => {
                let spool = path_after(line, 1).map(|path| Directive::Spool(Some(path)));
                return Some(spool.ok_or_else(|| "Write SPOOL 'file' without variables, or SPOOL OFF.".to_owned()));
            }
            // The parser takes the other forms, such as a path with variables.
            ["run", "script", ..] => Directive::RunScript(path_after(line, 2)?),
            _ => return None,
        }))
    }
}

fn setting(words: &[&str]) -> Result<Directive, String> {
    let directive = match words {
        ["wrap", word @ ("on" | "off")] => Some(Directive::Wrap(*word == "on")),
        ["column-width", width] => {
            let width = width.parse().ok().filter(|width| *width <= COLUMN_WIDTH_MAX);
            width.map(|width| Directive::ColumnWidth((width > 0).then_some(width)))
        }
        _ => None,
    };
    directive.ok_or_else(|| format!("Write SET CLI WRAP with ON or OFF, or SET CLI COLUMN-WIDTH with 0 to {COLUMN_WIDTH_MAX}."))
}

/// The rest of the line after so many words, if it is one word or is in quotes.
fn path_after(line: &str, words: usize) -> Option<String> {
    let rest = (0..words).try_fold(line, |rest, _| Some(rest.split_once(char::is_whitespace)?.1.trim_start()))?;
    let quoted = rest.strip_prefix('\'').and_then(|inner| inner.strip_suffix('\''));
    let path = quoted.or((!rest.contains([' ', '\t', '"', '‘', '“'])).then_some(rest))?;
    (!path.contains('\'') && !path.contains("${")).then(|| path.to_owned())
}
