//! Recompresses batches for topics that set `compression.type`, before the broker's main loop sees them.
//!
//! Recompressing a produced batch is slow, so the client connection's task does it ([`CheckedBatch::recode`]), and the broker's
//! main loop need not wait. The broker's state machine tells the network layer which topics set `compression.type`
//! (`Output::Intakes`). The network layer's list ([`super::Intakes`]) may be out of date, so the leader checks the
//! topic's current setting again before it appends ([`CheckedBatch::apply_topic_rules`]).

use super::batch::Codec;
use super::check::{CheckedBatch, Recoded};

/// How a topic wants its batches compressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CodecRule {
    /// `compression.type`.
    pub codec: Codec,
    /// The level for that codec. `None` means the codec's default.
    pub level: Option<i32>,
    /// `max.message.bytes`. The broker refuses larger batches, so it need not recompress them.
    pub message_bytes_max: usize,
}

impl CheckedBatch {
    /// Whether [`CheckedBatch::recode`] would change the batch.
    #[must_use]
    pub fn needs(&self, rule: &CodecRule) -> bool {
        self.recoded.is_none() && self.codec() != rule.codec && self.bytes.len() <= rule.message_bytes_max
    }

    /// Recompresses the batch as the topic wants it. Costs time in proportion to the decompressed size, so it does not run on the
    /// core's task.
    pub fn recode(&mut self, rule: &CodecRule) {
        if !self.needs(rule) {
            return;
        }
        let other = self.compressed_anew(rule.codec, rule.level);
        self.recoded = Some(Recoded { bytes_sent: self.bytes.len(), codec: rule.codec, bytes: other.len() });
        // The leader will refuse a batch that is too large, so its new bytes are not kept.
        if other.len() <= rule.message_bytes_max {
            self.replace(other);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{BatchBuilder, BatchFault, CheckLimits, TopicRules, check};
    use super::*;
    use crate::time::WallTime;

    const NOW: WallTime = WallTime(1_700_000_000_000);

    fn batch(codec: Codec, value: &[u8]) -> CheckedBatch {
        let mut builder = BatchBuilder::new().codec(codec);
        builder.push(NOW.0, Some(b"k"), Some(value));
        check(builder.build(), &CheckLimits::default()).expect("a good batch")
    }

    fn rule(codec: Codec) -> CodecRule {
        CodecRule { codec, level: None, message_bytes_max: 10_000 }
    }

    fn rules(codec: Option<Codec>, message_bytes_max: usize) -> TopicRules {
        TopicRules { codec, message_bytes_max, ..TopicRules::default() }
    }

    fn apply_rules(mut batch: CheckedBatch, rules: &TopicRules) -> Result<CheckedBatch, BatchFault> {
        batch.apply_topic_rules(rules, NOW, &"t-0").map(|_| batch)
    }

    #[test]
    fn a_batch_that_was_recoded_early_is_stored_unchanged() {
        for from in Codec::ALL {
            for to in Codec::ALL.into_iter().filter(|to| *to != from) {
                let mut recoded = batch(from, &[7; 500]);
                recoded.recode(&rule(to));
                let place = recoded.bytes.as_ptr();
                let here = apply_rules(recoded, &rules(Some(to), 10_000)).expect("the topic takes it");
                assert_eq!(here.bytes.as_ptr(), place, "{from:?} to {to:?}: the same bytes in the same place");
                let there = apply_rules(batch(from, &[7; 500]), &rules(Some(to), 10_000)).expect("the topic takes it");
                assert_eq!((&here.bytes, here.header), (&there.bytes, there.header), "{from:?} to {to:?}: as if done late");
            }
        }
    }

    #[test]
    fn a_topic_setting_that_changed_meanwhile_applies() {
        let mut recoded = batch(Codec::Gzip, &[7; 500]);
        recoded.recode(&rule(Codec::Zstd));
        let applied = apply_rules(recoded, &rules(Some(Codec::Lz4), 10_000)).expect("the topic takes it");
        assert_eq!(applied.codec(), Codec::Lz4);
        assert_eq!(check(applied.bytes, &CheckLimits::default()).expect("still good").facts, batch(Codec::None, &[7; 500]).facts);
    }

    #[test]
    fn early_and_late_recompression_apply_the_same_size_bounds() {
        let plain = batch(Codec::None, &[7; 500]).bytes.len();
        let packed = batch(Codec::Zstd, &[7; 500]).bytes.len();
        assert!(packed < plain);
        let verdict = |from, to, known, max| {
            let late = apply_rules(batch(from, &[7; 500]), &rules(Some(to), max)).map(|batch| batch.bytes);
            let mut early = batch(from, &[7; 500]);
            early.recode(&CodecRule { codec: to, level: None, message_bytes_max: known });
            assert_eq!(apply_rules(early, &rules(Some(to), max)).map(|batch| batch.bytes), late, "{from:?} {to:?} {known} {max}");
            late.is_ok()
        };
        for known in [0, packed - 1, packed, plain - 1, plain, 10_000] {
            // The batch shrinks. The bytes that its producer sent must fit too.
            assert!(verdict(Codec::None, Codec::Zstd, known, plain));
            assert!(!verdict(Codec::None, Codec::Zstd, known, plain - 1));
            // The batch grows.
            assert!(verdict(Codec::Zstd, Codec::None, known, plain));
            assert!(!verdict(Codec::Zstd, Codec::None, known, plain - 1));
            assert!(!verdict(Codec::Zstd, Codec::None, known, packed - 1));
        }
    }

    #[test]
    fn no_setting_lets_a_batch_grow_beyond_the_largest_entry_of_a_log() {
        let mut bomb = batch(Codec::Zstd, &vec![0; crate::limits::REQUEST_BYTES_MAX]);
        let rules = rules(Some(Codec::None), 1 << 30);
        bomb.recode(&rules.codec_rule().expect("it has a codec"));
        assert_eq!(apply_rules(bomb, &rules).err(), Some(BatchFault::MessageTooLarge));
    }

    #[test]
    fn a_recompressed_batch_that_is_too_large_is_not_kept() {
        let mut bomb = batch(Codec::Zstd, &[0; 100_000]);
        let sent = bomb.bytes.len();
        bomb.recode(&rule(Codec::None));
        assert_eq!((bomb.bytes.len(), bomb.codec()), (sent, Codec::Zstd));
        assert!(bomb.recoded.is_some_and(|recoded| recoded.bytes > 100_000));
        assert!(!bomb.needs(&rule(Codec::None)), "once is enough");
        assert_eq!(apply_rules(bomb, &rules(Some(Codec::None), 10_000)).err(), Some(BatchFault::MessageTooLarge));
    }
}
