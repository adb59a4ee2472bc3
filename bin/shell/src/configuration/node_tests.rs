//! Tests that the broker reads its network and storage settings, and says what is wrong with each invalid one.

use super::*;
use crate::configuration::{Entry, Layers, Origin, java_properties};

const THREE: &str = "
# a broker of three
node.id=1
listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9192
controller.quorum.voters=2@b:2,1@a:1,3@c:3
log.dirs=/data/one
num.partitions : 4
message.max.bytes 2000
";

/// The configuration of a file without environment and options.
fn read(text: &str) -> Result<NodeConfiguration, String> {
    let entry = |line: java_properties::Line| Entry { name: line.name, value: line.value, origin: Origin::CommandLine };
    let layers = Layers { entries: java_properties::parse_lines(text).into_iter().map(entry).collect(), ..Layers::default() };
    let mut faults = Vec::new();
    let node = NodeConfiguration::read(&layers.counting(), &mut faults);
    node.filter(|_| faults.is_empty()).ok_or_else(|| faults.first().expect("there is a reason").sentence.clone())
}

fn parse(text: &str) -> NodeConfiguration {
    read(text).expect("well-formed")
}

#[test]
fn kafka_names_are_understood_and_the_rest_goes_to_the_core() {
    let properties = parse(THREE);
    assert_eq!(properties.broker, BrokerId(1));
    let alone = &properties.clients[0];
    assert_eq!((properties.clients.len(), alone.name.as_str()), (1, "PLAINTEXT"));
    assert_eq!((alone.address.to_string().as_str(), &alone.advertised), ("127.0.0.1:9092", &alone.address));
    assert_eq!(properties.peers.map(|peers| peers.port), Some(9192));
    assert_eq!(properties.voters.iter().map(|(id, _)| id.0).collect::<Vec<_>>(), [1, 2, 3]);
    let rest =
        [("message.max.bytes", "2000"), ("num.partitions", "4")].map(|(name, value)| (name.to_string(), value.to_string()));
    assert_eq!(properties.settings, rest);
}

#[test]
fn the_core_also_describes_the_settings_of_the_shell() {
    let settings = ottla_core::config::BrokerSettings::parse(&parse(THREE).for_core()).expect("legal");
    let value = |name: &str| settings.text(name).unwrap_or_default();
    assert_eq!(value("listeners"), "PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9192");
    assert_eq!(value("controller.quorum.voters"), "1@a:1,2@b:2,3@c:3");
    assert_eq!((value("log.dirs"), value("num.partitions")), ("/data/one".to_string(), "4".to_string()));
}

#[test]
fn a_broker_alone_needs_its_number_and_a_folder() {
    let properties = parse("broker.id=0\nlog.dir=/data");
    assert_eq!((properties.broker, properties.clients[0].address.port, properties.peers), (BrokerId(0), 9092, None));
    assert_eq!(properties.voters, [(BrokerId(0), None)]);
    assert!(!properties.clients[0].advertised.host.is_empty());
}

#[test]
fn the_cluster_id_follows_from_the_voters_in_any_order() {
    let one = parse(THREE).fresh_cluster_id(1);
    let other = parse(&THREE.replace("2@b:2,1@a:1,3@c:3", "3@c:3,1@a:1,2@b:2")).fresh_cluster_id(2);
    assert_eq!(one, other);
    assert_eq!(one.len(), 22);
    assert_ne!(one, parse(&THREE.replace("@c:3", "@c:4")).fresh_cluster_id(1));
    assert_ne!(parse("node.id=1\nlog.dirs=x").fresh_cluster_id(1), parse("node.id=1\nlog.dirs=x").fresh_cluster_id(2));
}

#[test]
fn metrics_are_on_loopback_unless_the_operator_says_otherwise() {
    let place = |text: &str| parse(&format!("node.id=1\nlog.dirs=x\n{text}")).metrics;
    assert_eq!(place(""), HttpPlace::ByDefault(Address { host: "127.0.0.1".into(), port: 9404 }));
    assert_eq!(place("ottla.metrics.listener=off"), HttpPlace::Off);
    let everywhere = HttpPlace::At(Address { host: String::new(), port: 80 });
    assert_eq!(place("ottla.metrics.listener=:80"), everywhere);
    assert_eq!(place("ottla.metrics.listener=HTTP://:80"), everywhere);
}

