//! Turns the results of statements into text for people. ksqlDB's REST API calls such a result an entity.

use crate::table::Table;
use serde_json::{Value, json};

/// Headings, each with the JSON pointer to its value.
type Columns = &'static [(&'static str, &'static str)];

const SOURCES: Columns = &[
    ("Name", "/name"),
    ("Topic", "/topic"),
    ("Key format", "/keyFormat"),
    ("Value format", "/valueFormat"),
    ("Windowed", "/isWindowed"),
];
const TOPICS: Columns = &[
    ("Topic", "/name"),
    ("Partitions", "/partitions"),
    ("Replicas", "/replicaInfo/0"),
    ("Consumers", "/consumerCount"),
    ("Groups", "/consumerGroupCount"),
];
const QUERIES: Columns = &[
    ("Query", "/id"),
    ("Type", "/queryType"),
    ("State", "/state"),
    ("Engine", "/engine"),
    ("Lag", "/lag"),
    ("Sink", "/sinks"),
    ("Reason", "/pauseReason"),
];
const FUNCTIONS: Columns = &[("Function", "/name"), ("Type", "/type"), ("Category", "/category")];
const VALUES: Columns = &[("Name", "/name"), ("Value", "/value")];
const SOURCE: Columns = &[
    ("Name", "/name"),
    ("Type", "/type"),
    ("Window", "/windowType"),
    ("Topic", "/topic"),
    ("Key format", "/keyFormat"),
    ("Value format", "/valueFormat"),
    ("Timestamp", "/timestamp"),
];
const EXTENDED_SOURCE: Columns = &[
    ("Partitions", "/partitions"),
    ("Replicas", "/replication"),
    ("Written by", "/writeQueries"),
    ("Read by", "/readQueries"),
    ("Statistics", "/statistics"),
    ("Errors", "/errorStats"),
    ("Statement", "/statement"),
];
const QUERY: Columns = &[
    ("Query", "/id"),
    ("State", "/state"),
    ("Errors", "/queryErrors"),
    ("Author", "/author"),
    ("Engine", "/engine"),
    ("Sources", "/sources"),
    ("Sink", "/sinks"),
    ("Records in", "/metrics/recordsIn"),
    ("Records out", "/metrics/recordsOut"),
    ("Bad records", "/metrics/badRecords"),
    ("Failed exprs", "/metrics/failedExpressions"),
    ("Late rows", "/metrics/lateRows"),
    ("Null keys", "/metrics/nullKeys"),
    ("Lag", "/metrics/lag"),
    ("Statement", "/statementText"),
];
const CONNECTORS: Columns =
    &[("Connector", "/name"), ("Type", "/type"), ("Class", "/className"), ("State", "/state"), ("Cause", "/cause")];
const PLUGINS: Columns = &[("Class", "/className"), ("Type", "/type"), ("Version", "/version")];
const CONNECTOR: Columns = &[
    ("Name", "/status/name"),
    ("Class", "/connectorClass"),
    ("Type", "/status/type"),
    ("State", "/status/connector/state"),
    ("Error", "/status/connector/trace"),
    ("Topics", "/topics"),
];
const TASK: Columns = &[
    ("Task", "/id"),
    ("State", "/state"),
    ("Worker", "/worker_id"),
    ("Activity", "/activity"),
    ("Lag", "/lag"),
    ("Problem", "/problem"),
    ("Warnings", "/warnings"),
    ("Error", "/trace"),
];

/// The lines for an entity, which may have control characters. An unknown entity stays JSON.
pub fn render(entity: &Value, screen: Option<usize>) -> String {
    let list = |member: &str, columns| table(member, items(&entity[member]), columns, screen);
    let each = |member: &str, describe: fn(&Value, Option<usize>) -> String| {
        Vec::from_iter(items(&entity[member]).iter().map(|item| describe(item, screen))).join("\n")
    };
    match entity["@type"].as_str().unwrap_or_default() {
        "currentStatus" => text(&entity["commandStatus"]["message"]) + "\n",
        "warning_entity" => text(&entity["message"]) + "\n",
        "assert_topic" | "assert_schema" => "The assertion holds.\n".to_owned(),
        member @ ("streams" | "tables") => list(member, SOURCES),
        member @ ("properties" | "variables") => list(member, VALUES),
        "queries" => list("queries", QUERIES),
        "function_names" => list("functions", FUNCTIONS),
        "kafka_topics" | "kafka_topics_extended" => topics(entity, screen),
        "type_list" => custom_types(entity, screen),
        "describe_function" => function(entity),
        "sourceDescription" => source(&entity["sourceDescription"], screen),
        "source_descriptions" => each("sourceDescriptions", source),
        "queryDescription" => query(&entity["queryDescription"], screen),
        "query_descriptions" => each("queryDescriptions", query),
        "connector_info" => format!("Created connector {}\n", text(&entity["info"]["name"])),
        "drop_connector" => format!("Dropped connector {}\n", text(&entity["connectorName"])),
        "connector_list" => list("connectors", CONNECTORS),
        "connector_plugins_list" => table("plugins", items(&entity["connectorsPlugins"]), PLUGINS, screen),
        "connector_description" => connector(entity, screen),
        _ => format!("{entity:#}\n"),
    }
}

