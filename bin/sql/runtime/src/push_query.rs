//! [`PushQuery`]: a query whose rows go to one client. It reads committed records, and writes nothing to the cluster.

use crate::dead_letter::{BadRecord, process_own};
use crate::inputs::Inputs;
use crate::interruption::Interruption;
use crate::limits::PUSH_STATE_BYTES_MAX;
use crate::origin::Origin;
use crate::pending::ENTRY_BYTES;
use crate::row_cache::{Cached, RowCache};
use crate::status::Warnings;
use crate::topics::Topics;
use ottla_client_core::Exchange;
use ottla_client_core::offsets::{EARLIEST, LATEST};
use ottla_sql_engine::{Context, Failure, MemoryState, Output, Plan, Query};
use ottla_sql_formats::Registry;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;

const RECORDS_PER_POLL: usize = 256;
const FETCHED_BYTES: usize = 1024 * 1024;

/// A transient query. It skips bad records. It fails if an outage is longer than the patience of its exchange.
pub struct PushQuery {
    plan: Arc<Plan>,
    from_start: bool,
    seed: u64,
    registry: Arc<dyn Registry>,
    topics: Topics,
    inputs: Inputs,
    state: MemoryState,
    query: Option<Query>,
    cache: Option<RowCache>,
}

impl PushQuery {
    /// A query that begins at the ends of its inputs, unless `from_start` or the plan says otherwise.
    pub fn new(plan: Arc<Plan>, from_start: bool, seed: u64, registry: Arc<dyn Registry>) -> PushQuery {
        let (topics, inputs) = (Topics::new(plan.inputs.iter().map(|input| input.topic.as_str().into())), Inputs::new(&plan));
        let from_start = from_start || plan.is_bounded;
        let cache = RowCache::of(&plan);
        let plan = if cache.is_some() { without_limit(plan) } else { plan };
        PushQuery { plan, from_start, seed, registry, topics, inputs, state: MemoryState::default(), query: None, cache }
    }

    /// Does a bounded piece of work. Ready at the `LIMIT`, or at the end of a bounded plan's input.
    pub fn poll(&mut self, exchange: &mut Exchange, now_ms: i64, output: &mut dyn Output) -> Poll<Result<(), String>> {
        // Without a timer, a host may block in a single request, and could not close the query meanwhile.
        exchange.has_reached(exchange.now() + Duration::from_secs(1));
        let polled = self.poll_rows(exchange, now_ms, output);
        if let Some(cache) = &mut self.cache {
            match polled {
                Poll::Ready(_) => cache.release(output),
                Poll::Pending => cache.poll(exchange, self.query.is_some() && self.inputs.is_at_end(), output),
            }
            if cache.is_complete() {
                return Poll::Ready(Ok(()));
            }
        }
        polled.map_err(|interruption| match interruption {
            Interruption::Retriable(why) | Interruption::Fatal(why) => why,
            Interruption::Fenced | Interruption::Stopped => "the brokers have refused the query".to_owned(),
        })
    }

    /// Whether the query will see each record that is written from now on.
    pub fn is_positioned(&self) -> bool {
        self.query.is_some() && self.inputs.is_positioned()
    }

    /// Whether the query has given as many rows as its `LIMIT` says.
    pub fn is_limit_reached(&self) -> bool {
        self.query.as_ref().is_some_and(Query::is_complete) || self.cache.as_ref().is_some_and(RowCache::is_complete)
    }

    fn poll_rows(&mut self, exchange: &mut Exchange, now_ms: i64, output: &mut dyn Output) -> Poll<Result<(), Interruption>> {
        if ready!(self.topics.poll(exchange))? || self.query.is_none() {
            // All records of an added partition are newer than the query.
            let from_start = |input: usize| self.from_start || self.plan.inputs[input].from_start || self.query.is_some();
            self.inputs.add(&self.plan, &self.topics, |input, _| if from_start(input) { EARLIEST } else { LATEST })?;
        }
        let query = match &mut self.query {
            Some(query) => query,
            none @ None => none.insert(Query::open(self.plan.clone(), self.seed, &self.registry, &mut self.state)?),
        };
        let mut warnings = Warnings::default();
        self.inputs.fetch(exchange, query, FETCHED_BYTES, &mut warnings)?;
        warnings.take().iter().for_each(|warning| output.warning(warning));
        for _ in 0..RECORDS_PER_POLL {
            if query.is_complete() || (self.plan.is_bounded && !query.is_busy() && self.inputs.is_at_end()) {
                return Poll::Ready(Ok(()));
            }
            let cached = &mut Cached { cache: self.cache.as_mut(), client: output };
            if !advance(query, &mut self.inputs, &self.topics, &mut Context { state: &mut self.state, output: cached, now_ms })? {
                break;
            }
            let room = check_size(&self.state)?;
            if let Some(cache) = &mut self.cache {
                cache.fit(room, output);
            }
            exchange.wake_now();
            if query.is_busy() {
                break;
            }
        }
        Poll::Pending
    }
}

/// Returns false if there is no work.
fn advance(query: &mut Query, inputs: &mut Inputs, topics: &Topics, context: &mut Context<'_>) -> Result<bool, Interruption> {
    if query.is_busy() {
        query.resume(context)?;
        return Ok(true);
    }
    inputs.next(query, |query, at, record| {
        match process_own(query, "", record, context) {
            Err(Failure::BadRecord(error)) => {
                context.output.warning(&BadRecord { origin: Origin::of(at, topics), record, error: &error }.message());
            }
            result => result?,
        }
        Ok(true)
    })
}

fn without_limit(mut plan: Arc<Plan>) -> Arc<Plan> {
    Arc::make_mut(&mut plan).limit = None;
    plan
}

/// Returns the bytes that the state leaves for the cache.
fn check_size(state: &MemoryState) -> Result<usize, Interruption> {
    if let Some(room) = PUSH_STATE_BYTES_MAX.checked_sub(state.bytes() + state.len() * ENTRY_BYTES) {
        return Ok(room);
    }
    Err(Interruption::Fatal(format!(
        "the state of this push query has more than {} MiB; use CREATE ... AS SELECT, which keeps its state on disk",
        PUSH_STATE_BYTES_MAX >> 20
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_sql_engine::State;

    #[test]
    fn too_much_state_ends_a_push_query_with_a_hint() {
        let mut state = MemoryState::default();
        state.put(b"a", &vec![0; PUSH_STATE_BYTES_MAX - 1000]).unwrap();
        assert_eq!(check_size(&state), Ok(999 - ENTRY_BYTES));
        state.put(b"b", &[0; 1000]).unwrap();
        assert!(matches!(check_size(&state), Err(Interruption::Fatal(why)) if why.contains("AS SELECT")));
    }
}
