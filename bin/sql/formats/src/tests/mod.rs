//! Tests of the public interface. Rows are written as in the REST API.

mod hostile;
mod plain;
mod schemas;

use crate::*;
use ottla_sql_language::SqlType;
use std::sync::Arc;

/// The values of the topic `t`.
struct Topic {
    encoding: Encoding,
    columns: Vec<Column>,
    registry: Arc<MemoryRegistry>,
}

fn columns(text: &str) -> Vec<Column> {
    let Ok(SqlType::Struct(fields)) = format!("STRUCT<{text}>").parse() else { panic!("{text} are no columns") };
    fields.to_vec()
}

fn schema(format: Format, text: &str) -> Schema {
    Schema { schema_type: format.schema_type().unwrap(), text: text.to_owned(), references: Vec::new() }
}

fn framed(id: u8, payload: &[u8]) -> Vec<u8> {
    [&[0, 0, 0, 0, id], payload].concat()
}

#[track_caller]
fn refused<T: std::fmt::Debug>(result: Result<T, Error>, words: &str) {
    assert!(matches!(&result, Err(Error::Invalid(reason)) if reason.contains(words)), "{result:?} lacks {words:?}");
}

impl Topic {
    fn declared(format: Format, text: &str) -> Topic {
        Topic { encoding: Encoding::new(format), columns: columns(text), registry: Arc::default() }
    }

    fn inferred(format: Format, text: &str) -> Topic {
        let topic = Topic::declared(format, "A INT").with_schema(text);
        Topic { columns: topic.infer().unwrap(), ..topic }
    }

    fn with_schema(self, text: &str) -> Topic {
        self.registry.register("t-value", &schema(self.encoding.format, text)).unwrap();
        self
    }

    fn infer(&self) -> Result<Vec<Column>, Error> {
        infer_columns(&*self.registry, "t", Part::Value, &self.encoding)
    }

    fn reader(&self) -> Reader {
        Reader::new(Part::Value, &self.encoding, &self.columns, self.registry.clone()).unwrap()
    }

    fn read(&self, bytes: impl AsRef<[u8]>) -> Result<String, Error> {
        self.read_with(&mut self.reader(), bytes.as_ref())
    }

    fn read_with(&self, reader: &mut Reader, bytes: &[u8]) -> Result<String, Error> {
        let (mut row, mut text) = (Vec::new(), Vec::new());
        reader.read(bytes, &mut row).inspect_err(|_| assert_eq!(row, []))?;
        rest::write_row(&row, self.columns.iter().map(|column| &column.sql_type), &mut text);
        Ok(String::from_utf8(text).unwrap())
    }

    fn write(&self, row: &str) -> Result<Vec<u8>, Error> {
        let items: Vec<&serde_json::value::RawValue> = serde_json::from_str(row).unwrap();
        let row: Vec<_> =
            items.iter().zip(&self.columns).map(|(item, of)| rest::read_value(item.get(), &of.sql_type).unwrap()).collect();
        let (mut writer, mut bytes) =
            (Writer::new("t", Part::Value, &self.encoding, &self.columns, self.registry.clone())?, Vec::new());
        writer.write(&row, &mut bytes).inspect_err(|_| assert!(bytes.is_empty()))?;
        Ok(bytes)
    }

    /// Checks both directions.
    #[track_caller]
    fn pins(&self, row: &str, bytes: impl AsRef<[u8]>) {
        assert_eq!(self.write(row).unwrap().escape_ascii().to_string(), bytes.as_ref().escape_ascii().to_string());
        assert_eq!(self.read(bytes).unwrap(), row);
    }
}

const ALL_TYPES: &str = "A BOOLEAN, B INT, C BIGINT, D DOUBLE, E DECIMAL(30, 2), F STRING, G BYTES, H DATE, I TIME, J TIMESTAMP, \
    K ARRAY<INT>, L MAP<STRING, ARRAY<STRING>>, M STRUCT<N STRUCT<X DECIMAL(3, 1)>>, M_N ARRAY<STRUCT<Y INT>>";
const ALL_VALUES: &str = concat!(
    r#"[true,-7,-9223372036854775808,1.5E-9,-1234567890123456789012345678.10,"ä\"\n","AP8=","1969-12-30","23:59:58","#,
    r#""1969-12-31T23:59:59.999",[0,-1,300],{"k":["","v"]},{"N":{"X":0.0}},[{"Y":1}]]"#
);
const WITH_ALL_TYPES: [Format; 5] = [Format::Json, Format::JsonSr, Format::Avro, Format::Protobuf, Format::ProtobufNoSr];
