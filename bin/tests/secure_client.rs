//! Tests TLS and SASL logins of the client in Ottla's command line tools: against a real broker, and against a hostile server
//! that poses as one.

use crate::broker::{folder, ottla};
use crate::client::{Client, sized};
use crate::secured::{Secured, run, succeed};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use ottla_core::protocol::messages::api_versions::{ApiVersionsResponse, response::ApiKeys};
use ottla_core::protocol::messages::create_delegation_token::CreateDelegationTokenRequest;
use ottla_core::protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ottla_core::protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use ottla_core::protocol::{Message, encode_response};
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use std::net::TcpListener;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const WITH_PLAIN: &str = "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n\
    listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
    user_admin=\"plain\" user_guest=\"guest\";\nlistener.name.controller.sasl.enabled.mechanisms=SCRAM-SHA-512\n\
    listener.name.sasl_ssl.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\n";

fn plain(user: &str, password: &str) -> String {
    format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=\nsasl.username={user}\nsasl.password={password}"
    )
}

#[test]
fn tools_connect_with_each_protocol_and_mechanism() {
    let secured = Secured::start("secure-client", WITH_PLAIN);
    let (ca, key) = (secured.keys.join("ca.pem"), secured.keys.join("broker-1/broker.pem"));
    let (ca, key, password) = (ca.display(), key.display(), secured.password());
    succeed(&secured.client("SASL_SSL", ""), "topic create orders");
    for (listener, lines) in [
        ("SASL_SSL", "sasl.mechanism=SCRAM-SHA-256".to_owned()),
        (
            "SASL_SSL",
            format!(
                "ssl.truststore.location=\nssl.ca.location={ca}\nsasl.jaas.config=\nsasl.username=admin\nsasl.password={password}"
            ),
        ),
        ("SASL_PLAINTEXT", plain("admin", "plain")),
        ("SSL", "security.protocol=SSL\nssl.enabled.protocols=TLSv1.2".to_owned()),
        ("MUTUAL", format!("security.protocol=SSL\nssl.keystore.location={key}")),
        ("MUTUAL", format!("security.protocol=ssl\nssl.certificate.location={key}\nssl.key.location={key}")),
    ] {
        assert!(succeed(&secured.client(listener, &lines), "topic list").contains("orders"), "{lines}");
    }
    let (admin, at) = (secured.client("SASL_SSL", ""), secured.address("SASL_SSL"));
    for words in [vec!["topic", "list"], vec!["kafka-topics", "--list", "--bootstrap-server", &at]] {
        let output =
            ottla().args(words).env("OTTLA_CLIENT_CONFIG", &admin).output().expect("the program was built for this test");
        assert!(String::from_utf8_lossy(&output.stdout).contains("orders"), "{output:?}");
    }
    let start = Instant::now();
    let (is_success, printed) = run(&secured.client("SASL_PLAINTEXT", &plain("guest", "guest")), "consume orders");
    assert!(!is_success && printed.contains("TOPIC_AUTHORIZATION_FAILED") && printed.contains("`ottla acl why "), "{printed}");
    let (is_success, printed) = run(&secured.client("SASL_PLAINTEXT", &plain("guest", "hunter2")), "topic list");
    assert!(!is_success && printed.contains("the password is wrong") && !printed.contains("hunter2"), "{printed}");
    assert!(start.elapsed() < Duration::from_secs(20), "neither error is retried");
}

#[test]
fn long_running_tools_log_in_again_before_their_session_ends() {
    // On a busy machine, the hashing of SCRAM can take longer than such a session.
    let settings = "connections.max.reauth.ms=2500\nlistener.name.sasl_ssl.sasl.enabled.mechanisms=PLAIN\n\
        listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=\"plain\";";
    let secured = Secured::start("secure-sessions", settings);
    let login = plain("admin", "plain") + "\nsecurity.protocol=SASL_SSL";
    let (admin, at) = (secured.client("SASL_SSL", &login), secured.address("SASL_SSL"));
    succeed(
        &admin,
        &format!(
            "kafka-producer-perf-test --topic bench --num-records 2000 --record-size 1000 --throughput -1 --bootstrap-server {at}"
        ),
    );
    std::thread::scope(|scope| {
        for words in ["bench produce --rate 50", "bench consume --fetch-bytes 100000", "bench end-to-end --rate 50"] {
            scope.spawn(|| succeed(&admin, &(words.to_owned() + " --seconds 3 --warm-up 0")));
        }
        succeed(&admin, "consume bench --group readers --from-beginning --max-messages 2000");
    });
}

