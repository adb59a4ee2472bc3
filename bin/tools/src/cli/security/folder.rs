//! [`SecurityFolder`]: the keys, certificates and properties files of one cluster.
//!
//! ```text
//! ca.pem                the CA's certificate, for all clients
//! ca.key                the CA's private key; no broker needs it
//! admin.properties      a client's properties with the first user's password
//! broker-N/             all that broker N needs: server.properties, broker.pem, ca.pem, cluster.secret
//! broker-N/hosts        the names in its certificate, for a renewal
//! ```
//!
//! `ottla security init` never destroys an existing file: `--renew` keeps each replaced certificate as `broker.pem.N`. The
//! command makes each file that contains a secret readable only by the file's owner.

use super::authority::Authority;
use crate::client::scram_login;
use crate::configuration::first_user::to_line;
use crate::configuration::{Address, METRICS_LISTENER, SECRET_FILE, parse_pairs, property};
use crate::entropy::{random_secret, salt};
use crate::private_file;
use ottla_core::security::{ScramCredential, ScramMechanism};
use std::fs;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf, absolute};

/// The mechanism of the first user's properties.
pub const MECHANISM: ScramMechanism = ScramMechanism::Sha512;
/// Days for which a broker's certificate is valid by default. Some systems refuse more than 825.
pub const DAYS_DEFAULT: u32 = 730;
/// The ports for other brokers and for metrics are this much above the port for clients, as in `ottla dev`.
pub const PORTS_ABOVE: [u16; 2] = [100, 200];
const VOTERS: &str = "controller.quorum.voters";
/// The beginnings of the names of the settings that all brokers share.
const SHARED: [&str; 8] = [
    "sasl.",
    "authorizer.",
    "super.users",
    "ottla.scram.",
    "delegation.token.",
    "listener.security.protocol.map",
    "default.replication.factor",
    "min.insync.replicas",
];

/// The host names and addresses of one broker. It advertises the first one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hosts(Vec<String>);

/// The choices for a new cluster.
pub struct Plan<'a> {
    /// The brokers, whose ids count from 1.
    pub brokers: &'a [Hosts],
    /// The port for clients of the first broker on each host.
    pub port: u16,
    /// The name of the first user.
    pub user: &'a str,
    /// The folder in which each broker makes its data folder.
    pub data: &'a Path,
    /// Days for which the brokers' certificates are valid.
    pub days: u32,
}

/// The folder, by its absolute path.
pub struct SecurityFolder(PathBuf);

impl Hosts {
    /// The names, without the addresses that `localhost` brings along.
    pub fn names(&self) -> Vec<&str> {
        self.0.iter().map(String::as_str).filter(|host| !["127.0.0.1", "::1"].contains(host)).collect()
    }

    /// Reads names with commas between them. `localhost` brings its addresses along.
    pub fn parse(text: &str) -> Result<Hosts, String> {
        let mut hosts: Vec<String> = text.split(',').map(|host| host.trim().to_ascii_lowercase()).collect();
        let is_label =
            |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_');
        let is_host =
            |host: &str| host.parse::<IpAddr>().map_or_else(|_| host.split('.').all(is_label), |ip| !ip.is_unspecified());
        if let Some(wrong) = hosts.iter().find(|host| !is_host(host)) {
            return Err(format!("{wrong:?} is not the name or the IP address of a host; --port sets the port"));
        }
        if hosts.iter().any(|host| host == "localhost") {
            let missing: Vec<&str> = ["127.0.0.1", "::1"].into_iter().filter(|ip| !hosts.iter().any(|host| host == ip)).collect();
            hosts.extend(missing.into_iter().map(str::to_owned));
        }
        Ok(Hosts(hosts))
    }

    /// This machine, for clients on this machine.
    pub fn local() -> Hosts {
        Hosts::parse("localhost").expect("a valid name")
    }

    fn first(&self) -> &str {
        &self.0[0]
    }

    /// The address to bind: loopback for a local broker, otherwise all interfaces.
    fn interface(&self) -> &str {
        match self.first().parse::<IpAddr>() {
            Ok(ip) if ip.is_loopback() => self.first(),
            Ok(IpAddr::V6(_)) => "::",
            Err(_) if self.first() == "localhost" => "127.0.0.1",
            Ok(IpAddr::V4(_)) | Err(_) => "0.0.0.0",
        }
    }

    /// The address for clients. Brokers on one host take consecutive ports.
    fn address(&self, port: u16, earlier: &[Hosts]) -> Result<Address, String> {
        let before = earlier.iter().filter(|other| other.first() == self.first()).count();
        let before = u16::try_from(before).ok().filter(|before| *before < PORTS_ABOVE[0]);
        let port = before.and_then(|before| port.checked_add(before)).filter(|port| port.checked_add(PORTS_ABOVE[1]).is_some());
        Ok(Address { host: self.first().to_owned(), port: port.ok_or_else(|| format!("{} has no port left", self.first()))? })
    }
}

