//! Builds the example settings for Java, Go and Python clients that `ottla security init` prints after it has generated a
//! cluster's files.

use super::folder::{MECHANISM, SecurityFolder, client_settings};

/// The lines for all three. They have a placeholder for the password, because a terminal's output often ends up in a log.
pub fn for_clients(folder: &SecurityFolder, servers: &[String], user: &str) -> String {
    let (joined, ca, mechanism) = (servers.join(","), folder.ca().display().to_string(), MECHANISM.name());
    let java: String =
        client_settings(&joined, &folder.ca(), user, "PASSWORD").lines().map(|line| format!("   {line}\n")).collect();
    let seeds: Vec<String> = servers.iter().map(|server| format!("{server:?}")).collect();
    format!(
        r#"Clients need ca.pem and a user. The PASSWORD of {user} is in {}.

Java:
{java}
Go (franz-go, with its package pkg/sasl/scram):
   ca, err := os.ReadFile({ca:?})
   roots := x509.NewCertPool()
   roots.AppendCertsFromPEM(ca)
   client, err := kgo.NewClient(
       kgo.SeedBrokers({}),
       kgo.DialTLSConfig(&tls.Config{{RootCAs: roots}}),
       kgo.SASL(scram.Auth{{User: "{user}", Pass: "PASSWORD"}}.AsSha512Mechanism()),
   )

Python (confluent-kafka):
   producer = confluent_kafka.Producer({{
       "bootstrap.servers": "{joined}",
       "security.protocol": "SASL_SSL",
       "ssl.ca.location": {ca:?},
       "sasl.mechanism": "{mechanism}",
       "sasl.username": "{user}",
       "sasl.password": "PASSWORD",
   }})
"#,
        folder.admin().display(),
        seeds.join(", "),
    )
}
