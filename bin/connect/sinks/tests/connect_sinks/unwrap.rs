//! `ExtractNewRecordState` in a sink.

use crate::host::{config, record};
use ottla_connect_data::{Chain, Data, Field, Record, Schema, Settings, Type, Value};

#[test]
fn only_the_mode_drop_loses_a_tombstone_or_a_truncate() {
    let envelope = Schema::of_fields(vec![Field::new("op", Schema::new(Type::String))]).named("t.Envelope");
    for mode in ["tombstone", "delete-to-tombstone", "drop"] {
        let text =
            format!("transforms=u transforms.u.type=ExtractNewRecordState transforms.u.delete.tombstone.handling.mode={mode}");
        let mut settings = Settings::new(&config(&text));
        let mut chain = Chain::read(&mut settings);
        chain.adapt_to_sink(&mut settings);
        assert_eq!(chain.apply(record("t", "1", "null")).unwrap().is_some(), mode != "drop");
        let truncate = Record::new("t".into(), Data::default(), Data::structure(&envelope, [Value::string("t")]));
        assert_eq!(chain.apply(truncate).is_err(), mode != "drop");
    }
}
