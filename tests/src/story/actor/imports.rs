//! Commands of a story that import records with their offsets, as `ottla backup restore` and `ottla adopt` do.

use super::{ASKING, Actor, Lines, PATIENCE_MS, PRODUCE, error_name, index, list, silent, wall_ms};
use crate::story::Command;
use bytes::Bytes;
use ottla_core::api::import::IMPORT_CLIENT_ID;
use ottla_core::ids::{LeaderEpoch, Offset};
use ottla_core::protocol::encode_request;
use ottla_core::protocol::messages::produce;
use ottla_core::record::{BatchBuilder, BatchHeader, EndMarker, ImportRun, import_end, patch_offset_and_epoch};

impl Actor {
    /// `import T/0 records=100:a,105:b [from=0] [producer=7]`: one batch for each record. With a producer, the records are in its
    /// transaction, and the values `commit` and `abort` are markers.
    pub(super) fn import(&mut self, command: &Command) -> Lines {
        let (producer_id, wall): (i64, i64) = (command.number("producer", -1)?, wall_ms(self.world()?));
        let mut run = ImportRun::new(Offset(command.number("from", 0)?));
        for (sequence, record) in (0_i32..).zip(list(command.option("records").ok_or("import needs records=")?)) {
            let parsed = record.split_once(':').and_then(|(offset, value)| Some((offset.parse::<i64>().ok()?, value)));
            let (offset, value) = parsed.ok_or(format!("{record} is not offset:value"))?;
            let mut batch = if producer_id >= 0 && ["commit", "abort"].contains(&value) {
                EndMarker { producer_id, producer_epoch: 0, coordinator_epoch: 0, is_commit: value == "commit" }
                    .to_batch(wall)
                    .bytes
            } else {
                let mut builder = BatchBuilder::new();
                if producer_id >= 0 {
                    builder = builder.in_transaction(producer_id, 0, sequence);
                }
                builder.push(wall, None, Some(value.as_bytes()));
                builder.build()
            };
            patch_offset_and_epoch(&mut batch, Offset(offset), LeaderEpoch(0));
            run.push(&BatchHeader::parse(&batch).map_err(|e| e.to_string())?, batch.freeze())?;
        }
        self.send_import(command, run.records(), |end| format!("imported, the next offset is {end}"))
    }

    /// `end-import T/0 offset=106`: ends the import of a partition whose log ends at this offset.
    pub(super) fn end_import(&mut self, command: &Command) -> Lines {
        let end = import_end(Offset(command.number("offset", 0)?));
        self.send_import(command, vec![end], |_| "the import has ended".to_string())
    }

    fn send_import(&mut self, command: &Command, batches: Vec<Bytes>, success: impl Fn(i64) -> String) -> Lines {
        let (topic, partition) = command.place()?;
        let at = self.leader_or_at(command, &topic, partition)?;
        let partition_data = vec![produce::request::PartitionData { index: partition, records: Some(batches.into()) }];
        let topic_data = vec![produce::request::TopicData { name: topic.into(), partition_data, ..Default::default() }];
        let request = produce::Request { transactional_id: None, acks: -1, timeout_ms: 5_000, topic_data };
        let encode = |correlation: i32, _: &str| encode_request(&request, PRODUCE, correlation, IMPORT_CLIENT_ID);
        let sent = self.world()?.send_frame(ASKING, index(at), PRODUCE, &encode);
        let response = match self.receive::<produce::Request>(sent, PATIENCE_MS) {
            Ok(response) => response,
            Err(silence) => return Ok(vec![silent(at, silence)]),
        };
        let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let answer = answer.ok_or("an answer without the partition")?;
        let outcome = if answer.error_code == 0 { success(answer.base_offset) } else { error_name(answer.error_code) };
        Ok(vec![format!("broker {at} answers: {outcome}")])
    }
}