#[test]
fn mistakes_are_named_in_a_sentence() {
    for (text, part) in [
        ("log.dirs=x", "node.id is missing"),
        ("node.id=-1\nlog.dirs=x", "node.id=-1 is not a number"),
        ("node.id=1", "log.dirs is missing"),
        ("node.id=1\nlog.dirs=,", "must name 1 to 64 folders"),
        ("node.id=1\nlog.dirs=a\nlisteners=PLAINTEXT://h", "is not of the form host:port"),
        ("node.id=1\nlog.dirs=a\ncontroller.quorum.voters=2@h:1", "no listener for the other brokers"),
        ("node.id=1\nlog.dirs=a\ncontroller.quorum.voters=1@h:1,2@h:2", "no listener for the other brokers"),
        ("node.id=1\nlog.dirs=a\ncontroller.quorum.voters=1@h:1,1@h:2", "names broker 1 twice"),
        ("node.id=1\nbroker.id=2\nlog.dirs=a", "contradict each other"),
        ("node.id=1\nlog.dirs=a\nprocess.roles=controller", "only a controller has one listener"),
        ("node.id=1\nlog.dirs=a\nprocess.roles=broker,boss", "unknown role \"boss\""),
        ("node.id=1\nlog.dirs=a\nlisteners=A://h:1,a://h:2", "names A twice"),
        (
            "node.id=1\nlog.dirs=a\nlisteners=A://h:1\nlistener.security.protocol.map=B:PLAINTEXT,A:KERBEROS",
            "KERBEROS of the listener A",
        ),
        (
            "node.id=1\nlog.dirs=a\nottla.disk.reserve.bytes=1G",
            "ottla.disk.reserve.bytes=1G is not a number of bytes, 0 or more.",
        ),
        (
            "node.id=1\nlog.dirs=a\nottla.journal.bytes=256",
            "ottla.journal.bytes=256 is neither 0 nor a number from 65536 to 1073741824.",
        ),
        ("node.id=1\nlog.dirs=a\nlisteners=A://h:1\nlistener.security.protocol.map=A:TLS", "TLS of the listener A"),
        ("node.id=1\nlog.dirs=a\nauthorizer.class.name=a.B", "authorizer.class.name=a.B: Ottla loads no Java classes"),
        ("node.id=1\nlog.dirs=a\nsecurity.inter.broker.protocol=TLS", "=TLS is not PLAINTEXT, SSL,"),
        (
            "node.id=1\nlog.dirs=a\nlisteners=A://h:1,CONTROLLER://h:2\ncontroller.quorum.voters=2@h:3\nsecurity.inter.broker.protocol=SSL",
            "needs an inter-broker listener with that protocol",
        ),
        ("node.id=1\nlog.dirs=a\nottla.metrics.listener=9404", "\"9404\" is not of the form host:port; use host:port or off."),
        ("node.id=1\nlog.dirs=a\nadvertised.listeners=B://h:2", "names B, which listeners does not name"),
        ("node.id=1\nlog.dirs=a\ncontroller.quorum.bootstrap.servers=h:1", "no listener for the other brokers"),
    ] {
        let refused = read(text).expect_err(text);
        assert!(refused.contains(part), "{text:?}: {refused}");
    }
}

#[test]
fn a_broker_that_asks_itself_for_the_voters_is_alone() {
    let text = "node.id=1\nlog.dirs=a\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.quorum.bootstrap.servers=";
    let node = parse(&format!("{text}localhost:9093"));
    assert_eq!((node.voters, node.peers.map(|peers| peers.port)), (vec![(BrokerId(1), None)], Some(9093)));
    let joining = parse(&format!("{text}localhost:9093,192.0.2.1:9093"));
    assert_eq!((joining.voters.len(), joining.bootstrap.len()), (0, 1), "it joins the other one's cluster");
    let beside = parse(&format!("{}127.0.0.1:9093", text.replace("://:", "://127.0.0.4:")));
    assert_eq!((beside.voters.len(), beside.bootstrap.len()), (0, 1), "another address of loopback is another broker");
    assert!(read(&format!("{text}nonsense")).is_err());
    // Kafka lets the voters count where both are given.
    let node = parse(&format!("{text}b:9093\ncontroller.quorum.voters=1@a:9093,2@b:9093"));
    assert_eq!(node.voters.len(), 2);
}

