//! The table of the API's routes. The login's routes, `/api/session` and `/api/me`, belong to `http/`.

use crate::http::Route;

/// All routes. The first one that matches wins.
pub const ROUTES: &[Route] = &[];
