//! The table of the REST API's paths.

use super::{Call, Reply, changes, offsets, plugins, views};
use crate::metastore::Target;
use Place::{Active, Local, Public};
use hyper::Method;
use hyper::http::request::Parts;
use ottla_service::error::{Code, Error};
use ottla_system::url;

type Handler = fn(&Call) -> Reply;

/// Who answers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// Each worker, without a login. The handler must not block.
    Public,
    /// Each worker.
    Local,
    Active,
}

#[derive(Clone, Copy)]
pub struct Route {
    pub place: Place,
    pub handler: Handler,
}

/// `*` stands for a name. A connector has one task, whose number is 0.
const ROUTES: &[(&str, &str, Place, Handler)] = &[
    ("GET", "", Public, views::about),
    ("GET", "health", Public, views::health),
    ("GET", "metrics", Local, views::metrics),
    ("GET", "connector-plugins", Local, plugins::list),
    ("GET", "connector-plugins/*/config", Local, plugins::settings),
    ("PUT", "connector-plugins/*/config/validate", Active, plugins::validate),
    ("GET", "connectors", Active, views::list),
    ("POST", "connectors", Active, changes::create),
    ("GET", "connectors/*", Active, views::connector),
    ("DELETE", "connectors/*", Active, changes::delete),
    ("GET", "connectors/*/config", Active, views::config),
    ("PUT", "connectors/*/config", Active, changes::put),
    ("PATCH", "connectors/*/config", Active, changes::patch),
    ("GET", "connectors/*/status", Active, views::status),
    ("GET", "connectors/*/tasks", Active, views::tasks),
    ("GET", "connectors/*/tasks/0/status", Active, views::task_status),
    ("POST", "connectors/*/tasks/0/restart", Active, changes::restart),
    ("POST", "connectors/*/restart", Active, changes::restart),
    ("PUT", "connectors/*/pause", Active, |call| changes::set_target(call, Target::Paused)),
    ("PUT", "connectors/*/resume", Active, |call| changes::set_target(call, Target::Running)),
    ("PUT", "connectors/*/stop", Active, |call| changes::set_target(call, Target::Stopped)),
    ("GET", "connectors/*/topics", Active, views::topics),
    ("PUT", "connectors/*/topics/reset", Active, changes::reset_topics),
    ("GET", "connectors/*/offsets", Active, offsets::list),
    ("PATCH", "connectors/*/offsets", Active, offsets::alter),
    ("DELETE", "connectors/*/offsets", Active, offsets::reset),
    ("POST", "connectors/*/dead-letters/replay", Active, offsets::replay),
    ("GET", "connectors/*/notices", Active, views::notices),
];

/// The route, and the name in the path.
pub fn find(request: &Parts) -> Result<(Route, String), Error> {
    let mut segments = Vec::from_iter(request.uri.path().trim_matches('/').split('/'));
    let name = segments.get_mut(1).map(|name| url::decode(std::mem::replace(name, "*"))).unwrap_or_default();
    let (path, method) = (segments.join("/"), if request.method == Method::HEAD { "GET" } else { request.method.as_str() });
    let of_path = ROUTES.iter().filter(|route| route.1 == path);
    if let Some(&(_, _, place, handler)) = of_path.clone().find(|route| route.0 == method) {
        return Ok((Route { place, handler }, name));
    }
    Err(match &Vec::from_iter(of_path.map(|route| route.0))[..] {
        [] => Code::NotFound.error("There is no such path. See `ottla docs connectors/worker`."),
        methods => Code::WrongMethod.error(format!("This path needs the method {}.", methods.join(" or "))),
    })
}
