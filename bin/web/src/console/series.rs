//! `GET /api/series`: the metrics of the last hour, for each broker and for the whole cluster.

use super::events::{moment, number, silent};
use crate::datetime::now_ms;
use crate::history::{Combine, FIGURES, Figure, SECONDS_MAX};
use crate::http::{Call, Refusal, Reply};
use ottla_core::security::Operation;
use serde_json::{Map, Value, json};

/// Values of one broker in one answer. A request for more gets a longer step.
const VALUES_MAX: i64 = 15_000;

/// The figures and steps that a request asks for.
struct Asked {
    figures: Vec<(usize, &'static Figure)>,
    /// The second with which the first step begins.
    first: i64,
    step: i64,
    count: i64,
}

pub fn get(call: &mut Call) -> Result<Reply, Refusal> {
    let Asked { figures, first, step, count } = Asked::of(call)?;
    call.require(Operation::Describe)?;
    let names: Vec<&str> = figures.iter().map(|(_, figure)| figure.name).collect();
    let answers = call.ask_brokers(&format!("/peer/series?name={}&first={first}&step={step}&count={count}", names.join(",")));
    let mut series = Map::new();
    for (_, figure) in figures {
        let of_broker =
            |(id, answer): &(i32, Result<Value, String>)| Some((id.to_string(), answer.as_ref().ok()?[figure.name].clone()));
        let brokers: Map<String, Value> = answers.iter().filter_map(of_broker).collect();
        let combine = |sum: f64, value: f64| if figure.combine == Combine::Worst { sum.max(value) } else { sum + value };
        let total = |place: usize| rounded(brokers.values().filter_map(|values| values[place].as_f64()).reduce(combine));
        let total: Vec<Value> = (0..usize::try_from(count).unwrap_or(0)).map(total).collect();
        series.insert(figure.name.to_owned(), json!({ "unit": figure.unit, "total": total, "brokers": brokers }));
    }
    let times: Vec<i64> = (0..count).map(|place| (first + place * step) * 1000).collect();
    Ok(Reply::Json(json!({ "times": times, "step": step, "series": series, "silent": silent(&answers) })))
}

/// This broker's part.
pub fn own(call: &mut Call) -> Result<Reply, Refusal> {
    let given = |name: &str| number(call, name).map(Option::unwrap_or_default);
    let (first, step, count) = (given("first")?, given("step")?, usize::try_from(given("count")?.min(SECONDS_MAX)).unwrap_or(0));
    let values = |(place, figure): (usize, &Figure)| {
        let values = call.here().history.series.values(place, first, step, count);
        (figure.name.to_owned(), values.into_iter().map(rounded).collect())
    };
    Ok(Reply::Json(Value::Object(figures(call)?.into_iter().map(values).collect())))
}

impl Asked {
    fn of(call: &Call) -> Result<Asked, Refusal> {
        let figures = figures(call)?;
        // A broker may not have sampled the present second yet, and the sum would dip.
        let last = (now_ms() - 250) / 1000;
        let since = moment(call, "since")?.map_or(i64::MIN, |ms| ms / 1000).clamp(last - SECONDS_MAX + 1, last);
        let until = moment(call, "until")?.map_or(last, |ms| ms / 1000).clamp(since, last);
        let step_min = (until - since) * i64::try_from(figures.len()).unwrap_or(1) / VALUES_MAX + 1;
        let step = number(call, "step")?.unwrap_or(1).clamp(step_min, SECONDS_MAX);
        // Steps begin at multiples, so that a plot does not change its shape with each request.
        let first = since - since % step;
        Ok(Asked { figures, first, step, count: (until - first) / step + 1 })
    }
}

/// The figures in `name`, or all, with their places in the table.
fn figures(call: &Call) -> Result<Vec<(usize, &'static Figure)>, Refusal> {
    let names: Vec<&str> = call.query("name").unwrap_or_default().split(',').filter(|name| !name.is_empty()).collect();
    if let Some(unknown) = names.iter().find(|name| FIGURES.iter().all(|figure| figure.name != **name)) {
        let known = FIGURES.map(|figure| figure.name).join(", ");
        return Err(Refusal::invalid(format!("There is no figure {unknown}. The figures are {known}.")));
    }
    Ok(FIGURES.iter().enumerate().filter(|(_, figure)| names.is_empty() || names.contains(&figure.name)).collect())
}

fn rounded(value: Option<f64>) -> Value {
    value.map(|value| if value >= 1000.0 { value.round() } else { (value * 1000.0).round() / 1000.0 }).into()
}
