//! A stream or a table: a topic, and the columns of its records.

use ottla_sql_formats::{Encoding, Part};
use ottla_sql_language::ast::SourceKind;
use ottla_sql_language::{Column, SqlType};

pub(crate) const ROWTIME: &str = "ROWTIME";
pub(crate) const WINDOW_BOUNDS: [&str; 2] = ["WINDOWSTART", "WINDOWEND"];
/// The names that no declared column may have.
pub(crate) const SYSTEM_COLUMNS: [&str; 5] = [ROWTIME, "ROWPARTITION", "ROWOFFSET", WINDOW_BOUNDS[0], WINDOW_BOUNDS[1]];

/// A stream or a table.
#[derive(Clone, Debug, PartialEq)]
pub struct Source {
    /// The name in the catalog.
    pub name: String,
    /// Whether it is a stream or a table.
    pub kind: SourceKind,
    /// The topic with its records.
    pub topic: String,
    /// The partitions that the topic had when the statement ran.
    pub partitions: u32,
    /// The columns in a record's key.
    pub key: Vec<Column>,
    /// The columns in a record's value.
    pub value: Vec<Column>,
    /// The columns in a record's headers.
    pub headers: Vec<HeaderColumn>,
    /// The format of keys.
    pub key_format: Encoding,
    /// The format of values.
    pub value_format: Encoding,
    /// The window that follows each key.
    pub window: Option<KeyWindow>,
    /// The stream time for which a copy of a windowed table keeps a window; `None` for ever.
    pub(crate) retention_ms: Option<i64>,
    /// The column that replaces a record's timestamp.
    pub timestamp: Option<TimestampColumn>,
    /// `CREATE SOURCE` has made it.
    pub is_read_only: bool,
    /// The statement that made it, followed by those that altered it.
    pub statement: String,
}

/// A column with `HEADERS` or `HEADER('key')`.
#[derive(Clone, Debug, PartialEq)]
pub struct HeaderColumn {
    /// The name and type.
    pub column: Column,
    /// The header's key; `None` for all headers.
    pub key: Option<String>,
}

/// The window in a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyWindow {
    /// The shape.
    pub kind: WindowKind,
    /// The size; `None` for a session, whose key contains its end.
    pub size_ms: Option<i64>,
}

/// The shape of a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WindowKind {
    /// Windows of one size follow each other.
    Tumbling,
    /// Windows of one size overlap.
    Hopping,
    /// A window lasts until its key has a gap without records.
    Session,
}

/// The properties `TIMESTAMP` and `TIMESTAMP_FORMAT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimestampColumn {
    /// The name of a key or value column.
    pub column: String,
    /// Java's date pattern, for a `STRING`.
    pub format: Option<String>,
}

/// The place in a record from which a column comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceField {
    /// An index in [`Source::value`].
    Value(usize),
    /// An index in [`Source::key`].
    Key(usize),
    /// An index in [`Source::headers`].
    Header(usize),
    /// `ROWTIME`
    RowTime,
    /// `ROWPARTITION`
    RowPartition,
    /// `ROWOFFSET`
    RowOffset,
    /// `WINDOWSTART`
    WindowStart,
    /// `WINDOWEND`
    WindowEnd,
}

impl SourceField {
    pub(crate) fn is_key(self) -> bool {
        matches!(self, Self::Key(_))
    }

    pub(crate) fn is_window_bound(self) -> bool {
        matches!(self, Self::WindowStart | Self::WindowEnd)
    }

    pub(crate) fn is_pseudo(self) -> bool {
        matches!(self, Self::RowTime | Self::RowPartition | Self::RowOffset)
    }
}

impl Source {
    /// All columns that a query can name: values, headers, pseudo columns, keys, window bounds. Stored rows have this order.
    pub(crate) fn fields(&self) -> Vec<(SourceField, Column)> {
        let mut fields: Vec<_> = (0..).map(SourceField::Value).zip(self.value.iter().cloned()).collect();
        fields.extend((0..).map(SourceField::Header).zip(self.headers.iter().map(|header| header.column.clone())));
        let pseudo = [
            (SourceField::RowTime, SqlType::Bigint),
            (SourceField::RowPartition, SqlType::Integer),
            (SourceField::RowOffset, SqlType::Bigint),
        ];
        // `SELECT * … PARTITION BY ROWTIME` makes a key with the name of a pseudo column.
        let visible = pseudo.into_iter().zip(SYSTEM_COLUMNS).filter(|(_, name)| self.key.iter().all(|key| key.name != *name));
        fields.extend(visible.map(|((field, sql_type), name)| (field, Column::new(name, sql_type))));
        fields.extend((0..).map(SourceField::Key).zip(self.key.iter().cloned()));
        if self.window.is_some() {
            fields.extend([SourceField::WindowStart, SourceField::WindowEnd].into_iter().zip(window_columns()));
        }
        fields
    }

    /// The key columns, then the value columns.
    pub(crate) fn columns(&self) -> impl Iterator<Item = &Column> {
        self.key.iter().chain(&self.value)
    }

    pub(crate) fn part(&self, part: Part) -> (&Encoding, &[Column]) {
        match part {
            Part::Key => (&self.key_format, &self.key),
            Part::Value => (&self.value_format, &self.value),
        }
    }
}

pub(crate) fn window_columns() -> [Column; 2] {
    WINDOW_BOUNDS.map(|name| Column::new(name, SqlType::Bigint))
}

/// The word for a message.
pub(crate) fn noun(kind: SourceKind) -> &'static str {
    match kind {
        SourceKind::Stream => "stream",
        SourceKind::Table => "table",
    }
}

/// Joins items with commas, for a message.
pub(crate) fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}
