//! Writes results to standard output, as tables or as JSON. No text from the server can send an escape code to the terminal.

use crate::entity;
use crate::limits::SAMPLE_BYTES_MAX;
use crate::table::{Style, Table};
use ottla_client::sql::cell_text;
use ottla_client::{printable, printable_lines};
use ottla_sql_language::hide_secrets;
use rustyline::DefaultEditor;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{self, Write};

/// The value of `--output`.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, clap::ValueEnum)]
pub enum Format {
    /// Tables for people.
    #[default]
    Tabular,
    /// One line of JSON for each row or result.
    Json,
}

/// Whether a query's rows can wait for each other.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Pace {
    /// A pull query: its first rows decide the widths of the columns.
    Finite,
    /// Each row appears at once.
    Live,
}

/// The form of the results, and the file that gets a copy of them.
#[derive(Default)]
pub struct Output {
    pub format: Format,
    pub style: Style,
    pub spool: Option<File>,
}

/// Prints the rows of one query.
pub struct RowPrinter<'a> {
    output: &'a Output,
    pace: Pace,
    names: Vec<String>,
    /// The rows that wait until the table has its widths.
    sample: Vec<Vec<String>>,
    sample_bytes: usize,
    table: Option<Table>,
    count: u64,
}

impl Output {
    /// Prints one element of an answer of `/ksql`. Its warnings go to standard error.
    pub fn print_entity(&self, entity: &Value) -> io::Result<()> {
        for warning in entity["warnings"].as_array().into_iter().flatten().filter_map(|warning| warning["message"].as_str()) {
            eprintln!("warning: {}", printable(warning));
        }
        match self.format {
            Format::Tabular => self.print(&printable_lines(&entity::render(entity, screen_width()))),
            Format::Json => self.print_json(&entity.to_string()),
        }
    }

    /// Writes a statement into the copy, before its results.
    pub fn record(&self, statement: &str) -> io::Result<()> {
        self.spool.as_ref().map_or(Ok(()), |mut file| writeln!(file, "sql> {}", printable_lines(&hide_secrets(statement))))
    }

    fn print(&self, lines: &str) -> io::Result<()> {
        print(lines)?;
        self.spool.as_ref().map_or(Ok(()), |mut file| file.write_all(lines.as_bytes()))
    }

    /// JSON allows the control characters from U+007F on in a string, and some terminals obey them.
    fn print_json(&self, json: &str) -> io::Result<()> {
        let mut line = String::with_capacity(json.len() + 1);
        for letter in json.chars() {
            if letter.is_control() { line += &format!("\\u{:04x}", u32::from(letter)) } else { line.push(letter) }
        }
        self.print(&(line + "\n"))
    }
}

impl<'a> RowPrinter<'a> {
    /// A printer that has printed nothing.
    pub fn new(output: &'a Output, pace: Pace) -> RowPrinter<'a> {
        RowPrinter { output, pace, names: Vec::new(), sample: Vec::new(), sample_bytes: 0, table: None, count: 0 }
    }

    /// The number of rows and records so far.
    pub fn count(&self) -> u64 {
        self.count
    }

    /// Takes the names of the columns.
    pub fn header(&mut self, names: Vec<String>) -> io::Result<()> {
        self.names = names;
        if (self.output.format, self.pace) == (Format::Tabular, Pace::Live) {
            self.output
                .print(&self.table.insert(Table::live(&self.names, screen_width()).styled(self.output.style)).start(&[]))?;
        }
        Ok(())
    }

    /// Takes the JSON texts of a row.
    pub fn row(&mut self, cells: &[String]) -> io::Result<()> {
        self.add(cells, "null", "")
    }

    /// Takes a row that its table has deleted.
    pub fn tombstone(&mut self, cells: &[String]) -> io::Result<()> {
        self.add(cells, "<TOMBSTONE>", r#","@tombstone":true"#)
    }

    /// Takes a line of `PRINT`.
    pub fn text(&mut self, line: &str) -> io::Result<()> {
        // The other lines name the formats.
        self.count += u64::from(line.starts_with("rowtime:"));
        match self.output.format {
            Format::Tabular => self.output.print(&(printable(line) + "\n")),
            Format::Json => self.output.print_json(&json!(line).to_string()),
        }
    }

    /// Prints the rows that wait, and the end of the table.
    pub fn finish(mut self) -> io::Result<()> {
        if self.table.is_none() && self.output.format == Format::Tabular && !self.names.is_empty() {
            self.print_sample()?;
        }
        let plural = if self.count == 1 { "" } else { "s" };
        self.table.map_or(Ok(()), |table| self.output.print(&format!("{}{} row{plural}\n", table.rule(), self.count)))
    }

    fn add(&mut self, cells: &[String], null_text: &str, further_members: &str) -> io::Result<()> {
        self.count += 1;
        if self.output.format == Format::Json {
            let members: Vec<String> =
                self.names.iter().zip(cells).map(|(name, cell)| format!("{}:{cell}", json!(name))).collect();
            return self.output.print_json(&format!("{{{}{further_members}}}", members.join(",")));
        }
        let texts: Vec<String> =
            cells.iter().map(|cell| if cell == "null" { null_text.to_owned() } else { cell_text(cell) }).collect();
        if let Some(table) = &self.table {
            return self.output.print(&table.row(&texts));
        }
        self.sample_bytes += 1 + cells.iter().map(String::len).sum::<usize>();
        self.sample.push(texts);
        if self.sample_bytes > SAMPLE_BYTES_MAX { self.print_sample() } else { Ok(()) }
    }

    fn print_sample(&mut self) -> io::Result<()> {
        let rows = std::mem::take(&mut self.sample);
        self.output
            .print(&self.table.insert(Table::fitted(&self.names, &rows, screen_width()).styled(self.output.style)).start(&rows))
    }
}

/// Writes whole lines. Unlike `print!`, it does not panic at a closed pipe.
pub fn print(lines: &str) -> io::Result<()> {
    io::stdout().write_all(lines.as_bytes())
}

/// The width of the terminal, if standard output is one.
fn screen_width() -> Option<usize> {
    DefaultEditor::new().ok()?.dimensions().map(|(columns, _)| columns.into())
}
