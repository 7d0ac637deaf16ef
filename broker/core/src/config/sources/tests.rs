#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests")]

use super::*;

fn file(content: &[u8]) -> Collected {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("server.properties");
    std::fs::write(&path, content).unwrap();
    collect(&ConfigSources { file: Some(path), ..ConfigSources::default() })
}

fn environment(variables: &[(&str, &str)]) -> Collected {
    let env = variables.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    collect(&ConfigSources { env, ..ConfigSources::default() })
}

#[test]
fn a_properties_file_may_have_latin_1_comments_escapes_and_continued_lines() {
    let read =
        file(b"# comment \xe9\nbroker.rack = caf\xc3\xa9\nlog.dirs: /a\\\n   /b\nnum.partitions 3\nx=\\u010dej\n");
    let value = |key: &str| read.values.get(key).map(|given| given.value.as_str());
    assert_eq!(value("broker.rack"), Some("café"));
    assert_eq!(value("log.dirs"), Some("/a/b"));
    assert_eq!(value("num.partitions"), Some("3"));
    assert_eq!(value("x"), Some("čej"));
    assert!(read.errors.is_empty());
}

#[test]
fn a_value_knows_its_line_and_a_key_given_twice_is_warned_about() {
    let read = file(b"\n# one\nnum.partitions=1\nnode.id=1\nnum.partitions=2\n");
    let given = read.values.get("num.partitions").unwrap();
    assert_eq!(given.value, "2");
    assert!(given.origin.to_string().ends_with("server.properties:5"), "{}", given.origin);
    assert_eq!(read.warnings.len(), 1);
    assert!(read.warnings[0].contains("num.partitions was already set in line 3"), "{}", read.warnings[0]);
}

#[test]
fn a_byte_order_mark_is_no_part_of_the_first_key() {
    assert!(file(b"\xEF\xBB\xBFnode.id=7\n").values.contains_key("node.id"));
}

#[test]
fn a_file_that_java_would_refuse_is_refused_with_its_line() {
    let read = file(b"node.id=7\nlog.dirs=C:\\users\n");
    let error = read.errors[0].to_string();
    assert!(error.contains("server.properties") && error.contains("line 2"), "{error}");
}

#[test]
fn a_value_that_is_not_utf_8_is_rejected_with_its_line() {
    let error = file(b"node.id=7\nssl.key.password=caf\xe9\n").errors[0].to_string();
    assert!(error.contains("server.properties: line 2 is not valid UTF-8"), "{error}");
}

#[test]
fn a_missing_file_is_an_error_that_names_it() {
    let sources = ConfigSources { file: Some("/nonexistent/x.properties".into()), ..ConfigSources::default() };
    assert!(collect(&sources).errors[0].to_string().contains("/nonexistent/x.properties"));
}

#[test]
fn environment_variables_map_as_in_the_official_image() {
    let key = |variable: &str| key_of_variable(variable).unwrap_or_default();
    assert_eq!(key("KAFKA_NODE_ID"), "node.id");
    assert_eq!(key("KAFKA_LISTENER_NAME_MY__LISTENER_SSL_CLIENT_AUTH"), "listener.name.my_listener.ssl.client.auth");
    assert_eq!(key("KAFKA_LISTENER_NAME_CLIENT_SASL_SCRAM___SHA___256_X"), "listener.name.client.sasl.scram-sha-256.x");
}

#[test]
fn variables_of_the_images_and_of_kubernetes_are_not_settings() {
    for variable in [
        "KAFKA_OPTS",
        "KAFKA_HEAP_OPTS",
        "KAFKA_LOG4J_LOGGERS",
        "KAFKA_LOG4J_ROOT_LOGLEVEL",
        "KAFKA_JMX_PORT",
        "KAFKA_VERSION",
        "KAFKA_HOME",
        "KAFKA_PORT",
        "KAFKA_PORT_9092_TCP_ADDR",
        "KAFKA_SERVICE_HOST",
        "CLUSTER_ID",
        "PATH",
    ] {
        assert_eq!(key_of_variable(variable), None, "{variable}");
    }
}

