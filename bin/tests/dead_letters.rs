//! Tests that the command line and the console say why the dead letters of a share group wait.

use crate::broker::Broker;
use crate::console_api::until;

#[test]
fn a_stalled_queue_says_why_until_it_is_repaired() {
    let (broker, http) =
        Broker::with_console("stalled-queue", "offsets.topic.num.partitions=1\ngroup.share.assignment.interval.ms=0");
    let run = |line: &str| broker.print(&line.split_whitespace().collect::<Vec<_>>());
    run("topic create jobs --partitions 1");
    run("topic create failed --partitions 1 --config errors.deadletterqueue.group.enable=true --config max.message.bytes=100");
    run("kafka-configs --alter --entity-type groups --entity-name workers --add-config share.auto.offset.reset=earliest,\
         errors.deadletterqueue.topic.name=failed,errors.deadletterqueue.copy.record.enable=true");
    let job: String = (1..2_000u32).map(|number| number.pow(2).to_string()).chain(["\n".into()]).collect();
    broker.feed(&["produce", "jobs"], &job);
    run("kafka-console-share-consumer --topic jobs --group workers --max-messages 1 --timeout-ms 60000 --reject");

    let group = until(&http, "/api/groups/workers", |group| group["stalls"][0]["topic"] == "jobs");
    let cause = group["stalls"][0]["cause"].as_str().expect("it is a sentence");
    assert!(cause.contains("Raise max.message.bytes"), "{cause}");
    let described = run("group describe workers");
    assert!(described.contains("WHY DEAD LETTERS WAIT") && described.contains(cause), "{described}");
    let refusal = broker.sentence(&["topic", "delete-records", "jobs", "--partition", "0", "--all"], 1);
    assert!(refusal.contains("dead letters of a share group wait"), "{refusal}");

    run("config set --topic failed max.message.bytes=100000");
    assert_eq!(run("consume failed --from-beginning --max-messages 1 --timeout-ms 60000"), job);
    until(&http, "/api/groups/workers", |group| group["stalls"] == serde_json::json!([]));
    assert!(!run("group describe workers").contains("WHY"));
}
