//! Tests Kafka's configuration files as people have them: JAAS files, placeholders, encodings, and settings with Java classes.

use crate::broker::{Broker, folder, free_port, ottla};
use std::path::PathBuf;

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const PROVIDER: &str =
    "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n";
const CLIENT: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n";
const ENOUGH: &str = "node.id=1\nlog.dirs=data\n";
const WITH_PLAIN: &str = "listeners=SASL_PLAINTEXT://127.0.0.1:1\nsasl.enabled.mechanisms=PLAIN\n";
const JAAS: &str = "-Djava.security.auth.login.config";

/// A folder in which a test runs its commands.
struct Files(PathBuf);

impl Files {
    fn new(name: &str) -> Files {
        Files(folder(&format!("files-{name}")))
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        std::fs::write(self.0.join(name), content).expect("writable");
        self.0.join(name).display().to_string()
    }

    /// All that a command prints; an error if it fails.
    fn run(&self, words: &str, environment: &[(&str, &str)]) -> Result<String, String> {
        let output =
            ottla().current_dir(&self.0).args(words.split(' ')).envs(environment.iter().copied()).output().expect("built");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    /// Checks a broker's file `f` that has these lines from line 3 on.
    fn check(&self, lines: &str, environment: &[(&str, &str)]) -> Result<String, String> {
        self.write("f", format!("{ENOUGH}{lines}"));
        self.run("config check f", environment)
    }

    fn logs_in(&self, address: &str, password: &str) -> bool {
        let password = password.replace('{', "\\\\{");
        self.write("login", format!("{CLIENT}sasl.jaas.config={PLAIN} username=shop password=\"{password}\";"));
        let result = self.run(&format!("topic list --command-config login --bootstrap {address}"), &[]);
        result.inspect_err(|error| assert!(error.contains("Invalid username or password"), "{error}")).is_ok()
    }
}

impl Drop for Files {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// A broker, and the addresses of its SASL listeners A, B and C.
fn start(name: &str, settings: &str, environment: &[(&str, &str)]) -> (Broker, [String; 3]) {
    let (open, [a, b, c]) = (free_port(), [(); 3].map(|()| format!("127.0.0.1:{}", free_port())));
    let text = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{open},A://{a},B://{b},C://{c}\nsasl.enabled.mechanisms=PLAIN\n\
         listener.security.protocol.map=A:SASL_PLAINTEXT,B:SASL_PLAINTEXT,C:SASL_PLAINTEXT\n{settings}"
    );
    (Broker::start_with(name, open, ("broker.properties", &text), environment), [a, b, c])
}

fn assert_has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)) && !text.contains("hunter2"), "{parts:?}\n{text}");
}

#[test]
fn brokers_and_tools_read_a_jaas_file_with_kafkas_precedence() {
    let files = Files::new("jaas");
    let text = format!(
        "\u{feff}// users\rKafkaServer {{ {PLAIN} user_shop=general; }};\r\nb.KafkaServer {{ {PLAIN} user_shop=\"${{word}}\"; }};\n\
         Client {{ org.example.Module required; }};\nKafkaClient {{ {PLAIN} username=shop password=general; }};"
    );
    let options = format!("-Xmx1G {JAAS}={} -Dword=section", files.write("jaas", text));
    let environment = [("KAFKA_OPTS", options.as_str()), ("JAVA_TOOL_OPTIONS", &format!("{JAAS}=overridden"))];
    let settings =
        format!("listener.name.c.plain.sasl.jaas.config={PLAIN} user_shop=setting;\nsasl.jaas.config={PLAIN} user_shop=last;");
    let (_broker, addresses) = start("jaas-file", &settings, &environment);
    for (place, password) in ["general", "section", "setting", "last"].into_iter().enumerate() {
        assert_eq!(addresses.each_ref().map(|at| files.logs_in(at, password)), [0, 1, 2].map(|own| own == place), "{password}");
    }
    files.write("client", CLIENT);
    for tool in ["topic list", "kafka-topics --list"] {
        files.run(&format!("{tool} --command-config client --bootstrap-server {}", addresses[0]), &environment).expect(tool);
    }
}

