//! Tests of places, settings and a store in a folder. The lane `tiered` tests a bucket.

use super::*;
use bytes::Bytes;

fn read(settings: &[(&str, &str)], variables: &[(&str, &str)]) -> Result<StoreSettings, String> {
    let find = |pairs: &[(&str, &str)], name: &str| pairs.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_string());
    StoreSettings::read(Place::parse("s3://b/p")?, "x.", &|name| find(settings, name), &|name| find(variables, name))
}

const VARIABLES: [(&str, &str); 3] =
    [("AWS_ACCESS_KEY_ID", "sesame"), ("AWS_SECRET_ACCESS_KEY", "sesame-opens\r\n"), ("AWS_SESSION_TOKEN", "ticket")];

#[test]
fn a_place_is_a_folder_or_a_bucket() {
    for (text, shown) in [("S3://b/x/y/", "s3://b/x/y"), ("s3://b", "s3://b"), ("file:///a b", "/a b"), ("at 10:30", "at 10:30")]
    {
        assert_eq!(Place::parse(text).unwrap().to_string(), shown);
    }
    for text in [
        "",
        "s3://",
        "s3:/b",
        "s3://b/../c",
        "s3://b//c",
        "gs://b",
        "me:sesame@host/b",
        "s3://me:sesame@b",
        "“/a”",
        "https://me:sesame@b",
    ] {
        assert!(!Place::parse(text).unwrap_err().contains("sesame"), "{text}");
    }
}

#[test]
fn a_bucket_without_keys_is_refused_unless_a_setting_asks_for_the_role() {
    let role = [("AWS_ROLE_ARN", "role")];
    assert!(read(&[], &role).unwrap_err().ends_with("set x.s3.instance.role=true"));
    assert_eq!(read(&[("x.s3.instance.role", "TRUE")], &role).unwrap().credentials, [("AWS_ROLE_ARN", "role".to_string())]);
    assert_eq!(read(&[("x.s3.instance.role", "yes")], &[]).unwrap_err(), "x.s3.instance.role must be true or false");
}

#[test]
fn keys_come_from_one_source() {
    let keys = [("x.s3.access.key.id", "a"), ("x.s3.secret.access.key", "b")];
    assert_eq!(read(&keys, &VARIABLES), read(&keys, &[]));
    assert_eq!(read(&keys[..1], &VARIABLES).unwrap_err(), "x.s3.access.key.id is set, so set x.s3.secret.access.key too");
    assert_eq!(read(&[], &VARIABLES).unwrap().credentials[1].1, "sesame-opens");
}

#[test]
fn a_key_in_quotes_is_refused() {
    let with = |secret: &str| read(&[("x.s3.access.key.id", "a"), ("x.s3.secret.access.key", secret)], &[]);
    for secret in ["\"sesame\"", "'sesame' \r"] {
        assert_eq!(with(secret).unwrap_err(), "x.s3.secret.access.key has quotes around its value: remove them");
    }
    assert_eq!(with("'ses'ame ").unwrap().credentials[1].1, "'ses'ame");
}

#[test]
fn no_message_has_a_credential() {
    for bad in [("x.s3.endpoint", "http://me:sesame@host"), ("x.s3.region", "sesame/"), ("x.s3.access.key.id", "“sesame”")] {
        let error = read(&[bad], &VARIABLES).unwrap_err();
        assert!(error.starts_with(bad.0) && !error.contains("sesame"), "{error}");
    }
    let settings = read(&[], &VARIABLES).unwrap();
    assert!(!format!("{settings:?}").contains("sesame"));
    let error = "POST /?Token=other with sesame-opens\n403: <Error><Code>ExpiredToken</Code><Token-0>other</Token-0>";
    assert_eq!(settings.redact(error), "POST / with [hidden] 403: ExpiredToken");
    let patient = format!("after 9 retries, max_retries: {}, retry_timeout: 3s", usize::MAX);
    assert_eq!(settings.redact(&patient), "after 9 retries, retry_timeout: 3s");
}

