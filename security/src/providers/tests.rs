#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

fn providers() -> Providers {
    let settings = BTreeMap::from([
        ("config.providers", "e, f,d,vault".to_owned()),
        ("config.providers.e.class", format!("{PACKAGE}EnvVarConfigProvider")),
        ("config.providers.e.param.allowlist.pattern", "APP_.*".to_owned()),
        ("config.providers.f.class", format!("{PACKAGE}FileConfigProvider")),
        ("config.providers.d.class", format!("{PACKAGE}DirectoryConfigProvider")),
        ("config.providers.d.param.allowed.paths", "/other,/run".to_owned()),
        ("config.providers.vault.class", "org.example.Vault".to_owned()),
    ]);
    Providers::new(|key| settings.get(key).map(String::as_str))
}

fn resolve(value: &str) -> Result<String, String> {
    let env = [("APP_A", "1"), ("APP_NESTED", "${e:APP_A}"), ("MY_APP_B", "geheim")];
    let env = env.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    providers().resolve(value, &env, |path| match path {
        "/users" => Ok(b"alice=old\nalice=two\n".to_vec()),
        "/run/rack" => Ok(b"three".to_vec()),
        "/etc/secret" => Ok(b"geheim".to_vec()),
        _ => Err("it does not exist".to_owned()),
    })
}

#[test]
fn references_are_replaced_anywhere_in_a_value() {
    assert_eq!(resolve("é${e:APP_A}, ${f:/users:alice}${d:/run:rack}.").unwrap(), "é1, twothree.");
}

#[test]
fn other_text_and_inserted_text_stay_as_they_are() {
    for text in ["${cn}", "${other:x}", "${e:APP_A", "${}", "${", "$"] {
        assert_eq!(resolve(text).unwrap(), text);
    }
    assert_eq!(resolve("${e:APP_NESTED}").unwrap(), "${e:APP_A}");
}

#[test]
fn a_reference_without_a_value_is_an_error() {
    for (value, expected) in [
        ("${e:APP_UNSET}", "APP_UNSET is not set"),
        ("${e:MY_APP_B}", "allowlist.pattern=APP_.* does not allow MY_APP_B"),
        ("${e:path:APP_A}", "takes no path"),
        ("${f:/users:bob}", "/users has no key bob"),
        ("${f:/missing:bob}", "cannot read /missing"),
        ("${f:bob}", "needs a path"),
        ("${d:/run/../etc:secret}", "allowed.paths=/other,/run does not allow"),
        ("${d:/run:../etc/secret}", "is not a file name"),
        ("${vault:a:b}", "org.example.Vault"),
    ] {
        let error = resolve(value).unwrap_err();
        assert!(error.contains(value) && error.contains(expected) && !error.contains("geheim"), "{error}");
    }
}

#[test]
fn a_reference_to_an_undeclared_provider_is_warned_about() {
    assert!(providers().undeclared("${env:A}").unwrap().contains("config.providers.env.class=org.apache"));
    assert_eq!(providers().undeclared("${e:A} ${cn}"), None);
}
