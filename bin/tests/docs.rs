//! Tests the manual (the book) that is built into the binary: `ottla docs` prints it, and the web console serves it at
//! `/docs/`.

use crate::broker::http::Http;
use crate::broker::{Broker, Process, folder, ottla};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;
use std::time::{Duration, Instant};

/// Whether the command succeeds, and its whole output.
fn docs(arguments: &[&str]) -> (bool, String) {
    let output = ottla().arg("docs").args(arguments).output().expect("the program was built for this test");
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8"))
}

fn names() -> Vec<&'static str> {
    include_str!("../book/src/SUMMARY.md").lines().filter_map(|line| line.split_once("](")?.1.strip_suffix(".md)")).collect()
}

/// The local addresses in a page, as paths from the book's root, each with its anchor.
fn links(path: &str, html: &str) -> Vec<(String, String)> {
    let targets = [" href=\"", " src=\""].into_iter().flat_map(|start| html.split(start).skip(1));
    let targets = targets.filter_map(|rest| rest.split('"').next()).filter(|target| !target.contains("://"));
    let resolved = |target: &str| {
        let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
        let folder = path.rsplit_once('/').map_or_else(String::new, |(folder, _)| format!("{folder}/"));
        let file = if file.is_empty() { path.to_owned() } else { file.strip_prefix("../").map_or(folder + file, str::to_owned) };
        (file, anchor.to_owned())
    };
    targets.map(resolved).collect()
}

#[test]
fn the_book_is_listed_and_printed_as_text() {
    let (_, list) = docs(&["--list"]);
    let listed: Vec<&str> = list.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
    assert_eq!(listed, names());
    let (is_found, page) = docs(&["security", "--print"]);
    assert!(is_found && page.starts_with("# Secure a cluster\n") && page.contains("\nottla security init --renew\n"), "{page}");
    assert!(page.contains("[three-machines]"), "{page}");
    assert!(!page.contains("<!--") && !page.contains("](") && !page.contains("|---"), "{page}");
    assert_eq!(docs(&["Secure a", "--print"]), (true, page));
    assert_eq!(docs(&["../x"]), (false, "The book has no page \"../x\". `ottla docs --list` lists the pages.\n".to_owned()));
    assert!(docs(&["connect-"]).1.contains("connect-java, connect-go"));
}

#[test]
fn the_server_has_every_page_and_every_link_leads_somewhere() {
    let home = folder("docs");
    let (browser, opened) = (home.join("browser"), home.join("browser.opened"));
    std::fs::write(&browser, "#!/bin/sh\necho \"$1\" > \"$0.opened\"\n").expect("the temporary folder is writable");
    std::fs::set_permissions(&browser, std::fs::Permissions::from_mode(0o755)).expect("it is ours");
    let mut server = Process::start(ottla().args(["docs", "start"]).env("BROWSER", &browser).stdout(Stdio::piped()));
    let line = BufReader::new(server.0.stdout.take().expect("piped")).lines().next().expect("a line").expect("UTF-8");
    let address = line.strip_prefix("The book is ready: http://").and_then(|rest| rest.strip_suffix("/start.html"));
    let http = Http::at(address.filter(|address| address.starts_with("127.0.0.1:")).expect(&line));

    let mut files: BTreeMap<String, String> = BTreeMap::new();
    let mut wanted: Vec<(String, String)> = names().iter().map(|name| (format!("{name}.txt"), String::new())).collect();
    wanted.push(("index.html".to_owned(), String::new()));
    while let Some((path, anchor)) = wanted.pop() {
        let file = files.entry(path.clone()).or_insert_with(|| {
            let answer = http.get(&format!("/{path}"));
            assert_eq!(answer.status, 200, "{path}");
            assert!(answer.header("content-security-policy").is_some_and(|policy| policy.starts_with("default-src 'self'")));
            if path.ends_with(".html") {
                assert!(![" style=\"", "<style", "<script>", "{{#"].iter().any(|bad| answer.text().contains(bad)), "{path}");
                wanted.extend(links(&path, &answer.text()));
            }
            answer.text()
        });
        assert!(anchor.is_empty() || file.contains(&format!(" id=\"{anchor}\"")), "{path} has no #{anchor}");
    }
    assert!(names().iter().all(|name| files.contains_key(&format!("{name}.html"))));
    assert_eq!(http.get("/../Cargo.toml").status, 404);

    let start = Instant::now();
    while !std::fs::read_to_string(&opened).is_ok_and(|address| address.ends_with("/start.html\n")) {
        assert!(start.elapsed() < Duration::from_secs(60), "the command starts no browser");
        std::thread::sleep(Duration::from_millis(10));
    }
    server.stop();
    assert!(server.0.wait().expect("it is our child").success());
    let _ = std::fs::remove_dir_all(home);
}

#[test]
fn the_console_serves_the_book() {
    let (_broker, http) = Broker::with_console("docs-console", "");
    assert!(http.get("/docs/").text().contains("<h1 id=\"introduction\">"));
    assert!(http.get("/docs/security.html").text().contains("href=\"three-machines.html\""));
    let without_slash = http.get("/docs");
    assert_eq!((without_slash.status, without_slash.header("location")), (308, Some("docs/")));
}

#[test]
fn the_former_name_of_a_page_leads_to_the_page() {
    let (_broker, http) = Broker::with_console("docs-moved", "");
    for (former, name) in [("all-limits", "limits"), ("flink", "recipes/flink")] {
        assert_eq!(docs(&[former, "--print"]), (true, docs(&[name, "--print"]).1));
        assert!(http.get(&format!("/docs/{former}.html")).text().contains(&format!("content=\"0; url={name}.html\"")));
    }
}
