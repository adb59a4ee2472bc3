//! Opens a session: TLS, and then SCRAM, md5 or a plain password.

use super::{ServerError, Session, malformed, unsendable};
use crate::limits::{ANSWER_PATIENCE, LOGIN_MESSAGE_BYTES_MAX, LOGIN_PATIENCE, MESSAGE_BYTES_MAX};
use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use ottla_connect_runtime::{Error, Io, Result, Tls, Verify};
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256};
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;

/// The code with which `pg_hba.conf` refuses a connection.
const NOT_ALLOWED: &str = "28000";

/// PostgreSQL's `sslmode`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SslMode {
    /// No TLS.
    Disable,
    /// TLS if the server insists.
    Allow,
    /// TLS if the server has it.
    #[default]
    Prefer,
    /// TLS. The certificate is checked only if there is a file of authorities.
    Require,
    /// TLS with a certificate from a trusted authority.
    VerifyCa,
    /// The certificate must also have the host's name.
    VerifyFull,
}

impl SslMode {
    /// The modes by name. The first is the default.
    pub const CHOICES: [(&str, SslMode); 6] = [
        ("prefer", SslMode::Prefer),
        ("disable", SslMode::Disable),
        ("allow", SslMode::Allow),
        ("require", SslMode::Require),
        ("verify-ca", SslMode::VerifyCa),
        ("verify-full", SslMode::VerifyFull),
    ];

    fn is_optional(self) -> bool {
        matches!(self, SslMode::Allow | SslMode::Prefer)
    }
}

/// A database, and how to log in to it. It has no `Debug`, because of the password.
#[derive(Clone, Default)]
pub struct Login {
    /// A name or an address.
    pub host: String,
    /// Usually 5432.
    pub port: u16,
    /// The database's name.
    pub database: String,
    /// The role.
    pub user: String,
    /// Its password.
    pub password: Option<String>,
    /// Whether to use TLS.
    pub ssl_mode: SslMode,
    /// The files for TLS. `ssl_mode` replaces its `verify`.
    pub tls: Tls,
    /// Settings of the session, such as `TimeZone`. The encoding is always UTF-8.
    pub parameters: Vec<(String, String)>,
}

impl Login {
    fn password(&self) -> Result<&[u8]> {
        let missing = || Error::Outage("PostgreSQL asks for a password. Add it to the connector's settings".into());
        self.password.as_deref().map(str::as_bytes).ok_or_else(missing)
    }

    fn verify(&self) -> Verify {
        match self.ssl_mode {
            SslMode::VerifyFull => Verify::Full,
            SslMode::VerifyCa => Verify::Authority,
            SslMode::Require if self.tls.ca_file.is_some() => Verify::Authority,
            SslMode::Disable | SslMode::Allow | SslMode::Prefer | SslMode::Require => Verify::Nothing,
        }
    }
}

/// The result of a step that the server may refuse.
type Step<T> = Result<Result<T, ServerError>>;

impl Session {
    /// Connects and logs in. A refused login is an outage, because a change in the database can end it.
    pub async fn open(io: &Io, login: &Login) -> Result<Session> {
        Session::try_open(io, login).await?.map_err(|refusal| Error::Outage(refusal.to_string()))
    }

    /// The same, but the caller can look at a refusal.
    pub async fn try_open(io: &Io, login: &Login) -> Result<Result<Session, ServerError>> {
        let wants_tls = !matches!(login.ssl_mode, SslMode::Disable | SslMode::Allow);
        match Session::attempt(io, login, wants_tls).await? {
            Err(refusal) if refusal.code == NOT_ALLOWED && login.ssl_mode.is_optional() => {
                Session::attempt(io, login, !wants_tls).await
            }
            result => Ok(result),
        }
    }