#[test]
fn a_folder_keeps_objects_and_names_the_damaged_ones() {
    let root = std::env::temp_dir().join(format!("ottla-store-{}", std::process::id()));
    let settings = StoreSettings::read(Place::Folder(root.clone()), "", &|_| None, &|_| None).unwrap();
    assert!(Store::open(&settings).is_err());
    let store = Store::create(&settings).unwrap();
    let parts = vec![Bytes::from("1234"), Bytes::from("56789")];
    let object = SegmentObject::of(5, 7, &parts);
    let name = object.name("a/b");
    assert_eq!(name, "a/b/00000000000000000005-00000000000000000007-ae8b14860a799888.log");
    assert_eq!(store.get_segment("a/b", &object), Err(StoreError::Missing(name.clone())));
    store.put_new(&name, parts.clone()).unwrap();
    assert_eq!(store.put_new(&name, parts), Err(StoreError::Exists(name.clone())));
    assert_eq!(store.get_segment("a/b", &object).unwrap(), "123456789");
    assert_eq!(store.list("a").unwrap().iter().map(SegmentObject::parse).collect::<Vec<_>>(), [Some(object)]);
    for wrong in ["123456780", "12345678", "1234567890"] {
        store.put(&name, vec![wrong.into()]).unwrap();
        assert_eq!(store.get_segment("a/b", &object), Err(StoreError::Damaged(name.clone())));
    }
    store.put("a/bc/d", vec!["x".into()]).unwrap();
    assert_eq!(store.children("a").unwrap(), ["b", "bc"]);
    assert!(store.delete_folder("/").is_err() && store.delete_folder("a/..").is_err());
    store.delete_folder("a/b").unwrap();
    assert_eq!(store.length("a/bc/d"), Ok(1));
    store.delete(&[name, "a/bc/d".to_string()]).unwrap();
    assert_eq!(store.list("a"), Ok(Vec::new()));
    std::fs::remove_dir(&root).unwrap();
    assert!(matches!(store.put("a", Vec::new()), Err(StoreError::Failed(_))), "a vanished folder is not made again");
}

/// Stores an object in a server on loopback, and deletes it. The server asks to slow down so often first. Returns the requests' heads.
fn requests(more: &[(&str, &str)], refusals: usize) -> Vec<String> {
    requests_around(more, refusals, None, || {})
}

/// The same, with the file of the settings, and with some work between the two requests.
fn requests_around(
    more: &[(&str, &str)],
    refusals: usize,
    origin: Option<&std::path::Path>,
    between: impl FnOnce(),
) -> Vec<String> {
    use std::io::{BufRead, BufReader, Read, Write};
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let server = std::thread::spawn(move || {
        let answer = |(number, stream): (usize, std::io::Result<std::net::TcpStream>)| {
            let mut stream = BufReader::new(stream.unwrap());
            let head: Vec<String> = stream.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok()).unwrap_or(0);
            stream.read_exact(&mut vec![0; length]).unwrap();
            let status = if number < refusals { "503 Slow Down" } else { "200 OK" };
            let body = "<DeleteResult><Deleted><Key>p/a</Key></Deleted></DeleteResult>";
            let fields = format!("etag: \"1\"\r\nconnection: close\r\ncontent-length: {}", body.len());
            stream.get_mut().write_all(format!("HTTP/1.1 {status}\r\n{fields}\r\n\r\n{body}").as_bytes()).unwrap();
            head.join("\n")
        };
        listener.incoming().take(refusals + 2).enumerate().map(answer).collect()
    });
    let settings = read(&[&[("x.s3.endpoint", endpoint.as_str())], more].concat(), &VARIABLES).unwrap();
    let settings = settings.with_origin(origin.map(Into::into));
    let store = Store::open(&settings.with_patience(std::time::Duration::from_secs(120))).unwrap();
    store.put("a", vec!["x".into()]).unwrap();
    between();
    store.delete(&["a".to_string()]).unwrap();
    server.join().unwrap()
}

#[test]
fn a_patient_store_outlasts_a_bucket_that_asks_to_slow_down() {
    assert_eq!(requests(&[], 7).iter().filter(|head| head.starts_with("PUT /b/p/a ")).count(), 8);
}

