//! Tests the aggregate functions: their results, their stored states, and that merging and undoing agree with adding.

use super::{check_all, context, examples};
use crate::limits::{DISTINCT_EXACT_MAX, HISTOGRAM_ENTRIES_MAX};
use crate::{Aggregate, Column, Columns, Error, Expr, Position, Scope, SqlType, Value, parse_expression};

const ROWS: [Option<i32>; 5] = [Some(6), None, Some(2), Some(6), Some(10)];

/// The results for [`ROWS`]. The book shows them.
pub(super) const RESULTS: &str = "
ATTR(n) ⇒ null
ATTR('same') ⇒ same
AVG(n) ⇒ 6.0
COLLECT_LIST(n) ⇒ [6, null, 2, 6, 10]
COLLECT_SET(n) ⇒ [6, null, 2, 10]
CORRELATION(n, -n) ⇒ -1.0
COUNT(n) ⇒ 4
COUNT(*) ⇒ 5
COUNT_DISTINCT(n) ⇒ 3
EARLIEST_BY_OFFSET(n, 2, FALSE) ⇒ [6, null]
EARLIEST_BY_OFFSET(n, 2) ⇒ [6, 2]
HISTOGRAM(CAST(n > 5 AS STRING)) ⇒ {false=2, true=3}
LATEST_BY_OFFSET(n) ⇒ 10
MAX(n) ⇒ 10
MIN(n) ⇒ 2
STDDEV_SAMP(n) ⇒ 10.666666666666666
STDDEV_SAMPLE(n) ⇒ 3.265986323710904
SUM(n) ⇒ 24
SUM(n * 0.50) ⇒ 12.00
SUM_LIST(ARRAY[n, 100]) ⇒ 524
TOPK(n, 3) ⇒ [10, 6, 6]
TOPK(n, -n, 1) ⇒ [Struct{sort_col=10,col0=-10}]
TOPKDISTINCT(n, 3) ⇒ [10, 6, 2]";

fn bound(call: &str) -> Result<Aggregate, Error> {
    Aggregate::bind(&parse_expression(call)?, &mut Columns(&[Column::new("N", SqlType::Integer)]))
}

fn state(aggregate: &Aggregate, rows: &[Option<i32>], order_first: usize) -> Value {
    let (mut state, mut context) = (aggregate.initial(), context());
    for (order, row) in (order_first as i64..).zip(rows) {
        // A row that fails leaves a valid state, which the callers check.
        let _ = aggregate.add(&mut state, &[(*row).into()], order, &mut context);
    }
    state
}

fn assert_close(aggregate: &Aggregate, found: &Value, rows: &[Option<i32>]) {
    let (found, expected) = (aggregate.result(found), aggregate.result(&state(aggregate, rows, 0)));
    let is_near = found.as_f64().zip(expected.as_f64()).is_some_and(|(a, b)| (a - b).abs() < 1e-9);
    assert!(is_near || found == expected, "{}: {found}, expected {expected}", aggregate.name);
}

#[test]
fn aggregates_give_their_results() {
    let refused = "\nTOPK(n, n) ⇒ refused: literal\nTOPK(n, 0) ⇒ refused: above 0\nSUM(MAX(n)) ⇒ refused: inside another";
    check_all(&[RESULTS, refused].concat(), |call| match bound(call) {
        Ok(aggregate) => aggregate.result(&state(&aggregate, &ROWS, 0)).to_text(&aggregate.sql_type),
        Err(error) => format!("refused: {error}"),
    });
}

#[test]
fn merging_and_undoing_agree_with_adding() {
    for aggregate in examples(RESULTS).map(|(call, _)| bound(call).unwrap()) {
        assert_eq!(
            aggregate.can_undo(),
            !crate::functions::find(aggregate.name).unwrap().description.contains("Only for streams")
        );
        for (early, late) in (0..=ROWS.len()).map(|cut| ROWS.split_at(cut)) {
            let mut merged = state(&aggregate, early, 0);
            aggregate.merge(&mut merged, &state(&aggregate, late, early.len())).unwrap();
            assert_close(&aggregate, &merged, &ROWS);
            if aggregate.can_undo() {
                late.iter().for_each(|row| drop(aggregate.undo(&mut merged, &[(*row).into()], &mut context())));
                assert_close(&aggregate, &merged, early);
            }
        }
    }
}

