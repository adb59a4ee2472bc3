//! [`Table`]: lays rows out in columns that fit the terminal. It escapes control characters in every cell.
//!
//! On a terminal, a long cell continues in the next line. In a pipe each row stays one line, so that `grep` finds it.

use ottla_client::printable;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// The table narrows no column below this. If the columns still don't fit, each cell gets a line of its own.
const WIDTH_MIN: usize = 6;
/// One long value pads the other rows to at most this width.
const WIDTH_MAX: usize = 200;
/// The width of a column whose values are not known yet. A timestamp fits.
const LIVE_WIDTH: usize = 23;

/// The user's choices of `SET CLI`.
#[derive(Clone, Copy, Default)]
pub struct Style {
    /// The width of each column.
    pub width: Option<usize>,
    /// Whether a long cell continues in the next line.
    pub wraps: Option<bool>,
}

/// The layout of one table.
pub struct Table {
    names: Vec<String>,
    /// Empty if the terminal is too narrow for columns.
    widths: Vec<usize>,
    wraps: bool,
}

impl Table {
    /// A table whose columns are as wide as these rows need. `screen` is the terminal's width.
    pub fn fitted(names: &[String], rows: &[Vec<String>], screen: Option<usize>) -> Table {
        let width = |cell: &String| printable(cell).width().clamp(1, WIDTH_MAX);
        let widest = |(column, name)| rows.iter().filter_map(|row| row.get(column)).map(width).fold(width(name), usize::max);
        let mut widths: Vec<usize> = names.iter().enumerate().map(widest).collect();
        if let Some(screen) = screen {
            let fits = |cap: &usize| widths.iter().map(|width| width.min(cap) + 3).sum::<usize>() < screen;
            let cap = (WIDTH_MIN..=WIDTH_MAX).rev().find(fits);
            widths = cap.map(|cap| widths.iter().map(|width| cap.min(*width)).collect()).unwrap_or_default();
        }
        Table { names: names.to_vec(), widths, wraps: screen.is_some() }
    }

    /// A table for rows that have yet to come.
    pub fn live(names: &[String], screen: Option<usize>) -> Table {
        let share = screen.unwrap_or_default() / names.len().max(1);
        Table::fitted(names, &[vec![" ".repeat(share.clamp(LIVE_WIDTH, 2 * LIVE_WIDTH)); names.len()]], screen)
    }

    /// Applies the user's choices. A fixed width also wraps in a pipe.
    pub fn styled(self, style: Style) -> Table {
        let widths = style.width.map_or(self.widths, |width| vec![width; self.names.len()]);
        Table { names: self.names, widths, wraps: style.wraps.unwrap_or(self.wraps || style.width.is_some()) }
    }

    /// The names between two rules, and these rows.
    pub fn start(&self, rows: &[Vec<String>]) -> String {
        let head = if self.widths.is_empty() { String::new() } else { self.rule() + &self.row(&self.names) + &self.rule() };
        rows.iter().fold(head, |text, row| text + &self.row(row))
    }

    /// A horizontal line.
    pub fn rule(&self) -> String {
        let dashes: Vec<String> = self.widths.iter().map(|width| "-".repeat(*width)).collect();
        format!("+-{}-+\n", dashes.join("-+-"))
    }

    /// The lines of one row.
    pub fn row(&self, cells: &[String]) -> String {
        if self.widths.is_empty() {
            let lines = self.names.iter().zip(cells).map(|(name, cell)| printable(&format!("{name}: {cell}")));
            return lines.fold(self.rule(), |text, line| text + &line + "\n");
        }
        let lines = |(cell, width): (&String, &usize)| wrap(&printable(cell), if self.wraps { *width } else { usize::MAX });
        let columns: Vec<Vec<String>> = cells.iter().zip(&self.widths).map(lines).collect();
        let mut text = String::new();
        for line in 0..columns.iter().map(Vec::len).max().unwrap_or_default() {
            for (column, width) in columns.iter().zip(&self.widths) {
                let part = column.get(line).map_or("", String::as_str);
                text.extend(["| ", part, &" ".repeat(width.saturating_sub(part.width()) + 1)]);
            }
            text += "|\n";
        }
        text
    }
}

/// Breaks a text after a space or a comma, or else inside a word.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let (mut lines, mut line, mut used) = (Vec::new(), String::new(), 0);
    for word in text.split_inclusive([' ', ',']) {
        let mut needed = word.width();
        for letter in word.chars() {
            let letter_width = letter.width().unwrap_or_default();
            if used > 0 && used + needed.max(letter_width) > width {
                lines.push(std::mem::take(&mut line));
                used = 0;
            }
            line.push(letter);
            used += letter_width;
            needed = 0;
        }
    }
    lines.push(line);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(cell: &str, screen: Option<usize>) -> String {
        let rows = [vec!["7".to_owned(), cell.to_owned()]];
        Table::fitted(&["ID".to_owned(), "NOTE".to_owned()], &rows, screen).start(&rows)
    }

    #[test]
    fn all_lines_fit_the_terminal_and_lose_no_letter() {
        let cell = "東京の天気は晴れ and a rather_long_word, e\u{301}";
        for screen in 15..60 {
            let text = drawn(cell, Some(screen));
            let widths: Vec<usize> = text.lines().map(str::width).collect();
            assert!(widths.iter().all(|width| *width == widths[0] && *width <= screen), "{screen}:\n{text}");
            assert_eq!(text.replace(['+', '-', '|', ' ', '\n'], ""), format!("IDNOTE7{}", cell.replace(' ', "")));
        }
    }

    #[test]
    fn a_narrow_terminal_gets_a_line_for_each_cell() {
        assert_eq!(drawn("\x1b[2J", Some(14)), "+--+\nID: 7\nNOTE: \\u{1b}[2J\n");
    }

    #[test]
    fn a_pipe_gets_one_line_for_each_row() {
        assert_eq!(drawn(&"a\n".repeat(WIDTH_MAX), None).lines().count(), 4);
    }
}
