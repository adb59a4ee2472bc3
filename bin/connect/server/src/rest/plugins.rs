//! `/connector-plugins`: the classes, their settings, and the validation of a connector that is not created.

use super::views::VERSION;
use super::{Call, Reply, body, ok};
use crate::loaded::{CLASS, CLASSES, class_of};
use crate::secrets;
use crate::validation::Validation;
use ottla_connect_data::settings::{Definition, similar_class};
use ottla_connect_data::{CONVERTER_CLASSES, Config, PREDICATE_CLASSES, Problem, Report, TRANSFORM_CLASSES};
use ottla_connect_runtime::{Class, Connector};
use ottla_service::error::{Code, Error};
use serde_json::{Value, json};

const GROUP: &str = "Common";

pub fn list(call: &Call) -> Reply {
    let mut plugins = Vec::from_iter(CLASSES.iter().map(|class| (class.name, class.kind())));
    if call.has("connectorsOnly", "false") {
        for (classes, kind) in
            [(CONVERTER_CLASSES, "converter"), (TRANSFORM_CLASSES, "transformation"), (PREDICATE_CLASSES, "predicate")]
        {
            plugins.extend(classes.iter().map(|class| (*class, kind)));
        }
    }
    ok(&plugins.iter().map(|(class, kind)| json!({ "class": class, "type": kind, "version": VERSION })).collect())
}

pub fn settings(call: &Call) -> Reply {
    let config = Config::from([(CLASS.to_owned(), class(call, Code::NotFound)?.name.to_owned())]);
    ok(&Connector::read(CLASSES, &config).1.definitions.iter().enumerate().map(describe).collect())
}

pub fn validate(call: &Call) -> Reply {
    let class = class(call, Code::BadRequest)?;
    let mut config = body::settings(Config::from([(CLASS.to_owned(), class.name.to_owned())]), body::object(&call.body)?)?;
    if class_of(&config).is_none_or(|given| given.name != class.name) {
        return Err(Code::BadRequest.error(format!("Set {CLASS} to the class in the path, {}.", class.name)));
    }
    let name = config.get("name").map_or("", |name| name.trim()).to_owned();
    secrets::restore(
        &mut config,
        call.worker.find(&name).as_ref().map(|old| &*old.definition),
        &call.user,
        &call.worker.settings.keys,
    )?;
    body::check_size(&config)?;
    let shown = secrets::shown(&config);
    let wrong_name = body::add_name(&mut config, &name).err();
    // A form validates its settings before they have a name.
    let name = if wrong_name.is_some() { "unnamed" } else { &name };
    config.insert("name".to_owned(), name.to_owned());
    let mut report = Validation::run(&call.worker, &call.user, name, config)?.report;
    report.problems.extend(wrong_name.map(|error| Problem::new("name", error.message)));
    let (count, warnings) = (report.problems.len(), Vec::from_iter(report.warnings.iter().map(Problem::to_string)));
    let configs = results(report, &shown);
    ok(&json!({ "name": class.name, "error_count": count, "groups": [GROUP], "configs": configs, "warnings": warnings }))
}

fn class(call: &Call, code: Code) -> Result<Class, Error> {
    Class::find(CLASSES, &call.name).ok_or_else(|| {
        let known = Vec::from_iter(CLASSES.iter().map(|class| class.name));
        let remedy = match similar_class(&call.name, &known) {
            Some(class) => format!("Did you mean {class}?"),
            None => format!("Choose one of {}.", known.join(", ")),
        };
        code.error(format!("The class {:?} is not built in. {remedy} For other classes, run Apache's workers.", call.name))
    })
}

/// One entry for each setting that is known, or has a problem.
fn results(Report { mut definitions, problems, .. }: Report, shown: &Config) -> Value {
    for Problem { setting, .. } in &problems {
        if definitions.iter().all(|known| known.name != *setting) {
            let name = setting.clone();
            definitions.push(Definition { name, kind: "STRING", is_required: false, default: None, choices: Vec::new() });
        }
    }
    let result = |(order, known): (usize, &Definition)| {
        let errors = problems.iter().filter(|problem| problem.setting == known.name).map(|problem| problem.message.as_str());
        let value = json!({
            "name": known.name,
            "value": shown.get(&known.name).or(known.default.as_ref()),
            "recommended_values": known.choices,
            "errors": Value::from_iter(errors),
            "visible": true,
        });
        json!({ "definition": describe((order, known)), "value": value })
    };
    definitions.iter().enumerate().map(result).collect()
}

fn describe((order, setting): (usize, &Definition)) -> Value {
    json!({
        "name": setting.name,
        "type": setting.kind,
        "required": setting.is_required,
        "default_value": setting.default,
        "importance": if setting.is_required { "HIGH" } else { "LOW" },
        "documentation": "",
        "group": GROUP,
        "width": "NONE",
        "display_name": setting.name,
        "dependents": [],
        // Releases of Kafka differ in this name.
        "order": order,
        "order_in_group": order,
    })
}