    async fn attempt(io: &Io, login: &Login, wants_tls: bool) -> Step<Session> {
        let mut session = Session {
            io: io.clone(),
            link: io.connect(&login.host, login.port, LOGIN_PATIENCE).await?,
            peer: format!("{}:{}", login.host, login.port),
            input: BytesMut::new(),
            output: BytesMut::new(),
            message_bytes_max: LOGIN_MESSAGE_BYTES_MAX,
            heard: io.now(),
            patience: LOGIN_PATIENCE,
            process: 0,
            is_streaming: false,
        };
        if wants_tls {
            session.start_tls(login).await?;
        }
        let outcome = session.log_in(login).await?;
        Ok(outcome.map(|()| Session { message_bytes_max: MESSAGE_BYTES_MAX, patience: ANSWER_PATIENCE, ..session }))
    }

    async fn start_tls(&mut self, login: &Login) -> Result<()> {
        frontend::ssl_request(&mut self.output);
        self.flush().await?;
        while !self.fill(self.patience).await? {}
        // Further bytes would pass for encrypted ones, so there must be exactly one.
        match &self.input.split()[..] {
            b"S" => self.link.start_tls(&Tls { verify: login.verify(), ..login.tls.clone() }, self.patience).await,
            b"N" if login.ssl_mode.is_optional() => Ok(()),
            b"N" => Err(Error::Outage(format!("PostgreSQL at {} has no TLS. Set ssl=on there, or change sslmode", self.peer))),
            _ => Err(malformed("no answer to the request for TLS")),
        }
    }

    async fn log_in(&mut self, login: &Login) -> Step<()> {
        let name = format!("ottla-connect {}", self.io.names().connector);
        let fixed = [("user", &*login.user), ("database", &login.database), ("application_name", &name)];
        let chosen = login.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let parameters = fixed.into_iter().chain(chosen).chain([("client_encoding", "UTF8")]);
        frontend::startup_message(parameters, &mut self.output).map_err(unsendable)?;
        let mut scram = None;
        let deadline = self.io.now() + 4 * self.patience;
        while self.io.now() < deadline {
            self.flush().await?;
            match self.message().await? {
                Message::ErrorResponse(body) => return Ok(Err(ServerError::of(body.fields()))),
                Message::BackendKeyData(key) => self.process = key.process_id(),
                // A server that has begun SCRAM must prove that it knows the password, too.
                Message::ReadyForQuery(_) if scram.is_none() => return Ok(Ok(())),
                Message::AuthenticationOk | Message::ParameterStatus(_) | Message::NoticeResponse(_) => {}
                challenge => respond(login, challenge, &mut scram, &mut self.output)?,
            }
        }
        Err(self.silence())
    }
}

fn respond(login: &Login, challenge: Message, scram: &mut Option<ScramSha256>, out: &mut BytesMut) -> Result<()> {
    let unproven = || Error::Outage("the server has not proved that it knows the password. Check its host and port".into());
    let written = match (challenge, scram.as_mut()) {
        (Message::AuthenticationCleartextPassword, None) => frontend::password_message(login.password()?, out),
        (Message::AuthenticationMd5Password(body), None) => {
            frontend::password_message(md5_hash(login.user.as_bytes(), login.password()?, body.salt()).as_bytes(), out)
        }
        (Message::AuthenticationSasl(body), None) if body.mechanisms().any(|name| Ok(name == SCRAM_SHA_256)).unwrap_or(false) => {
            let exchange = scram.insert(ScramSha256::new(login.password()?, ChannelBinding::unsupported()));
            frontend::sasl_initial_response(SCRAM_SHA_256, exchange.message(), out)
        }
        (Message::AuthenticationSaslContinue(body), Some(exchange)) => {
            exchange.update(body.data()).map_err(malformed)?;
            frontend::sasl_response(exchange.message(), out)
        }
        (Message::AuthenticationSaslFinal(body), Some(exchange)) => {
            exchange.finish(body.data()).map_err(|_| unproven())?;
            *scram = None;
            Ok(())
        }
        (_, Some(_)) => return Err(unproven()),
        (_, None) => {
            let remedy = "Choose scram-sha-256, md5, password or cert in pg_hba.conf";
            return Err(Error::Outage(format!("PostgreSQL asks for a kind of login that is not supported. {remedy}")));
        }
    };
    written.map_err(unsendable)
}
