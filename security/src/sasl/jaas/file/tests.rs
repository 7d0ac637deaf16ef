#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

fn options(text: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("KAFKA_OPTS".to_owned(), text.to_owned())])
}

fn load(text: &str) -> Result<JaasFile, String> {
    JaasFile::load("/jaas.conf", &options("-Dsecret=geheim"), |_| Ok(text.as_bytes().to_vec()))
}

#[test]
fn the_path_is_found_among_other_jvm_options() {
    for value in ["/j.conf", "=/j.conf", "file:///j.conf", "\"/j.conf\""] {
        let env = options(&format!("-Xmx1g -D{PROPERTY}=/earlier\n -D{PROPERTY}={value} -Da=b"));
        assert_eq!(JaasFile::path_in(&env).as_deref(), Some("/j.conf"), "{value}");
    }
    assert_eq!(JaasFile::path_in(&options("-Xmx1g")), None);
}

#[test]
fn the_section_of_a_listener_replaces_the_common_one() {
    let file = load(
        r#"/* users */ KafkaServer {
            a.ScramLoginModule required;
            a.PlainLoginModule required user_a="1"; // the first entry decides
            a.PlainLoginModule optional user_a="2" user_b="x${secret}";
        };
        sasl_ssl.KafkaServer { a.PlainLoginModule required user_c="3"; };
        Client { a.Krb5LoginModule required keyTab="${user.home}/k"; };"#,
    )
    .unwrap();
    let plain = |listener| file.module(file.server_section(listener), "PlainLoginModule").unwrap().unwrap();
    assert_eq!((plain("OTHER").option("user_a"), plain("OTHER").option("user_b")), (Some("1"), Some("xgeheim")));
    assert_eq!(plain("SASL_SSL").options.keys().collect::<Vec<_>>(), ["user_c"]);
    assert!(file.client_section().is_empty());
}

#[test]
fn an_undefined_system_property_does_not_become_a_password() {
    let file = load(r#"KafkaClient { a.PlainLoginModule required password="${unset}"; };"#).unwrap();
    let error = file.module(file.client_section(), "PlainLoginModule").unwrap_err();
    assert!(error.contains("option password"), "{error}");
}

#[test]
fn a_syntax_error_names_its_line_and_no_secret() {
    for (text, expected) in [
        ("a.B required password=geheim;", ":1: a section must begin"),
        ("A {\n a.B required\n password=\"geheim\"\n};\nB {};", ":5: option 2"),
        ("A {\n a.B required password=geheim;\n}\n", ":3: a section must end"),
        ("A {};\nA {};", ":2: an earlier section"),
    ] {
        let error = load(text).err().unwrap();
        assert!(error.contains(&format!("/jaas.conf{expected}")) && !error.contains("geheim"), "{error}");
    }
}

#[test]
fn an_entry_survives_being_written_as_a_setting() {
    let options = [("user_a@b".to_owned(), "\"\\\n; é".into())].into();
    let entry = Entry { module: "a.PlainLoginModule".to_owned(), options };
    assert_eq!(super::super::parse(&entry.to_setting()).unwrap(), [entry]);
}

#[test]
fn only_a_comment_may_be_in_another_encoding() {
    let load = |bytes: &[u8]| JaasFile::load("/jaas.conf", &options(""), |_| Ok(bytes.to_vec())).map(drop);
    assert_eq!(load(b"// caf\xe9\nKafkaClient { /* caf\xe9 */ Module required password=\"tea\"; };"), Ok(()));
    let error = load(b"// caf\xe9\nKafkaClient {\nModule required password=\"caf\xe9\";\n};").unwrap_err();
    assert!(error.contains("/jaas.conf: line 3 is not valid UTF-8") && !error.contains("caf"), "{error}");
}
