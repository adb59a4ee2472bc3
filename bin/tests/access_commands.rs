//! Tests that the commands `ottla user`, `ottla acl`, `ottla role` and `ottla quota` change what a broker allows its clients to
//! do.

use crate::broker::{Broker, free_port, ottla};
use std::os::unix::fs::PermissionsExt;
use std::process::{Output, Stdio};

/// Settings of a broker that checks ACLs, but allows everything on a listener without login.
pub const AUTHORIZER: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS;User:admin\n\
     ottla.cluster.secret=0123456789abcdef0123456789abcdef\n";

/// Starts such a broker with a second listener, which has SASL. A password of PLAIN is the user's name.
/// Returns that listener's address, too.
pub fn start_with_sasl(name: &str) -> (Broker, String) {
    let (plain, sasl, peers) = (free_port(), free_port(), free_port());
    let properties = format!(
        "node.id=1\ncontroller.quorum.voters=1@127.0.0.1:{peers}\n\
         listeners=PLAINTEXT://127.0.0.1:{plain},SASL_PLAINTEXT://127.0.0.1:{sasl},CONTROLLER://127.0.0.1:{peers}\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT\n\
         ottla.cluster.secret=the secret of this test\n\
         listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
         user_admin=\"admin\" user_bob=\"bob\" user_nobody=\"nobody\";\n\
         sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\ndelegation.token.secret.key=only-for-tests\n{AUTHORIZER}"
    );
    (Broker::start_with(name, plain, ("broker.properties", &properties), &[]), format!("127.0.0.1:{sasl}"))
}

