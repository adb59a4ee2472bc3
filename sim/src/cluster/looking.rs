//! Passes the events of a simulated cluster to the [`Recorder`], which lists them for a person who inspects the run. In a run
//! without a recorder, these calls return at once.

use super::event::Event;
use super::{Cluster, Happening};
use crate::look::{Lane, Recorder};
use crate::network::{End, Fate};

impl Cluster {
    /// Records the run from now on.
    pub(crate) fn record(&mut self, recorder: Recorder) {
        self.trace.recorder = Some(Box::new(recorder));
    }

    /// Tells the recorder something, if there is one.
    pub(super) fn tell(&mut self, what: impl FnOnce(&mut Recorder)) {
        if let Some(recorder) = &mut self.trace.recorder {
            what(recorder);
        }
    }

    /// Tells the recorder of a fault that begins now and lasts `us`.
    pub(super) fn band(&mut self, lane: Lane, label: &'static str, us: u64) {
        let to = self.now.saturating_add(us);
        self.tell(|recorder| recorder.band(lane, label, to));
    }

    /// Whether the run has broken a promise, or has reached the event that a person wants to look at.
    pub(crate) fn is_over(&self) -> bool {
        self.failure.is_some() || self.trace.recorder.as_ref().is_some_and(|recorder| recorder.journal.is_closed())
    }

    /// Adds its cause to an event for the heap.
    pub(super) fn with_cause(&self, event: Event) -> Event {
        match self.trace.recorder.as_ref().and_then(|recorder| recorder.latest()) {
            Some(cause) => Event::Caused { cause, event: Box::new(event) },
            None => event,
        }
    }

    /// Performs an event of a recorded run.
    #[cold]
    pub(super) fn happen_recorded(&mut self, event: Event) -> Option<Happening> {
        self.look_at_disks();
        let (cause, event) = if let Event::Caused { cause, event } = event { (Some(cause), *event) } else { (None, event) };
        let now = self.now;
        self.tell(|recorder| recorder.step(now, cause));
        let link = if let Event::Peer { from, to, .. } = event { Some((from, to, self.nodes[to].inbox.len())) } else { None };
        let happening = self.happen(event);
        if let Some((from, to, _)) = link.filter(|(_, to, inputs)| self.nodes[*to].inbox.len() == *inputs) {
            let is_cut = self.net.is_cut(End::Broker(from), End::Broker(to), now);
            let why = if is_cut { "the link is cut" } else { "its receiver has crashed or stopped" };
            self.tell(|recorder| recorder.frame_lost(from, to, why));
        }
        self.tell(|recorder| match &happening {
            Some(Happening::Reply { connection, .. }) => recorder.response_arrives(*connection),
            Some(Happening::Closed { connection, .. }) => recorder.closed(*connection, "loses"),
            Some(Happening::Wake { .. }) => recorder.woken(),
            None => {}
        });
        happening
    }

    /// Records a frame that the network loses or damages as it leaves.
    pub(super) fn tell_fate(&mut self, from: usize, to: usize, fate: &Fate) {
        if self.trace.recorder.is_some() && (fate.at[0].is_none() || fate.flip.is_some()) {
            let why = match (self.net.is_cut(End::Broker(from), End::Broker(to), self.now), fate.flip) {
                (true, _) => "the link is cut",
                (false, Some(_)) => "a bit flips, and the receiver will close the connection",
                (false, None) => "the network drops it",
            };
            self.tell(|recorder| recorder.frame_lost(from, to, why));
        }
    }

    /// Shows the recorder the disks that the last step has changed.
    fn look_at_disks(&mut self) {
        let Some(recorder) = &mut self.trace.recorder else { return };
        for (node, event) in recorder.take_touched() {
            recorder.look_at_disk(node, event, &self.nodes[node].disk, self.watch.mirror(node));
        }
    }

    /// Ends the recording.
    pub(crate) fn take_recorder(&mut self) -> Option<Box<Recorder>> {
        self.look_at_disks();
        self.trace.recorder.take()
    }
}