#[test]
fn a_jaas_file_that_gives_no_users_is_named() {
    let files = Files::new("jaas-errors");
    let environment = [("KAFKA_OPTS", &*format!("{JAAS}=jaas"))];
    files.check(&format!("{WITH_PLAIN}plain.sasl.jaas.config={PLAIN};"), &environment).expect("no login needs the file");
    assert_has(&files.check(WITH_PLAIN, &environment).expect_err("no file"), &["KAFKA_OPTS: the JAAS file jaas can't be read"]);
    for (text, why) in [
        ("KafkaServer {\nPlainLoginModule required user_a=hunter2\n};", "jaas:3: "),
        ("kafkaserver { PlainLoginModule required user_a=hunter2; };", "section KafkaServer of jaas"),
        ("KafkaServer { com.example.PlainLoginModule required user_a=hunter2; };", "such as com.example.PlainLoginModule"),
        ("KafkaServer { PlainLoginModule required user_a=\"${WORD}\"; };", "add -DWORD=VALUE"),
    ] {
        files.write("jaas", text);
        assert_has(&files.check(WITH_PLAIN, &environment).expect_err(text), &[why]);
    }
}

#[test]
fn unusable_mechanisms_stop_a_broker_only_if_no_other_remains() {
    let files = Files::new("mechanisms");
    let lines =
        format!("{WITH_PLAIN}sasl.jaas.config=ScramLoginModule required;\nsasl.enabled.mechanisms=GSSAPI,OAUTHBEARER,PLAIN");
    let reasons = ["no GSSAPI", "OAUTHBEARER has no keys", "PLAIN has no users"];
    assert_has(&files.check(&lines, &[]).expect_err("none remains"), &reasons);
    assert_has(&files.check(&(lines + ",SCRAM-SHA-512"), &[]).expect("one remains"), &reasons);
}

#[test]
fn the_value_of_a_placeholder_is_the_password_and_stays_hidden() {
    let (files, environment) = (Files::new("placeholder"), [("WORD", "hunter2")]);
    let module = format!("sasl.jaas.config={PLAIN} user_shop=\"${{env:WORD}}\" username=shop password=\"${{env:WORD}}\";");
    let (broker, [address, ..]) = start("placeholder", &format!("{PROVIDER}{module}"), &environment);
    assert!(files.logs_in(&address, "hunter2") && !files.logs_in(&address, "${env:WORD}"));
    files.write("client", format!("{CLIENT}{PROVIDER}{module}"));
    for tool in ["topic list", "kafka-topics --list", "kafka-console-producer --topic t --command-property client.id=a"] {
        let command = format!("{tool} --command-config client --bootstrap-server {address}");
        assert!(!files.run(&command, &environment).expect(tool).contains("config.providers"));
        assert_has(&files.run(&command, &[]).expect_err(tool), &["client:5: ", "${env:WORD}"]);
    }
    let describe = format!("kafka-configs --describe --all --broker 1 --bootstrap-server {}", broker.address);
    let print = format!("config print {}/broker.properties --set log.dirs=data", broker.folder.display());
    for command in [describe, print] {
        assert_has(&(files.run(&command, &environment).expect("legal") + &broker.log()), &["sasl.jaas.config"]);
    }
}

#[test]
fn each_source_has_placeholders_and_one_without_a_value_changes_nothing() {
    let files = Files::new("sources");
    let errors =
        files.check(&format!("{PROVIDER}ssl.keystore.password=${{env:N}}\nnode.id=${{env:N}}"), &[]).expect_err("not set");
    assert_has(&errors, &["f:5: ssl.keystore.password: the placeholder ${env:N}", "f:6: node.id: the placeholder"]);
    assert_eq!(errors.lines().count(), 2, "{errors}");
    for command in ["serve --config f", "kafka-server-start f", "kafka-storage format -t 4L6g3nShT-eMCtK--X86sw -c f"] {
        assert_has(&files.run(command, &[]).expect_err(command), &["${env:N}"]);
    }
    assert!(!files.0.join("data").exists());
    let environment = [("N", "7"), ("KAFKA_NUM_PARTITIONS", "${env:N}1")];
    let printed = files.run("config print f --output json --set broker.rack=r${env:N}", &environment).expect("legal");
    assert_has(&printed, &["\"7\"", "\"71\"", "\"r7\""]);
    assert_has(&files.check("ssl.key.password=${hunter2}", &[]).expect("text"), &["f:3: ssl.key.password: ${NAME} without"]);
}

