//! Tests that Ottla's `kafka-acls`, `kafka-configs` and `kafka-delegation-tokens` print the same output as Kafka's tools for
//! ACLs, users, quotas and tokens.

use crate::access_commands::{start_with_sasl, write_login};
use crate::broker::ottla;
use crate::kafka_commands_golden::{Masks, lines, recorded};

const TOOLS: [(&str, &str); 4] = [
    ("AclCommand", "kafka-acls"),
    ("ConfigCommand", "kafka-configs"),
    ("DelegationTokenCommand", "kafka-delegation-tokens"),
    ("TopicCommand", "kafka-topics"),
];

/// Commands that print something else than Kafka's tool, with the reason.
const DIFFERENT: &[(&str, &str)] = &[("login-bad-password", "the error names the broker and the user, and says what to check")];

#[test]
fn kafkas_commands_for_access_print_what_kafkas_tools_print() {
    let (broker, sasl) = start_with_sasl("kafka-access");
    let masks = Masks::read();
    let login = |user: &str, mechanism: &str, password: &str| {
        write_login(&broker, user, mechanism, &format!("username=\"{user}\" password=\"{password}\""));
    };
    login("admin", "PLAIN", "admin");
    login("nobody", "PLAIN", "nobody");
    login("dave", "SCRAM-SHA-512", "dave-pw");
    let (mut different, mut hmac) = (Vec::new(), String::new());
    for mut recorded in recorded("security.txt") {
        login("bob", "PLAIN", if recorded.name == "login-bad-password" { "wrong" } else { "bob" });
        recorded.words.iter_mut().filter(|word| *word == "HMAC").for_each(|word| word.clone_from(&hmac));
        let (_, tool) = TOOLS.iter().find(|(class, _)| *class == recorded.class).expect("a known tool");
        let (exit, stdout, stderr) = recorded.run(tool, &sasl, &broker.folder, &masks);
        // The recording leaves out the space before an ACL.
        if exit != Some(recorded.exit) || lines(&stdout.replace("\n \t(", "\n\t(")) != lines(&recorded.stdout) {
            println!("{}\nKafka's tool prints:\n{}\nOurs ends with {exit:?}:\n{stdout}{stderr}", recorded.name, recorded.stdout);
            different.push(recorded.name.clone());
        }
        if recorded.name == "token-create" {
            let mut describe = ottla();
            describe.args([tool, "--describe", "--command-config", "dave.properties", "--bootstrap-server", &sasl]);
            let printed = describe.current_dir(&broker.folder).output().expect("the program was built for this test").stdout;
            let printed = String::from_utf8(printed).expect("tools print UTF-8");
            let row: Vec<&str> = printed.lines().last().expect("a token").split_whitespace().collect();
            write_login(
                &broker,
                "token",
                "SCRAM-SHA-512",
                &format!("username=\"{}\" password=\"{}\" tokenauth=\"true\"", row[0], row[1]),
            );
            row[1].clone_into(&mut hmac);
        }
    }
    assert!(!hmac.is_empty(), "the recording has tokens");
    let accepted: Vec<&str> = DIFFERENT.iter().map(|(name, _)| *name).collect();
    assert_eq!(different, accepted, "commands that print something else than Kafka's tools");
}
