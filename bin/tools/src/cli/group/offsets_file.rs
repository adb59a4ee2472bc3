//! Reads the CSV file of a reset: rows of `topic,partition,offset`, or of `group,topic,partition,offset`, as `--export` of
//! `kafka-consumer-groups` writes them.
//!
//! A spreadsheet may have saved the file, so it can have semicolons or tabs, a header, empty rows, and empty cells after a row.
//! The first row fixes the columns. Otherwise a row with a stray comma would look like one of another group.

use crate::client::TopicPartition;
use crate::text_file;
use std::collections::BTreeMap;

const COLUMNS: [&str; 4] = ["group", "topic", "partition", "offset"];

/// The new offset of one partition.
#[derive(PartialEq, Eq, Debug)]
pub struct Row {
    /// The row's line in the file, from 1.
    pub line: usize,
    /// `None` if the file names no groups.
    pub group: Option<String>,
    /// The partition.
    pub at: TopicPartition,
    /// The offset.
    pub offset: i64,
}

impl Row {
    /// Whether the row applies to this group.
    pub fn is_for(&self, group: &str) -> bool {
        self.group.as_deref().is_none_or(|own| own == group || own.trim() == group)
    }
}

/// All rows, of which there is at least one. The error names the first line that is wrong.
pub fn parse(text: &str) -> Result<Vec<Row>, String> {
    let mut records = records(text)?.into_iter().peekable();
    let header = records.peek().and_then(|(_, cells)| header(cells));
    records.next_if(|_| header.is_some());
    let (_, first) = records.peek().ok_or("the file has no offsets")?;
    let columns = header.unwrap_or_else(|| COLUMNS[usize::from(first.len() != COLUMNS.len())..].to_vec());
    let (mut rows, mut seen) = (Vec::new(), BTreeMap::new());
    for (line, cells) in records {
        let row =
            row(line, &columns, &cells).map_err(|why| format!("line {line} is not of the form {}: {why}", columns.join(",")))?;
        let group = row.group.as_deref().map(|group| group.trim().to_owned());
        let (earlier, offset) = *seen.entry((group, row.at.clone())).or_insert((line, row.offset));
        if offset != row.offset {
            return Err(format!("line {line} gives {} another offset than line {earlier}", row.at));
        }
        rows.push(row);
    }
    Ok(rows)
}

/// The line and the cells of each row that is not empty.
fn records(text: &str) -> Result<Vec<(usize, Vec<String>)>, String> {
    // A group's name can have any separator, but the end of a row can't.
    let separator = text.trim_end().bytes().rfind(|byte| b",;\t".contains(byte));
    let first = text_file::lines(text).map(str::trim).find(|line| !line.is_empty()).unwrap_or_default();
    let is_frequent = |separator: &u8| b",;\t".contains(separator) && first.matches(char::from(*separator)).nth(1).is_some();
    let separator = first.bytes().rfind(is_frequent).or(separator).unwrap_or(b',');
    let reader = csv::ReaderBuilder::new().has_headers(false).flexible(true).delimiter(separator).from_reader(text.as_bytes());
    let (mut records, mut line, mut counted) = (Vec::new(), 1, 0);
    for record in reader.into_records() {
        let record = record.map_err(|error| error.to_string())?;
        // The crate counts only line feeds, and its position is before the empty lines that it has skipped.
        let rest = record.position().and_then(|position| text.get(usize::try_from(position.byte()).ok()?..)).unwrap_or_default();
        let start = text.len() - rest.trim_start_matches(['\r', '\n']).len();
        line += text_file::lines(text.get(counted..start).unwrap_or_default()).count();
        counted = start;
        let mut cells: Vec<String> = record.iter().map(str::to_owned).collect();
        while cells.pop_if(|last| last.trim().is_empty()).is_some() {}
        records.extend((!cells.is_empty()).then_some((line, cells)));
    }
    Ok(records)
}

/// The columns in the file's order, if these cells name them.
fn header(cells: &[String]) -> Option<Vec<&'static str>> {
    let column = |cell: &String| {
        let name = cell.trim().to_ascii_lowercase();
        COLUMNS.into_iter().find(|column| *column == name || (*column, name.as_str()) == ("offset", "new-offset"))
    };
    let columns: Vec<&str> = cells.iter().map(column).collect::<Option<_>>()?;
    let needed = &COLUMNS[usize::from(!columns.contains(&"group"))..];
    (columns.len() == needed.len() && needed.iter().all(|column| columns.contains(column))).then_some(columns)
}

fn row(line: usize, columns: &[&str], cells: &[String]) -> Result<Row, String> {
    if cells.len() != columns.len() {
        return Err(format!("its number of fields is {}", cells.len()));
    }
    let cell = |name: &str| columns.iter().zip(cells).find(|(column, _)| **column == name).map(|(_, cell)| cell);
    let word = |name: &str| cell(name).map_or("", |cell| cell.trim().trim_matches('"'));
    if let Some(name) = columns.iter().find(|name| word(name).is_empty()) {
        return Err(format!("the {name} is empty"));
    }
    let wrong = |name: &str| format!("the {name} {:?} is not a whole number in plain digits", word(name));
    let at =
        TopicPartition { topic: word("topic").into(), partition: word("partition").parse().map_err(|_| wrong("partition"))? };
    Ok(Row { line, group: cell("group").cloned(), at, offset: word("offset").parse().map_err(|_| wrong("offset"))? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_from_a_spreadsheet_has_the_offsets_of_the_clean_one() {
        for text in [
            "t,0,7\n\"t\",1,8\n",
            "t,0,7\rt,1,8\r",
            "t,0,7\nt,1,8,\n",
            "\r\nt;0;7;\r\n;;;\r\n t ; 1 ; 8\r\n",
            "t\t0\t7\nt\t1\t8",
            "Topic,OFFSET,Partition\nt,7,0\nt,8,1",
            "g,t,0,7\nh,t,0,9\n\ng,t,1,8",
            "\"a,\nb\",t,0,9\ng,t,0,7\ng,t,1,8",
            "a;b;c,t,0,9\ng,t,0,7\ng,t,1,8",
        ] {
            let rows = parse(text).expect(text);
            let own = rows.iter().filter(|row| row.is_for("g")).map(|row| (row.at.topic.as_str(), row.at.partition, row.offset));
            assert_eq!(Vec::from_iter(own), [("t", 0, 7), ("t", 1, 8)], "{text:?}");
        }
    }

    #[test]
    fn a_wrong_row_is_refused_with_its_line() {
        for (text, start) in [
            ("t,0\n", "line 1 is not"),
            ("t,0,1\nt,x,1\n", "line 2 is not"),
            ("t,0,1\r\n\r\nt,1,\"1,200\"", "line 3 is not"),
            ("\rt,0,1\r\rt,1,1,200", "line 4 is not"),
            ("t;0;1\nt;1;1.200", "line 2 is not"),
            ("g,t,0,1\n,t,1,1", "line 2 is not"),
            ("g,t,0,1\nh,t,1,x", "line 2 is not"),
            ("t,0,1\nt,0,1\nt,0,2", "line 3 gives"),
            ("topic,partition,offset\n", "the file has no offsets"),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.starts_with(start), "{text:?}: {error}");
        }
    }
}