#[test]
fn clients_get_the_advertised_address_of_their_own_listener() {
    let text = "broker.id=-1\nnode.id=1\nlog.dirs=a\nlisteners=OUT://:9092,C://:9093\ncontroller.listener.names=C\n\
                    listener.security.protocol.map=OUT:PLAINTEXT,C:PLAINTEXT\nadvertised.listeners=out://far:1,C://near:2";
    assert_eq!(parse(text).clients[0].advertised.to_string(), "far:1");
}

#[test]
fn each_listener_has_its_own_advertised_address() {
    let text = "node.id=1\nlog.dirs=a\nlisteners=C://:1,HOST://:2,IN://:3\ncontroller.listener.names=C\ninter.broker.listener.name=in\n\
                    advertised.listeners=IN://broker:19092,HOST://localhost:9092";
    let shown: Vec<String> =
        parse(text).clients.iter().map(|l| format!("{} {} {}", l.name, l.address.to_bind(), l.advertised)).collect();
    assert_eq!(shown, ["HOST 0.0.0.0:2 localhost:9092", "IN 0.0.0.0:3 broker:19092"]);
    let settings = ottla_core::config::BrokerSettings::parse(&parse(text).for_core()).expect("legal");
    assert_eq!(settings.text("listeners").unwrap_or_default(), "HOST://:2,IN://:3,CONTROLLER://:1");
    for (change, to, part) in [
        ("HOST://localhost:9092", "X://h:1", "names X, which listeners does not name"),
        ("name=in", "name=C", "inter.broker.listener.name=C is no listener for clients; there are HOST, IN."),
        ("IN://:3", "IN://:2", "HOST and IN have the same address"),
    ] {
        let refused = read(&text.replace(change, to)).expect_err(change);
        assert!(refused.contains(part), "{refused}");
    }
    let unadvertised = parse(&text.replace(",HOST://localhost:9092", "").replace("HOST://:2", "HOST://h:2"));
    assert_eq!(unadvertised.clients[0].advertised.to_string(), "h:2");
    let many: Vec<String> = (0..=LISTENERS_MAX).map(|n| format!("L{n}://h:{n}")).collect();
    let refused = read(&format!("node.id=1\nlog.dirs=a\nlisteners={}", many.join(","))).expect_err("too many");
    assert!(refused.contains("names 17 listeners for clients, at most 16"), "{refused}");
}

#[test]
fn log_dirs_names_several_folders_up_to_a_limit() {
    let with =
        |count: usize| read(&format!("node.id=1\nlog.dirs={}", (0..count).map(|n| format!("/d{n}, ")).collect::<String>()));
    assert_eq!(with(2).map(|node| node.data), Ok(vec!["/d0".into(), "/d1".into()]));
    assert!(with(FOLDERS_MAX).is_ok() && with(FOLDERS_MAX + 1).is_err());
}

#[test]
fn no_listener_is_plaintext_by_mistake() {
    let with = |map: &str, more: &str| read(&format!("node.id=1\nlog.dirs=a\nlisteners=OUT://h:1\n{PROTOCOL_MAP}={map}\n{more}"));
    for (map, more, part) in [
        ("OUT=SSL", "", "is not of the form NAME:PROTOCOL"),
        (":SSL", "", "is not of the form NAME:PROTOCOL"),
        ("IN:PLAINTEXT OUT:SSL", "", "is no security protocol"),
        ("OUT:PLAINTEXT,out:SSL", "", "two protocols"),
        ("OTU:SASL_SSL", "", "no protocol for the listener OUT"),
        ("", "ssl.keystore.location=k", "no protocol for the listener OUT"),
        ("", "listener.name.out.plain.sasl.jaas.config=x", "no protocol for the listener OUT"),
        ("", "listeners=SSL://h:1,CONTROLLER://h:2", "no protocol for the listener CONTROLLER"),
    ] {
        let refused = with(map, more).expect_err(map);
        assert!(refused.contains(part), "{map} {more}: {refused}");
    }
    for (map, more) in [
        ("", "ssl.keystore.location="),
        ("IN:PLAINTEXT", "listener.name.http.ssl.keystore.location=k"),
        ("OUT:PLAINTEXT,IN:SSL,", "ssl.keystore.location=k"),
    ] {
        assert_eq!(with(map, more).map(|node| node.clients[0].protocol), Ok(Protocol::Plaintext));
    }
}

