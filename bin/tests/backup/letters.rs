//! Tests that a restore and an adoption keep the dead letters of a share group, with the rights of their user.

use super::{connect, create, place, produce, restore, start, wait_until, words};
use crate::broker::{Broker, Process};
use crate::secured::{Secured, succeed};
use ottla_client::Resource;
use ottla_core::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_RESTORE, DEAD_LETTER_TOPIC, DEAD_LETTER_USER};
use std::path::PathBuf;
use std::process::Stdio;

const SET_UP: &str = "kafka-configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest,\
    errors.deadletterqueue.topic.name=failed,errors.deadletterqueue.copy.record.enable=true";

/// Alice has asked for copies of jobs that she may not read. Returns her client's file too.
fn source(name: &str) -> (Secured, PathBuf) {
    let secured = Secured::start(name, "offsets.topic.num.partitions=1");
    let broker = &secured.broker;
    broker.print(&words("topic create failed --partitions 1 --config errors.deadletterqueue.group.enable=true"));
    produce(broker, "jobs", "secret\n");
    broker.feed(&words("user create alice --password-file -"), "a-long-password");
    broker.print(&words("acl allow alice --operation all --topic failed --group workers"));
    broker.print(&words("acl allow alice --operation describe,describe-configs --cluster"));
    let login = "security.protocol=SASL_PLAINTEXT\nsasl.jaas.config=\nsasl.username=alice\nsasl.password=a-long-password";
    let alice = secured.client("SASL_PLAINTEXT", login);
    succeed(&alice, &format!("{SET_UP} --bootstrap-server {}", secured.address("SASL_PLAINTEXT")));
    (secured, alice)
}

/// The dead-letter topic, the copy and the user.
fn settings(broker: &Broker, group: &str) -> Vec<String> {
    let names = [DEAD_LETTER_TOPIC, DEAD_LETTER_COPY, DEAD_LETTER_USER].map(str::to_owned);
    let rows = connect(broker).configs(&Resource { kind: Resource::GROUP, name: group.into() }, &names).unwrap();
    let mut values: Vec<_> = rows.into_iter().map(|row| row.value.unwrap_or_default().to_string()).collect();
    values.sort();
    values
}

#[test]
fn a_restore_keeps_the_dead_letters_of_a_group_and_their_user() {
    let ((source, _), target) = (source("backup-letters"), start("backup-letters-target"));
    // The previous release stored no user, and took any topic.
    let old = [(DEAD_LETTER_TOPIC, Some("typo")), (DEAD_LETTER_RESTORE, Some(""))];
    connect(&source.broker).alter_configs(&Resource { kind: Resource::GROUP, name: "old".into() }, &old).unwrap();
    let unnamed = [(DEAD_LETTER_TOPIC, Some("failed")), (DEAD_LETTER_COPY, Some("true")), (DEAD_LETTER_RESTORE, Some(""))];
    connect(&source.broker).alter_configs(&Resource { kind: Resource::GROUP, name: "unnamed".into() }, &unnamed).unwrap();
    create(&source.broker);
    let restored = target.tool(&restore(&place(&source.broker), ""));
    let said = String::from_utf8_lossy(&restored.stderr);
    assert!(restored.status.success() && said.contains("topic typo does not exist") && !said.contains("topic failed"), "{said}");
    assert_eq!(
        (settings(&target, "old"), settings(&target, "workers")),
        (vec!["typo".into()], settings(&source.broker, "workers"))
    );
    assert!(said.contains("no user for the dead letters of group unnamed"), "{said}");
    assert_eq!(settings(&target, "unnamed"), ["5:other0:26:User:unknown-to-the-backup", "failed", "true"]);

    target
        .print(&words("kafka-console-share-consumer --topic jobs --group workers --max-messages 1 --timeout-ms 60000 --reject"));
    wait_until("the stall", || target.print(&words("group describe workers")).contains("lacks READ on the topic jobs"));
    target.print(&words("acl allow alice --operation read --topic jobs"));
    assert_eq!(target.print(&words("consume failed --from-beginning --max-messages 1 --timeout-ms 60000")), "secret\n");

    create(&target);
    let one = target.tool(&restore(&place(&target), "--topic jobs --as again"));
    assert!(String::from_utf8_lossy(&one.stderr).contains("dead letters; check those of workers"), "{one:?}");
}

#[test]
fn an_adoption_keeps_the_user_of_dead_letters_or_refuses() {
    let ((source, alice), target) = (source("adopt-letters"), start("adopt-letters-target"));
    let (from, file) = (source.address("SASL_PLAINTEXT"), alice.display().to_string());
    let found = target.print(&["adopt", "--from", &from, "--from-config", &file, "--dry-run"]);
    assert!(found.contains("only a super user of the source"), "{found}");

    let _following = Process::start(target.command(&["adopt", "--from", &source.broker.address]).stderr(Stdio::null()));
    wait_until("the finish", || target.tool(&words("adopt finish --quiet-ms 0")).status.success());
    let kept = settings(&target, "workers");
    assert!(kept == settings(&source.broker, "workers") && kept.iter().any(|value| value.contains("User:alice")), "{kept:?}");
}

#[test]
fn a_cluster_that_is_not_finalized_refuses_dead_letters_before_it_gets_anything() {
    let ((source, _), target) = (source("letters-level"), crate::golden_folders::start("letters-level-target", 5));
    // The old cluster has a group `workers` and a topic `jobs` of its own.
    source.broker.print(&words(&SET_UP.replace("workers", "others")));
    let old = [(DEAD_LETTER_TOPIC, Some("typo")), (DEAD_LETTER_RESTORE, Some(""))];
    connect(&source.broker).alter_configs(&Resource { kind: Resource::GROUP, name: "mistyped".into() }, &old).unwrap();
    create(&source.broker);
    let (topics, place) = (target.print(&words("topic list")), place(&source.broker));
    for line in [restore(&place, "--exclude-topic jobs"), vec!["adopt", "--from", &source.broker.address]] {
        let said = target.sentence(&line, 1);
        assert!(["others", "mistyped", "Run `ottla cluster finalize`"].iter().all(|part| said.contains(part)), "{said}");
        assert_eq!(target.print(&words("topic list")), topics);
    }
}
