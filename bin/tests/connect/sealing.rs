//! The worker's secret, which encrypts the passwords in the command topic.

use super::{
    TRUSTING, WORKER_SECRET, Worker, await_entry, broker, eventually, expect_lines, refused, source, start, with, words,
};
use crate::broker::free_port;
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

const LOGIN: &str = "ann:correct-horse";
const OTHER_SECRET: &str = "another-secret-of-more-than-32-letters";
const NO_SECRET: &str = "--set=ottla.password.secret=";
const PROVIDERS: &str = "org.apache.kafka.common.config.provider";

/// Lines have no key, so nothing asks the registry.
pub(super) fn with_login(login: &str) -> Value {
    let registry = format!("key.converter.schema.registry.url=http://127.0.0.1:{}", free_port());
    with(source("in", "lines"), &format!("key.converter=AvroConverter {registry} key.converter.basic.auth.user.info={login}"))
}

#[test]
fn the_command_topic_tells_no_password_and_lends_none_to_other_settings() {
    let (broker, worker) = start("connect-sealed", &[]);
    worker.api.create("a", &with_login(LOGIN));
    let mut entry = await_entry(&broker, r#"{"connector":"#);
    assert!([LOGIN, &BASE64_STANDARD.encode(LOGIN)].iter().all(|form| !entry.to_string().contains(form)), "{entry}");
    let definition = &mut entry["connector"]["definition"];
    let sealed = BASE64_STANDARD.decode(definition["sealed"].as_str().expect("a seal")).expect("base64");
    assert!(!String::from_utf8_lossy(&sealed).contains(LOGIN));

    definition["config"]["topic"] = json!("other");
    let topic = "_ottla-connect-other-commands";
    broker.print(&["topic", "create", topic, "--partitions", "1"]);
    entry["connector"]["topic_id"].take();
    broker.feed(&["produce", topic, "--key-separator", "|"], &format!("ottla-connect/1|{entry}\n"));
    Worker::start(&broker, &[TRUSTING, "--group-id=other"]).api.await_task("a", "trace", "lacks the secret");
}

#[test]
fn without_a_secret_a_password_must_be_a_placeholder() {
    let broker = broker("connect-unsealed");
    let folder = broker.folder.display();
    let class = format!("--set=config.providers.file.class={PROVIDERS}.FileConfigProvider");
    let paths = format!("--set=config.providers.file.param.allowed.paths={folder}");
    let worker = Worker::start(&broker, &[NO_SECRET, "--set=config.providers=file", &class, &paths]);
    let answer = worker.api.put("a", &with_login(LOGIN));
    ["ottla.password.secret", "one placeholder"].iter().for_each(|remedy| refused(&answer, 400, remedy));
    assert!(!answer.text().contains(LOGIN) && !broker.print(&words("topic list")).contains("_ottla-connect"));
    worker.append("logins", &format!("registry={LOGIN}\n"));
    worker.api.create("a", &with_login(&format!("${{file:{folder}/files/logins:registry}}")));
}

#[test]
fn no_connector_gets_the_secret_from_an_allowed_folder() {
    let broker = broker("connect-secret-file");
    let folder = broker.folder.display();
    std::fs::write(broker.folder.join("key"), format!("\u{feff}{OTHER_SECRET}\r\n")).expect("writable");
    let (file, allowed) = (format!("--set=ottla.password.secret.file={folder}/key"), format!("--allow-path={folder}"));
    let class = format!("--set=config.providers.dir.class={PROVIDERS}.DirectoryConfigProvider");
    let paths = format!("--set=config.providers.dir.param.allowed.paths={folder}");
    let worker = Worker::start(&broker, &[NO_SECRET, &file, &allowed, "--set=config.providers=dir", &class, &paths]);
    refused(&worker.api.put("a", &source("../key", "lines")), 400, "own settings or key");
    refused(&worker.api.put("a", &with_login(&format!("ann:${{dir:{folder}:key}}"))), 400, "own secret");
}

#[test]
fn a_worker_with_another_secret_says_so_and_loses_nothing() {
    let (broker, mut first) = start("connect-rotated", &[]);
    let start_with = |secrets: &str| Worker::start(&broker, &[&format!("{NO_SECRET}{secrets}")]);
    first.append("in", "1\n");
    first.api.create("a", &with_login(LOGIN));
    expect_lines(&broker, "1\n");
    let shown = first.api.ask("GET", "a/config").ok();

    let mut wrong = start_with(OTHER_SECRET);
    wrong.await_log("lacks the secret that has signed it");
    first.stop();
    wrong.append("in", "2\n");
    assert_eq!(wrong.api.0.get("/health").status, 500);
    wrong.stop();

    let mut both = start_with(&format!("{OTHER_SECRET} {WORKER_SECRET}"));
    expect_lines(&broker, "1\n2\n");
    eventually(200, || both.api.put("a", &shown).status);
    both.stop();
    for secrets in [WORKER_SECRET, OTHER_SECRET, ""] {
        let complaints = || std::fs::read_to_string(&both.log).expect("written").matches("lacks the secret").count();
        let (before, mut lacking) = (complaints(), start_with(secrets));
        eventually(true, || complaints() > before);
        lacking.stop();
    }
    let mut last = start_with(&format!("{OTHER_SECRET} {WORKER_SECRET}"));
    last.append("in", "3\n");
    expect_lines(&broker, "1\n2\n3\n");
    let log = last.stop();
    assert!([LOGIN, OTHER_SECRET, WORKER_SECRET].iter().all(|secret| !log.contains(secret)), "{log}");
}