impl SecurityFolder {
    /// The folder at this path, which need not exist.
    pub fn at(path: &Path) -> Result<SecurityFolder, String> {
        absolute(path).map(SecurityFolder).map_err(|error| format!("{} is no usable path: {error}", path.display()))
    }

    /// The folder itself.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// The CA's certificate.
    pub fn ca(&self) -> PathBuf {
        self.0.join("ca.pem")
    }

    /// The first user's properties.
    pub fn admin(&self) -> PathBuf {
        self.0.join("admin.properties")
    }

    /// A broker's properties.
    pub fn config(&self, id: usize) -> PathBuf {
        self.broker(id).join("server.properties")
    }

    fn broker(&self, id: usize) -> PathBuf {
        self.0.join(format!("broker-{id}"))
    }

    /// Creates all files, and returns the brokers' addresses for clients. The folder must be empty or missing.
    pub fn create(&self, plan: &Plan<'_>) -> Result<Vec<Address>, String> {
        if fs::read_dir(&self.0).is_ok_and(|mut entries| entries.next().is_some()) {
            let path = self.0.display();
            return Err(format!(
                "{path} is not empty, and this command overwrites nothing; use --add-broker, --renew or another --dir"
            ));
        }
        let places = plan.brokers.iter().enumerate().map(|(index, hosts)| hosts.address(plan.port, &plan.brokers[..index]));
        let places: Vec<Address> = places.collect::<Result<_, _>>()?;
        let (authority, password, secret) = (Authority::new()?, random_secret()?, random_secret()? + "\n");
        fs::create_dir_all(&self.0).map_err(about(&self.0))?;
        write_secret(&self.0.join("ca.key"), &authority.key_pem())?;
        write_public(&self.ca(), &authority.certificate_pem()?)?;
        let voters: Vec<String> =
            (1..).zip(&places).take(5).map(|(id, at): (u32, _)| format!("{id}@{}", for_peers(at))).collect();
        let shared = property(VOTERS, &voters.join(",")) + &shared_settings(plan, &password)?;
        for (id, (hosts, at)) in (1..).zip(plan.brokers.iter().zip(&places)) {
            self.write_keys(id, hosts, &authority, &secret, plan.days)?;
            write_secret(&self.config(id), &(self.own_settings(id, hosts, at, plan.data) + &shared))?;
        }
        let servers: Vec<String> = places.iter().map(Address::to_string).collect();
        write_secret(&self.admin(), &client_settings(&servers.join(","), &self.ca(), plan.user, &password))?;
        Ok(places)
    }