#[test]
fn variables_of_bitnamis_image_are_settings_and_yield_to_those_of_kafkas() {
    let read = environment(&[
        ("KAFKA_CFG_LISTENERS", "PLAINTEXT://:9092"),
        ("KAFKA_CFG_NODE_ID", "3"),
        ("KAFKA_CFG_NUM_PARTITIONS", "4"),
        ("KAFKA_AUTO_CREATE_TOPICS_ENABLE", "false"),
        ("KAFKA_NUM_PARTITIONS", "5"),
        ("KAFKA_KRAFT_CLUSTER_ID", "abc"),
        ("KAFKA_ENABLE_KRAFT", "yes"),
    ]);
    let all: Vec<_> = read.values.iter().map(|(key, given)| (key.as_str(), given.value.as_str())).collect();
    let expected = [
        ("auto.create.topics.enable", "false"),
        ("listeners", "PLAINTEXT://:9092"),
        ("node.id", "3"),
        ("num.partitions", "5"),
    ];
    assert_eq!((all.as_slice(), read.cluster_id.as_deref()), (&expected[..], Some("abc")));
}

#[test]
fn what_kubernetes_tells_of_a_service_is_no_setting_whatever_the_services_name() {
    let read = environment(&[
        ("KAFKA_UI_PORT", "tcp://10.0.0.1:80"),
        ("KAFKA_UI_PORT_80_TCP", "tcp://10.0.0.1:80"),
        ("KAFKA_UI_PORT_80_TCP_ADDR", "10.0.0.1"),
        ("KAFKA_UI_PORT_80_TCP_PORT", "80"),
        ("KAFKA_UI_PORT_80_TCP_PROTO", "tcp"),
        ("KAFKA_UI_SERVICE_HOST", "10.0.0.1"),
        ("KAFKA_UI_SERVICE_PORT", "80"),
        ("KAFKA_UI_SERVICE_PORT_HTTP", "80"),
        ("KAFKA_LOG_DIRS", "/data"),
    ]);
    assert_eq!(read.values.keys().collect::<Vec<_>>(), ["listeners", "log.dirs"]);
}

#[test]
fn what_the_image_says_holds_where_nobody_else_says_anything() {
    let image = [
        ("JACKDAW_IMAGE_ADVERTISED_LISTENERS", "PLAINTEXT://localhost:9092"),
        ("JACKDAW_IMAGE_LOG_DIRS", "/nonexistent/image"),
    ];
    let with = |variables: &[(&str, &str)]| {
        let env = image.iter().chain(variables).map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let config = crate::config::Config::load(&ConfigSources { env, ..ConfigSources::default() }).unwrap().config;
        (config.values.effective(ADVERTISED).unwrap_or_default().to_owned(), config.log_dirs[0].display().to_string())
    };
    assert_eq!(with(&[]), ("PLAINTEXT://localhost:9092".to_owned(), "/nonexistent/image".to_owned()));
    let controller = [
        ("KAFKA_CFG_LISTENERS", "CONTROLLER://:9093"),
        ("KAFKA_PROCESS_ROLES", "controller"),
        ("KAFKA_CFG_LOG_DIR", "/data"),
    ];
    assert_eq!(with(&controller), (String::new(), "/data".to_owned()));
    // Clients outside of the container do not know the address by which they come in.
    let both = "CONTROLLER://:9093,PLAINTEXT://0.0.0.0:9092";
    assert_eq!(with(&[("KAFKA_LISTENERS", both)]).0, "PLAINTEXT://localhost:9092");
    assert_eq!(with(&[("KAFKA_LISTENERS", "PLAINTEXT://a:9092")]).0, "");
}