/// Writes the client properties `FILE.properties` into the broker's folder. `options` are those of the login module.
pub fn write_login(broker: &Broker, file: &str, mechanism: &str, options: &str) {
    let module = if mechanism == "PLAIN" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
    let text = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n\
         sasl.jaas.config=org.apache.kafka.common.security.{module} required {options};\n"
    );
    std::fs::write(broker.folder.join(format!("{file}.properties")), text).expect("the temporary folder is writable");
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// The rows of a table, with single spaces.
fn rows(broker: &Broker, line: &str) -> Vec<String> {
    broker.print(&words(line)).lines().skip(1).map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

#[test]
fn a_user_logs_in_with_its_password_until_that_is_replaced_or_deleted() {
    let (broker, sasl) = start_with_sasl("access-users");
    let run = |line: &str| -> Output {
        let output = ottla().args(words(line)).current_dir(&broker.folder).stdin(Stdio::null()).output();
        output.expect("the program was built for this test")
    };
    let logs_in = |bits: &str, password: &str| {
        write_login(&broker, "try", &format!("SCRAM-SHA-{bits}"), &format!("username=\"admin\" password=\"{password}\""));
        run(&format!("topic list --command-config try.properties --bootstrap-server {sasl}")).status.success()
    };
    let first = broker.print(&words("user create admin"));
    assert!(logs_in("256", first.trim()) && logs_in("512", first.trim()));
    assert!(broker.sentence(&words("user create admin"), 1).contains("already exists"));
    assert_eq!(broker.feed(&words("user password admin --password-file -"), "two words\n"), "");
    assert!(!logs_in("256", first.trim()) && logs_in("512", "two words"));

    let create =
        |user: &str| run(&format!("user create {user} --write-config new --command-config try.properties --bootstrap {sasl}"));
    let created = create("alice");
    assert!(created.status.success() && created.stdout.is_empty(), "{created:?}");
    let file = broker.folder.join("new");
    assert_eq!(file.metadata().expect("written").permissions().mode() & 0o777, 0o600);
    assert!(!std::fs::read_to_string(&file).expect("written").contains("two words"));
    assert!(!create("bob").status.success(), "the file exists");
    let users = ["admin SCRAM-SHA-256 4096", "admin SCRAM-SHA-512 4096", "alice SCRAM-SHA-256 4096", "alice SCRAM-SHA-512 4096"];
    assert_eq!(rows(&broker, "user list"), users);

    let creates_topic = || run("topic create orders --command-config new").status.success();
    assert!(!creates_topic());
    let said = |line: &str| String::from_utf8(run(line).stderr).expect("tools print UTF-8");
    assert!(said("cluster status --command-config new").contains("lacks the permission DESCRIBE on the cluster"));
    assert!(said(&format!("user delete admin --command-config try.properties --bootstrap {sasl}")).contains("add --force"));
    for line in ["acl allow alcie --producer --topic orders", "role grant analyst alcie"] {
        assert!(broker.sentence(&words(line), 0).contains("No SCRAM user has the name alcie"));
    }
    assert!(!broker.sentence(&words("acl allow alice --producer --topic orders"), 0).contains("No SCRAM user"));
    assert!(creates_topic());
    let token =
        format!("kafka-delegation-tokens --create --max-life-time-period -1 --command-config new --bootstrap-server {sasl}");
    assert!(run(&token).status.success());
    let deleted = run(&format!("user delete alice --command-config try.properties --bootstrap {sasl}"));
    let deleted = String::from_utf8_lossy(&deleted.stderr);
    assert!(deleted.contains("`ottla acl remove alice --all`") && deleted.contains("\nClients can still log in"), "{deleted}");
    assert!(!run("topic list --command-config new").status.success());
    assert!(broker.sentence(&words("user delete admin"), 0).contains("Only a command with a login"));
    for line in ["user delete alice", "user password alice"] {
        assert!(broker.sentence(&words(line), 1).contains("does not exist"));
    }
}

#[test]
fn a_cluster_begins_with_the_users_of_its_formatted_folder() {
    let (folder, clients, peers) = (crate::broker::folder("access-format"), free_port(), free_port());
    let properties = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
         controller.quorum.voters=1@127.0.0.1:{peers}\n"
    );
    std::fs::write(folder.join("own"), &properties).expect("the temporary folder is writable");
    let line =
        "kafka-storage format -t 4L6g3nShT-eMCtK--X86sw -c own --add-scram SCRAM-SHA-256=[name=a,iterations=5000,password=b]";
    let formatted = ottla().args(words(line)).current_dir(&folder).env("KAFKA_LOG_DIRS", folder.join("data")).output();
    assert!(formatted.as_ref().is_ok_and(|output| output.status.success()), "{formatted:?}");
    let broker = Broker::start_with("access-format", clients, ("broker.properties", &properties), &[]);
    assert!((0..500).any(|_| rows(&broker, "user list") == ["a SCRAM-SHA-256 5000"]));
}

