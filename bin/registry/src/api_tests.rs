//! Tests the parts of the API that the recorded answers in `tests/golden/registry` do not cover: contexts, modes, metadata and ACLs.

use crate::rig::{Rig, record, referring, with};
use crate::{Code, Right, Rights};
use serde_json::{Value, json};

/// A user with rights on topics. The topic `*` stands for the cluster.
struct User(&'static [(Right, &'static str)]);

impl Rights for User {
    fn principal(&self) -> &str {
        "User:ann"
    }

    fn on_topic(&self, right: Right, topic: &str) -> bool {
        self.0.contains(&(right, topic))
    }

    fn on_cluster(&self, right: Right) -> bool {
        self.on_topic(right, "*")
    }
}

#[test]
fn each_request_needs_its_right_on_the_topic_of_the_subject() {
    use Right::{AlterConfigs, Delete, Read, Write};
    let mut rig = Rig::default();
    rig.register("orders-value", record("A", &["a"]));
    rig.register("shared", record("S", &[]));
    rig.ok("PUT config/:.test:", json!({ "compatibility": "FULL" }));
    let users = [
        ("reader", User(&[(Read, "orders")])),
        ("writer", User(&[(Write, "orders")])),
        ("deleter", User(&[(Delete, "orders")])),
        ("owner", User(&[(AlterConfigs, "orders")])),
        ("operator", User(&[(AlterConfigs, "*")])),
        ("neighbour", User(&[(Read, "shared"), (Write, "shared"), (Read, "orders-value"), (Write, "orders-value")])),
        ("both", User(&[(Write, "orders"), (Read, "shared"), (AlterConfigs, "orders"), (AlterConfigs, "*")])),
    ];
    let guid = format!("GET schemas/guids/{}", rig.bare("GET schemas/ids/1")["guid"].as_str().expect("a GUID"));
    let (old, level) = (record("A", &["a"]), json!({ "compatibility": "FULL" }));
    for (line, body, expected) in [
        ("GET subjects/orders-value/versions", Value::Null, "reader"),
        ("GET subjects/orders-value/versions/1", Value::Null, "reader"),
        ("GET subjects/orders-value/versions/1/schema", Value::Null, "reader"),
        ("GET subjects/orders-value/versions/1/referencedby", Value::Null, "reader"),
        ("GET subjects/orders-value/metadata", Value::Null, "reader"),
        ("GET schemas/ids/1?subject=shared", Value::Null, "reader"),
        ("GET schemas/ids/1/versions", Value::Null, "reader"),
        (&guid, Value::Null, "reader"),
        ("GET config/orders-value?defaultToGlobal=true", Value::Null, "reader writer both"),
        ("POST subjects/orders-value", old.clone(), "reader writer both"),
        ("POST compatibility/subjects/orders-value/versions", old.clone(), "reader writer both"),
        ("POST subjects/orders-key/versions", old.clone(), "writer both"),
        ("POST subjects/:.test:orders-key/versions", old.clone(), "writer both"),
        ("POST subjects/shared/versions", record("S", &["a?"]), "neighbour"),
        ("POST subjects/orders-key/versions", referring(record("K", &["s:S"]), &["shared"]), "both"),
        ("DELETE subjects/orders-value", Value::Null, "deleter"),
        ("DELETE subjects/orders-value/versions/1", Value::Null, "deleter"),
        ("PUT config/orders-value", level.clone(), "owner both"),
        ("PUT mode/orders-value", json!({ "mode": "READONLY" }), "owner both"),
        ("PUT mode/orders-key", json!({ "mode": "IMPORT" }), "both"),
        ("PUT config", level.clone(), "operator both"),
        ("PUT config/:.test:", level, "operator both"),
        ("DELETE mode", Value::Null, "operator both"),
        ("DELETE contexts/.test", Value::Null, "operator both"),
    ] {
        let is_allowed = |user: &User| match rig.clone().ask_as(user, line, body.clone()) {
            Ok(_) => true,
            Err(error) if error.is(Code::Forbidden) => false,
            Err(error) => panic!("{line}: {error:?}"),
        };
        let allowed: Vec<&str> = users.iter().filter(|(_, user)| is_allowed(user)).map(|(name, _)| *name).collect();
        assert_eq!(allowed.join(" "), expected, "{line}");
    }
    assert_eq!(rig.ask_as(&users[0].1, "GET subjects", Value::Null), Ok(json!(["orders-value"])));
    assert_eq!(rig.ask_as(&users[1].1, "GET schemas", Value::Null), Ok(json!([])));
}

