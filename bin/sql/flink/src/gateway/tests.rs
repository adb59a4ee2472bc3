//! The client against a scripted gateway on loopback. The lane `sqlflink` has a real one.

use super::*;
use crate::limits::{CAUSE_CHARS_MAX, RESULT_ROWS_MAX};
use crate::tests::{LOGIN, job_with, settings};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;

/// The rows of a statement, or a stack trace.
type Script = fn(&str) -> Result<Vec<Value>, String>;

/// Makes one call. Returns its result, and the first words of each statement, with `DELETE` for the session's end.
fn call<T>(script: Script, call: impl FnOnce(&Gateway, &Job) -> T) -> (T, Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let settings = settings(&[LOGIN[0], LOGIN[1], (GATEWAY_URL, &format!("http://{}", listener.local_addr().unwrap()))]).unwrap();
    let server = thread::spawn(move || serve(&listener, script));
    let job = job_with("CREATE STREAM r AS SELECT * FROM s;", &settings, &[], &[]).unwrap();
    (call(&Gateway::new(&settings).unwrap(), &job), server.join().unwrap())
}

fn serve(listener: &TcpListener, script: Script) -> Vec<String> {
    let (mut seen, mut answers) = (Vec::<String>::new(), Vec::new());
    while seen.last().is_none_or(|last| last != "DELETE") {
        let mut socket = listener.accept().unwrap().0;
        let (method, body) = read_request(&socket);
        if let Some(statement) = body["statement"].as_str() {
            seen.push(statement.lines().next().unwrap().to_owned());
            let page = |row: Vec<Value>| row.into_iter().map(|fields| json!({ "fields": fields })).collect::<Vec<_>>();
            let result = match script(statement) {
                Ok(rows) => (200, json!({ "resultType": "PAYLOAD", "results": { "data": page(rows) } })),
                Err(trace) => (500, json!({ "errors": ["Internal server error.", trace] })),
            };
            answers = vec![(200, json!({ "resultType": "EOS" })), result, (200, json!({ "resultType": "NOT_READY" }))];
        }
        let (status, answer) =
            answers.pop_if(|_| method == "GET").unwrap_or((200, json!({ "sessionHandle": "s", "operationHandle": "o" })));
        let answer = answer.to_string();
        write!(socket, "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{answer}", answer.len()).unwrap();
        seen.extend((method == "DELETE").then_some(method));
    }
    seen
}

fn read_request(socket: &TcpStream) -> (String, Value) {
    let mut reader = BufReader::new(socket);
    let head: Vec<_> = reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    (head[0].split(' ').next().unwrap().to_owned(), serde_json::from_reader(reader.take(length.unwrap_or(0))).unwrap_or_default())
}

fn one_runs(statement: &str) -> Result<Vec<Value>, String> {
    if statement.ends_with("SAVEPOINT") {
        return Err("The job is restarting.".into());
    }
    Ok(vec![
        json!(["1", "job", "CANCELED"]),
        json!(["2", "job", "RESTARTING"]),
        json!(["3", "job", "FAILED"]),
        json!(["4", "job2", "RUNNING"]),
    ])
}

#[test]
fn a_job_that_runs_is_not_submitted_again() {
    let (id, seen) = call(one_runs, Gateway::submit);
    assert_eq!((id.unwrap(), seen.join(";")), ("2".into(), "SHOW JOBS;DELETE".into()));
}

#[test]
fn a_job_that_has_ended_does_not_block_its_name() {
    let script: Script =
        |statement| Ok(vec![if statement == "SHOW JOBS" { json!(["1", "job", "FINISHED"]) } else { json!(["new"]) }]);
    let (id, seen) = call(script, Gateway::submit);
    assert_eq!(id.unwrap(), "new");
    assert_eq!(seen[1..4], ["CREATE TEMPORARY TABLE source0 (", "CREATE TEMPORARY TABLE sink (", "INSERT INTO sink"]);
}

#[test]
fn the_list_prefers_a_job_that_runs() {
    let jobs = call(one_runs, |gateway, _| gateway.jobs()).0.unwrap();
    assert_eq!(jobs.iter().map(|job| (job.id.as_str(), job.is_healthy())).collect::<Vec<_>>(), [("2", false), ("4", true)]);
}

#[test]
fn a_job_without_a_savepoint_is_cancelled() {
    let (result, seen) = call(one_runs, |gateway, _| gateway.stop("job"));
    assert_eq!((result, seen.join(";")), (Ok(()), "SHOW JOBS;STOP JOB '2' WITH SAVEPOINT;SHOW JOBS;STOP JOB '2';DELETE".into()));
}

#[test]
fn an_error_has_the_innermost_cause_and_no_password() {
    let script: Script = |statement| match statement.starts_with("EXPLAIN") {
        true => Err(format!(
            "outer\nCaused by: middle\nCaused by: bad \u{1b}word hunter2 {}\n\tat x",
            "y".repeat(2 * CAUSE_CHARS_MAX)
        )),
        false => Ok(Vec::new()),
    };
    let Err(Error::Refused(text)) = call(script, Gateway::check).0 else { panic!("the check must fail") };
    assert!(text.starts_with("Flink reports an error: bad word ******* yy") && text.len() < CAUSE_CHARS_MAX + 30, "{text}");
}

#[test]
fn a_gateway_without_its_cluster_is_unavailable() {
    let (result, seen) = call(|_| Err("Failed to list jobs".into()), Gateway::submit);
    assert!(matches!(result, Err(Error::Unavailable(_))), "{result:?}");
    assert_eq!(seen, ["SHOW JOBS", "DELETE"]);
}

#[test]
fn a_result_has_a_limit() {
    let error = call(|_| Ok(vec![json!([]); RESULT_ROWS_MAX + 1]), |gateway, _| gateway.jobs()).0.unwrap_err();
    assert!(error.to_string().contains("more than"), "{error}");
}