/// The elements of an array; none for any other value.
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn topics(entity: &Value, screen: Option<usize>) -> String {
    let mut topics = items(&entity["topics"]).to_vec();
    for topic in topics.iter_mut().filter(|topic| topic.is_object()) {
        topic["partitions"] = items(&topic["replicaInfo"]).len().into();
    }
    table("topics", &topics, TOPICS, screen)
}

fn custom_types(entity: &Value, screen: Option<usize>) -> String {
    let rows = entity["types"].as_object().into_iter().flatten().map(|(name, schema)| json!([name, type_name(schema)]));
    table("types", &Vec::from_iter(rows), &[("Name", "/0"), ("Type", "/1")], screen)
}

fn function(entity: &Value) -> String {
    let mut lines = facts(entity, &[("Name", "/name"), ("Type", "/type"), ("Description", "/description")]);
    for variant in items(&entity["functions"]) {
        let argument = |argument: &Value| {
            let dots = if argument["isVariadic"] == true { "..." } else { "" };
            format!("{} {}{dots}", text(&argument["name"]), text(&argument["type"]))
        };
        let arguments = joined(&variant["arguments"], argument);
        lines += &format!("  {}({arguments}) returns {}\n", text(&entity["name"]), text(&variant["returnType"]));
    }
    lines
}

fn source(source: &Value, screen: Option<usize>) -> String {
    let extended = if source["extended"] == true { EXTENDED_SOURCE } else { &[] };
    facts(source, SOURCE) + &facts(source, extended) + &fields(source, screen)
}

fn query(query: &Value, screen: Option<usize>) -> String {
    facts(query, QUERY) + &fields(query, screen) + text(&query["executionPlan"]).trim_end() + "\n"
}

fn connector(entity: &Value, screen: Option<usize>) -> String {
    let mut parts = vec![facts(entity, CONNECTOR)];
    parts.extend(items(&entity["status"]["tasks"]).iter().map(|task| facts(task, TASK)));
    parts.push(table("streams or tables on its topics", items(&entity["sources"]), SOURCES, screen));
    parts.join("\n")
}

fn fields(description: &Value, screen: Option<usize>) -> String {
    let rows =
        items(&description["fields"]).iter().map(|field| json!([field["name"], type_name(&field["schema"]), field["type"]]));
    table("columns", &Vec::from_iter(rows), &[("Column", "/0"), ("Type", "/1"), ("Part", "/2")], screen)
}

/// The JSON parser bounds the depth.
fn type_name(schema: &Value) -> String {
    let field = |field: &Value| format!("{} {}", text(&field["name"]), type_name(&field["schema"]));
    match schema["type"].as_str().unwrap_or("STRING") {
        "ARRAY" => format!("ARRAY<{}>", type_name(&schema["memberSchema"])),
        "MAP" => format!("MAP<{}, {}>", type_name(&schema["keySchema"]), type_name(&schema["memberSchema"])),
        "STRUCT" => format!("STRUCT<{}>", joined(&schema["fields"], field)),
        "DECIMAL" => format!("DECIMAL({}, {})", schema["parameters"]["precision"], schema["parameters"]["scale"]),
        other => other.to_owned(),
    }
}

/// A table without the columns that are empty in all rows.
fn table(plural: &str, rows: &[Value], columns: Columns, screen: Option<usize>) -> String {
    if rows.is_empty() {
        return format!("There are no {plural}.\n");
    }
    let columns: Vec<_> =
        columns.iter().filter(|(_, pointer)| rows.iter().any(|row| !text_at(row, pointer).is_empty())).collect();
    let names: Vec<String> = columns.iter().map(|(name, _)| (*name).to_owned()).collect();
    let rows: Vec<Vec<String>> =
        rows.iter().map(|row| columns.iter().map(|(_, pointer)| text_at(row, pointer)).collect()).collect();
    let table = Table::fitted(&names, &rows, screen);
    table.start(&rows) + &table.rule()
}

/// A line for each value that is not empty.
fn facts(description: &Value, facts: Columns) -> String {
    let filled = facts.iter().map(|(name, pointer)| (name, text_at(description, pointer))).filter(|(_, text)| !text.is_empty());
    filled
        .fold(String::new(), |lines, (name, text)| lines + &format!("{name:<12} : {}\n", text.replace('\n', "\n               ")))
}

fn text_at(value: &Value, pointer: &str) -> String {
    value.pointer(pointer).map(text).unwrap_or_default()
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Array(_) => joined(value, text),
        Value::Object(_) if value["state"].is_string() => format!("{} ({})", text(&value["id"]), text(&value["state"])),
        // A query, or one of its errors.
        Value::Object(members) => members.get("id").or(members.get("errorMessage")).map_or_else(|| value.to_string(), text),
    }
}

fn joined(array: &Value, text: impl Fn(&Value) -> String) -> String {
    Vec::from_iter(items(array).iter().map(text)).join(", ")
}
