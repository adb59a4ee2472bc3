//! Logins and answers, also those that no PostgreSQL would give.

use crate::script::{Script, answer, message, row, run, welcome};
use ottla_connect_postgres::limits::{
    ANSWER_BYTES_MAX, ANSWER_PATIENCE, LOGIN_MESSAGE_BYTES_MAX, LOGIN_PATIENCE, MESSAGE_BYTES_MAX,
};
use ottla_connect_postgres::{Login, Row, Session, SslMode, Statement};
use ottla_connect_runtime::{Error, Result, Verify};

fn open(script: &Script, ssl_mode: SslMode) -> Result<Session> {
    let login = Login { user: "reader".into(), password: Some("secret".into()), ssl_mode, ..Login::default() };
    run(Session::open(&script.io(), &login))
}

fn query(script: &Script) -> Result<Vec<Row>> {
    run(open(script, SslMode::Disable)?.query("SELECT"))
}

#[test]
fn md5_sends_only_a_salted_hash() {
    let script = Script::new([message(b'R', b"\0\0\0\x05salt"), welcome()]);
    assert!(open(&script, SslMode::Disable).is_ok());
    assert_eq!(script.times_written("md5d4af0ba90e6c7ffcac299860f59e8270"), 1);
    assert_eq!(script.times_written("secret"), 0);
}

#[test]
fn a_server_must_finish_scram() {
    for shortcut in [welcome(), message(b'R', b"\0\0\0\x0cv=AAAA"), message(b'R', b"\0\0\0\x03")] {
        let script = Script::new([message(b'R', b"\0\0\0\x0aSCRAM-SHA-256\0\0"), shortcut]);
        assert!(query(&script).unwrap_err().to_string().contains("has not proved"));
        assert_eq!(script.times_written("secret"), 0);
    }
}

#[test]
fn required_tls_comes_before_the_login() {
    let modes =
        [(SslMode::Require, Verify::Nothing), (SslMode::VerifyCa, Verify::Authority), (SslMode::VerifyFull, Verify::Full)];
    for (mode, verify) in modes {
        let script = Script::new([b"S".to_vec(), welcome()]);
        assert!(open(&script, mode).is_ok());
        assert_eq!(script.0.borrow().tls, Some(verify));
        for reply in [b"N".to_vec(), [b"S".to_vec(), welcome()].concat()] {
            let script = Script::new([reply, welcome()]);
            assert!(open(&script, mode).is_err());
            assert_eq!(script.times_written("reader"), 0);
        }
    }
    assert!(open(&Script::new([b"N".to_vec(), welcome()]), SslMode::Prefer).is_ok());
}

#[test]
fn a_pipeline_names_its_refused_statement_and_the_session_goes_on() {
    let refused = [message(b'C', b"INSERT 0 1\0"), message(b'E', b"VERROR\0C23505\0Mtwice\0Dprivate\0\0"), message(b'Z', b"I")];
    let script = Script::new([welcome(), refused.concat(), answer(&row("a|b"))]);
    script.0.borrow_mut().bytes_per_read = 1;
    let mut session = open(&script, SslMode::Disable).unwrap();
    let error = run(session.pipeline(&vec![Statement::new("INSERT", vec![None]); 3])).unwrap().unwrap_err();
    assert_eq!((error.statement, error.may_pass(), script.times_written("INSERT")), (1, false, 1));
    assert_eq!(error.to_string(), "PostgreSQL says: twice (SQLSTATE 23505)");
    assert_eq!(run(session.row("SELECT")).unwrap().text(1), "b");
}

#[test]
fn silence_is_an_outage() {
    for (script, patience) in [(Script::new([]), LOGIN_PATIENCE), (Script::new([welcome(), row("a")]), ANSWER_PATIENCE)] {
        assert!(matches!(query(&script), Err(Error::Outage(why)) if why.contains("has not answered")));
        assert_eq!(script.0.borrow().now, patience);
    }
}

#[test]
fn messages_and_answers_have_limits() {
    let header = |bytes: usize| [b"D", &(bytes as u32).to_be_bytes()[..]].concat();
    for (answers, expected) in [
        (vec![header(LOGIN_MESSAGE_BYTES_MAX)], "Check its host and port"),
        (vec![welcome(), header(MESSAGE_BYTES_MAX)], "without its large columns"),
        (vec![welcome(), row(&"x".repeat(ANSWER_BYTES_MAX / 64)).repeat(64)], "has more than"),
    ] {
        assert!(query(&Script::new(answers)).unwrap_err().to_string().contains(expected), "{expected}");
    }
}

#[test]
fn no_damaged_byte_causes_a_panic_or_an_endless_wait() {
    let whole = [welcome(), message(b'N', b"C01000\0Mnote\0\0"), answer(&row("a|b"))].concat();
    for place in 0..whole.len() {
        assert!(query(&Script::new([whole[..place].to_vec()])).is_err());
        for byte in 0..=u8::MAX {
            let mut damaged = whole.clone();
            damaged[place] = byte;
            assert!(query(&Script::new([damaged])).is_ok() || byte != whole[place]);
        }
    }
}
