//! Passes an input to the core, after the parts of the shell that follow the inputs have seen it.

use super::{Machine, Node};
use crate::host::{Disk, Host};
use ottla_core::input::Input;
use ottla_core::time::Now;

impl<H: Host, M: Machine> Node<H, M> {
    /// Takes the inputs of one entry of the inbox. Returns how many it has beyond the first.
    pub(super) fn take_all(&mut self, now: Now, inputs: impl ExactSizeIterator<Item = Input>) -> usize {
        let further = inputs.len().saturating_sub(1);
        inputs.for_each(|input| self.take_in(now, input));
        further
    }

    #[inline(always)]
    pub(super) fn take_in(&mut self, now: Now, mut input: Input) {
        if let Input::Peer { from, frame } = &input {
            self.peers.taken(*from, frame.len());
        } else if let Input::Request { request, .. } = &mut input {
            request.tell_folders(|| self.disk.folders());
        } else if let Input::Closed { connection } = &input {
            self.clients.home.release(*connection);
        } else if let Input::PeerUp { .. } | Input::PeerDown { .. } = &input {
            self.find_open_controllers();
        } else if let Input::Stop = &input {
            self.disk.begin_stop();
        }
        self.chronicle.sees(&input, now);
        self.watch.sees(&input, now.monotonic);
        self.broker.take_in(now, input, &mut self.outputs);
        self.check_stores(now);
    }
}
