//! [`Route`]: the paths of the REST API.

use crate::error::{ApiError, Code};
use hyper::Method;
use hyper::http::request::Parts;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Route {
    Info,
    Health,
    Metadata,
    MetadataId,
    Metrics,
    Statuses,
    /// With the id of a command.
    Status(String),
    Ksql,
    Query,
    QueryStream,
    InsertsStream,
    CloseQuery,
    Replay,
}

impl Route {
    pub fn of(request: &Parts) -> Result<Route, ApiError> {
        let (method, route) = match request.uri.path().trim_matches('/') {
            "" | "info" => (Method::GET, Route::Info),
            "healthcheck" => (Method::GET, Route::Health),
            "v1/metadata" => (Method::GET, Route::Metadata),
            "v1/metadata/id" => (Method::GET, Route::MetadataId),
            "metrics" => (Method::GET, Route::Metrics),
            "status" => (Method::GET, Route::Statuses),
            "ksql" => (Method::POST, Route::Ksql),
            "query" => (Method::POST, Route::Query),
            "query-stream" => (Method::POST, Route::QueryStream),
            "inserts-stream" => (Method::POST, Route::InsertsStream),
            "close-query" => (Method::POST, Route::CloseQuery),
            "dead-letters/replay" => (Method::POST, Route::Replay),
            other => {
                let id = other
                    .strip_prefix("status/")
                    .ok_or_else(|| Code::NotFound.error("There is no such path. See `ottla docs sql-rest`."))?;
                (Method::GET, Route::Status(ottla_system::url::decode(id)))
            }
        };
        if request.method == method || (request.method == Method::HEAD && method == Method::GET) {
            return Ok(route);
        }
        Err(Code::WrongMethod.error(format!("This path needs the method {method}.")))
    }

    /// Whether it needs no login. Probes of a container platform have none.
    pub fn is_public(&self) -> bool {
        matches!(self, Route::Info | Route::Health | Route::Metadata | Route::MetadataId)
    }

    /// Whether a standby answers it too.
    pub fn is_local(&self) -> bool {
        self.is_public() || *self == Route::Metrics
    }
}
