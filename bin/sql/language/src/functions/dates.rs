//! The functions of dates, times and timestamps.

use super::{Call, Function, Outcome, strict};
use crate::time::{DAY_MS, Zone, day_of, time_of};
use crate::{Failure, Value};

const DATE_SHIFT: &str = "unit UNIT, count INT, date DATE -> DATE";
const TIME_SHIFT: &str = "unit UNIT, count INT, time TIME -> TIME";
const TIMESTAMP_SHIFT: &str = "unit UNIT, count BIGINT, time TIMESTAMP -> TIMESTAMP";

pub(super) const FUNCTIONS: &[Function] = &[
    strict(
        "CONVERT_TZ",
        "time TIMESTAMP, from_zone STRING, to_zone STRING -> TIMESTAMP",
        "The reading of clocks in one zone, from their reading in another.",
        |call| Ok(Value::Timestamp(call.zone(2)?.to_local(call.zone(1)?.to_utc(call.whole(0))))),
    ),
    strict("DATEADD", DATE_SHIFT, "A later date.", |call| shift(call, 1)),
    strict("DATESUB", DATE_SHIFT, "An earlier date.", |call| shift(call, -1)),
    strict("DATETOSTRING", "days INT, pattern STRING -> STRING", "Like FORMAT_DATE, from days since 1970.", format),
    strict("FORMAT_DATE", "date DATE, pattern STRING -> STRING", "Writes a date.", format),
    strict("FORMAT_TIME", "time TIME, pattern STRING -> STRING", "Writes a time.", format),
    strict("FORMAT_TIMESTAMP", "time TIMESTAMP, pattern STRING, zone STRING? -> STRING", "Writes a timestamp.", |call| {
        let zone = if call.values.len() > 2 { call.zone(2)? } else { Zone::GMT };
        Ok(call.pattern(1)?.format(call.value(0), &zone)?.into())
    }),
    strict("FROM_DAYS", "days INT -> DATE", "The date of days since 1970.", |call| Ok(Value::Date(call.whole(0) as i32))),
    strict("FROM_UNIXTIME", "ms BIGINT -> TIMESTAMP", "The timestamp of milliseconds since 1970.", |call| {
        Ok(Value::Timestamp(call.whole(0)))
    }),
    strict(
        "PARSE_DATE",
        "text STRING, pattern STRING -> DATE",
        "Reads a date leniently, as Java's SimpleDateFormat does.",
        |call| call.day_pattern(1)?.parse(call.text(0)).map(Value::Date),
    ),
    strict("PARSE_TIME", "text STRING, pattern STRING -> TIME", "Reads a time that has no date.", |call| {
        call.pattern(1)?.parse_time(call.text(0)).map(Value::Time)
    }),
    strict("PARSE_TIMESTAMP", "text STRING, pattern STRING, zone STRING? -> TIMESTAMP", "Reads a timestamp.", |call| {
        parse(call).map(Value::Timestamp)
    }),
    strict("STRINGTODATE", "text STRING, pattern STRING -> INT", "Reads a date, as days since 1970.", |call| {
        Ok(call.pattern(1)?.parse_local(call.text(0))?.0.into())
    }),
    strict(
        "STRINGTOTIMESTAMP",
        "text STRING, pattern STRING, zone STRING? -> BIGINT",
        "Reads a timestamp, as milliseconds.",
        |call| parse(call).map(Value::Bigint),
    ),
    strict("TIMEADD", TIME_SHIFT, "A later time. It wraps around at midnight.", |call| shift(call, 1)),
    strict("TIMESTAMPADD", TIMESTAMP_SHIFT, "A later timestamp.", |call| shift(call, 1)),
    strict("TIMESTAMPSUB", TIMESTAMP_SHIFT, "An earlier timestamp.", |call| shift(call, -1)),
    strict("TIMESTAMPTOSTRING", "ms BIGINT, pattern STRING, zone STRING? -> STRING", "Writes milliseconds since 1970.", format),
    strict("TIMESUB", TIME_SHIFT, "An earlier time. It wraps around at midnight.", |call| shift(call, -1)),
    strict("UNIX_DATE", "date DATE? -> INT", "The days from 1970 to a date, or to today.", |call| {
        Ok((call.whole_or(0, call.context.now_ms.div_euclid(DAY_MS)) as i32).into())
    }),
    strict("UNIX_TIMESTAMP", "time TIMESTAMP? -> BIGINT", "The milliseconds from 1970 to a timestamp, or to now.", |call| {
        Ok(call.whole_or(0, call.context.now_ms).into())
    }),
];

fn format(call: &mut Call) -> Outcome {
    Ok(call.pattern(1)?.format(call.value(0), &call.zone(2)?)?.into())
}

fn parse(call: &Call) -> Result<i64, Failure> {
    call.pattern(1)?.parse(call.text(0), &call.zone(2)?)
}

fn shift(call: &Call, sign: i64) -> Outcome {
    let distance = (sign * call.whole(0)).checked_mul(call.whole(1));
    let moved = |ms: i64| distance.and_then(|by| ms.checked_add(by)).ok_or_else(|| Failure::new("The time is out of range."));
    Ok(match call.value(2) {
        // ksqlDB rounds a part of a day toward 1970.
        Value::Date(_) => Value::Date(day_of(moved(call.whole(2) * DAY_MS)? / DAY_MS * DAY_MS)?),
        Value::Time(_) => Value::Time(time_of(moved(call.whole(2))?)),
        _ => Value::Timestamp(moved(call.whole(2))?),
    })
}
