//! The inspector is a simulated client that every run has, in addition to the clients that the test lists. It creates the topics
//! at the start. After the faults end, it writes once to each partition and reads every partition from its start.

use super::{Client, Options, Produce, Shared};
use crate::action::Action;
use crate::agenda::{Agenda, Purpose};
use crate::check::history::Key;
use ottla_plan::Acks;

const PAUSE: Action = Action::Sleep { us: 20_000 };

impl Client {
    pub(crate) fn inspector(id: usize, brokers: usize, agenda: Agenda, has_epochs_by_name: bool) -> Client {
        let options = Options { timeout_us: 1_000_000, has_sessions: false, has_epochs_by_name };
        Client { is_inspector: true, ..Client::new(id, brokers, options, agenda) }
    }

    pub(super) fn inspect(&mut self, shared: &mut Shared) -> Action {
        self.agenda.begin_unplanned(Purpose::Checks);
        let is_missing = |topic: &usize| !shared.created[*topic] && (shared.is_final || !shared.topics[*topic].is_late);
        if let Some(topic) = (0..shared.topics.len()).find(is_missing) {
            return self.create(shared, topic);
        }
        if !shared.is_final {
            return self.agenda.sleep(shared, u64::MAX);
        }
        if shared.active > 0 {
            return PAUSE;
        }
        if self.is_stale {
            return self.ask_metadata();
        }
        self.restart(shared).unwrap_or_else(|| self.check_partitions(shared))
    }

    fn check_partitions(&mut self, shared: &mut Shared) -> Action {
        if self.to_prove.is_none() {
            let lives: Option<Vec<usize>> = (0..shared.topics.len()).map(|topic| shared.lives.current(topic)).collect();
            let Some(lives) = lives else {
                self.last_trouble = "a topic that was created is not in Metadata".into();
                self.is_stale = true;
                if self.agenda.dice.chance(1, 30) {
                    shared.created.clone_from(&shared.lives.are_there(shared.topics.len()));
                }
                return PAUSE;
            };
            let all: Vec<Key> = lives
                .into_iter()
                .zip(&shared.topics)
                .flat_map(|(life, plan)| (0..plan.partitions).map(move |partition| Key { life, partition }))
                .collect();
            self.to_read = all.iter().map(|key| (*key, 0)).collect();
            self.to_prove = Some(all);
        }
        let next = self.to_prove.iter().flatten().chain(self.to_read.keys()).next().copied();
        let Some(key) = next else {
            shared.is_read = true;
            return Action::Done;
        };
        let topic = shared.lives.get(key.life).topic;
        if shared.lives.current(topic) != Some(key.life) {
            // An old request has deleted the topic. The client writes to its next life instead.
            self.to_prove = None;
            return PAUSE;
        }
        if self.leaders.get(key).is_none() {
            self.is_stale = true;
            if shared.topics[topic].is_mortal && self.agenda.dice.chance(1, 30) {
                shared.created[topic] = false;
            }
            return PAUSE;
        }
        if self.to_prove.as_ref().is_some_and(|list| !list.is_empty()) {
            let bytes = self.agenda.dice.log_between(8, 1_000);
            let produce = Produce { acks: Acks::All, batches: 1, records: 1, bytes, others: 0, retries: 0 };
            let batch = self.batch(shared, key, &produce);
            return self.produce_batches(shared, vec![batch], -1);
        }
        let position = self.to_read[&key];
        self.fetch_from(shared, vec![(key, position)], 1 << 20)
    }
}
