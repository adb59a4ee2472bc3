//! Ends the transactions of a copy whose markers the source may have compacted away.
//!
//! A compaction removes a marker only after all records of its transaction. So if the source still has one of them, the marker comes.
//! If it has none, they were aborted or replaced, and the copy can abort them. Otherwise they would share the outcome of their
//! producer's next transaction.

use super::survey::Clusters;
use crate::error::Result;
use crate::fetch::Batch;
use crate::import::push_abort;
use ottla_client::TopicPartition;
use ottla_core::ids::Offset;
use ottla_core::protocol::messages::describe_producers::response::ActiveProducers;
use ottla_core::record::ImportRun;

impl Clusters {
    /// The run for these batches of a compacted topic. The copy must end at `end`, unless the caller knows the transactions that
    /// are `open` there. `None` if the aborts find too few free offsets.
    pub(super) async fn compacted_run(
        &mut self,
        at: &TopicPartition,
        end: Offset,
        batches: Vec<Batch>,
        open: Option<Vec<ActiveProducers>>,
    ) -> Result<Option<ImportRun>> {
        let mut unmarked =
            if super::standby::is_dense(end.0, &batches) { Vec::new() } else { self.without_records(at, end, open).await? };
        let mut run = ImportRun::new(end);
        for Batch { header, bytes } in batches {
            let free_end = if header.record_count == 0 { header.offset_end() } else { header.base_offset };
            if run.end() < free_end {
                std::mem::take(&mut unmarked).iter().try_for_each(|open| push_abort(&mut run, open))?;
                if run.end() > free_end {
                    return Ok(None);
                }
            }
            // No offset is missing so far, so this batch goes on with the transaction, or ends it.
            unmarked.retain(|open| open.producer_id != header.producer_id);
            run.push(&header, bytes)?;
        }
        Ok(Some(run))
    }

    /// The copy's open transactions of which the source has no record before `end`.
    async fn without_records(
        &mut self,
        at: &TopicPartition,
        end: Offset,
        known: Option<Vec<ActiveProducers>>,
    ) -> Result<Vec<ActiveProducers>> {
        let mut open = match known {
            Some(open) => open,
            None => self.target.client.producers_async(at, None).await?,
        };
        open.retain(|producer| producer.current_txn_start_offset >= 0);
        let Some(first) = open.iter().map(|producer| producer.current_txn_start_offset).min() else { return Ok(open) };
        let start = self.source.extent(at).await?.start;
        let mut batches = self.source.batches(at, first.max(start)..end.0);
        while !open.is_empty()
            && let Some(Batch { header, .. }) = batches.next().await?
        {
            let is_own = |it: &ActiveProducers| {
                it.producer_id == header.producer_id && it.current_txn_start_offset <= header.base_offset.0
            };
            open.retain(|producer| header.record_count == 0 || !is_own(producer));
        }
        Ok(open)
    }
}
