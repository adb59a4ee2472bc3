//! Maps each path of the console's HTTP API to its handler. The login's routes, `/api/session` and `/api/me`, belong to `http/`.

use super::{acls, cluster, events, groups, nodes, partitions, plan, records, reset, roles, series, settings, topics, users};
use crate::http::Route;

/// All routes. The first one that matches wins.
pub const ROUTES: &[Route] = &[
    Route::get("/api/cluster", cluster::overview),
    Route::get("/api/brokers/{id}", cluster::broker),
    Route::get("/api/partitions", partitions::of_cluster),
    Route::get("/api/topics", topics::list),
    Route::post("/api/topics", topics::create),
    Route::get("/api/topics/{topic}", topics::describe),
    Route::delete("/api/topics/{topic}", topics::delete),
    Route::get("/api/topics/{topic}/partitions", partitions::of_topic),
    Route::post("/api/topics/{topic}/partitions", topics::grow),
    Route::patch("/api/topics/{topic}/settings", settings::change),
    Route::get("/api/topics/{topic}/records", records::search),
    Route::post("/api/topics/{topic}/records", records::write),
    Route::get("/api/topics/{topic}/records/{partition}/{offset}", records::record),
    Route::get("/api/topics/{topic}/records/{partition}/{offset}/{part}", records::download),
    Route::get("/api/groups", groups::list),
    Route::get("/api/groups/{group}", groups::describe),
    Route::delete("/api/groups/{group}", groups::delete),
    Route::post("/api/groups/{group}/reset", reset::reset),
    Route::get("/api/users", users::list),
    Route::post("/api/users", users::create),
    Route::patch("/api/users/{user}", users::replace_password),
    Route::delete("/api/users/{user}", users::delete),
    Route::get("/api/acls", acls::list),
    Route::post("/api/acls", acls::add),
    Route::delete("/api/acls", acls::remove),
    Route::get("/api/acls/why", acls::why),
    Route::get("/api/roles", roles::list),
    Route::post("/api/roles/{role}/members", roles::grant),
    Route::delete("/api/roles/{role}/members/{member}", roles::revoke),
    Route::get("/api/events", events::get),
    Route::get("/api/plan", plan::get),
    Route::get("/api/series", series::get),
    Route::peer("/peer/events", events::own),
    Route::peer("/peer/series", series::own),
    Route::peer(nodes::REPORT, nodes::report),
];
