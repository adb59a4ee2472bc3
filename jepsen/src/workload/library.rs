//! Starts the worker processes that call Kafka's Java client and librdkafka, and sends them commands. `jepsen/clients/worker.py`
//! describes the protocol.
//!
//! Each test client that uses librdkafka runs in a process of its own, so SIGKILL and SIGSTOP hit exactly one client. All Java
//! clients of all test rounds share one JVM, because a JVM needs many seconds to load and compile its classes.

use crate::Result;
use crate::binary::{root, target};
use crate::tool::{Doing, locked, output};
use rustix::process::{Pid, Signal, kill_process};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Workers give up after 10 s. This bound is for the few calls of librdkafka that take no timeout, and for a busy machine.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(25);

/// The JVM of the last round. It ends when this process closes its input.
static JVM: Mutex<Option<Arc<Worker>>> = Mutex::new(None);
/// The log of the present round.
static LOG: Mutex<Option<File>> = Mutex::new(None);
static SESSIONS: AtomicU64 = AtomicU64::new(0);

/// A client library.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Library {
    /// Kafka's own client.
    Java,
    /// librdkafka, through Python's confluent-kafka.
    Librdkafka,
}

/// Finds or builds the clients. Runs once, in a process of its own that can still reach package registries.
pub fn prepare() -> Result<()> {
    let commands = output(Command::new("python3").arg("-B").arg(root().join("jepsen/clients/install.py")))?;
    if commands.lines().all(|line| line.starts_with("SKIPPED")) {
        return Err(format!("no client library can be installed:\n{commands}"));
    }
    commands
        .lines()
        .filter_map(|line| line.strip_prefix("SKIPPED "))
        .for_each(|line| println!("not everything was tried: {line}"));
    std::fs::write(commands_file(), commands).doing("write the commands of the clients")
}

fn commands_file() -> PathBuf {
    target().join("ci/jepsen-clients")
}

/// The libraries that this machine has; at least one.
pub struct Libraries {
    jvm: Option<Arc<Worker>>,
    python: Option<Vec<String>>,
}

impl Libraries {
    /// Starts the JVM, unless it runs. All workers write their logs to `clients.log`.
    pub fn new(folder: &Path) -> Result<Libraries> {
        let commands = std::fs::read_to_string(commands_file()).doing("read the commands of the clients")?;
        let command = |name: &str| -> Option<Vec<String>> {
            commands.lines().find_map(|line| line.strip_prefix(name)).map(|words| words.split('\t').map(String::from).collect())
        };
        *locked(&LOG) = Some(File::create(folder.join("clients.log")).doing("create the log of the clients")?);
        let mut jvm = locked(&JVM);
        if jvm.as_ref().is_none_or(|jvm| jvm.tell(SESSIONS.fetch_add(1, Ordering::Relaxed), "drop").is_err()) {
            *jvm = command("java\t").map(|words| Worker::start(&words)).transpose()?;
        }
        Ok(Libraries { jvm: jvm.clone(), python: command("librdkafka\t") })
    }

    /// The library for a client with this number.
    pub fn of(&self, number: usize) -> Library {
        if self.jvm.is_some() && (number.is_multiple_of(2) || self.python.is_none()) {
            Library::Java
        } else {
            Library::Librdkafka
        }
    }

    /// A session without clients, for this process of the history.
    pub fn open(&self, library: Library, number: u64) -> Result<Session> {
        let worker = match library {
            Library::Java => Arc::clone(self.jvm.as_ref().ok_or("Java is missing")?),
            Library::Librdkafka => Worker::start(self.python.as_ref().ok_or("librdkafka is missing")?)?,
        };
        let (sender, answers) = channel();
        let id = SESSIONS.fetch_add(1, Ordering::Relaxed);
        locked(&worker.sessions).insert(id, sender);
        Ok(Session { number, id, library, worker, answers, is_lost: false })
    }
}

/// A process. It ends with its last user.
struct Worker {
    child: Child,
    commands: Mutex<ChildStdin>,
    sessions: Arc<Mutex<BTreeMap<u64, Sender<String>>>>,
}

impl Worker {
    fn start(words: &[String]) -> Result<Arc<Worker>> {
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().doing(format_args!("start {}", words[0]))?;
        let (commands, answers) = child.stdin.take().zip(child.stdout.take()).expect("both are pipes");
        let log = BufReader::new(child.stderr.take().expect("it is a pipe"));
        let worker = Worker { child, commands: Mutex::new(commands), sessions: Arc::default() };
        let sessions = Arc::clone(&worker.sessions);
        let forward = move || {
            for line in BufReader::new(answers).lines().map_while(std::io::Result::ok) {
                if let Some((number, answer)) = line.split_once(' ')
                    && let Some(session) = number.parse().ok().and_then(|number| locked(&sessions).get(&number).cloned())
                {
                    // The session may have ended meanwhile.
                    let _ = session.send(answer.to_string());
                }
            }
            locked(&sessions).clear();
        };
        let copy_log = move || {
            for line in log.split(b'\n').map_while(std::io::Result::ok) {
                // The worker must go on even if the log can't.
                let _ = locked(&LOG).as_mut().map(|file| file.write_all(&[&line[..], b"\n"].concat()));
            }
        };
        std::thread::Builder::new().spawn(copy_log).doing("start a thread")?;
        std::thread::Builder::new().spawn(forward).doing("start a thread")?;
        Ok(Arc::new(worker))
    }

    fn tell(&self, number: u64, command: &str) -> Result<()> {
        locked(&self.commands).write_all(format!("{number} {command}\n").as_bytes()).doing("reach the worker")
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The clients of one process of the history. Dropping the session is their crash.
pub struct Session {
    /// The number of the process in the history.
    pub number: u64,
    /// The number by which the worker knows it.
    id: u64,
    library: Library,
    worker: Arc<Worker>,
    answers: Receiver<String>,
    /// A command got no answer. A late answer would be taken for that of the next command.
    is_lost: bool,
}

impl Session {
    /// Performs a command, and returns the words of its result.
    pub fn call(&mut self, command: &str) -> Result<String> {
        if !self.is_lost {
            self.worker.tell(self.id, command)?;
            if let Ok(answer) = self.answers.recv_timeout(ANSWER_WAIT_MAX) {
                return answer
                    .strip_prefix("ok")
                    .map(|words| words.trim().to_string())
                    .ok_or_else(|| answer.replacen("error ", "", 1));
            }
        }
        self.is_lost = true;
        Err("the worker does not answer".to_string())
    }

    /// Stops a client of librdkafka with all its threads. A client of Java only stops to poll; its heartbeats go on.
    pub fn pause(&self, wait: impl FnOnce()) {
        let signal = |signal| {
            if self.library == Library::Librdkafka {
                // The next command notices a process that has ended.
                let _ = kill_process(Pid::from_child(&self.worker.child), signal);
            }
        };
        signal(Signal::STOP);
        wait();
        signal(Signal::CONT);
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        locked(&self.worker.sessions).remove(&self.id);
        if self.library == Library::Java {
            // A JVM that has ended has dropped all its sessions.
            let _ = self.worker.tell(self.id, "drop");
        }
    }
}
