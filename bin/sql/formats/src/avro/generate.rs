//! Generates the Avro schema of a type, with ksqlDB's names and the annotations that Confluent's converter for Kafka Connect reads.
//!
//! Each field can be null. A map is an array of entries, so that a subject that ksqlDB has written stays compatible.

use ottla_formats::json::quoted;
use ottla_sql_language::SqlType;
use std::collections::BTreeSet;

/// The namespace of records that a statement does not name.
pub const NAMESPACE: &str = "io.confluent.ksql.avro_schemas";

/// The schema of a whole key or value.
pub fn generate(whole: &SqlType, full_name: Option<&str>) -> String {
    let default = format!("{NAMESPACE}.KsqlDataSourceSchema");
    Names::default().schema(whole, full_name.unwrap_or(&default))
}

/// The full names of the records so far.
#[derive(Default)]
struct Names(BTreeSet<String>);

impl Names {
    fn schema(&mut self, of: &SqlType, name: &str) -> String {
        let logical = |kind: &str, connect: &str, avro: &str, more: &str| {
            let connect = format!(r#""connect.version":1,"connect.name":"org.apache.kafka.connect.data.{connect}""#);
            format!(r#"{{"type":"{kind}",{more}{connect},"logicalType":"{avro}"}}"#)
        };
        match of {
            SqlType::Boolean => quoted("boolean"),
            SqlType::Integer => quoted("int"),
            SqlType::Bigint => quoted("long"),
            SqlType::Double => quoted("double"),
            SqlType::String => quoted("string"),
            SqlType::Bytes => quoted("bytes"),
            SqlType::Date => logical("int", "Date", "date", ""),
            SqlType::Time => logical("int", "Time", "time-millis", ""),
            SqlType::Timestamp => logical("long", "Timestamp", "timestamp-millis", ""),
            SqlType::Decimal { precision, scale } => {
                let parameters =
                    format!(r#""connect.parameters":{{"scale":"{scale}","connect.decimal.precision":"{precision}"}}"#);
                logical("bytes", "Decimal", "decimal", &format!(r#""scale":{scale},"precision":{precision},{parameters},"#))
            }
            SqlType::Array(items) => format!(r#"{{"type":"array","items":["null",{}]}}"#, self.schema(items, name)),
            SqlType::Map(key, value) => {
                let name = self.unique(name);
                let fields =
                    [self.field("key", key, &format!("{name}_MapKey")), self.field("value", value, &format!("{name}_MapValue"))];
                let entry = record(&name, &fields, "connect.internal.type", "MapEntry");
                format!(r#"{{"type":"array","items":{entry},"connect.name":{}}}"#, quoted(&name))
            }
            SqlType::Struct(fields) => {
                let name = self.unique(name);
                let fields: Vec<_> =
                    fields.iter().map(|of| self.field(&of.name, &of.sql_type, &format!("{name}_{}", of.name))).collect();
                record(&name, &fields, "connect.name", &name)
            }
        }
    }

    fn field(&mut self, name: &str, of: &SqlType, type_name: &str) -> String {
        format!(r#"{{"name":{},"type":["null",{}],"default":null}}"#, quoted(name), self.schema(of, type_name))
    }

    /// The field `B` of `A` and a field `A_B` would give their records the same name.
    fn unique(&mut self, name: &str) -> String {
        let mut name = name.to_owned();
        while !self.0.insert(name.clone()) {
            name.push('_');
        }
        name
    }
}

fn record(full_name: &str, fields: &[String], attribute: &str, value: &str) -> String {
    let name = match full_name.rsplit_once('.') {
        Some((namespace, name)) => format!(r#"{},"namespace":{}"#, quoted(name), quoted(namespace)),
        None => quoted(full_name),
    };
    format!(r#"{{"type":"record","name":{name},"fields":[{}],"{attribute}":{}}}"#, fields.join(","), quoted(value))
}
