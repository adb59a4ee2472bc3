//! [`Route`]: a method and a path, and the function that handles them.
//!
//! In a route's path, a placeholder such as `{name}` matches any non-empty segment of the request's path. If several routes
//! match a request, the server uses the first one in the list.

use super::{Call, Refusal, Reply};
use crate::url;
use hyper::Method;

/// A handler. It may block.
pub type Handle = fn(&mut Call) -> Result<Reply, Refusal>;
/// The names in braces of a route's path, with their decoded values.
pub(super) type Parts = Vec<(&'static str, String)>;

/// One line of a table of routes.
#[derive(Debug)]
pub struct Route {
    /// `None` for a route that only other brokers call.
    method: Option<Method>,
    path: &'static str,
    handle: Handle,
}

impl Route {
    /// A route that changes nothing.
    pub const fn get(path: &'static str, handle: Handle) -> Route {
        Route { method: Some(Method::GET), path, handle }
    }

    /// A route for POST.
    pub const fn post(path: &'static str, handle: Handle) -> Route {
        Route { method: Some(Method::POST), path, handle }
    }

    /// A route for PATCH.
    pub const fn patch(path: &'static str, handle: Handle) -> Route {
        Route { method: Some(Method::PATCH), path, handle }
    }

    /// A route for DELETE.
    pub const fn delete(path: &'static str, handle: Handle) -> Route {
        Route { method: Some(Method::DELETE), path, handle }
    }

    /// A route that only [`Call::ask_brokers`] reaches. Its reply must be JSON.
    pub const fn peer(path: &'static str, handle: Handle) -> Route {
        Route { method: None, path, handle }
    }

    /// Finds the handler of a request. Without a method, the request comes from a broker.
    pub(super) fn find(routes: &[Route], method: Option<&Method>, path: &str) -> Result<(Handle, Parts), Refusal> {
        let mut other_methods = Vec::new();
        for route in routes {
            match (route.parts(path), &route.method) {
                (Some(parts), known) if known.as_ref() == method => return Ok((route.handle, parts)),
                (Some(_), Some(other)) => other_methods.push(other.as_str()),
                (Some(_), None) | (None, _) => {}
            }
        }
        if other_methods.is_empty() {
            return Err(Refusal::not_found("NOT_FOUND", "The API has no such path. /docs/http-api.html lists the paths."));
        }
        Err(Refusal::new(405, "METHOD_NOT_ALLOWED", format!("Use {} for this path.", other_methods.join(" or "))))
    }

    fn parts(&self, path: &str) -> Option<Parts> {
        let (mut given, mut parts) = (path.split('/'), Vec::new());
        for expected in self.path.split('/') {
            let segment = given.next()?;
            match expected.strip_prefix('{').and_then(|name| name.strip_suffix('}')) {
                Some(name) if !segment.is_empty() => parts.push((name, url::decode(segment))),
                None if segment == expected => {}
                Some(_) | None => return None,
            }
        }
        given.next().is_none().then_some(parts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_browser_does_not_reach_the_routes_for_brokers() {
        let handle: Handle = |_| Err(Refusal::busy(""));
        let routes = [Route::get("/api/groups/{group}", handle), Route::peer("/figures", handle)];
        let find = |method, path| Route::find(&routes, method, path).map(|(_, parts)| parts).map_err(|refusal| refusal.status);
        assert_eq!(find(Some(&Method::GET), "/api/groups/a%2Fb"), Ok(vec![("group", "a/b".to_owned())]));
        assert_eq!(find(Some(&Method::GET), "/api/groups/"), Err(404));
        assert_eq!(find(Some(&Method::POST), "/api/groups/a"), Err(405));
        assert_eq!(find(Some(&Method::GET), "/figures"), Err(404));
        assert_eq!(find(None, "/figures"), Ok(Vec::new()));
    }
}
