//! Controls one SQL server under test. It runs in the clients' network.

use crate::Result;
use crate::cluster::{Cluster, PATIENCE};
use crate::tool::Doing;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

/// A server. Dropping it kills its process.
pub struct Server {
    address: String,
    state: PathBuf,
    command: Command,
    process: Child,
}

impl Server {
    pub fn start(cluster: &Cluster<'_>, number: u16) -> Result<Server> {
        let (address, state) = (format!("127.0.0.1:{}", 8087 + number), cluster.lab.folder.join(format!("sql-{number}")));
        let log = File::create(state.with_extension("log")).doing("create the log of a SQL server")?;
        let mut command = Command::new(&cluster.lab.binary);
        command.args(["sql", "serve", "--bootstrap-server", &cluster.bootstrap(), "--listen", &address]);
        command.args(["--set", "ottla.session.timeout.ms=3000", "--state-dir"]).arg(&state);
        let process = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().doing("start a SQL server")?;
        Ok(Server { address, state, command, process })
    }

    pub fn execute(&self, statements: &str) -> Result<()> {
        self.request("POST /ksql", &serde_json::json!({ "ksql": statements }).to_string()).map(drop)
    }

    pub fn is_active(&self) -> bool {
        self.request("GET /info", "").is_ok_and(|response| response.contains(r#""role":"active""#))
    }

    /// Fails if the process has ended by itself.
    pub fn check(&mut self) -> Result<()> {
        let status = self.process.try_wait().doing("look at a SQL server")?;
        status.map_or(Ok(()), |status| Err(format!("the SQL server at {} has ended ({status})", self.address)))
    }

    pub fn signal(&self, signal: Signal) -> Result<()> {
        kill_process(Pid::from_child(&self.process), signal).doing("signal a SQL server")
    }

    pub fn kill(&mut self) -> Result<()> {
        self.check()?;
        self.process.kill().and_then(|()| self.process.wait()).map(drop).doing("kill a SQL server")
    }

    /// Call it after [`Server::kill`].
    pub fn lose_state(&self) -> Result<()> {
        std::fs::remove_dir_all(&self.state).doing("delete a state folder")
    }

    /// Call it after [`Server::kill`].
    pub fn restart(&mut self) -> Result<()> {
        self.command.spawn().map(|process| self.process = process).doing("start a SQL server")
    }

    fn request(&self, line: &str, body: &str) -> Result<String> {
        let (address, length, mut response) = (&self.address, body.len(), String::new());
        let head = format!("{line} HTTP/1.0\r\nHost: {address}\r\nContent-Type: application/json\r\nContent-Length: {length}");
        let exchange = |mut stream: TcpStream| {
            stream.set_read_timeout(Some(PATIENCE))?;
            stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
            stream.read_to_string(&mut response)
        };
        TcpStream::connect(address).and_then(exchange).doing(format_args!("ask the SQL server at {address}"))?;
        if response.split(' ').nth(1) == Some("200") { Ok(response) } else { Err(format!("{line} {body} gives {response}")) }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}
