//! Files, placeholders and passwords.

use super::{COMMAND_TOPIC, Worker, broker, refused, sink, source, start, with};
use serde_json::json;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::symlink;

const SECRET: &str = "correct-horse";

#[test]
fn files_stay_within_the_allowed_folder() {
    let broker = broker("connect-files");
    let (outside, own) = (broker.folder.join("files-private"), broker.folder.join("files/worker.properties"));
    let keys = broker.folder.join("files/keys");
    std::fs::create_dir_all(&keys).expect("writable");
    [&outside, &own].iter().for_each(|path| std::fs::write(path, "# private\n").expect("writable"));
    let worker =
        Worker::start(&broker, &[&own.display().to_string(), &format!("--set=ottla.allowed.tls.paths={}", keys.display())]);
    symlink(&outside, worker.files.join("link")).expect("writable");
    symlink(broker.folder.join("missing"), worker.files.join("broken")).expect("writable");
    for (file, remedy) in [
        (outside.display().to_string().as_str(), "ottla.allowed.paths"),
        ("../files-private", "ottla.allowed.paths"),
        ("../missing", "ottla.allowed.paths"),
        ("link", "ottla.allowed.paths"),
        ("broken", "regular file"),
        (".", "regular file"),
        ("worker.properties", "own settings"),
        ("keys/ca.pem", "or key"),
    ] {
        [source(file, "a"), sink("a", file)].iter().for_each(|config| refused(&worker.api.put("a", config), 400, remedy));
    }
    worker.api.create("later", &source("later", "a"));
    symlink(&outside, worker.files.join("later")).expect("writable");
    // The reason differs if the link appears in the middle of a check.
    worker.api.await_task("later", "trace", "later");
    assert_eq!(worker.api.metric("records_out_total", "later"), Some(0));
}

#[test]
fn placeholders_reach_only_what_the_worker_lists() {
    let broker = broker("connect-placeholders");
    let (folder, package) = (broker.folder.display(), "org.apache.kafka.common.config.provider");
    let file = format!("{folder}/worker.properties");
    let text = format!(
        "config.providers=file,env,any\nconfig.providers.any.class={package}.FileConfigProvider\n\
         config.providers.env.class={package}.EnvVarConfigProvider\nconfig.providers.env.param.allowed.paths={folder}\n\
         config.providers.file.class={package}.FileConfigProvider\nconfig.providers.file.param.allowed.paths={folder}/files\n"
    );
    std::fs::write(&file, text).expect("writable");
    let worker = Worker::start(&broker, &[&file]);
    for (value, remedy) in [
        (format!("${{file:{file}:config.providers}}"), "is outside of"),
        (format!("${{any:{file}:config.providers}}"), "no provider any"),
        ("${env:CONNECT_VALUE_CONVERTER}".to_owned(), "no provider env"),
    ] {
        refused(&worker.api.put("a", &source(&value, "a")), 400, remedy);
    }
    refused(&worker.api.put("a", &with(source("a", "a"), "config.providers=env")), 400, "worker's own settings");

    worker.append("names", "input=in\n");
    worker.append("in", "one\n");
    let placeholder = format!("${{file:{folder}/files/names:input}}");
    worker.api.create("a", &source(&placeholder, "a"));
    worker.api.await_task("a", "counters", r#""records_out":1"#);
    assert_eq!(worker.api.ask("GET", "a/config").ok()["file"], placeholder);
}

#[test]
fn no_answer_and_no_log_has_a_password() {
    let (broker, mut worker) = start("connect-secrets", &["--set=ottla.log.level=debug"]);
    let registry = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let (url, login) = ("value.converter.schema.registry.url", "value.converter.basic.auth.user.info");
    let address = registry.local_addr().expect("bound");
    let config =
        with(source("in", "a"), &format!("name=a value.converter=AvroConverter {url}=http://{address} {login}=ann:{SECRET}"));
    std::thread::spawn(move || {
        let body = json!({ "error_code": 409, "message": format!("quoting {SECRET}") }).to_string();
        for mut socket in registry.incoming().flatten() {
            let _ = socket.read(&mut [0; 4096]);
            let _ = write!(socket, "HTTP/1.1 409 Conflict\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            let _ = std::io::copy(&mut socket, &mut std::io::sink());
        }
    });
    let api = &worker.api;
    worker.append("in", "one\n");
    let mut seen = api.put("a", &config).text();
    let shown = api.ask("GET", "a/config").ok();
    assert_eq!(shown[login], "[hidden]");
    seen += &api.put("a", &shown).ok().to_string();
    refused(&api.put("b", &with(shown, "name=b")), 400, "Give the real value");
    refused(&api.patch("/connectors/a/config", &json!({ url: format!("http://{address}/other") })), 400, "Give the real value");
    api.await_task("a", "trace", "quoting [hidden]");

    let misspelt = with(config, &format!("database.pasword={SECRET}")).to_string();
    for path in ["/connectors/a/config", "/connector-plugins/FileStreamSource/config/validate"] {
        seen += &api.send("PUT", path, misspelt.as_bytes()).text();
    }
    seen.extend(["a", "a/tasks", "?expand=info&expand=status"].map(|path| api.ask("GET", path).ok().to_string()));
    seen += &(broker.print(&["consume", COMMAND_TOPIC, "--max-messages", "3"]) + &worker.stop());
    assert!(!seen.contains(SECRET) && seen.contains("the task has failed"), "{seen}");
}
