//! Simulates the remote store of tiered storage. It is slow or away, loses answers, and returns damaged objects.
//!
//! An operation takes effect at one time and gets its answer at another. One that has failed may take effect after its answer, and
//! one of a crashed or deposed broker takes effect all the same. The store knows nothing of brokers or of its objects' formats.

use crate::dice::{Stream, draw};
use bytes::Bytes;
use ottla_core::remote::{StoreAction, StoreOp, StoreResult};
use ottla_core::sorted::{SortedMap, SortedSet};
use ottla_plan::time::SECOND;
use ottla_plan::{Plan, Setting};

/// The longest delay of a late operation, in microseconds.
const LATE_US_MAX: u64 = 3 * SECOND;

/// The objects, and the rates of faults.
#[derive(Debug, Default)]
pub struct SimStore {
    /// By their names.
    pub objects: SortedMap<String, Bytes>,
    seed: u64,
    operations: u64,
    /// The longest delay of an operation that is not late.
    pub delay_us_max: u64,
    /// Operations out of a million that take seconds.
    pub late_ppm: u64,
    /// Operations out of a million that fail.
    pub failure_ppm: u64,
    /// Seconds out of a million in which all operations fail.
    pub away_ppm: u64,
    /// Objects out of a million that are damaged.
    pub damage_ppm: u64,
}

/// The future of one operation. Times are microseconds from now.
#[derive(Clone, Copy, Debug)]
pub struct Fate {
    /// `None` if the operation has no effect.
    pub effect_us: Option<u64>,
    /// The delay of the answer: after the effect, or from now for a failure.
    pub answer_us: u64,
    /// Whether the answer is an error.
    pub fails: bool,
    /// Chooses the damage of a read.
    pub damage: Option<u64>,
}

impl SimStore {
    /// An empty store without faults.
    #[must_use]
    pub fn new(seed: u64) -> SimStore {
        SimStore { seed, ..SimStore::default() }
    }

    pub(crate) fn of(plan: &Plan) -> SimStore {
        SimStore {
            seed: plan.seed,
            delay_us_max: plan.get(Setting::StoreDelayMax),
            late_ppm: plan.get(Setting::StoreLatePpm),
            failure_ppm: plan.get(Setting::StoreFailurePpm),
            away_ppm: plan.get(Setting::StoreAwayPpm),
            damage_ppm: plan.get(Setting::StoreDamagePpm),
            ..SimStore::default()
        }
    }

    /// Ends all faults. The operator has put the damaged objects back.
    pub fn calm(&mut self) {
        (self.late_ppm, self.failure_ppm, self.away_ppm, self.damage_ppm) = (0, 0, 0, 0);
        self.delay_us_max = self.delay_us_max.min(2_000);
    }

    pub(crate) fn set_away(&mut self, is_away: bool) {
        self.away_ppm = if is_away { 1_000_000 } else { 0 };
    }

    pub(crate) fn draw_fate(&mut self, now: u64, operation: &StoreOp) -> Fate {
        self.draw_fate_of(now, &operation.name, matches!(operation.action, StoreAction::Get(_)))
    }

    /// The fate of the next operation, which names this object.
    pub fn draw_fate_of(&mut self, now: u64, name: &str, is_read: bool) -> Fate {
        self.operations += 1;
        let mut dice = draw(self.seed, Stream::Store, &[0, self.operations]);
        let [effect_us, answer_us] = [(); 2].map(|()| {
            let us_max = if dice.ppm(self.late_ppm) { LATE_US_MAX } else { self.delay_us_max };
            dice.between(1, us_max)
        });
        let is_away = draw(self.seed, Stream::Store, &[1, now / SECOND]).ppm(self.away_ppm);
        let fails = is_away || dice.ppm(self.failure_ppm);
        // The damage belongs to the object, so every read meets it.
        let mut object = draw(self.seed, Stream::Store, &[2, crate::batch::crc32c(name.as_bytes()).into()]);
        let damage = (is_read && object.ppm(self.damage_ppm)).then(|| object.next());
        Fate { effect_us: (!is_away && (!fails || dice.chance(1, 2))).then_some(effect_us), answer_us, fails, damage }
    }

    pub(crate) fn perform(&mut self, StoreOp { name, action, .. }: StoreOp, damage: Option<u64>) -> StoreResult {
        match action {
            StoreAction::Put(parts) => _ = self.objects.insert(name, parts.concat().into()),
            StoreAction::Delete => self.objects.retain(|other, _| !is_within(other, &name)),
            StoreAction::List => return StoreResult::Folders(self.children(&name).into_iter().map(str::to_string).collect()),
            StoreAction::Get(_) => {
                let bytes = self
                    .objects
                    .get(&name)
                    .and_then(|bytes| damage.map_or(Some(bytes.clone()), |pick| self.damaged(bytes, pick)));
                return bytes.map_or(StoreResult::Missing, StoreResult::object);
            }
        }
        StoreResult::Done
    }

    /// The names directly in a folder.
    #[must_use]
    pub fn children(&self, folder: &str) -> SortedSet<&str> {
        let prefix = format!("{folder}/");
        self.objects.range(prefix.clone()..).map_while(|(name, _)| name.strip_prefix(&prefix)?.split('/').next()).collect()
    }

    /// The result of a read that meets damage. `None` if the object is missing.
    #[must_use]
    pub fn damaged(&self, bytes: &Bytes, pick: u64) -> Option<Bytes> {
        let mut dice = draw(pick, Stream::Store, &[3]);
        match dice.below(6) {
            0 => None,
            1 => Some(bytes.slice(..dice.index(bytes.len()))),
            2 => self.objects.values().nth(dice.index(self.objects.len())).cloned(),
            _ => {
                let mut flipped = bytes.to_vec();
                *flipped.get_mut(dice.index(bytes.len()))? ^= 1 << dice.below(8);
                Some(flipped.into())
            }
        }
    }
}

/// Whether `name` is the folder, or lies in it.
#[must_use]
pub fn is_within(name: &str, folder: &str) -> bool {
    name.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}
