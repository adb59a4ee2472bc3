//! [`Connection`]: sends commands to Redis and reads its replies, in RESP 2. Each word has its length, so none can become a command.

use super::options::Login;
use crate::limits::ANSWER_BYTES_MAX;
use crate::shortened;
use bytes::{Buf, BytesMut};
use ottla_connect_runtime::{Error, Io, Link, Result};
use std::time::Duration;

const LINE_BYTES_MAX: usize = 64 << 10;

/// Commands that travel together.
#[derive(Default)]
pub(super) struct Commands {
    bytes: Vec<u8>,
    count: usize,
}

impl Commands {
    pub fn one(name: &str, arguments: &[&[u8]]) -> Commands {
        let mut commands = Commands::default();
        commands.add(name, arguments);
        commands
    }

    pub fn add(&mut self, name: &str, arguments: &[&[u8]]) {
        self.count += 1;
        self.bytes.extend_from_slice(format!("*{}\r\n", arguments.len() + 1).as_bytes());
        for word in [name.as_bytes()].iter().chain(arguments) {
            self.bytes.extend_from_slice(format!("${}\r\n", word.len()).as_bytes());
            self.bytes.extend_from_slice(word);
            self.bytes.extend_from_slice(b"\r\n");
        }
    }
}

pub(super) enum Reply {
    Nil,
    /// A status, a number or a string.
    Text(Vec<u8>),
    Error(String),
    /// None of our commands gets nested lists.
    List(Vec<Reply>),
}

impl Reply {
    pub fn bytes(&self) -> Option<&[u8]> {
        if let Reply::Text(bytes) = self { Some(bytes) } else { None }
    }

    pub fn text(&self) -> Option<String> {
        self.bytes().map(|bytes| String::from_utf8_lossy(bytes).into_owned())
    }

    pub fn error(&self) -> Option<&str> {
        if let Reply::Error(error) = self { Some(error) } else { None }
    }
}

pub(super) struct Connection {
    io: Io,
    link: Box<dyn Link>,
    peer: String,
    patience: Duration,
    input: BytesMut,
    /// What the replies to the last commands may still take.
    deadline: Duration,
    bytes_left: usize,
}

impl Connection {
    pub async fn open(io: &Io, login: &Login) -> Result<Connection> {
        let Login { host, port, patience, .. } = login;
        let mut link = io.connect(host, *port, *patience).await?;
        if let Some(tls) = &login.tls {
            link.start_tls(tls, *patience).await?;
        }
        let (peer, input) = (format!("{host}:{port}"), BytesMut::new());
        let mut connection =
            Connection { io: io.clone(), link, peer, patience: *patience, input, deadline: io.now(), bytes_left: 0 };
        if login.user.is_some() || login.password.is_some() {
            let password = login.password.as_deref().unwrap_or_default();
            let words: Vec<&[u8]> = login.user.as_deref().into_iter().chain([password]).map(str::as_bytes).collect();
            // The reply may repeat the password.
            if connection.try_send(&Commands::one("AUTH", &words)).await?[0].error().is_some() {
                return Err(Error::Outage("Redis refuses the login. Correct redis.username and redis.password".into()));
            }
        }
        if login.database != 0 {
            connection.ask("SELECT", &[login.database.to_string().as_bytes()]).await?;
        }
        Ok(connection)
    }

    pub async fn ask(&mut self, name: &str, arguments: &[&[u8]]) -> Result<Reply> {
        Ok(self.send(&Commands::one(name, arguments)).await?.remove(0))
    }

    /// One reply for each command. A refused command is an outage.
    pub async fn send(&mut self, commands: &Commands) -> Result<Vec<Reply>> {
        let replies = self.try_send(commands).await?;
        match replies.iter().find_map(Reply::error) {
            Some(error) => Err(Error::Outage(explained(error))),
            None => Ok(replies),
        }
    }

    pub async fn try_send(&mut self, commands: &Commands) -> Result<Vec<Reply>> {
        // Redis goes on reading while its replies wait.
        self.link.write(&commands.bytes, self.patience).await?;
        (self.deadline, self.bytes_left) = (self.io.now() + self.patience, ANSWER_BYTES_MAX);
        let mut replies = Vec::with_capacity(commands.count);
        for _ in 0..commands.count {
            replies.push(self.reply().await?);
        }
        Ok(replies)
    }

    async fn reply(&mut self) -> Result<Reply> {
        let line = self.line().await?;
        let Some(Ok(count)) = line.strip_prefix('*').map(str::parse::<usize>) else { return self.item(&line).await };
        self.spend(count.saturating_mul(size_of::<Reply>()))?;
        let mut items = Vec::new();
        for _ in 0..count {
            let line = self.line().await?;
            items.push(self.item(&line).await?);
        }
        Ok(Reply::List(items))
    }

    async fn item(&mut self, line: &str) -> Result<Reply> {
        match line.split_at_checked(1) {
            Some(("+" | ":", text)) => Ok(Reply::Text(text.into())),
            Some(("-", error)) => Ok(Reply::Error(error.to_owned())),
            Some(("$" | "*", "-1")) => Ok(Reply::Nil),
            Some(("$", length)) => {
                let length: usize = length.parse().map_err(|_| self.stranger())?;
                self.spend(length)?;
                while self.input.len() < length + 2 {
                    self.fill().await?;
                }
                Ok(Reply::Text(self.input.split_to(length + 2)[..length].to_vec()))
            }
            _ => Err(self.stranger()),
        }
    }

    async fn line(&mut self) -> Result<String> {
        loop {
            if let Some(end) = self.input.windows(2).position(|pair| pair == b"\r\n") {
                let line = String::from_utf8_lossy(&self.input[..end]).into_owned();
                self.input.advance(end + 2);
                return self.spend(end).map(|()| line);
            }
            if self.input.len() > LINE_BYTES_MAX {
                return Err(self.stranger());
            }
            self.fill().await?;
        }
    }

    async fn fill(&mut self) -> Result<()> {
        let wait = self.deadline.saturating_sub(self.io.now());
        if wait.is_zero() {
            return Err(Error::Outage(format!(
                "Redis at {} has not answered for {} seconds",
                self.peer,
                self.patience.as_secs()
            )));
        }
        self.link.read(&mut self.input, wait).await.map(drop)
    }

    fn spend(&mut self, bytes: usize) -> Result<()> {
        let too_long = || Error::Outage(format!("the replies of Redis have more than {ANSWER_BYTES_MAX} bytes"));
        self.bytes_left = self.bytes_left.checked_sub(bytes).ok_or_else(too_long)?;
        Ok(())
    }

    pub fn stranger(&self) -> Error {
        Error::Outage(format!("{} does not answer as Redis does. Check its port, and whether it needs rediss://", self.peer))
    }
}

/// An error of Redis with its remedy.
fn explained(error: &str) -> String {
    let remedy = match error.split(' ').next().unwrap_or_default() {
        "NOAUTH" => ". Set redis.password",
        "NOPERM" => ". Run: ACL SETUSER NAME +@read +@write +@transaction +select -@dangerous ~_ottla-connect:* ~KEYSPACE*",
        "OOM" => ". Raise its maxmemory",
        "READONLY" => ". Name the primary in redis.uri",
        "MOVED" | "CROSSSLOT" | "CLUSTERDOWN" => ". For Redis Cluster, run Apache's workers",
        _ => "",
    };
    format!("Redis says: {}{remedy}", shortened(error).trim_end_matches('.'))
}
