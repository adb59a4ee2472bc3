//! Tells frames about the cluster's metadata from those that can read or write a partition's records.

use super::MessageKind;
use super::copy_message::CopyMessage;
use super::frame::{PeerMessage, decode};
use super::repair_message::RepairMessage;
use crate::ids::{BrokerId, LogId};
use bytes::Bytes;

/// Whether a frame may use a connection that is not safe enough for records. A damaged frame may not.
#[must_use]
pub fn is_only_metadata(frame: &Bytes) -> bool {
    let is_metadata = |message: PeerMessage| match message {
        PeerMessage::Raft(log_id, _) => log_id == LogId::CONTROLLER,
        PeerMessage::Other(message) if message.kind == MessageKind::Copy.number() => {
            CopyMessage::decode(message.body).is_some_and(|(name, _)| name.log_id == LogId::CONTROLLER)
        }
        PeerMessage::Other(message) if message.kind == MessageKind::Repair.number() => {
            RepairMessage::decode(message.body).is_some_and(|(log_id, _)| log_id == LogId::CONTROLLER)
        }
        PeerMessage::Other(message) => !matches!(
            MessageKind::of(message.kind),
            Some(MessageKind::Markers | MessageKind::Verification | MessageKind::LogStart)
        ),
    };
    decode(BrokerId(0), BrokerId(0), frame).is_ok_and(|messages| messages.into_iter().all(is_metadata))
}

#[cfg(test)]
mod tests {
    use super::super::frame::FrameBuilder;
    use super::*;
    use raft::eraftpb::{Message, MessageType};

    #[test]
    fn one_message_about_a_partition_is_enough() {
        let judged = |log_id: LogId, kind: MessageKind, copied: LogId| {
            let (mut frame, mut heartbeat) = (FrameBuilder::default(), Message::default());
            heartbeat.set_msg_type(MessageType::MsgHeartbeat);
            heartbeat.term = 1;
            frame.raft(log_id, &mut heartbeat);
            // The message that ends a copy.
            frame.other(kind.number(), [&[3][..], [copied.0, 1, 1].map(u64::to_le_bytes).as_flattened(), &[1]].concat().into());
            is_only_metadata(&frame.finish().concat().into())
        };
        let (metadata, partition) = (LogId::CONTROLLER, LogId(7));
        assert!(judged(metadata, MessageKind::Copy, metadata) && judged(metadata, MessageKind::Leaders, partition));
        assert!(!judged(partition, MessageKind::Copy, metadata));
        assert!(!judged(metadata, MessageKind::Copy, partition));
        assert!(!judged(metadata, MessageKind::Markers, metadata));
        assert!(!is_only_metadata(&Bytes::from_static(b"damaged")));
    }
}
