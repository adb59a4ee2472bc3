//! The commands of the Redis sink.

use crate::host::{Peer, assert_outage, bad, record};
use crate::wire::redis_commands;
use ottla_connect_data::envelope::{PLACEHOLDER, Placeholder};
use ottla_connect_data::{Data, Header, Record};
use ottla_connect_runtime::{Error, Outcome, Result};
use ottla_connect_sinks::REDIS;
use ottla_connect_sinks::limits::ANSWER_BYTES_MAX;
use std::sync::mpsc::channel;

/// `special` has the start of a command and its reply. Also returns the commands after `MULTI`, with `|` between words.
fn write(settings: &str, records: &[Record], special: &[(&'static str, &str)]) -> (Result<Outcome>, Vec<String>) {
    let usual = [("GET|_ottla-connect:g:c", "$3\r\nold"), ("GET", "$-1"), ("TYPE", "+none"), ("EXEC", "*0"), ("", "+OK")];
    let replies = Vec::from_iter(special.iter().chain(&usual).map(|&(start, reply)| (start, format!("{reply}\r\n"))));
    let (log, logged) = channel();
    let peer = Peer::stream(move |bytes| {
        let commands = redis_commands(bytes).into_iter().map(|words| words.join("|")).inspect(|it| log.send(it.clone()).unwrap());
        commands.flat_map(|command| replies.iter().find(|(start, _)| command.starts_with(start)).unwrap().1.bytes()).collect()
    });
    (peer.write(REDIS, settings, records), logged.try_iter().skip_while(|command| command != "MULTI").skip(1).collect())
}

#[test]
fn one_transaction_has_the_records_and_the_checkpoint() {
    let records =
        [record("t", r#"{"a":"x:y","b":"z"}"#, r#"{"n":"a\r\nb","m":null}"#), record("t", r#"{"a":"x","b":"y:z"}"#, "null")];
    let (outcome, sent) = write("redis.command=HSET redis.key.ttl=9", &records, &[]);
    let rows = ["HSET|t:x\\:y:z|n|a\r\nb", "HDEL|t:x\\:y:z|m", "EXPIRE|t:x\\:y:z|9", "DEL|t:x:y\\:z"];
    assert_eq!(sent, [&rows[..], &["SET|_ottla-connect:g:c|new", "EXEC"]].concat());
    assert_eq!(outcome, Ok(Outcome::Written));
}

#[test]
fn no_record_reaches_a_checkpoint() {
    for (settings, topic, key) in [
        ("redis.command=SET redis.key=", "t", r#""_ottla-connect:g:other""#),
        ("redis.command=HSET", "_ottla-connect", r#""g:c""#),
        ("redis.command=XADD", "_ottla-connect:g:c", "1"),
    ] {
        assert_eq!(bad(write(settings, &[record(topic, key, r#"{"a":1}"#)], &[]).0, "offsets"), [0]);
    }
}

#[test]
fn a_placeholder_takes_the_value_before_it() {
    let lacking = record("t", "1", &format!(r#"{{"big":"{PLACEHOLDER}","n":2}}"#));
    let records = [lacking.clone(), record("t", "1", r#"{"big":"new"}"#), lacking.clone()];
    let sent = write("redis.command=SET", &records, &[("GET|t:1", r#"+{"big":0.12345678901234567890123,"n":1}"#)]).1;
    assert_eq!([&sent[0], &sent[2]], [r#"SET|t:1|{"big":0.12345678901234567890123,"n":2}"#, r#"SET|t:1|{"big":"new","n":2}"#]);
    let records = [lacking.clone(), record("t", "1", "null"), lacking];
    assert_eq!(bad(write("redis.command=SET", &records, &[]).0, "REPLICA IDENTITY FULL"), [2]);
    assert_eq!(bad(write("redis.command=XADD", &records, &[]).0, "REPLICA IDENTITY FULL"), [0, 2]);
    let hidden = [format!(r#"{{"a":{{"b":1,"c":"{PLACEHOLDER}"}}}}"#), format!(r#""{{\"big\":\"{PLACEHOLDER}\"}}""#)];
    assert_eq!(bad(write("redis.command=SET", &hidden.map(|value| record("t", "1", &value)), &[]).0, "placeholder"), [0, 1]);
}

#[test]
fn nothing_is_written_after_an_unexpected_reply() {
    for (command, reply, cause) in [
        ("GET", "+newer", "other offsets"),
        ("GET", "$-1", "other offsets"),
        ("MULTI", "-NOPERM no", "ACL SETUSER"),
        ("AUTH", "-ERR unknown command, with hunter2", "redis.password"),
        ("GET", "HTTP/1.1 400", "as Redis does"),
        ("GET", "é", "as Redis does"),
        ("GET", "*1\r\n*1", "as Redis does"),
        ("GET", "$900", "not answered"),
        ("GET", &format!("${ANSWER_BYTES_MAX}"), "more than"),
        ("GET", &format!("*{}", usize::MAX), "more than"),
    ] {
        let (outcome, sent) = write("redis.password=hunter2", &[record("t", "1", r#"{"a":1}"#)], &[(command, reply)]);
        assert!(sent.is_empty() && !format!("{outcome:?}").contains("hunter2"), "{reply}");
        assert_outage(outcome, cause);
    }
}

#[test]
fn a_transaction_counts_only_if_all_its_commands_succeed() {
    let records = [record("t", "1", r#"{"a":1}"#)];
    assert_outage(write("", &records, &[("EXEC", "*-1")]).0, "another client");
    let (outcome, sent) = write("", &records, &[("EXEC", "*2\r\n-ERR no\r\n+OK")]);
    assert!(matches!(outcome, Err(Error::Fatal(why)) if why.contains("ottla connect reset c")));
    assert_eq!(sent.last().unwrap(), "DEL|_ottla-connect:g:c");
}

#[test]
fn the_order_of_fields_does_not_change_a_key() {
    let records = [r#"{"a":1,"b":2}"#, r#"{"b":2,"a":1}"#, r#"{"b":1,"a":2}"#].map(|key| record("t", key, "null"));
    assert_eq!(write("redis.command=SET", &records, &[]).1[..3], ["DEL|t:1:2", "DEL|t:1:2", "DEL|t:2:1"]);
}

#[test]
fn only_an_update_can_have_a_placeholder() {
    let row = format!(r#"{{"v":"{PLACEHOLDER}"}}"#);
    let event = |op: &str| record("t", "1", &format!(r#"{{"op":"{op}","source":{{"connector":"postgresql"}},"after":{row}}}"#));
    for (op, stored) in [("r", "$-1"), ("u", &format!("+{row}"))] {
        assert_eq!(write("redis.command=SET", &[event(op)], &[("GET|t:1", stored)]).1[0], format!("SET|t:1|{row}"));
    }
    assert_eq!(bad(write("redis.command=SET", &[event("c")], &[("GET|t:1", r#"+{"v":1}"#)]).0, "placeholder"), [0]);
    let moved = Record { headers: vec![Header::new("__debezium.oldkey", Data::string("2"))], ..event("c") };
    assert_eq!(bad(write("redis.command=SET", &[moved], &[]).0, "none to keep"), [0]);
}

#[test]
fn the_label_of_a_source_outlives_the_envelope_and_outweighs_the_settings() {
    for (in_source, in_sink, text, is_unchanged) in [
        (PLACEHOLDER, PLACEHOLDER, PLACEHOLDER, false),
        (PLACEHOLDER, "private", PLACEHOLDER, true),
        ("private", PLACEHOLDER, PLACEHOLDER, false),
        ("private", PLACEHOLDER, "private", true),
    ] {
        let mut event = record("t", "1", &format!(r#"{{"after":{{"v":"{text}"}}}}"#));
        Placeholder::new(in_source).label(&mut event, is_unchanged);
        event.value = event.value.get("after").unwrap();
        let settings = format!("redis.command=SET unavailable.value.placeholder={in_sink}");
        let sent = write(&settings, &[event], &[("GET|t:1", r#"+{"v":"old"}"#)]).1;
        assert_eq!(sent[0], format!(r#"SET|t:1|{{"v":"{}"}}"#, if is_unchanged { "old" } else { text }));
    }
}