#[test]
fn an_answer_names_no_subject_that_the_user_may_not_read() {
    let (mut rig, user) = (Rig::default(), User(&[(Right::Read, "S"), (Right::Delete, "S")]));
    rig.register("S", record("S", &[]));
    rig.register("secret-twin", record("S", &[]));
    rig.register("secret-user", referring(record("U", &["s:S"]), &["S"]));
    assert_eq!(rig.ask_as(&user, "GET schemas/ids/1/subjects", Value::Null), Ok(json!(["S"])));
    let refusal = rig.ask_as(&user, "DELETE subjects/S", Value::Null).expect_err("a schema refers to it");
    assert!(refusal.is(Code::Referenced) && !refusal.message.contains("secret"), "{refusal:?}");
}

#[test]
fn deleting_a_level_needs_the_right_to_set_it() {
    let (mut rig, user) = (Rig::default(), User(&[(Right::Read, "a"), (Right::Write, "a"), (Right::Delete, "a")]));
    for path in ["config", "config/a"] {
        rig.ok(&format!("PUT {path}"), json!({ "compatibility": "FULL" }));
        assert!(rig.ask_as(&user, &format!("DELETE {path}"), Value::Null).is_err_and(|it| it.is(Code::Forbidden)), "{path}");
    }
}

#[test]
fn a_context_has_its_own_ids_references_and_level() {
    let mut rig = Rig::default();
    assert_eq!([rig.register("S", record("S", &["a"])), rig.register(":.test:S", record("S", &["b"]))], [1, 1]);
    rig.ok("POST contexts/.test/subjects/user/versions", referring(record("U", &["s:S"]), &["S"]));
    assert_eq!(rig.bare("GET subjects"), json!(["S", ":.test:S", ":.test:user"]));
    assert_eq!(rig.bare("GET contexts/.test/subjects"), json!([":.test:S", ":.test:user"]));
    assert_eq!(rig.bare("GET contexts"), json!([".", ".test"]));
    assert_eq!(rig.bare("GET subjects/:.test:S/versions/1/referencedby"), json!([2]));
    assert_eq!(rig.bare("GET subjects/S/versions/1/referencedby"), json!([]));
    assert_ne!(rig.bare("GET schemas/ids/1?subject=:.test:S"), rig.bare("GET schemas/ids/1?subject=S"));
    assert_eq!(rig.bare("GET schemas/ids/2?subject=user"), rig.bare("GET contexts/.test/schemas/ids/2"));
    assert!(rig.error("GET schemas/ids/2", Value::Null).is(Code::SchemaNotFound));
    rig.ok("PUT config", json!({ "compatibility": "FULL" }));
    rig.ok("PUT config/:.__GLOBAL:", json!({ "compatibility": "NONE" }));
    let levels =
        ["S", ":.test:S"].map(|it| rig.bare(&format!("GET config/{it}?defaultToGlobal=true"))["compatibilityLevel"].clone());
    assert_eq!(levels, ["FULL", "NONE"]);
    assert!(rig.error("DELETE contexts/.test", Value::Null).is(Code::ContextNotEmpty));
}

#[test]
fn an_import_keeps_ids_but_never_changes_their_meaning() {
    let mut rig = Rig::default();
    let at = |fields: &[&str], id: i32, version: i32| with(record("A", fields), json!({ "id": id, "version": version }));
    assert!(rig.error("POST subjects/a/versions", at(&["a"], 50, 3)).is(Code::NotPermitted));
    rig.ok("PUT mode", json!({ "mode": "IMPORT" }));
    assert!(rig.error("POST subjects/a/versions", record("A", &["a"])).is(Code::NotPermitted));
    for (subject, body) in [("a", at(&["a"], 50, 3)), ("a", at(&["a"], 50, 3)), ("b", at(&["a"], 50, 1)), ("a", at(&["b"], 7, 9))]
    {
        assert_eq!(rig.register(subject, body.clone()), body["id"]);
    }
    assert_eq!(rig.bare("GET subjects/a/versions"), json!([3, 9]));
    assert!(rig.error("POST subjects/c/versions", at(&["other"], 50, 1)).is(Code::IdDiffers));
    assert!(rig.error("POST subjects/a/versions", at(&["other"], 51, 3)).is(Code::IdDiffers));
    rig.bare("DELETE mode");
    assert_eq!(rig.register("c", record("C", &[])), 51);
    assert!(rig.error("PUT mode/a", json!({ "mode": "IMPORT" })).is(Code::NotPermitted));
}

#[test]
fn a_read_only_subject_refuses_changes_but_gives_out_its_ids() {
    let mut rig = Rig::default();
    rig.register("a", record("A", &[]));
    rig.ok("PUT mode/a", json!({ "mode": "READWRITE" }));
    rig.ok("PUT mode", json!({ "mode": "READONLY_OVERRIDE" }));
    assert_eq!(rig.register("a", record("A", &[])), 1);
    let changes = [("POST subjects/a/versions", record("A", &["a?"])), ("PUT config/a", json!({ "compatibility": "NONE" }))];
    for (line, body) in
        changes.into_iter().chain([("DELETE subjects/a", Value::Null), ("DELETE subjects/a/versions/1", Value::Null)])
    {
        assert!(rig.error(line, body).is(Code::NotPermitted), "{line}");
    }
    rig.ok("PUT mode", json!({ "mode": "READONLY" }));
    assert_eq!(rig.register("a", record("A", &["a?"])), 2);
}

