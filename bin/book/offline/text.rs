//! Renders a page of the book as plain text for a terminal. The search function of the book's HTML pages uses this text too, and
//! recognises headings by their leading `#`.

use pulldown_cmark::{Event, Tag, TagEnd};

/// Columns of a line, except in code.
const WIDTH: usize = 100;

/// The text so far, and the block that is open.
#[derive(Default)]
struct Text {
    done: String,
    /// The words of the open paragraph, heading or cell.
    words: String,
    /// The next number of each open list, if it has numbers.
    lists: Vec<Option<u64>>,
    /// The dash or number of an item, until its first line is written.
    bullet: String,
    rows: Vec<Vec<String>>,
    /// The address of the open link.
    target: String,
}

/// The text of a page.
pub fn of(events: &[Event<'_>]) -> String {
    let mut text = Text::default();
    events.iter().for_each(|event| text.take(event));
    text.done.trim_end().to_owned() + "\n"
}

/// The words that an event adds to its paragraph.
pub fn words<'a>(event: &'a Event<'_>) -> Option<&'a str> {
    if let Event::Text(words) | Event::Code(words) = event {
        Some(words)
    } else {
        matches!(event, Event::SoftBreak | Event::HardBreak).then_some(" ")
    }
}

impl Text {
    #[expect(clippy::wildcard_enum_match_arm, reason = "a terminal shows no other markup")]
    fn take(&mut self, event: &Event<'_>) {
        match event {
            Event::Code(code) => self.words += &format!("`{code}`"),
            Event::Start(Tag::Link { dest_url, .. }) => self.target = dest_url.to_string(),
            Event::End(TagEnd::Link) => self.end_link(),
            Event::End(TagEnd::Heading(level)) => {
                self.done += &format!("{} {}\n\n", "#".repeat(*level as usize), std::mem::take(&mut self.words));
            }
            Event::Start(Tag::List(first)) => {
                self.end_paragraph();
                self.lists.push(*first);
            }
            Event::Start(Tag::Item) => {
                let number = self.lists.last_mut().and_then(Option::as_mut);
                self.bullet =
                    number.map_or_else(|| "- ".to_owned(), |number| format!("{}. ", std::mem::replace(number, *number + 1)));
            }
            Event::End(TagEnd::Item) | Event::Start(Tag::CodeBlock(_)) => self.end_paragraph(),
            Event::End(TagEnd::List(_)) => {
                self.lists.pop();
                self.done += if self.lists.is_empty() && !self.done.ends_with("\n\n") { "\n" } else { "" };
            }
            Event::End(TagEnd::Paragraph) => {
                self.end_paragraph();
                self.done += "\n";
            }
            Event::End(TagEnd::CodeBlock) => {
                // Fences instead of an indentation, so that a copied here-document still ends.
                self.done += &format!("```\n{}```\n\n", std::mem::take(&mut self.words));
            }
            Event::Start(Tag::TableHead | Tag::TableRow) => self.rows.push(Vec::new()),
            Event::End(TagEnd::TableCell) => {
                self.rows.last_mut().expect("a cell has a row").push(std::mem::take(&mut self.words))
            }
            Event::End(TagEnd::Table) => self.end_table(),
            _ => self.words += words(event).unwrap_or_default(),
        }
    }

    /// Adds the page's name for `ottla docs`, or an address of the web.
    fn end_link(&mut self) {
        let page = self.target.split_once(".html").map(|(path, _)| path.trim_start_matches("../"));
        let shown = if self.target.contains("://") { Some(self.target.as_str()) } else { page };
        if let Some(shown) = shown.filter(|shown| !self.words.ends_with(shown)) {
            self.words += &format!(" [{shown}]");
        }
    }

    fn end_paragraph(&mut self) {
        let (words, bullet) = (std::mem::take(&mut self.words), std::mem::take(&mut self.bullet));
        let indent = "  ".repeat(self.lists.len().saturating_sub(1));
        self.wrap(&format!("{indent}{bullet}"), &words);
    }

    /// Writes words after `start`, and further lines below the first word.
    fn wrap(&mut self, start: &str, words: &str) {
        let indent = " ".repeat(start.chars().count());
        let mut line = start.to_owned();
        for (number, word) in words.split_whitespace().enumerate() {
            if number > 0 && line.chars().count() + word.chars().count() > WIDTH {
                self.done += &format!("{}\n", line.trim_end());
                line.clone_from(&indent);
            }
            line += &format!("{word} ");
        }
        if !line.trim().is_empty() {
            self.done += &format!("{}\n", line.trim_end());
        }
    }

    /// Aligns a narrow table. In a wide one, each row has its first cell on top and the others below.
    fn end_table(&mut self) {
        let rows = std::mem::take(&mut self.rows);
        let width = |column: usize| rows.iter().map(|row| row[column].chars().count() + 2).max().unwrap_or_default();
        let widths: Vec<usize> = (0..rows[0].len()).map(width).collect();
        if widths.iter().sum::<usize>() <= WIDTH {
            for row in &rows {
                let line: String = row.iter().zip(&widths).map(|(cell, &width)| format!("{cell:width$}")).collect();
                self.done += &format!("{}\n", line.trim_end());
            }
        } else {
            for row in &rows[1..] {
                self.wrap("", &row[0]);
                for (title, cell) in rows[0].iter().zip(row).skip(1).filter(|(_, cell)| !cell.is_empty()) {
                    self.wrap("    ", &if title.is_empty() { cell.clone() } else { format!("{title}: {cell}") });
                }
            }
        }
        self.done += "\n";
    }
}
