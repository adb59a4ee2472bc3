//! Shard 0 deals the host's inputs out to the shards that they concern.

use super::{Order, SHARD_BIT, shard_in};
use crate::broker::Broker;
use crate::disk::{DiskDone, DiskStage, FolderNews, RoomReport};
use crate::ids::{BrokerId, RequestNumber};
use crate::input::Input;
use crate::output::Outputs;
use crate::raft::{Address, ControlMessage, FramePart, MessageKind};
use crate::time::Now;
use bytes::Bytes;

/// Takes the shard out of the number of an operation.
fn unmark(number: &mut u64) -> u8 {
    shard_in(core::mem::replace(number, *number & ((1 << SHARD_BIT) - 1)))
}

impl Broker {
    pub(in crate::broker) fn deal_input(&mut self, now: Now, mut input: Input, out: &mut Outputs) {
        let hub = &mut self.control.hub;
        let mut to_all = |copy: &dyn Fn() -> Input| {
            hub.order_all(|| Order::Input(copy()));
            0
        };
        let shard = match &mut input {
            Input::Peer { from, frame } => return self.deal_frame(now, *from, frame, out),
            Input::Folders(FolderNews::Room(report)) => return self.deal_room(report),
            // A failure stops the broker, also if that shard hangs.
            Input::Tick
            | Input::Opened { .. }
            | Input::Request { .. }
            | Input::Disk(DiskDone { stage: DiskStage::Failed(_), .. }) => 0,
            Input::Disk(done) => unmark(&mut done.id.0),
            Input::Searched { token, .. } => unmark(token),
            Input::Store(done) => unmark(&mut done.id),
            Input::Computed(compaction) => self.ties.owners.of(compaction.log_id()),
            &mut Input::Closed { connection } => {
                to_all(&|| Input::Closed { connection });
                let own = (connection, RequestNumber(0))..=(connection, RequestNumber(u64::MAX));
                hub.gatherings.extract_if(own, |_, _| true).for_each(drop);
                0
            }
            &mut Input::PeerUp { peer } => to_all(&|| Input::PeerUp { peer }),
            &mut Input::PeerDown { peer } => to_all(&|| Input::PeerDown { peer }),
            &mut Input::DiskFull { is_full } => to_all(&|| Input::DiskFull { is_full }),
            Input::Folders(news) => to_all(&|| Input::Folders(news.clone())),
            Input::Stop => {
                // The shards judge whether they may stop by the controller's majority without this broker.
                self.stop(now, out);
                self.spread_surroundings(now);
                return self.control.hub.order_all(|| Order::Input(Input::Stop));
            }
        };
        if shard == 0 { self.take_input(now, input, out) } else { self.control.hub.order(shard, Order::Input(input)) }
    }

    fn deal_frame(&mut self, now: Now, from: BrokerId, frame: &Bytes, out: &mut Outputs) {
        let Some(parts) = FramePart::divide(frame, self.place().count, |address| self.receivers(address)) else {
            // That counts the damaged frame.
            return self.peer_frame(now, from, frame.clone(), out);
        };
        for (shard, part) in (0..).zip(parts).filter(|(_, part)| part.bytes() > 0) {
            if shard == 0 {
                self.take_frame_part(now, from, &part, out);
            } else if self.control.hub.try_reserve(shard, part.bytes()) {
                self.control.hub.order(shard, Order::Frame(from, part));
            }
        }
    }

    pub(super) fn take_frame_part(&mut self, now: Now, from: BrokerId, part: &FramePart, out: &mut Outputs) {
        self.local
            .replicas
            .frame_part(now, from, part)
            .into_iter()
            .for_each(|message| self.take_message(now, from, message, out));
    }

    /// Delivers a message of this broker to itself.
    pub(super) fn deal_message(&mut self, now: Now, kind: MessageKind, body: &Bytes, out: &mut Outputs) {
        let bits = if self.is_hub() { self.receivers(Address::Module(kind.number(), body)) } else { 1 };
        for shard in (0..self.place().count).filter(|shard| bits >> shard & 1 == 1) {
            if shard == 0 {
                self.take_message(now, self.config.broker, ControlMessage { kind: kind.number(), body: body.clone() }, out);
            } else if self.control.hub.try_reserve(shard, body.len()) {
                self.control.hub.order(shard, Order::Message(kind, body.clone()));
            }
        }
    }

    /// The host counts the appends of all shards, and each shard only its own. So each gets the space as of this moment.
    fn deal_room(&mut self, report: &mut RoomReport) {
        let (own, others) = (self.local.replicas.appended_bytes(), &mut self.control.hub.others);
        let since = (own + others.iter().map(|other| other.appended_bytes).sum::<u64>()).saturating_sub(report.appended_bytes);
        report.folders.iter_mut().flatten().for_each(|space| space.usable_bytes = space.usable_bytes.saturating_sub(since));
        for other in others {
            let report = RoomReport { appended_bytes: other.appended_bytes, ..report.clone() };
            other.orders.push(Order::Input(Input::Folders(FolderNews::Room(report))));
        }
        self.local.replicas.set_room(RoomReport { appended_bytes: own, ..report.clone() });
    }
}
