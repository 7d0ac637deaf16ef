#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::config::{Config, ConfigErrors, ConfigSources, Loaded};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"geheim\" \
                     user_admin=\"geheim\" user_alice=\"auch geheim\";";
const SCRAM: &str =
    "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"admin\" password=\"geheim\";";

fn load(settings: &[(&str, &str)]) -> Result<Loaded, ConfigErrors> {
    let cluster = [
        ("listeners", "CLIENTS://:1,CONTROLLER://h:2"),
        ("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"),
        ("advertised.listeners", "CLIENTS://h:1"),
        ("process.roles", "broker,controller"),
        ("controller.listener.names", "CONTROLLER"),
        ("controller.quorum.voters", "1@h:2,2@i:2"),
    ];
    let overrides = cluster.iter().chain(settings).map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    let sources = ConfigSources { overrides: overrides.collect(), ..ConfigSources::default() };
    Config::load(&sources)
}

fn with_plain(settings: &[(&str, &str)]) -> Config {
    loaded_with_plain(settings).config
}

fn loaded_with_plain(settings: &[(&str, &str)]) -> Loaded {
    let plain = [
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("sasl.mechanism.controller.protocol", "PLAIN"),
        ("sasl.jaas.config", PLAIN),
    ];
    load(&[&plain, settings].concat()).unwrap()
}

fn refused(settings: &[(&str, &str)]) -> String {
    let errors = load(settings).unwrap_err().to_string();
    assert!(!errors.contains("geheim"), "{errors}");
    errors
}

#[test]
fn a_servers_file_says_who_may_come_and_as_whom_this_node_goes() {
    let sasl = with_plain(&[]).sasl;
    assert_eq!(sasl.listeners.len(), 2);
    let accepted = &sasl.listeners["CLIENTS"][0];
    assert_eq!((accepted.mechanism, accepted.session_ms), (Mechanism::Plain, None));
    assert_eq!(accepted.users.keys().collect::<Vec<_>>(), ["admin", "alice"]);
    let (name, password) = ("admin".to_owned(), "geheim".into());
    let login = Login::With(Credentials::Password { mechanism: Mechanism::Plain, name, password, is_token: false });
    assert_eq!((sasl.to_brokers, sasl.to_controllers), (Some(login.clone()), Some(login)));
}

