//! [`Transients`]: counts and limits the queries that last only as long as their requests.

use super::Outlet;
use crate::error::{ApiError, Code};
use crate::limits::SQL_PULLS_MAX;
use crate::queries::seed;
use crate::settings::PUSH_QUERIES;
use crate::statements::Session;
use crate::threads::{Flag, lock};
use crate::user::User;
use ottla_sql_engine::{Plan, Properties};
use std::sync::{Arc, Mutex, Weak};
use tokio::sync::{Semaphore, SemaphorePermit};

pub struct Transients {
    /// A query leaves the list when its thread drops it.
    push_queries: Mutex<Vec<Weak<Transient>>>,
    push_queries_max: usize,
    pulls: Semaphore,
}

/// A push query, or `PRINT`.
pub struct Transient {
    pub id: String,
    owner: Option<String>,
    pub statement: String,
    pub plan: Option<Arc<Plan>>,
    pub overrides: Properties,
    pub closed: Flag,
}

impl Transients {
    pub fn new(push_queries_max: usize) -> Transients {
        Transients { push_queries: Mutex::default(), push_queries_max, pulls: Semaphore::new(SQL_PULLS_MAX) }
    }

    pub fn open(
        &self,
        session: &Session,
        text: &str,
        plan: Option<&Arc<Plan>>,
        outlet: &mut Outlet,
    ) -> Result<Arc<Transient>, ApiError> {
        let (mut open, most) = (lock(&self.push_queries), self.push_queries_max);
        open.retain(|query| query.strong_count() > 0);
        if open.len() >= most {
            let message = format!("The server has reached its limit of {most} push queries. Close one, or raise {PUSH_QUERIES}.");
            return Err(Code::TooManyPushQueries.error(message));
        }
        let query = Arc::new(Transient {
            id: format!("transient_{}", seed()),
            owner: session.user.name.clone(),
            statement: text.to_owned(),
            plan: plan.cloned(),
            overrides: session.overrides.clone(),
            closed: outlet.closed.clone(),
        });
        open.push(Arc::downgrade(&query));
        outlet.release_permit();
        Ok(query)
    }

    pub fn admit_pull(&self) -> Result<SemaphorePermit<'_>, ApiError> {
        self.pulls
            .try_acquire()
            .map_err(|_| Code::TooManyRequests.error(format!("{SQL_PULLS_MAX} pull queries run already. Try again.")))
    }

    /// Users see and close only their own push queries.
    pub fn of(&self, user: &User) -> Vec<Arc<Transient>> {
        let is_listed = |query: &Arc<Transient>| query.owner == user.name && !query.closed.is_set();
        lock(&self.push_queries).iter().filter_map(Weak::upgrade).filter(is_listed).collect()
    }

    pub fn find(&self, user: &User, id: &str) -> Option<Arc<Transient>> {
        self.of(user).into_iter().find(|query| query.id.eq_ignore_ascii_case(id))
    }

    pub fn count(&self) -> usize {
        lock(&self.push_queries).iter().filter(|query| query.strong_count() > 0).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pull_query_beyond_the_limit_is_refused_until_another_ends() {
        let transients = Transients::new(0);
        let mut places: Vec<_> = (0..SQL_PULLS_MAX).map(|_| transients.admit_pull().expect("within the limit")).collect();
        assert_eq!(transients.admit_pull().err().map(|error| error.code), Some(Code::TooManyRequests));
        places.pop();
        assert!(transients.admit_pull().is_ok());
    }
}