#[test]
fn a_sum_beyond_its_type_is_fatal_and_a_failing_argument_is_not() {
    let sum = bound("SUM(1 / n)").unwrap();
    assert!(!sum.add(&mut sum.initial(), &[0.into()], 0, &mut context()).unwrap_err().is_fatal());
    let sum = bound("SUM(CAST(n AS DECIMAL(1, 0)))").unwrap();
    assert!(sum.add(&mut state(&sum, &[Some(9)], 0), &[1.into()], 1, &mut context()).unwrap_err().is_fatal());
}

#[test]
fn stored_states_keep_their_shapes() {
    // The hash is XXH3's published one for the empty input.
    let shapes = "AVG(n) ⇒ Struct([Bigint(2), Bigint(8)])
        STDDEV_SAMPLE(n) ⇒ Struct([Double(2.0), Double(8.0), Double(8.0)])
        CORRELATION(n, 3) ⇒ Struct([Double(2.0), Double(8.0), Double(6.0), Double(40.0), Double(18.0), Double(24.0)])
        LATEST_BY_OFFSET(n) ⇒ Array([Struct([Bigint(72), Integer(2)])])
        ATTR(1) ⇒ Map([(Integer(1), Bigint(3))])
        COUNT_DISTINCT('') ⇒ Array([Bigint(3244421341483603138)])";
    check_all(shapes, |call| format!("{:?}", state(&bound(call).unwrap(), &ROWS[..3], 70)));
}

#[test]
fn many_different_values_take_bounded_state() {
    let rows = Vec::from_iter((0..30_000).map(Some));
    let distinct = bound("COUNT_DISTINCT(n)").unwrap();
    assert_eq!(distinct.result(&state(&distinct, &rows[..DISTINCT_EXACT_MAX], 0)), (DISTINCT_EXACT_MAX as i64).into());
    for count in [DISTINCT_EXACT_MAX + 1, 3000, rows.len()] {
        let mut merged = state(&distinct, &rows[..400], 0);
        distinct.merge(&mut merged, &state(&distinct, &rows[200..count], 0)).unwrap();
        let share = distinct.result(&merged).as_f64().unwrap() / count as f64;
        assert!((0.95..1.05).contains(&share) && merged.size_bytes() < 5000, "{count}: {share}");
    }
    let histogram = state(&bound("HISTOGRAM(CAST(n AS STRING))").unwrap(), &rows[..=HISTOGRAM_ENTRIES_MAX], 0);
    assert_eq!(histogram.as_map().unwrap().len(), HISTOGRAM_ENTRIES_MAX);
}

#[test]
fn merged_sessions_keep_the_order_of_arrival() {
    for (call, expected) in [("LATEST_BY_OFFSET(n)", 1), ("EARLIEST_BY_OFFSET(n)", 2)] {
        let aggregate = bound(call).unwrap();
        let mut merged = state(&aggregate, &[Some(1)], 9);
        aggregate.merge(&mut merged, &state(&aggregate, &[Some(2)], 0)).unwrap();
        assert_eq!(aggregate.result(&merged), expected.into());
    }
}

#[test]
fn a_setting_limits_a_collected_list() {
    struct Limited;
    impl Scope for Limited {
        fn column(&mut self, _: Option<&str>, _: &str, _: Position) -> Result<Expr, Error> {
            Ok(Expr::column(0, SqlType::Integer))
        }

        fn setting(&self, name: &str) -> Option<String> {
            (name == "ksql.functions.collect_list.limit").then(|| "2".to_owned())
        }
    }
    let list = Aggregate::bind(&parse_expression("COLLECT_LIST(n)").unwrap(), &mut Limited).unwrap();
    assert_eq!(state(&list, &ROWS, 0).to_string(), "[6, null]");
}