#[test]
fn a_tool_logs_in_with_a_delegation_token() {
    let secured = Secured::start("secure-token", WITH_PLAIN);
    let mut owner = Client::to(&secured.address("SASL_PLAINTEXT"));
    owner.ask(&SaslHandshakeRequest { mechanism: "PLAIN".into() }, 1);
    owner.ask(&SaslAuthenticateRequest { auth_bytes: b"\0admin\0plain".to_vec().into() }, 1);
    let token = owner.ask(&CreateDelegationTokenRequest { max_lifetime_ms: -1, ..Default::default() }, 2);
    assert_eq!(token.error_code, 0);
    let (id, hmac) = (token.token_id, STANDARD.encode(token.hmac));
    let jaas = format!("sasl.jaas.config=ScramLoginModule required username=\"{id}\" password=\"{hmac}\" tokenauth=true;");
    succeed(&secured.client("SASL_SSL", &jaas), "topic create by-token");
}

#[test]
fn a_tool_logs_in_with_an_oauth_token_from_a_file() {
    let (home, random) = (folder("secure-oauth"), ring::rand::SystemRandom::new());
    let key = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).expect("a key");
    let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, key.as_ref(), &random).expect("a key");
    let [x, y] = [1..33, 33..65].map(|range| URL_SAFE_NO_PAD.encode(&key.public_key().as_ref()[range]));
    let keys = format!(r#"{{"keys":[{{"kty":"EC","crv":"P-256","kid":"k","alg":"ES256","use":"sig","x":"{x}","y":"{y}"}}]}}"#);
    std::fs::write(home.join("jwks.json"), keys).expect("writable");
    let settings = format!(
        "listener.name.sasl_ssl.sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=file://{}/jwks.json\n\
         sasl.oauthbearer.expected.audience=kafka\nsasl.oauthbearer.expected.issuer=us\n",
        home.display()
    );
    let secured = Secured::start("secure-oauth", &settings);
    let lines = format!("sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:{}/token", home.display());
    let config = secured.client("SASL_SSL", &lines);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    for (expiry, is_accepted) in [(now + 600, true), (now - 600, false)] {
        let claims = format!(r#"{{"sub":"admin","aud":"kafka","iss":"us","iat":{},"exp":{expiry}}}"#, now - 900);
        let signed = [r#"{"alg":"ES256","kid":"k"}"#, &claims].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
        let signature = URL_SAFE_NO_PAD.encode(key.sign(&random, signed.as_bytes()).expect("a signature"));
        std::fs::write(home.join("token"), format!("{signed}.{signature}\n")).expect("writable");
        let (is_success, printed) = run(&config, "topic list");
        assert!(is_success == is_accepted && (is_accepted || printed.contains("rejects this client's token")), "{printed}");
    }
}

/// The error of a client whose server asks for so many iterations of SCRAM, and then signs with a wrong key.
fn log_in_at_an_impostor(iterations: u32) -> String {
    fn answer(client: &mut Client, response: &impl Message, version: i16, correlation: i32) {
        client.write(&sized(&encode_response(response, version, correlation).concat()));
    }
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    let address = listener.local_addr().expect("bound");
    std::thread::spawn(move || {
        let mut client = Client(listener.accept().expect("the tool connects").0);
        let api_keys = [17, 36].map(|api_key| ApiKeys { api_key, min_version: 0, max_version: 1 }).to_vec();
        client.read();
        answer(&mut client, &ApiVersionsResponse { api_keys, ..Default::default() }, 3, 1);
        client.read();
        answer(&mut client, &SaslHandshakeResponse::default(), 1, 2);
        let first = String::from_utf8_lossy(&client.read()).into_owned();
        let nonce = first.rsplit_once(",r=").expect("a nonce").1;
        let says = |text: String| SaslAuthenticateResponse { auth_bytes: text.into(), ..Default::default() };
        answer(&mut client, &says(format!("r={nonce}more,s=c2FsdA==,i={iterations}")), 1, 3);
        if client.0.peek(&mut [0]).is_ok_and(|count| count > 0) {
            client.read();
            answer(&mut client, &says(format!("v={}", STANDARD.encode([0; 32]))), 1, 4);
        }
    });
    let home = folder(&format!("impostor-{iterations}"));
    let text = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=alice\nsasl.password=secret";
    std::fs::write(home.join("client.properties"), text).expect("writable");
    let (is_success, printed) = run(&home.join("client.properties"), &format!("topic list --bootstrap-server {address}"));
    let _ = std::fs::remove_dir_all(home);
    assert!(!is_success && printed.contains("This client ends its login"), "{printed}");
    printed
}

/// CVE-2026-10143: two billion iterations would keep the client busy for an hour. With one, the server could guess the password.
#[test]
fn a_hostile_server_can_neither_choose_the_iterations_freely_nor_pose_as_a_broker() {
    for iterations in [2_000_000_000, 16_385, 4095, 1] {
        assert!(log_in_at_an_impostor(iterations).contains("iterations"));
    }
    assert!(!log_in_at_an_impostor(4096).contains("iterations"));
}
