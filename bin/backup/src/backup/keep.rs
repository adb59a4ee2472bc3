//! [`Keep`]: the option `--keep`, which deletes old backups after a new one without gaps.
//!
//! A run deletes only backups of its own *series*: those of the same owner with the same `--job`, `--without-users`, `--topic` and
//! `--exclude-topic`. So two jobs can share a place, and an emptied cluster can't push out the backups of its predecessor.

use super::manifest::Manifest;
use super::repository::Repository;
use crate::error::Result;
use crate::host::say;
use crate::progress::warn;

/// One value of the option.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Rule {
    Count(usize),
    AgeMs(i64),
}

#[derive(Debug, clap::Args)]
pub(super) struct Keep {
    /// After a backup without gaps, delete the older ones. A number, such as 7, keeps so many backups without gaps. An age, such as
    /// 30d or 12h, keeps all that are younger. With both, as in 7,30d, a backup stays if either keeps it. The default is all.
    #[arg(long, value_name = "COUNT|AGE", value_delimiter = ',', value_parser = rule, allow_hyphen_values = true)]
    keep: Vec<Rule>,
}

fn rule(text: &str) -> std::result::Result<Rule, String> {
    let text = text.trim();
    let count = if text == "all" { Some(usize::MAX) } else { text.parse().ok() };
    let count = count.filter(|count| *count > 0).map(Rule::Count);
    // A user who writes 6m may well mean months.
    let age = ottla_system::datetime::span_ms(text).filter(|ms| *ms > 0 && text.ends_with(['d', 'h'])).map(Rule::AgeMs);
    count
        .or(age)
        .ok_or_else(|| "write a number of backups from 1 on, such as 7, or an age in days or hours, such as 30d".to_owned())
}

/// A backup of the series.
#[derive(Debug)]
struct Candidate {
    id: String,
    age_ms: i64,
    /// Whether it has no gap, and the place lists all its objects.
    is_good: bool,
    is_partial: bool,
}

impl Keep {
    /// Deletes the backups that no rule keeps. `newest` must be published, and have no gaps.
    pub(super) async fn apply(&self, repository: &Repository, newest: &Manifest) -> Result<()> {
        if self.keep.is_empty() {
            return Ok(());
        }
        if !newest.has_ordinary_topics() {
            warn("--keep deletes nothing after a backup without topics".to_owned());
            return Ok(());
        }
        let (listing, mut series, mut others) = (repository.objects().await?, Vec::new(), 0);
        for id in repository.ids().await?.into_iter().rev() {
            let Some(it) = repository.read_if_sound(&id).await? else {
                return Err(
                    format!("backup {id} may need any object; if it is damaged, delete it with `ottla backup delete`").into()
                );
            };
            if !it.is_of_series(newest) {
                others += 1;
                continue;
            }
            let is_good = it.has_ordinary_topics()
                && it.gaps().is_empty()
                && it.objects().all(|(folder, object)| listing.has(&folder, &object));
            series.push(Candidate { id, age_ms: newest.time_ms.saturating_sub(it.time_ms), is_good, is_partial: it.is_partial });
        }
        if others > 0 {
            say!("--keep leaves {others} backup(s) of another cluster, job, choice of topics or release alone.");
        }
        let expired = expired(&self.keep, series);
        if expired.is_empty() { Ok(()) } else { repository.delete(&expired).await }
    }
}

/// The ids of the backups to delete, oldest first. `series` begins with the newest one.
fn expired(rules: &[Rule], series: Vec<Candidate>) -> Vec<String> {
    let (mut good, mut has_whole, mut expired) = (0, false, Vec::new());
    // A backup from the future shows a wrong clock. It stays, and takes the place of no other one.
    for it in series.into_iter().filter(|it| it.age_ms >= 0) {
        let keeps = |rule: &Rule| match *rule {
            Rule::Count(count) => good < count,
            Rule::AgeMs(ms) => it.age_ms <= ms,
        };
        let is_whole = it.is_good && !it.is_partial;
        if !rules.iter().any(keeps) && (has_whole || !is_whole) {
            expired.push(it.id);
        }
        good += usize::from(it.is_good);
        has_whole |= is_whole;
    }
    expired.reverse();
    expired
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ages in days that expire. A backup is its age, with `!` if it has gaps, and `~` if it lacks topics.
    fn after(rules: &str, backups: &str) -> String {
        let candidate = |word: &str| Candidate {
            id: word.to_owned(),
            age_ms: word.trim_end_matches(['!', '~']).parse::<i64>().unwrap() * 86_400_000,
            is_good: !word.ends_with('!'),
            is_partial: word.ends_with('~'),
        };
        let rules: Vec<Rule> = rules.split(',').map(|text| rule(text).unwrap()).collect();
        expired(&rules, backups.split(' ').map(candidate).collect()).join(" ")
    }

    #[test]
    fn a_backup_stays_if_any_rule_keeps_it() {
        assert_eq!(after("2", "0 1 2 3"), "3 2");
        assert_eq!(after("all", "0 1 2 3"), "");
        assert_eq!(after("48h", "0 1 2 3"), "3");
        assert_eq!(after("2,3d", "0 1 2 3 4"), "4");
        assert_eq!(after("2,3d", "0 40 41"), "41");
    }

    #[test]
    fn a_doubtful_backup_takes_the_place_of_no_good_one() {
        assert_eq!(after("2", "0 1! 2! 3 4! 5"), "5 4!");
        assert_eq!(after("2", "-9 -8 0 1 2"), "2");
        assert_eq!(after("1,1h", "0~ 1~ 2! 3 4"), "4 2! 1~");
    }

    #[test]
    fn a_series_has_one_known_owner_and_the_same_options() {
        let own = Manifest { owner: Some("a".to_owned()), ..Manifest::default() };
        assert!(own.is_of_series(&own));
        let others = [
            Manifest { owner: Some("b".to_owned()), ..own.clone() },
            Manifest { job: Some("hourly".to_owned()), ..own.clone() },
            Manifest { is_without_users: true, ..own.clone() },
            Manifest::default(),
        ];
        assert!(others.iter().all(|other| !other.is_of_series(&own)));
        assert!(!Manifest::default().is_of_series(&Manifest::default()));
    }

    #[test]
    fn a_value_that_would_keep_nothing_or_is_unclear_is_refused() {
        for text in ["", "0", "-1", "0d", "-3d", "6m", "1w", "1.5", "d", "7 days", "99999999999999999999"] {
            assert!(rule(text).is_err(), "{text}");
        }
    }
}