#[test]
fn requests_have_the_form_that_the_bucket_demands() {
    let plain = requests(&[], 0);
    assert!(plain[0].contains("x-amz-checksum-sha256: LXEWQrcmsEQBYnyp+6wy9chTD7GQPMTbAiWHF5IaSIE="), "{plain:?}");
    assert!(!plain[0].contains("encryption") && plain[1].starts_with("POST /b?delete"), "{plain:?}");
    let kms = [("x.s3.encryption", "aws:kms"), ("x.s3.kms.key.id", "alias/ottla")];
    let other = requests(&[&kms[..], &[("x.s3.checksum", "none"), ("x.s3.bulk.delete", "false")]].concat(), 0);
    for field in ["x-amz-server-side-encryption: aws:kms", "x-amz-server-side-encryption-aws-kms-key-id: alias/ottla"] {
        assert!(other[0].contains(field), "{other:?}");
    }
    assert!(!other[0].contains("checksum") && other[1].starts_with("DELETE /b/p/a "), "{other:?}");

    let hosted = |endpoint| read(&[("x.s3.address.style", "virtual"), ("x.s3.endpoint", endpoint)], &VARIABLES);
    assert_eq!(hosted("https://s3.example:9000").unwrap().endpoint.unwrap(), "https://b.s3.example:9000");
    assert!(hosted("http://127.0.0.1:9000").unwrap_err().contains("needs an endpoint with a host name"));
    assert!(read(&kms[1..], &VARIABLES).unwrap_err().contains("needs x.s3.encryption=aws:kms"));
    assert_eq!(
        read(&[("x.s3.checksum", "md5")], &VARIABLES).unwrap_err(),
        "x.s3.checksum must be one of sha256, crc64nvme, none"
    );
}

#[test]
fn each_request_has_the_present_keys_of_a_file() {
    let path = std::env::temp_dir().join(format!("ottla-keys-{}", std::process::id()));
    let signers = |settings: &[(&str, &str)], origin, first: &str, second: &str| {
        std::fs::write(&path, first).unwrap();
        let heads = requests_around(settings, 0, origin, || std::fs::write(&path, second).unwrap());
        let field = |head: &str, name: &str| Some(head.split_once(name)?.1.split(['/', '\n']).next()?.to_owned());
        let signer = |head: &String| [field(head, "Credential="), field(head, "security-token: ")].map(Option::unwrap_or_default);
        heads.iter().map(|head| signer(head).join(":")).collect::<Vec<_>>()
    };
    let profile = |id: &str| {
        let other = "aws_access_key_id=other\naws_secret_access_key=other\naws_session_token=other";
        format!(
            "[default]\n{other}\n[ops]\r\naws_access_key_id = {id}\r\naws_secret_access_key = s\naws_session_token = {id}==\n[z]\n{other}"
        )
    };
    let named = [("x.s3.credentials.file", path.to_str().unwrap()), ("x.s3.profile", "ops")];
    assert_eq!(signers(&named, None, &profile("old"), &profile("new")), ["old:old==", "new:new=="]);
    assert_eq!(signers(&named, None, &profile("old"), "[ops]\naws_access_key_id=half"), ["old:old==", "old:old=="]);

    let properties = |id: &str| format!("s3.access.key.id={id}\ns3.secret.access.key=s\n");
    let keys = [("x.s3.access.key.id", "old"), ("x.s3.secret.access.key", "s")];
    assert_eq!(signers(&keys, Some(path.as_path()), &properties("old"), &properties("new")), ["old:", "new:"]);
    assert_eq!(signers(&[], Some(path.as_path()), "s3.region=a", &properties("new")), ["sesame:ticket", "sesame:ticket"]);

    let refusal = || Store::open(&read(&named, &[]).unwrap()).unwrap_err().to_string();
    assert!(refusal().contains("needs aws_access_key_id"), "{}", refusal());
    std::fs::write(&path, profile("\"sesame\"")).unwrap();
    assert!(refusal().contains("has a value with quotes") && !refusal().contains("sesame"), "{}", refusal());
    std::fs::remove_file(&path).unwrap();
    assert!(refusal().contains("can't be read"), "{}", refusal());
}

#[test]
fn a_key_file_is_read_only_on_request() {
    let file = |settings: &[(&str, &str)], variables: &[(&str, &str)]| {
        read(settings, variables).map(|it| it.key_file.map(|file| format!("{} {}", file.path.display(), file.profile)))
    };
    let (home, profile, set) = (("HOME", "/h"), ("AWS_PROFILE", "ops"), ("x.s3.credentials.file", "/k"));
    assert!(file(&[], &[home]).unwrap_err().starts_with("the bucket needs keys"));
    assert_eq!(file(&[], &[home, profile]).unwrap().unwrap(), "/h/.aws/credentials ops");
    assert_eq!(file(&[], &[("AWS_SHARED_CREDENTIALS_FILE", "/v")]).unwrap().unwrap(), "/v default");
    assert_eq!(file(&[], &[home, profile, VARIABLES[0], VARIABLES[1]]), Ok(None));
    assert_eq!(file(&[set, ("x.s3.instance.role", "false")], &VARIABLES).unwrap().unwrap(), "/k default");
    assert!(file(&[set, ("x.s3.instance.role", "true")], &[]).unwrap_err().contains("exclude"));
}