#[test]
fn what_an_earlier_image_stored_is_not_left_behind_for_the_folder_of_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let (path, image) = (dir.path().join("server.properties"), dir.path().to_str().unwrap());
    std::fs::write(&path, "advertised.listeners=PLAINTEXT://a:9092\nlog.dirs=/file\n").unwrap();
    let dirs = |variables: &[(&str, &str)]| {
        let image = [("JACKDAW_IMAGE_ADVERTISED_LISTENERS", "PLAINTEXT://b:1"), ("JACKDAW_IMAGE_LOG_DIRS", image)];
        let env = image.iter().chain(variables).map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        let read = collect(&ConfigSources { file: Some(path.clone()), env, ..ConfigSources::default() });
        assert_eq!(read.values["advertised.listeners"].value, "PLAINTEXT://a:9092");
        (read.values["log.dirs"].value.clone(), read.warnings.len())
    };
    assert_eq!(dirs(&[]), ("/file".to_owned(), 0));
    std::fs::write(dir.path().join("meta.properties"), "").unwrap();
    assert_eq!(dirs(&[]), (image.to_owned(), 1));
    assert_eq!(dirs(&[("KAFKA_LOG_DIRS", "/variable")]), ("/variable".to_owned(), 0));
}

#[test]
fn what_an_earlier_release_stored_in_log_dir_is_not_left_behind_for_the_folder_of_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let (path, old, new) = (dir.path().join("server.properties"), dir.path().join("old"), dir.path().join("new"));
    std::fs::write(&path, format!("log.dir={}\nlog.dirs={}\n", old.display(), new.display())).unwrap();
    let dirs = || {
        let env = BTreeMap::from([("KAFKA_LOG_DIRS".to_owned(), String::new())]);
        let read = collect(&ConfigSources { file: Some(path.clone()), env, ..ConfigSources::default() });
        std::path::PathBuf::from(&read.values["log.dirs"].value)
    };
    assert_eq!(dirs(), new);
    for (stored, used) in [(&old, &old), (&new, &new)] {
        std::fs::create_dir(stored).unwrap();
        std::fs::write(stored.join("meta.properties"), "").unwrap();
        assert_eq!(&dirs(), used);
    }
}

#[test]
fn an_empty_number_leaves_what_a_weaker_source_says() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("server.properties");
    std::fs::write(&path, "log.retention.ms=5\n").unwrap();
    let env = BTreeMap::from([("KAFKA_LOG_RETENTION_MS".to_owned(), " ".to_owned())]);
    let read = collect(&ConfigSources { file: Some(path), env, ..ConfigSources::default() });
    assert_eq!(read.values["log.retention.ms"].value, "5");
    assert!(read.warnings[0].contains("KAFKA_LOG_RETENTION_MS"), "{:?}", read.warnings);
}

#[test]
fn an_empty_variable_is_as_if_it_were_not_there() {
    let dir = tempfile::tempdir().unwrap();
    let (path, image) = (dir.path().join("server.properties"), dir.path().to_str().unwrap());
    std::fs::write(&path, "log.dirs=/file\nauthorizer.class.name=x\nlog.cleanup.policy=delete\n").unwrap();
    let names =
        ["LOG_DIRS", "CFG_LOG_DIRS", "ADVERTISED_LISTENERS", "LISTENERS", "NUM_PARTITIONS", "AUTHORIZER_CLASS_NAME"];
    let mut env: BTreeMap<_, _> = names.iter().map(|name| (format!("KAFKA_{name}"), " ".to_owned())).collect();
    let alone = collect(&ConfigSources { env: env.clone(), ..ConfigSources::default() });
    assert_eq!(alone.values, collect(&ConfigSources::default()).values, "no other folder, no other address");
    assert_eq!(alone.warnings.len(), names.len(), "{:?}", alone.warnings);

    // Here it says something: nothing is ever deleted.
    env.insert("KAFKA_LOG_CLEANUP_POLICY".to_owned(), String::new());
    let read = |env: &BTreeMap<String, String>| {
        let read = collect(&ConfigSources { file: Some(path.clone()), env: env.clone(), ..ConfigSources::default() });
        let given = read.values.into_iter().filter(|(_, given)| given.origin != Origin::Default);
        given.map(|(key, given)| format!("{key}={}", given.value)).collect::<Vec<_>>()
    };
    assert_eq!(read(&env), ["authorizer.class.name=x", "log.cleanup.policy=", "log.dirs=/file"]);

    // In the image, its folder stands, whether it has data or not.
    env.insert(IMAGE_LOG_DIRS.to_owned(), image.to_owned());
    std::fs::write(&path, "log.dirs=\n").unwrap();
    assert_eq!(read(&env), ["log.cleanup.policy=".to_owned(), format!("log.dirs={image}")]);
    std::fs::write(dir.path().join("meta.properties"), "").unwrap();
    std::fs::write(&path, "log.dirs=/file\n").unwrap();
    assert_eq!(read(&env), ["log.cleanup.policy=".to_owned(), format!("log.dirs={image}")]);
}

