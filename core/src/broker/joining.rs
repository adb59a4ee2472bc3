//! A new broker joins the cluster by asking its peers for the active controller. Any broker that knows no active controller does
//! the same.
//!
//! A new broker learns from a peer which broker is the active controller, which brokers replicate the metadata log, and all their
//! addresses. It then sends the controller a heartbeat. The controller makes the new broker a *learner* of the metadata log: a
//! replica without a vote. When a peer's answer lists the new broker as a replica, the new broker creates its copy of that log.
//!
//! The messages for joining a cluster are little-endian, and begin with a byte for their kind:
//! - 0 asks a peer for the active controller. It carries the id of the sender's data folder (u64).
//! - 1 answers with the active controller (i32, -1 if unknown) and the replicas of the metadata log. Then, for each broker, it
//!   has the id (i32), the length of the address (u16), and the address.
//! - 2 refuses, because the asking broker was unregistered. It repeats the id of that broker's data folder (u64).
//! - 3 refuses, because the feature `ottla.version` is at level 0, where no broker can join.
//! - 4 and 5 are about a broker that stops: see `farewell.rs`.

use super::Broker;
use super::farewell::{STOP_SEEN, STOPPING};
use crate::error::Fatal;
use crate::ids::{BrokerId, LogId};
use crate::limits::BROKERS_MAX;
use crate::log::Members;
use crate::output::{Output, Outputs, PeerNews};
use crate::raft::{MessageKind, NewReplica};
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Milliseconds between two questions.
const ASK_MS: u64 = 300;
const QUESTION: u8 = 0;
const ANSWER: u8 = 1;
const UNREGISTERED: u8 = 2;
const NOT_FINALIZED: u8 = 3;

/// The search for the controller, and the news for the host.
#[derive(Debug, Default)]
pub(super) struct Joining {
    ask_at: Instant,
    is_warned: bool,
    /// Addresses from answers. They may be newer than this broker's state.
    heard: SortedMap<BrokerId, String>,
    /// Whether the host gets [`Output::Peers`] at the end of the round.
    pub has_news: bool,
}

impl Broker {
    /// Asks the connected brokers, if this one knows no active controller.
    pub(super) fn look_for_controller(&mut self, now: Now) {
        // A new folder that crashed before its id was durable would look like a lost one.
        let can_ask = !self.peers_up.is_empty() && self.local.replicas.is_folder_durable();
        if self.local.controller.leader().is_some() || now.monotonic < self.control.joining.ask_at || !can_ask {
            return;
        }
        self.control.joining.ask_at = now.monotonic.plus_ms(ASK_MS);
        let question = Bytes::from([&[QUESTION][..], &self.local.replicas.folder().to_le_bytes()].concat());
        for peer in &self.peers_up {
            self.local.replicas.send(*peer, MessageKind::Joining, question.clone());
        }
    }

    /// Handles a question or an answer. `None` if it is damaged or has no effect.
    pub(super) fn joining_message(&mut self, now: Now, from: BrokerId, mut body: Bytes, out: &mut Outputs) -> Option<()> {
        match body.try_get_u8().ok()? {
            QUESTION => {
                let answer = self.answer_joining(from, body.try_get_u64_le().ok()?)?;
                self.local.replicas.send(from, MessageKind::Joining, answer.freeze());
            }
            kind @ (STOPPING | STOP_SEEN) => self.farewell_message(now, from, kind, body)?,
            ANSWER => self.join(now, body, out)?,
            UNREGISTERED if body.try_get_u64_le() == Ok(self.local.replicas.folder()) => {
                out.push(Output::Halt(Fatal::Unregistered))
            }
            NOT_FINALIZED if !core::mem::replace(&mut self.control.joining.is_warned, true) => {
                self.notices
                    .warn("this broker can join when the cluster's upgrade is complete: run `ottla cluster finalize`".into());
            }
            _ => {}
        }
        Some(())
    }

    fn answer_joining(&self, from: BrokerId, folder: u64) -> Option<BytesMut> {
        let (cluster, raft) = (self.cluster(), self.local.replicas.group(LogId::CONTROLLER)?);
        let mut answer = BytesMut::new();
        if cluster.is_unregistered(from, folder.into()) {
            answer.put_u8(UNREGISTERED);
            answer.put_u64_le(folder);
        } else if cluster.level() > 0 {
            answer.put_u8(ANSWER);
            answer.put_i32_le(raft.leader().map_or(-1, |leader| leader.0));
            raft.members().encode(&mut answer);
            for (broker, profile) in cluster.profiles() {
                answer.put_i32_le(broker.0);
                answer.put_u16_le(u16::try_from(profile.address.len()).ok()?);
                answer.put_slice(profile.address.as_bytes());
            }
        } else if self.local.controller.is_registered() && raft.members().get(from).is_none() {
            answer.put_u8(NOT_FINALIZED);
        }
        (!answer.is_empty()).then_some(answer)
    }

    fn join(&mut self, now: Now, mut answer: Bytes, out: &mut Outputs) -> Option<()> {
        let (controller, members) = (BrokerId(answer.try_get_i32_le().ok()?), Members::decode(&mut answer)?);
        while !answer.is_empty() && self.control.joining.heard.len() < BROKERS_MAX {
            let (broker, length) = (BrokerId(answer.try_get_i32_le().ok()?), usize::from(answer.try_get_u16_le().ok()?));
            self.control.joining.heard.insert(broker, core::str::from_utf8(answer.get(..length)?).ok()?.to_owned());
            self.control.joining.has_news = true;
            answer.advance(length);
        }
        let Some(own) = members.get(self.config.broker) else {
            return self.peers_up.contains(&controller).then(|| self.local.controller.introduce(now, controller));
        };
        let replicas = &mut self.local.replicas;
        replicas.set_members(now, LogId::CONTROLLER, &members);
        if replicas.group(LogId::CONTROLLER).is_none() {
            if own.folder == replicas.folder() {
                replicas.create(NewReplica::of_controller(members), false, out);
            } else {
                replicas.create_forgotten(NewReplica::of_controller(members), out);
            }
            replicas.set_segment_bytes(LogId::CONTROLLER, self.config.raft.controller_segment_bytes_min);
        }
        Some(())
    }

    /// Tells the host to which brokers it keeps connections, if that may have changed.
    pub(super) fn tell_peers(&mut self, out: &mut Outputs) {
        if !core::mem::take(&mut self.control.joining.has_news) {
            return;
        }
        let mut known: SortedMap<BrokerId, String> =
            self.cluster().profiles().map(|(id, own)| (id, own.address.clone())).collect();
        known.extend(core::mem::take(&mut self.control.joining.heard));
        let gone = self.cluster().gone_brokers().filter(|broker| !known.contains_key(broker)).collect();
        let addresses = known.into_iter().filter(|(id, address)| *id != self.config.broker && !address.is_empty()).collect();
        out.push(Output::Peers(Box::new(PeerNews { level: self.local.replicas.level(), addresses, gone })));
    }
}