#[test]
fn a_broker_that_checks_its_clients_checks_other_brokers_too() {
    for (clients, peers, more, is_legal) in [
        ("SASL_PLAINTEXT", "PLAINTEXT", "", false),
        ("PLAINTEXT", "SASL_SSL", "", false),
        ("SSL", "PLAINTEXT", "ssl.client.auth=required", true),
        ("SSL", "SSL", "ssl.client.auth=requested", true),
        (
            "PLAINTEXT",
            "PLAINTEXT",
            "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nallow.everyone.if.no.acl.found=true",
            false,
        ),
        (
            "PLAINTEXT",
            "PLAINTEXT",
            "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users=User:ANONYMOUS",
            true,
        ),
        ("PLAINTEXT", "SSL", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nsuper.users=User:ANONYMOUS", false),
        ("SASL_SSL", "SASL_SSL", "ssl.client.auth=required", false),
        ("SSL", "SSL", "", true),
        ("SASL_SSL", "SSL", "ssl.client.auth=required", true),
        ("SASL_SSL", "SASL_SSL", "listener.name.controller.ssl.client.auth=REQUIRED", true),
        ("SASL_PLAINTEXT", "PLAINTEXT", "ottla.cluster.secret=the secret of this test", true),
    ] {
        let head = "node.id=1\nlog.dirs=a\nlisteners=A://h:1,CONTROLLER://h:2\ncontroller.quorum.voters=1@h:2,2@h:3";
        let refused = read(&format!("{head}\n{PROTOCOL_MAP}=A:{clients},CONTROLLER:{peers}\n{more}")).err();
        let lacks_secret = refused.as_ref().map(|why| why.contains("without a cluster secret"));
        assert_eq!(lacks_secret, (!is_legal).then_some(true), "{clients} {peers} {more}: {refused:?}");
    }
}

/// A broker of three with these protocols on its controller listener and its inter-broker listener.
fn with_protocols(controller: &str, inter_broker: &str, more: &str) -> Result<NodeConfiguration, String> {
    let map = format!("listener.security.protocol.map=CONTROLLER:{controller},IN:{inter_broker}");
    read(&format!("{}{map}\ninter.broker.listener.name=IN\n{more}", THREE.replace("PLAINTEXT", "IN")))
}

const PLAIN_LOGIN: &str = "sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\nsuper.users=User:b;User:c
    sasl.jaas.config=PlainLoginModule required username=a password=x user_b=y user_c=\"\";";

#[test]
fn with_acls_a_certificate_proves_a_node_only_by_its_principal() {
    let admitted = |more: &str| {
        let node = with_protocols("SSL", "SSL", &format!("ssl.client.auth=required\n{more}")).expect("legal");
        let auth = node.topology([None, None], true).controller;
        (auth.unproven, auth.common_names.len())
    };
    assert_eq!(admitted(""), (ottla_net::Unproven::Members, 3));
    let acls = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    assert_eq!(admitted(acls), (ottla_net::Unproven::Nobody, 0));
}

#[test]
fn voters_do_not_move_the_metadata_log_to_a_listener_without_tls() {
    assert!(with_protocols("SSL", "SASL_SSL", PLAIN_LOGIN).is_ok());
    let refused = with_protocols("SSL", "SASL_PLAINTEXT", PLAIN_LOGIN);
    assert!(refused.is_err_and(|why| why.contains("listener.name.controller.ssl.client.auth=required")));
}

#[test]
fn an_empty_password_proves_no_node() {
    let topology = with_protocols("PLAINTEXT", "SASL_PLAINTEXT", PLAIN_LOGIN).expect("legal").topology([None, None], true);
    assert_eq!(topology.inter_broker.expect("usable").auth.logins, [Secret::of_login("a", "x"), Secret::of_login("b", "y")]);
}