#[test]
fn an_empty_node_id_does_not_become_the_default() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("server.properties");
    std::fs::write(&path, "node.id=3\n").unwrap();
    let env = BTreeMap::from([("KAFKA_NODE_ID".to_owned(), String::new())]);
    let alone = ConfigSources { env: env.clone(), ..ConfigSources::default() };
    assert_eq!(collect(&alone).values["node.id"].value, "", "it is refused by name");
    let read = collect(&ConfigSources { file: Some(path), env, ..ConfigSources::default() });
    assert_eq!(read.values["node.id"].value, "3");
}

#[test]
fn the_stronger_source_wins() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("server.properties");
    std::fs::write(&path, "num.partitions=1\nnum.io.threads=1\nqueued.max.requests=1\nlog.dirs=/file\n").unwrap();
    let read = collect(&ConfigSources {
        file: Some(path),
        env: BTreeMap::from([
            ("KAFKA_NUM_IO_THREADS".to_owned(), "2".to_owned()),
            ("KAFKA_QUEUED_MAX_REQUESTS".to_owned(), "2".to_owned()),
            ("CLUSTER_ID".to_owned(), "abc".to_owned()),
        ]),
        overrides: vec![("queued.max.requests".into(), "3".into()), ("log.dirs".into(), "/override".into())],
        data_dir: Some("/data".into()),
        listen: vec!["127.0.0.1:0".into(), "OTHER://localhost:1".into()],
        ..ConfigSources::default()
    });
    let value = |key: &str| read.values.get(key).map(|given| given.value.as_str());
    assert_eq!(value("num.partitions"), Some("1"));
    assert_eq!(value("num.io.threads"), Some("2"));
    assert_eq!(value("queued.max.requests"), Some("3"));
    assert_eq!(value("log.dirs"), Some("/data"));
    assert_eq!(value("listeners"), Some("PLAINTEXT://127.0.0.1:0,OTHER://localhost:1"));
    assert_eq!(read.cluster_id.as_deref(), Some("abc"));
}

#[test]
fn a_variable_has_its_continuation_lines_joined_and_keeps_other_backslashes() {
    for (variable, given, expected) in [
        ("KAFKA_SUPER_USERS", "User:anna;\\\n  User:ben", "User:anna;User:ben"),
        ("KAFKA_CFG_SUPER_USERS", "User:anna;\\\r\nUser:ben", "User:anna;User:ben"),
        ("KAFKA_SASL_JAAS_CONFIG", r#"M required \ user_a="b";"#, r#"M required  user_a="b";"#),
        ("KAFKA_SASL_JAAS_CONFIG", r#"M required user_a="b\\ c\"";"#, r#"M required user_a="b\\ c\"";"#),
        ("KAFKA_SUPER_USERS", r"User:CN=a\,b", r"User:CN=a\,b"),
        ("KAFKA_SSL_KEY_PASSWORD", r"a\b\ c\", r"a\b\ c\"),
    ] {
        let key = key_of_variable(variable).unwrap();
        assert_eq!(environment(&[(variable, given)]).values[&key].value, expected);
    }
}