#[test]
fn the_narrowest_place_wins() {
    let sasl = with_plain(&[
        ("listener.name.clients.sasl.enabled.mechanisms", "SCRAM-SHA-512,PLAIN"),
        ("listener.name.clients.plain.sasl.jaas.config", "a.PlainLoginModule required user_bob=\"x\";"),
        ("listener.name.clients.scram-sha-512.sasl.jaas.config", SCRAM),
        ("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
        ("connections.max.reauth.ms", "1000"),
        ("listener.name.clients.plain.connections.max.reauth.ms", "2000"),
    ])
    .sasl;
    let clients = &sasl.listeners["CLIENTS"];
    assert_eq!(clients.iter().map(|way| way.session_ms).collect::<Vec<_>>(), [Some(1000), Some(2000)]);
    assert_eq!(clients[1].users.keys().collect::<Vec<_>>(), ["bob"]);
    assert_eq!(sasl.listeners["CONTROLLER"][0].users.len(), 2);
    let mechanism = |login: Option<Login>| match login {
        Some(Login::With(credentials)) => credentials.mechanism(),
        other => panic!("{other:?}"),
    };
    assert_eq!(mechanism(sasl.to_brokers), Mechanism::ScramSha512);
    assert_eq!(mechanism(sasl.to_controllers), Mechanism::Plain);
}

#[test]
fn signed_tokens_are_checked_by_the_settings_of_their_listener() {
    let bearer = |settings: &[(&str, &str)]| {
        let own = ("listener.name.clients.sasl.enabled.mechanisms", "OAUTHBEARER");
        with_plain(&[&[own], settings].concat()).sasl.listeners["CLIENTS"][0].tokens.clone().unwrap()
    };
    let keys = ("sasl.oauthbearer.jwks.endpoint.url", "file:///keys.json");
    let own = ("listener.name.clients.oauthbearer.sasl.oauthbearer.expected.audience", "a,b");
    let skew = ("sasl.oauthbearer.clock.skew.seconds", "7");
    let claims = [("sasl.oauthbearer.sub.claim.name", "email"), ("sasl.oauthbearer.scope.claim.name", "scp")];
    let issuer = ("sasl.oauthbearer.expected.issuer", "me");
    let TokenRules::Signed { rules, keys } = bearer(&[keys, own, skew, claims[0], claims[1], issuer]) else { panic!() };
    assert_eq!(keys, KeySource::File("/keys.json".into()));
    let expected = jwt::Rules {
        audience: vec!["a".to_owned(), "b".to_owned()],
        issuer: Some("me".to_owned()),
        skew_ms: 7000,
        scope_claim: "scp".to_owned(),
        name_claim: "email".to_owned(),
    };
    assert_eq!(rules, expected);
}

const BEARER: (&str, &str) = ("listener.name.clients.sasl.enabled.mechanisms", "OAUTHBEARER");
const KEYS: (&str, &str) = (KEYS_URL, "file:///keys.json");
const UNSECURED_HANDLER: (&str, &str) = (
    "listener.name.clients.oauthbearer.sasl.server.callback.handler.class",
    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
);

/// The tokens that the client listener accepts, or the errors.
fn tokens(settings: &[(&str, &str)]) -> Result<TokenRules, String> {
    let listeners = [("listeners", "CLIENTS://:1"), ("controller.quorum.voters", ""), BEARER];
    let loaded = load(&[&listeners, settings].concat()).map_err(|errors| errors.to_string())?;
    Ok(loaded.config.sasl.listeners["CLIENTS"][0].tokens.clone().unwrap())
}

#[test]
fn unsigned_tokens_need_an_explicit_setting_and_no_expected_claim() {
    let module = |options| (JAAS, options);
    for implicit in [&[][..], &[module("a.OAuthBearerLoginModule required clientId=id;")]] {
        let errors = tokens(implicit).unwrap_err();
        assert!(errors.contains(KEYS_URL) && errors.contains(&[UNSECURED_HANDLER.0, UNSECURED_HANDLER.1].join("=")));
    }
    for explicit in [
        UNSECURED_HANDLER,
        module("a.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=admin;"),
        module("a.OAuthBearerLoginModule required unsecuredValidatorRequiredScope=kafka;"),
    ] {
        assert!(matches!(tokens(&[explicit]), Ok(TokenRules::Unsecured(_))), "{explicit:?}");
        for claim in [ISSUER, AUDIENCE] {
            let errors = tokens(&[explicit, (claim, "expected")]).unwrap_err();
            assert!(errors.contains(claim) && errors.contains(KEYS_URL), "{errors}");
        }
        let signed = tokens(&[explicit, KEYS, (ISSUER, "i"), (AUDIENCE, "a")]);
        assert!(matches!(signed, Ok(TokenRules::Signed { .. })), "{signed:?}");
    }
}

#[test]
fn signed_tokens_need_an_expected_issuer_and_audience_unless_waived() {
    for (given, missing, waiver) in [
        (AUDIENCE, ISSUER, "sasl.oauthbearer.allow.unverified.issuer"),
        (ISSUER, AUDIENCE, "sasl.oauthbearer.allow.unverified.audience"),
    ] {
        let errors = tokens(&[KEYS, (given, "expected")]).unwrap_err();
        assert!(errors.contains(missing) && errors.contains(waiver), "{errors}");
        assert!(tokens(&[KEYS, (given, "expected"), (waiver, "True")]).is_ok());
    }
}

#[test]
fn custom_callback_handler_fails_startup_for_every_mechanism() {
    for (mechanism, built_in) in [
        ("plain", "plain.internals.PlainServerCallbackHandler"),
        ("scram-sha-512", "scram.internals.ScramServerCallbackHandler"),
        ("oauthbearer", "oauthbearer.OAuthBearerValidatorCallbackHandler"),
        ("gssapi", "authenticator.SaslServerCallbackHandler"),
    ] {
        let key = format!("listener.name.clients.{mechanism}.sasl.server.callback.handler.class");
        let with_package =
            |package: &str| tokens(&[KEYS, (ISSUER, "i"), (AUDIENCE, "a"), (&key, &format!("{package}.{built_in}"))]);
        assert!(with_package("com.example").unwrap_err().contains(&format!("{key}=com.example.")));
        assert!(with_package("org.apache.kafka.common.security").is_ok());
    }
}

#[test]
fn custom_login_module_does_not_fall_back_to_the_brokers_users() {
    let key = "listener.name.clients.plain.sasl.jaas.config";
    let custom = (key, "com.example.LdapLoginModule required password=\"geheim\";");
    let errors = refused(&[("sasl.enabled.mechanisms", "PLAIN"), ("sasl.jaas.config", PLAIN), custom]);
    assert!(errors.contains(&format!("{key} names a custom login module")), "{errors}");
    let shared = with_plain(&[("listener.name.clients.sasl.jaas.config", SCRAM)]);
    assert_eq!(shared.sasl.listeners["CLIENTS"][0].users.len(), 2);
}

#[test]
fn urls_are_shown_without_credentials_and_query() {
    assert_eq!(redacted_url("https://user:geheim@host:1/keys?key=geheim#x"), "https://host:1/keys");
    for url in ["https://user:geheim?x@host/keys", "https://user:geheim#x@host/keys", "https://host/keys?key=x@geheim"]
    {
        assert_eq!(redacted_url(url), "https://[redacted]");
    }
    let url = ("sasl.oauthbearer.jwks.endpoint.url", "ftp://user:geheim@host/keys");
    assert!(refused(&[BEARER, url, ("sasl.jaas.config", PLAIN)]).contains("ftp://host/keys"));
}

#[test]
fn what_cannot_work_is_refused_with_its_fix_and_without_its_secrets() {
    assert!(refused(&[]).contains("GSSAPI (sasl.enabled.mechanisms)"));
    let scram = ("sasl.enabled.mechanisms", "SCRAM-SHA-256");
    assert!(refused(&[scram]).contains("sasl.mechanism.inter.broker.protocol=GSSAPI"));
    let plain = ("sasl.enabled.mechanisms", "PLAIN");
    assert!(refused(&[plain]).contains("listener.name.clients.plain.sasl.jaas.config"));
    let broken = ("sasl.jaas.config", "a.PlainLoginModule required user_bob=\"geheim\"");
    assert!(refused(&[plain, broken]).contains("does not end with a semicolon"));
    let bearer = ("sasl.enabled.mechanisms", "OAUTHBEARER");
    let url = ("sasl.oauthbearer.jwks.endpoint.url", "ftp://x");
    assert!(refused(&[bearer, url]).contains("ftp://x"));
    let class = (
        "sasl.server.callback.handler.class",
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
    );
    assert!(refused(&[bearer, class]).contains("file:///PATH"));
    let to_brokers = ("sasl.mechanism.inter.broker.protocol", "OAUTHBEARER");
    assert!(refused(&[bearer, to_brokers]).contains("sasl.oauthbearer.token.endpoint.url"));
}

#[test]
fn broker_without_a_token_for_other_brokers_starts_with_a_warning() {
    let loaded = load(&[
        ("process.roles", "broker"),
        ("node.id", "3"),
        ("listeners", "CLIENTS://:1"),
        ("listener.security.protocol.map", "CLIENTS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
        ("sasl.enabled.mechanisms", "OAUTHBEARER"),
        ("sasl.mechanism.inter.broker.protocol", "OAUTHBEARER"),
        UNSECURED_HANDLER,
    ])
    .unwrap();
    assert!(loaded.warnings.iter().any(|it| it.contains("cannot connect to other brokers")), "{:?}", loaded.warnings);
}

#[test]
fn a_configuration_prints_no_password() {
    let config = with_plain(&[("delegation.token.secret.key", "sehr geheim")]);
    assert_eq!(config.sasl.delegation_tokens.secret_key.as_ref().unwrap().reveal(), "sehr geheim");
    assert!(!format!("{config:?}").contains("geheim"));
    let told = crate::config::describe::broker(&config, crate::config::describe::ClusterState::default());
    assert!(!format!("{told:?}").contains("geheim"));
}

#[test]
fn bootstrap_passwords_are_kept_per_mechanism_and_are_not_plain_users() {
    let mut sasl = with_plain(&[("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")]).sasl;
    let salted = format!("SCRAM-SHA-256=[name=alice,salt=c2FsdA==,saltedpassword={}=]", "A".repeat(43));
    let texts = ["SCRAM-SHA-256=[name=bob,password=one]", "SCRAM-SHA-512=[name=bob,password=two]", &salted];
    let mut errors = Vec::new();
    add_first_users(&mut sasl, &texts.map(str::to_owned), &mut errors);
    assert_eq!(errors, []);
    let bob = |mechanism, password: &str| {
        Some(Credentials::Password { mechanism, name: "bob".to_owned(), password: password.into(), is_token: false })
    };
    let found: Vec<_> = sasl.first_users.iter().map(|user| sasl.first_credentials(user)).collect();
    assert_eq!(found, [bob(Mechanism::ScramSha256, "one"), bob(Mechanism::ScramSha512, "two"), None]);
    let mut plain = sasl.listeners.values().flatten().filter(|accepted| accepted.mechanism == Mechanism::Plain);
    assert!(plain.all(|accepted| !accepted.users.contains_key("bob")));
}

const KEYTAB: &str = "Krb5LoginModule required useKeyTab=true keyTab=\"/k\" principal=\"kafka/h@R\" serviceName=kafka;";

fn service(config: &Config) -> &Service {
    config.sasl.listeners["CLIENTS"][0].kerberos.as_ref().unwrap()
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test")]
fn the_keytab_of_the_jaas_file_yields_only_to_the_setting_of_the_mechanism() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("jaas.conf");
    std::fs::write(&file, format!("KafkaServer {{ {} }};", KEYTAB.replace("/k", "/of-file"))).unwrap();
    let keytabs = |key: &str| {
        let option = format!("-Djava.security.auth.login.config={}", file.display());
        let overrides =
            [("listeners", "SASL_PLAINTEXT://:1"), (key, KEYTAB)].map(|(k, v)| (k.to_owned(), v.to_owned()));
        let env = [("KAFKA_OPTS".to_owned(), option)].into();
        let sources = ConfigSources { overrides: overrides.into(), env, ..ConfigSources::default() };
        let sasl = Config::load(&sources).unwrap().config.sasl;
        let keytab = &sasl.listeners["SASL_PLAINTEXT"][0].kerberos.as_ref().unwrap().keytab;
        let tickets = jackdaw_security::sasl::kerberos::Tickets::Keytab(keytab.clone());
        assert!(matches!(&sasl.to_brokers, Some(Login::Kerberos(client)) if client.tickets == tickets), "{sasl:?}");
        keytab.path.clone()
    };
    assert_eq!(keytabs(JAAS), "/of-file");
    assert_eq!(keytabs("listener.name.sasl_plaintext.gssapi.sasl.jaas.config"), "/k");
}

#[test]
fn gssapi_is_listed_before_the_other_mechanisms() {
    let config = with_plain(&[
        ("listener.name.clients.sasl.enabled.mechanisms", "SCRAM-SHA-512,GSSAPI,PLAIN"),
        ("listener.name.clients.gssapi.sasl.jaas.config", KEYTAB),
        ("listener.name.clients.gssapi.connections.max.reauth.ms", "7"),
    ]);
    let accepted = Vec::from_iter(config.sasl.listeners["CLIENTS"].iter().map(|way| (way.mechanism, way.session_ms)));
    assert_eq!(accepted, [(Mechanism::Gssapi, Some(7)), (Mechanism::ScramSha512, None), (Mechanism::Plain, None)]);
    assert_eq!(service(&config).keytab.path, "/k");
    assert!(config.sasl.listeners["CONTROLLER"].iter().all(|way| way.kerberos.is_none()));
    assert!(config.sasl.max_receive_size > 64 * 1024);
}

#[test]
fn kerberos_rules_with_the_prefix_of_the_mechanism_are_ignored() {
    let user = |prefix: &str| {
        let rules = format!("listener.name.clients.{prefix}sasl.kerberos.principal.to.local.rules");
        let config = load(&[("sasl.jaas.config", KEYTAB), (&rules, "RULE:[1:$1]/U")]).unwrap().config;
        service(&config).rules.principal("alice@EXAMPLE.COM", Some("EXAMPLE.COM")).unwrap().to_string()
    };
    assert_eq!(user(""), "User:ALICE");
    assert_eq!(user("gssapi."), "User:alice");
}

#[test]
fn invalid_kerberos_settings_fail_startup() {
    let keytab = ("sasl.jaas.config", KEYTAB);
    assert!(load(&[keytab]).is_ok());
    for (setting, expected) in [
        (("sasl.kerberos.service.name", "other"), "Conflicting serviceName"),
        (("sasl.kerberos.principal.to.local.rules", "RULE:x"), "Invalid rule: RULE:x"),
        (("sasl.kerberos.min.time.before.relogin", "soon"), "soon"),
        (("sasl.jaas.config", "Krb5LoginModule required useTicketCache=true;"), "needs useKeyTab=true"),
    ] {
        assert!(refused(&[keytab, setting]).contains(expected), "{expected}");
    }
}
