//! Tests the placeholders of each provider. The resolved values are those of Kafka 4.3.1.

use super::*;
use crate::configuration::{Origin, java_properties};
use crate::scratch::Scratch;

/// The value of `k` after these lines, in which `@` stands for a folder with secrets.
fn resolved(lines: &str) -> Result<String, String> {
    let scratch = Scratch::new();
    let folder = scratch.path();
    std::fs::create_dir(folder.join("open")).expect("writable");
    std::fs::write(folder.join("key"), "hunter2\n").expect("writable");
    std::fs::write(folder.join("file"), "a=old\na=ü \nb=${env:A}\nc\\:d=hunter2").expect("writable");
    std::os::unix::fs::symlink(folder.join("file"), folder.join("open/link")).expect("writable");
    let classes = [("env", ENVIRONMENT), ("file", FILE), ("dir", DIRECTORY)];
    let classes = classes.map(|(name, class)| format!("{PROVIDERS}.{name}.class={PACKAGE}{class}\n")).concat();
    let text = format!("{PROVIDERS}=env,file,dir,unused\n{classes}{}", lines.replace('@', &folder.display().to_string()));
    let entry = |line: java_properties::Line| Entry { name: line.name, value: line.value, origin: Origin::CommandLine };
    let mut entries = java_properties::parse_lines(&text).into_iter().map(entry).collect();
    let large = "x".repeat(PROVIDED_BYTES_MAX / 16);
    let environment = [("A", "1"), ("AB", "hunter2"), ("EMPTY", ""), ("LARGE", &large)];
    let faults = resolve(&mut entries, &environment.map(|(name, value)| (name.to_owned(), value.to_owned())), |_| true);
    let value = entries.into_iter().rfind(|entry| entry.name == "k").expect("set").value;
    if faults.is_empty() { Ok(value) } else { Err(faults.into_iter().map(|(_, fault)| fault.sentence).collect()) }
}

#[test]
fn placeholders_have_kafkas_values() {
    for (lines, value) in [
        ("k=${env:A},${env::A},$${env:A},${env:EMPTY},${A}", "1,1,$1,,${A}"),
        ("k=${file:@/file:a}${file:@/file:b}${file:@/file:c:d}", "ü ${env:A}hunter2"),
        ("k=x${dir:@:key}y\nconfig.providers.dir.param.allowed.paths=@/open, @", "xhunter2\ny"),
        ("k=${env:A}\nconfig.providers.env.param.allowlist.pattern=\\\\p{Upper}", "1"),
        ("k=${env:NONE}\nk=later", "later"),
    ] {
        assert_eq!(resolved(lines).as_deref(), Ok(value), "{lines}");
    }
}

#[test]
fn a_placeholder_without_a_value_is_an_error_that_shows_no_secret() {
    for (lines, why) in [
        ("k=${env:AB}${env:X}${env:Y}", "variable X.k: the placeholder ${env:Y} has no value"),
        ("k=${env:A:-default}", "neither a path nor a default"),
        ("k=${env:A}\nconfig.providers=", "write config.providers=env and config.providers.env.class=org."),
        ("k=${env:A", "lacks its }"),
        ("k=a=\"${env:A\" b=\"hunter2\" c=\"${env:A}\"", "lacks its }"),
        ("k=${file:a}", "it has no path"),
        ("k=${file:@/file:z}", "add the line z=VALUE"),
        ("k=${dir:@:none}", "can't be read"),
        ("k=${dir:@/open:../key}", "no slash"),
        ("k=${env:AB}\nconfig.providers.env.param.allowlist.pattern=A", "AB does not match"),
        ("k=${env:AB}\nconfig.providers.env.param.allowlist.pattern=(", "provider env are wrong"),
        ("k=${dir:@/open/..:key}\nconfig.providers.dir.param.allowed.paths=@/open", "is outside of"),
        ("k=${file:@/open/link:a}\nconfig.providers.file.param.allowed.paths=@/open", "is outside of"),
        ("k=1\nconfig.providers.file.param.allowed.paths=.", "begin with a slash"),
        ("k=1\nconfig.providers.file.class=com.example.FileConfigProvider", "such as com.example.FileConfigProvider"),
    ] {
        let error = resolved(lines).expect_err(lines);
        assert!(error.contains(why) && !error.contains("hunter2"), "{lines}: {error}");
    }
}

#[test]
fn values_above_the_limit_are_refused() {
    let full = format!("k={}", "${env:LARGE}".repeat(16));
    assert_eq!(resolved(&full).map(|value| value.len()), Ok(PROVIDED_BYTES_MAX));
    assert!(resolved(&(full + "${env:A}")).is_err_and(|why| why.contains("exceed")));
}