#[test]
fn the_broker_explains_what_acls_and_roles_allow() {
    let broker = Broker::start_set("access-acls", AUTHORIZER);
    let why = |question: &str| broker.tool(&words(&format!("acl why {question}")));
    let may = |question: &str| {
        let output = why(question);
        assert!(output.stdout.starts_with(if output.status.success() { b"ALLOWED" } else { b"DENIED:" }), "{output:?}");
        output.status.success()
    };
    let added = [
        "User:alice ALLOW READ TOPIC ord PREFIXED *",
        "User:alice ALLOW DESCRIBE TOPIC ord PREFIXED *",
        "User:alice ALLOW READ GROUP bill PREFIXED *",
    ];
    assert_eq!(rows(&broker, "acl allow alice --consumer --topic ord --group bill --prefixed"), added);
    assert_eq!(rows(&broker, "acl list alice --topic orders"), added[..2]);
    assert!(may("alice read topic:orders") && !may("alice write topic:orders") && !may("alice alter cluster"));
    assert!(why("alice read topic:orders").stderr.is_empty());

    broker.print(&words("acl deny alice --operation read --topic ord --prefixed --host 10.0.0.7"));
    assert!(!may("alice read topic:orders --host 10.0.0.7") && may("alice read topic:orders --host 10.0.0.8"));
    assert!(String::from_utf8_lossy(&why("alice read topic:orders").stderr).contains("--host"));
    assert_eq!(rows(&broker, "acl remove alice --consumer --topic ord --group bill --prefixed"), added, "the DENY stays");
    assert!(broker.sentence(&words("acl remove alice --topic ord"), 1).contains("no ACL matches"));

    broker.print(&words("acl allow Role:writers --operation write --topic *"));
    broker.print(&words("role grant writers bob"));
    broker.print(&words("role grant writers Group:sales"));
    assert!(may("bob write topic:a") && may("carol write topic:a --oauth-group sales") && !may("carol write topic:a"));
    broker.print(&words("role revoke writers bob"));
    assert!(!may("bob write topic:a"));
    let listed =
        ["Role:writers ALLOW WRITE TOPIC * LITERAL *", "", "ROLE MEMBER PERMISSION HOST", "Role:writers Group:sales ALLOW *"];
    assert_eq!(rows(&broker, "role list"), listed);
    assert_eq!(rows(&broker, "acl remove alice --all"), ["User:alice DENY READ TOPIC ord PREFIXED 10.0.0.7"]);

    broker.print(&words("acl allow dave --consumer --topic orders"));
    assert!(broker.sentence(&words("acl deny dave --producer --topic orders"), 0).contains("stops reading"));
    assert!(!may("dave read topic:orders"));

    let refused = [
        ("acl deny alice --operation write --group a", 1, "a group has no operation write"),
        ("acl deny alice --operation read --topic ord*", 1, "write ord with --prefixed"),
        ("acl deny alice --operation read --topic * --prefixed", 1, "only without --prefixed"),
        ("acl deny alice --operation read --topic a,b", 1, "repeat --topic"),
        ("acl deny user:alice --operation read --topic a", 2, "write NAME, User:NAME"),
        ("acl allow alice --producer --topic a --group b", 1, "use --operation"),
        ("acl allow alice --topic a", 2, "--producer|--consumer|--operation"),
        ("acl allow alice --operation read", 2, "--topic"),
        ("acl remove alice", 2, "--all"),
        ("role grant writers Role:readers", 2, "a role can't have roles"),
        ("role revoke writers bob", 1, "no ACL grants"),
    ];
    for (line, code, sentence) in refused {
        assert!(broker.sentence(&words(line), code).contains(sentence), "{line}");
    }
}

#[test]
fn quotas_are_set_listed_and_removed_also_without_an_authorizer() {
    let broker = Broker::start("access-quotas");
    broker.print(&words("quota set --user alice --producer-byte-rate 1000 --request-percentage 0.5"));
    broker.print(&words("quota set --default-user --client-id app --consumer-byte-rate 2000"));
    broker.print(&words("quota set --default-ip --connection-creation-rate 1000"));
    broker.print(&words("quota remove --user alice --producer-byte-rate"));
    let all = [
        "- - <default> connection_creation_rate 1000",
        "<default> app - consumer_byte_rate 2000",
        "alice - - request_percentage 0.5",
    ];
    assert_eq!(rows(&broker, "quota list"), all);
    assert_eq!(rows(&broker, "quota list --client-id app"), all[1..2]);
    let named = format!(
        "kafka-configs --describe --entity-type users --entity-default --entity-type clients --entity-name app --bootstrap-server {}",
        broker.address
    );
    let described = ottla().args(words(&named)).output().expect("the program was built for this test").stdout;
    let line = "Quota configs for the default user-principal, client-id 'app' are consumer_byte_rate=2000.0\n";
    assert_eq!(String::from_utf8_lossy(&described), line);
    assert!(broker.sentence(&words("quota remove --client-id app"), 1).contains("has no such quota"));
    assert!(broker.sentence(&words("quota set --ip ::1 --producer-byte-rate 1"), 1).contains("is for IP addresses"));
    broker.sentence(&words("quota set --producer-byte-rate 1"), 2);
    assert!(broker.sentence(&words("acl list"), 1).contains("set authorizer.class.name="));
}
