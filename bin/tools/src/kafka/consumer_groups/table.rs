//! [`Table`]: prints rows in aligned columns. Each column is at least as wide as in Kafka's tools.

use crate::client::printable;

/// A table whose columns are at least so wide.
#[derive(Debug)]
pub struct Table {
    rows: Vec<Vec<String>>,
    widths: Vec<usize>,
}

impl Table {
    /// A table without rows. A width of 0 is for the last column, which has no spaces behind it.
    pub fn new(columns: &[(&str, usize)]) -> Table {
        let header = columns.iter().map(|(name, _)| (*name).to_owned()).collect();
        Table { rows: vec![header], widths: columns.iter().map(|(_, width)| *width).collect() }
    }

    /// Adds a row. The columns `fits` grow with their values.
    pub fn row(&mut self, cells: Vec<String>, fits: &[&str]) {
        let cells: Vec<String> = cells.iter().map(|cell| printable(cell)).collect();
        for (at, cell) in cells.iter().enumerate() {
            if fits.contains(&self.rows[0][at].as_str()) {
                self.widths[at] = self.widths[at].max(cell.chars().count());
            }
        }
        self.rows.push(cells);
    }

    /// All lines, without line ends.
    pub fn lines(&self) -> Vec<String> {
        let line = |row: &Vec<String>| {
            let cells = row.iter().zip(&self.widths).map(|(cell, width)| format!("{cell:<width$}"));
            cells.collect::<Vec<_>>().join(" ")
        };
        self.rows.iter().map(line).collect()
    }
}
