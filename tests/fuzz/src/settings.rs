//! Properties files, JAAS settings and files, and references to config providers. Each parser gets the whole input.

use std::collections::BTreeMap;

use jackdaw_security::encoding::Decoded;
use jackdaw_security::properties;
use jackdaw_security::providers::Providers;
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::jaas::file::JaasFile;
use jackdaw_security::sasl::jaas::{self, Entry};

const PROVIDERS: [(&str, &str); 5] = [
    ("config.providers", "env,file,dir"),
    ("config.providers.env.class", "org.apache.kafka.common.config.provider.EnvVarConfigProvider"),
    ("config.providers.file.class", "org.apache.kafka.common.config.provider.FileConfigProvider"),
    ("config.providers.dir.class", "org.apache.kafka.common.config.provider.DirectoryConfigProvider"),
    ("config.providers.dir.param.allowed.paths", "/a"),
];

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let options = [("username", "ann"), ("password", "a\"b\\c\n${p}")].map(|(key, value)| (key.into(), value.into()));
    let setting = Entry { module: Mechanism::Plain.login_module().into(), options: options.into() }.to_setting();
    let seeds = [
        format!("// comment\nKafkaServer {{ {setting} /* comment */ }};\nKafkaClient {{ m optional a=b c='\\101'; }};"),
        format!("# comment\r\na.b = c\\\n  d\n! comment\ne:{}\nf\\ g\t\\t\n", escaped("é🦀")),
        "${env:KAFKA_OPTS} ${file:/a/b:k} ${dir:/a/../a:k} ${other:k}".to_owned(),
        setting,
    ];
    seeds.map(String::into_bytes).into()
}

fn escaped(text: &str) -> String {
    text.encode_utf16().map(|unit| format!("\\u{unit:04x}")).collect()
}

pub(crate) fn run(input: &[u8]) {
    let text = Decoded::new(input).text;
    if let Some(pair) = properties::parse(input).unwrap_or_default().pop() {
        let line = format!("{}={}", escaped(&pair.key), escaped(&pair.value));
        assert_eq!(properties::parse(line.as_bytes()), Ok(vec![properties::Pair { line: 1, ..pair }]));
    }

    for entry in jaas::parse(&text).unwrap_or_default() {
        assert_eq!(jaas::parse(&entry.to_setting()), Ok(vec![entry]));
    }
    let env = BTreeMap::from([("KAFKA_OPTS".to_owned(), "-Dp=q".to_owned())]);
    if let Ok(file) = JaasFile::load("jaas.conf", &env, |_| Ok(input.to_vec())) {
        _ = file.module(file.server_section("internal"), "PlainLoginModule");
    }

    let providers = Providers::new(|name| PROVIDERS.iter().find(|(key, _)| *key == name).map(|(_, value)| *value));
    _ = providers.undeclared(&text);
    let resolved = providers.resolve(&text, &env, |_| Ok(b"k=v".to_vec()));
    assert!(text.contains("${") || resolved == Ok(text));
}
