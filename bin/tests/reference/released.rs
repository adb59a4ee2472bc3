//! Checks that a broker still has every HTTP route, setting and metric of the release. `tests/golden/released.tsv` lists them.

use super::{metrics, settings};
use crate::broker::http::Http;
use crate::broker::{Broker, free_port};
use regex::Regex;
use std::io::read_to_string;

/// `has` must accept the two columns of each row of this kind, and refuse the `invented` rows.
fn expect_all(kind: &str, invented: &[(&str, &str)], has: impl Fn(&str, &str) -> bool) {
    let lines = include_str!("../../../tests/golden/released.tsv").lines();
    let rows: Vec<_> = lines.filter_map(|line| line.strip_prefix(kind)?.strip_prefix('\t')?.split_once('\t')).collect();
    assert!(!rows.is_empty(), "the list has no {kind}");
    let missing: Vec<_> = rows.iter().filter(|(place, name)| !has(place, name)).collect();
    assert!(missing.is_empty(), "each {kind} of the release must stay: {missing:?}");
    for (place, name) in invented {
        assert!(!has(place, name), "the check accepts the invented {kind} {place} {name}");
    }
}

#[test]
fn the_released_routes_stay() {
    let [registry, metrics] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port()));
    let settings = format!("ottla.registry.listener={registry}\nottla.metrics.listener={metrics}\n");
    let (_broker, console) = Broker::with_console("released", &settings);
    let sites = [("console", console), ("registry", Http::at(&registry)), ("metrics", Http::at(&metrics))];
    let placeholder = Regex::new(r"\{[a-z]+\}").expect("valid");
    let invented = [
        ("console", "GET /gone"),
        ("console", "GET /api/gone"),
        ("console", "DELETE /api/cluster"),
        ("registry", "GET /gone"),
        ("registry", "PUT /subjects"),
        ("metrics", "GET /gone"),
    ];
    expect_all("route", &invented, |site, route| {
        let (_, http) = sites.iter().find(|(name, _)| *name == site).expect("a site");
        let (method, path) = route.split_once(' ').expect("a method and a path");
        let body = if ["GET", "DELETE"].contains(&method) { "" } else { "{}" };
        let (answer, rest) = http.open(method, &placeholder.replace_all(path, "1"), body.as_bytes());
        match answer.status {
            // A handler may say in JSON that the topic or the subject is missing.
            404 => read_to_string(rest).is_ok_and(|text| text.starts_with('{') && !text.contains("no such path")),
            status => status != 405,
        }
    });
}

#[test]
fn the_released_settings_stay() {
    let all = settings::explained();
    let find = |of: &str, name: &str| all.iter().find(|one| one["of"] == of && one["setting"] == name);
    expect_all("idle setting", &[("topic", "log.dirs")], |of, name| find(of, name).is_some());
    expect_all("setting", &[("broker", "gone")], |of, name| find(of, name).is_some_and(|one| one["effect"] == true));
}

#[test]
fn the_released_metrics_stay() {
    let page = metrics::scraped("released-metrics");
    expect_all("metric", &[("ottla_build_info", "counter")], |name, kind| page.contains(&format!("# TYPE {name} {kind}\n")));
    expect_all("label", &[("ottla_build_info", "topic")], |name, label| {
        let family = page.split("# HELP ").find(|family| family.starts_with(&format!("{name} ")));
        family.is_some_and(|family| ['{', ','].iter().any(|before| family.contains(&format!("{before}{label}=\""))))
    });
}