    /// Creates the files of a broker that joins the cluster, and returns its id. The settings of broker 1 are the pattern.
    pub fn add(&self, hosts: &Hosts, port: Option<u16>, data: Option<&Path>, days: u32) -> Result<usize, String> {
        let (authority, brokers) = (self.authority()?, self.brokers()?);
        let pattern = parse_pairs(&read(&self.config(1))?);
        let setting = |name: &str| {
            let found = pattern.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str());
            found.ok_or_else(|| format!("{} has no {name}", self.config(1).display()))
        };
        let advertised = setting("advertised.listeners")?.split(',').next().unwrap_or_default();
        let earlier: Vec<Hosts> = brokers.iter().map(|(_, hosts)| hosts.clone()).collect();
        let at = match port {
            Some(port) => hosts.address(port, &[])?,
            None => hosts.address(Address::parse(advertised)?.port, &earlier)?,
        };
        let data = data.or(Path::new(setting("log.dirs")?).parent()).unwrap_or(&self.0);
        let voters: Vec<&str> = setting(VOTERS)?.split(',').filter_map(|voter| Some(voter.split_once('@')?.1)).collect();
        let id = brokers.last().map_or(1, |(id, _)| id.saturating_add(1));
        let text = self.own_settings(id, hosts, &at, data)
            + &property("controller.quorum.bootstrap.servers", &voters.join(","))
            + &self.shared_settings()?;
        self.write_keys(id, hosts, &authority, &read(&self.broker(1).join("cluster.secret"))?, days)?;
        write_secret(&self.config(id), &text)?;
        Ok(id)
    }

    /// Gives each broker a new key and certificate, and returns their files. The earlier ones stay as `broker.pem.N`.
    pub fn renew(&self, days: u32) -> Result<Vec<PathBuf>, String> {
        let authority = self.authority()?;
        let renew = |(id, hosts): (usize, Hosts)| {
            let path = self.broker(id).join("broker.pem");
            let kept = (1..u32::MAX).map(|number| path.with_extension(format!("pem.{number}"))).find(|kept| !kept.exists());
            let kept = kept.ok_or("too many earlier certificates")?;
            write_secret(&kept, &read(&path)?)?;
            // A running broker must never read half a file.
            private_file::replace(&path, &authority.issue(&format!("broker-{id}"), &hosts.0, days)?).map_err(about(&path))?;
            Ok(path)
        };
        self.brokers()?.into_iter().map(renew).collect()
    }

    /// The lines of a broker's properties that name its keys.
    pub fn key_settings(&self, id: usize) -> String {
        let file = |setting: &str, name: &str| property(setting, &self.broker(id).join(name).display().to_string());
        file(SECRET_FILE, "cluster.secret")
            + "ssl.keystore.type=PEM\n"
            + &file("ssl.keystore.location", "broker.pem")
            + "ssl.truststore.type=PEM\n"
            + &file("ssl.truststore.location", "ca.pem")
    }

    /// The lines that all brokers share, as broker 1 has them.
    pub fn shared_settings(&self) -> Result<String, String> {
        let pairs = parse_pairs(&read(&self.config(1))?);
        let shared = pairs.iter().filter(|(name, _)| SHARED.iter().any(|start| name.starts_with(start)));
        Ok(shared.map(|(name, value)| property(name, value)).collect())
    }

    fn own_settings(&self, id: usize, hosts: &Hosts, at: &Address, data: &Path) -> String {
        let bound = Address { host: hosts.interface().to_owned(), port: at.port };
        format!(
            "# Broker {id}, from `ottla security init`. This file has secrets: keep its mode 600.\n\
             node.id={id}\n\
             listeners=SASL_SSL://{bound},CONTROLLER://{}\n\
             advertised.listeners=SASL_SSL://{at},CONTROLLER://{}\n\
             {METRICS_LISTENER}=127.0.0.1:{}\n{}{}",
            for_peers(&bound),
            for_peers(at),
            at.port + PORTS_ABOVE[1],
            property("log.dirs", &data.join(format!("broker-{id}")).display().to_string()),
            self.key_settings(id),
        )
    }

    fn write_keys(&self, id: usize, hosts: &Hosts, authority: &Authority, secret: &str, days: u32) -> Result<(), String> {
        let (folder, ca) = (self.broker(id), read(&self.ca())?);
        fs::create_dir(&folder).map_err(about(&folder))?;
        write_public(&folder.join("hosts"), &(hosts.0.join(",") + "\n"))?;
        write_secret(&folder.join("broker.pem"), &authority.issue(&format!("broker-{id}"), &hosts.0, days)?)?;
        write_public(&folder.join("ca.pem"), &ca)?;
        write_secret(&folder.join("cluster.secret"), secret)
    }

    fn authority(&self) -> Result<Authority, String> {
        let path = self.0.join("ca.key");
        let text = read(&path).map_err(|why| format!("{why}; --dir must name the folder of an earlier `ottla security init`"))?;
        Authority::of_key_pem(&text).ok_or_else(|| format!("{} has no private key", path.display()))
    }

    /// The brokers, ascending by id.
    fn brokers(&self) -> Result<Vec<(usize, Hosts)>, String> {
        let entries = fs::read_dir(&self.0).map_err(about(&self.0))?.map_while(Result::ok);
        let mut ids: Vec<usize> =
            entries.filter_map(|entry| entry.file_name().to_str()?.strip_prefix("broker-")?.parse().ok()).collect();
        ids.sort_unstable();
        ids.into_iter().map(|id| Ok((id, Hosts::parse(&read(&self.broker(id).join("hosts"))?)?))).collect()
    }
}

/// The properties of a client.
pub fn client_settings(servers: &str, ca: &Path, user: &str, password: &str) -> String {
    format!("bootstrap.servers={servers}\nsecurity.protocol=SASL_SSL\nssl.truststore.type=PEM\n")
        + &property("ssl.truststore.location", &ca.display().to_string())
        + &scram_login(user, password, MECHANISM.name())
}

fn shared_settings(plan: &Plan<'_>, password: &str) -> Result<String, String> {
    let (user, iterations, replicas) = (plan.user, *ScramMechanism::ITERATIONS.start(), plan.brokers.len().min(3));
    let credential = |mechanism: ScramMechanism| {
        let salt = salt()?;
        let salted = mechanism.salted_password(password.as_bytes(), &salt, iterations);
        Ok(to_line(&(user.to_owned(), mechanism, ScramCredential::new(mechanism, &salted, &salt, iterations))))
    };
    let credentials: Vec<String> = ScramMechanism::ALL.into_iter().map(credential).collect::<Result<_, String>>()?;
    Ok(format!(
        "default.replication.factor={replicas}\n\
         min.insync.replicas={}\n\
         listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL\n\
         sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         super.users=User:{user}\n\
         ottla.scram.first.users={}\n\
         delegation.token.secret.key={}\n",
        replicas / 2 + 1,
        credentials.join(","),
        random_secret()?,
    ))
}

fn for_peers(at: &Address) -> Address {
    Address { host: at.host.clone(), port: at.port + PORTS_ABOVE[0] }
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(about(path))
}

fn write_secret(path: &Path, text: &str) -> Result<(), String> {
    private_file::create(path, text).map_err(about(path))
}

fn write_public(path: &Path, text: &str) -> Result<(), String> {
    private_file::create_public(path, text).map_err(about(path))
}

fn about(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}