#[test]
fn a_variable_has_the_escapes_of_a_properties_file() {
    let files = Files::new("escapes");
    let module = format!("{PLAIN} \\\n  user_a=\"b\" \\ user_c=\"d\";\n");
    files.check(WITH_PLAIN, &[("KAFKA_LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG", &module)]).expect("legal");
}

#[test]
fn a_file_means_the_same_however_it_is_saved() {
    let files = Files::new("saved");
    let print = |bytes: &[u8]| {
        files.write("f", bytes);
        files.run("config print f --origin", &[])
    };
    let clean = format!("num.partitions=3\n# Köln\n{ENOUGH}broker.rack=Zü\\\n  rich\n");
    let expected = print(clean.as_bytes()).expect("legal");
    assert_has(&expected, &["Zürich", "f:5: this line is not ASCII"]);
    let marked = format!("\u{feff}{clean}");
    let latin: Vec<u8> = clean.chars().map(|c| u8::try_from(c).expect("Latin-1")).collect();
    let wide = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let texts = [clean.replace('\n', "\r"), clean.replace('\n', "\r\n"), clean.replace('=', " : "), marked];
    for bytes in texts.map(String::into_bytes).into_iter().chain([latin, wide]) {
        assert_eq!(print(&bytes).as_ref(), Ok(&expected));
    }
    for line in
        ["SSL.Key.Password=hunter2", "ssl.key.password;hunter2", "\"ssl.key.password\"=hunter2", "ssl.key.password=\\uhunter2"]
    {
        assert_has(&print(format!("{ENOUGH}{line}").as_bytes()).expect_err(line), &["f:3: this line"]);
        assert_has(
            &files.run("topic list --command-config f --bootstrap 127.0.0.1:1", &[]).expect_err(line),
            &["f:3: this line"],
        );
    }
}

#[test]
fn a_broker_with_only_zookeeper_warns_that_it_is_alone() {
    let files = Files::new("zookeeper");
    let is_alone = |lines: &str| files.check(lines, &[]).expect("legal").contains("a cluster of its own");
    assert!(is_alone("zookeeper.connect=z:2181"));
    assert!(!is_alone("zookeeper.connect=z:2181\ncontroller.quorum.voters=1@localhost:9093"));
}

#[test]
fn each_class_that_decides_is_refused_in_one_run_and_a_reporter_is_not() {
    let files = Files::new("classes");
    let lines = [
        "create.topic.policy.class.name=a.A",
        "alter.config.policy.class.name=a.B",
        "client.quota.callback.class=a.C",
        "replica.selector.class=a.D",
        "listener.name.sasl_plaintext.ssl.engine.factory.class=a.E",
        "sasl.server.callback.handler.class=a.F",
        "sasl.login.callback.handler.class=a.G",
        "principal.builder.class=a.H",
    ];
    let errors =
        files.check(&format!("{WITH_PLAIN}replica.lag.time.max.ms=100\n{}", lines.join("\n")), &[]).expect_err("classes");
    assert_has(&errors, &lines);
    assert_has(&errors, &["PLAIN has no users", "replica.fetch.wait.max.ms"]);
    let notes =
        files.check("metric.reporters=a.R\nconfluent.balancer.enable=true\nremote.log.storage.manager.class.name=a.S", &[]);
    assert_has(&notes.expect("harmless"), &["metric.reporters=a.R has no effect", "only Confluent's"]);
    files.write("client", format!("{CLIENT}{}", lines[6]));
    assert_has(&files.run("topic list --command-config client --bootstrap 127.0.0.1:1", &[]).expect_err("a class"), &[lines[6]]);
}