#[test]
fn a_new_version_inherits_metadata_and_rules() {
    let mut rig = Rig::default();
    let contract =
        json!({ "metadata": { "properties": { "major": "1" } }, "ruleSet": { "domainRules": [{ "type": "ENCRYPT" }] } });
    rig.register("a", with(record("A", &["a"]), contract.clone()));
    assert_eq!([rig.register("a", record("A", &["a"])), rig.register("a", record("A", &["a", "b?"]))], [1, 2]);
    assert_eq!(rig.bare("GET schemas/ids/2")["ruleSet"], contract["ruleSet"]);
    let breaking = with(record("A", &["c"]), json!({ "metadata": { "properties": { "major": "2" } } }));
    assert!(rig.error("POST subjects/a/versions", breaking.clone()).is(Code::Incompatible));
    rig.ok("PUT config/a", json!({ "compatibilityGroup": "major" }));
    assert_eq!(rig.register("a", breaking), 3);
    assert_eq!(rig.bare("GET subjects/a/metadata?key=major&value=1")["version"], 2);
}

#[test]
fn a_setting_without_effect_is_refused() {
    assert!(Rig::default().error("PUT config/a", json!({ "alias": "b" })).message.contains("does not support the setting alias"));
}

#[test]
fn a_check_without_a_version_agrees_with_registering_and_says_why() {
    let mut rig = Rig::default();
    rig.register("a", record("A", &["a"]));
    rig.register("a", record("A", &["a", "b?"]));
    let new = record("A", &["a", "b"]);
    assert_eq!(rig.ok("POST compatibility/subjects/a/versions", new.clone()), json!({ "is_compatible": true }));
    rig.ok("PUT config/a", json!({ "compatibility": "BACKWARD_TRANSITIVE" }));
    let reasons = rig.ok("POST compatibility/subjects/a/versions?verbose=true", new.clone())["messages"].clone();
    assert_eq!(reasons[0], "The new schema can't read records of version 1, but the level BACKWARD_TRANSITIVE requires that.");
    assert!(rig.error("POST subjects/a/versions", new).message.contains(reasons[1].as_str().expect("a reason")));
}

#[test]
fn a_version_stays_while_another_one_refers_to_it() {
    let mut rig = Rig::default();
    rig.register("S", record("S", &[]));
    rig.register("user", referring(record("U", &["s:S"]), &["S"]));
    assert!(rig.error("DELETE subjects/S", Value::Null).is(Code::Referenced));
    rig.bare("DELETE subjects/user");
    rig.bare("DELETE subjects/S");
    assert!(rig.error("POST subjects/new/versions", referring(record("N", &["s:S"]), &["S"])).is(Code::InvalidSchema));
    assert!(rig.error("DELETE subjects/S?permanent=true", Value::Null).is(Code::Referenced), "records may still have the id 2");
    rig.bare("DELETE subjects/user?permanent=true");
    assert_eq!(rig.bare("DELETE subjects/S?permanent=true"), json!([1]));
}

#[test]
fn a_path_needs_the_same_state_in_every_context_and_for_every_subject() {
    use crate::Freshness::{ById, Known, Latest};
    for (line, freshness) in [
        ("GET schemas/ids/1", ById),
        ("GET contexts/.test/schemas/ids/1/schema", ById),
        ("GET schemas/ids/1/versions", Known),
        ("GET subjects/compatibility/versions/1", Known),
        ("POST compatibility/subjects/a/versions", Latest),
        ("DELETE subjects/a", Latest),
    ] {
        assert_eq!(crate::rig::request(line, Value::Null).freshness(), freshness, "{line}");
    }
}

#[test]
fn only_an_operator_creates_a_context_or_chooses_an_id() {
    let (mut rig, writer) = (Rig::default(), User(&[(Right::Write, "a")]));
    let code = |rig: &mut Rig, subject: &str, body| {
        rig.ask_as(&writer, &format!("POST subjects/{subject}/versions"), body).err().map(|error| error.code)
    };
    assert_eq!(code(&mut rig, ":.new:a", record("A", &[])), Some(Code::Forbidden as u32));
    rig.ok("PUT config/:.new:", json!({ "compatibility": "FULL" }));
    assert_eq!(code(&mut rig, ":.new:a", record("A", &[])), None);
    rig.ok("PUT mode/a", json!({ "mode": "IMPORT" }));
    assert_eq!(code(&mut rig, "a", with(record("A", &[]), json!({ "id": i32::MAX }))), Some(Code::Forbidden as u32));
}
