#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::collections::HashSet;
use std::time::Duration;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, ConfigSources};
use jackdaw_broker_core::metadata::access::{Access, AccessChange, DelegationToken};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_security::sasl::client::{Credentials, Next};
use jackdaw_security::sasl::scram::users;

use super::super::MetadataState;
use super::super::scram_users::{self, ScramChange};
use super::*;

struct Scene {
    authentication: Authentication,
    access: Access,
    version: u64,
}

impl Scene {
    fn new(settings: &[(&str, &str)]) -> Scene {
        let usual = [
            ("listeners", "SASL_PLAINTEXT://:1"),
            ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER"),
            ("sasl.jaas.config", "x.PlainLoginModule required user_alice=\"geheim\" user_bob=\"geheim\";"),
            (
                "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config",
                "x.OAuthBearerLoginModule required unsecuredValidatorPrincipalClaimName=sub;",
            ),
            ("delegation.token.secret.key", "key"),
        ];
        let overrides = usual.iter().chain(settings).map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let sources = ConfigSources { overrides: overrides.collect(), ..ConfigSources::default() };
        let config = Config::load(&sources).unwrap().config;
        let authentication = Authentication::new(&config, Arc::new(Clock::new()));
        let users = [users::parse("SCRAM-SHA-256=[name=carol,password=geheim]").unwrap().0];
        let mut scene = Scene { authentication, access: Access::default(), version: 0 };
        scene.publish(scram_users::first(&Access::default(), &users));
        scene
    }

    /// Applies and publishes records, and returns the connections to close.
    fn publish(&mut self, records: Vec<Record>) -> Vec<u64> {
        let mut removed = HashSet::new();
        for record in records {
            let Record::AccessChanged { change } = record else { panic!() };
            self.access.apply(&change);
            if let AccessChange::ScramCredential { user, mechanism, credential: None } = change {
                removed.insert((user, mechanism));
            }
        }
        self.version += 1;
        self.authentication.scram_sessions.update(self.version, &self.access, &removed)
    }

    fn login(&self) -> Login {
        self.authentication.login("SASL_PLAINTEXT", 1).unwrap()
    }

    /// The salt and the iterations that somebody by SCRAM-SHA-256 is told.
    fn challenge(&self, name: &str) -> (String, String) {
        let login = self.login();
        login.begin("SCRAM-SHA-256", false, 0).unwrap();
        let first = format!("n,,n={name},r=x");
        let answer = login.take(first.as_bytes(), &self.authentication, &OnceLock::new()).unwrap();
        let text = String::from_utf8(answer.token).unwrap();
        let (salt, iterations) = text.split_once(",s=").unwrap().1.split_once(",i=").unwrap();
        (salt.to_owned(), iterations.to_owned())
    }

    /// Changes the credential of a user by SCRAM-SHA-256.
    fn alter(&mut self, name: &str, change: ScramChange) -> Vec<u64> {
        self.publish(scram_users::alter(&self.access, vec![(name.to_owned(), 1, change)], |_, _| false).0)
    }

    /// Logs in as a client would.
    fn enter(&self, login: &Login, who: &OnceLock<Authenticated>, credentials: &Credentials) -> Result<i64, NotTaken> {
        let now_ms = self.authentication.monotonic_ms() + 2 * MIN_PAUSE_MS;
        login.begin(credentials.mechanism().name(), false, now_ms).unwrap();
        let (mut exchange, mut token) = credentials.begin();
        loop {
            let answer = login.take(&token, &self.authentication, who)?;
            match exchange.take(&answer.token) {
                Ok(Next::Send(next)) => token = next,
                Ok(Next::Done) => return Ok(answer.session_ms),
                // The client acknowledges the error (RFC 7628, 3.2.3).
                Err(_) => token = vec![1],
            }
        }
    }
}

fn user(mechanism: Mechanism, name: &str, password: &str) -> Credentials {
    Credentials::Password { mechanism, name: name.to_owned(), password: password.into(), is_token: false }
}

#[test]
fn who_proves_himself_gets_in_by_each_mechanism_and_keeps_his_name() {
    let scene = Scene::new(&[]);
    for credentials in [user(Mechanism::Plain, "alice", "geheim"), user(Mechanism::ScramSha256, "carol", "geheim")] {
        let (login, who) = (scene.login(), OnceLock::new());
        assert!(!login.is_open(0));
        assert_eq!(scene.enter(&login, &who, &credentials), Ok(0));
        assert!(login.is_open(u64::MAX - 1));
        let Credentials::Password { name, .. } = credentials else { panic!() };
        assert_eq!(who.get().unwrap().principal, Principal::user(name));
    }
}

#[test]
fn an_unknown_user_sees_what_one_with_a_wrong_password_sees() {
    let scene = Scene::new(&[]);
    for mechanism in [Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512] {
        let mut told = ["alice", "carol", "eve"].map(|name| {
            let login = scene.login();
            let refused = scene.enter(&login, &OnceLock::new(), &user(mechanism, name, "falsch")).unwrap_err();
            let barred = login.barred().unwrap();
            assert!(!login.has_been_open() && !barred.to_string().contains("falsch"));
            assert!(barred.why.ends_with(&format!("(user \"{name}\")")), "{barred}");
            (refused, barred.kind)
        });
        told.sort_by_key(|told| format!("{told:?}"));
        assert_eq!(told[0], told[2], "{mechanism}");
    }
    // The salt of somebody who does not exist stays the same.
    let mut again = Scene { access: scene.access.clone(), ..Scene::new(&[]) };
    again.publish(Vec::new());
    assert_eq!(scene.challenge("eve"), again.challenge("eve"), "on another node, or after a restart");
    assert_ne!(scene.challenge("eve"), scene.challenge("eva"));
}

#[test]
fn the_login_of_a_known_user_does_the_work_of_an_unknown_ones() {
    let scene = Scene::new(&[]);
    scene.challenge("carol");
    // Only who makes up a credential looks at those of the others.
    assert!(Arc::ptr_eq(&scene.authentication.seen.lock().users, &scene.access.scram));
}

#[test]
fn who_does_not_exist_looks_like_one_of_the_users_and_like_the_same_while_others_come_and_go() {
    let mut scene = Scene::new(&[]);
    let upsert =
        |iterations, salt: &[u8]| ScramChange::Upsert { iterations, salt: salt.to_vec(), salted_password: vec![7; 32] };
    scene.alter("dora", upsert(8192, b"short"));
    let look = |scene: &Scene, name: &str| {
        let (salt, iterations) = scene.challenge(name);
        (salt.len(), iterations)
    };
    let strangers = |scene: &Scene| -> Vec<_> { (0..100).map(|at| look(scene, &format!("stranger-{at}"))).collect() };
    let (seen, of_users) = (strangers(&scene), ["carol", "dora"].map(|name| look(&scene, name)));
    assert_ne!(of_users[0], of_users[1]);
    assert!(of_users.iter().all(|look| seen.contains(look)) && seen.iter().all(|look| of_users.contains(look)));
    scene.alter("emil", upsert(8192, b"other"));
    scene.alter("dora", ScramChange::Delete);
    assert_eq!(strangers(&scene), seen);
    scene.alter("emil", ScramChange::Delete);
    assert!(strangers(&scene).iter().all(|look| *look == of_users[0]));
}

#[test]
fn a_session_ends_and_another_login_must_be_by_the_same_user_and_mechanism() {
    let scene = Scene::new(&[("connections.max.reauth.ms", "5000")]);
    let alice = user(Mechanism::Plain, "alice", "geheim");
    let (login, who) = (scene.login(), OnceLock::new());
    assert_eq!(scene.enter(&login, &who, &alice), Ok(5000));
    assert!(login.is_open(0) && !login.is_open(scene.authentication.monotonic_ms() + 5000));
    let now_ms = scene.authentication.monotonic_ms();
    assert_eq!(login.begin("PLAIN", false, now_ms), Ok(()), "the first re-authentication may come at once");
    login.take(b"\0alice\0geheim", &scene.authentication, &who).unwrap();
    assert_eq!(login.begin("PLAIN", false, now_ms), Err(NotBegun::State), "too soon");
    assert!(login.barred().is_none());
    assert_eq!(scene.enter(&login, &who, &alice), Ok(5000));
    let other = scene.enter(&login, &who, &user(Mechanism::Plain, "bob", "geheim"));
    let message = "Cannot change principals during re-authentication from User.alice: User.bob";
    assert_eq!(other, Err(NotTaken::Refused(message.to_owned())));
    let (login, who) = (scene.login(), OnceLock::new());
    scene.enter(&login, &who, &alice).unwrap();
    let other = scene.enter(&login, &who, &user(Mechanism::ScramSha256, "carol", "geheim")).unwrap_err();
    let message = "SASL mechanism 'SCRAM-SHA-256' requested by client is not supported for re-authentication of mechanism 'PLAIN'";
    assert_eq!(other, NotTaken::Refused(message.to_owned()));
}

#[test]
fn steps_out_of_turn_bar_a_connection() {
    let scene = Scene::new(&[]);
    let take = |login: &Login, token: &[u8]| login.take(token, &scene.authentication, &OnceLock::new());
    let login = scene.login();
    assert!(matches!(take(&login, b"\0alice\0geheim"), Err(NotTaken::State(_))));
    assert!(login.barred().is_some());
    let login = scene.login();
    assert_eq!(login.begin("GSSAPI", false, 0), Err(NotBegun::Mechanism));
    assert!(login.barred().is_some());
    let login = scene.login();
    login.begin("SCRAM-SHA-256", false, 0).unwrap();
    take(&login, b"n,,n=carol,r=x").unwrap();
    assert_eq!(login.begin("PLAIN", false, 0), Err(NotBegun::State), "a weaker mechanism in the middle");
    assert!(login.barred().is_some());
}

#[test]
fn a_listener_takes_no_mechanism_but_those_that_are_enabled() {
    let scene = Scene::new(&[("sasl.enabled.mechanisms", "SCRAM-SHA-256")]);
    assert_eq!(scene.login().begin("PLAIN", false, 0), Err(NotBegun::Mechanism));
    assert_eq!(scene.login().begin("SCRAM-SHA-256", false, 0), Ok(()));
}

#[test]
fn a_delegation_token_logs_in_as_its_owner_until_it_expires() {
    let mut scene = Scene::new(&[("delegation.token.expiry.time.ms", "60000")]);
    let now_ms = scene.authentication.clock.now_ms();
    let owner = Principal::user("alice");
    let tokens = scene.authentication.tokens();
    let (described, record) = tokens.create((owner.clone(), owner.clone()), Vec::new(), 0, now_ms).unwrap();
    scene.publish(vec![record]);
    let password = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, &described.hmac);
    let credentials = |id: &str, mechanism| Credentials::Password {
        mechanism,
        name: id.to_owned(),
        password: password.as_str().into(),
        is_token: true,
    };
    for mechanism in [Mechanism::ScramSha256, Mechanism::ScramSha512] {
        let who = OnceLock::new();
        let session_ms = scene.enter(&scene.login(), &who, &credentials(&described.id, mechanism)).unwrap();
        assert!((50_000..=60_000).contains(&session_ms), "{session_ms}");
        assert_eq!(who.get(), Some(&Authenticated { principal: owner.clone(), by_token: true }));
    }
    assert!(scene.enter(&scene.login(), &OnceLock::new(), &credentials("other", Mechanism::ScramSha256)).is_err());
    let expired = DelegationToken { expiry_ms: now_ms - 1, ..described.token };
    let change = AccessChange::DelegationToken { id: described.id.clone(), token: Some(expired) };
    scene.publish(vec![Record::AccessChanged { change }]);
    let late = scene.enter(&scene.login(), &OnceLock::new(), &credentials(&described.id, Mechanism::ScramSha256));
    assert!(late.is_err());
}

#[test]
fn an_unsigned_token_is_refused_in_kafkas_words() {
    let scene = Scene::new(&[]);
    let login = scene.login();
    let refused = scene.enter(&login, &OnceLock::new(), &Credentials::Bearer("a.b.c".into())).unwrap_err();
    assert_eq!(refused, NotTaken::Refused("{\"status\":\"invalid_token\"}".to_owned()));
}

#[test]
fn failures_of_one_kind_are_news_once_for_each_peer() {
    let scene = Scene::new(&[]);
    let peer = |last| std::net::IpAddr::from([10, 0, 0, last]);
    assert!(scene.authentication.is_news(peer(1), "a"));
    assert!(!scene.authentication.is_news(peer(1), "a"));
    assert!(scene.authentication.is_news(peer(1), "b") && scene.authentication.is_news(peer(2), "a"));
    assert!(Duration::from_millis(super::super::SILENCE_MS) >= Duration::from_secs(60));
}

/// A controller that authenticates at the others as `node`, and whose `--add-scram` still has the passwords of its first startup.
fn controller_without_metadata() -> Scene {
    let settings = [("listeners", "SASL_PLAINTEXT://:1"), ("sasl.enabled.mechanisms", "SCRAM-SHA-256")];
    let sources = ConfigSources {
        overrides: settings.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        add_scram: ["node", "admin"].map(|name| format!("SCRAM-SHA-256=[name={name},password=old]")).into(),
        ..ConfigSources::default()
    };
    let mut config = Config::load(&sources).unwrap().config;
    let own = user(Mechanism::ScramSha256, "node", "new");
    config.sasl.to_controllers = Some(jackdaw_security::client::Login::With(own));
    let authentication = Authentication::new(&config, Arc::new(Clock::new()));
    authentication.set_metadata_state(MetadataState::Missing);
    Scene { authentication, access: Access::default(), version: 0 }
}

#[test]
fn without_metadata_only_current_passwords_are_accepted_and_only_briefly() {
    let scene = controller_without_metadata();
    let enter =
        |name, password| scene.enter(&scene.login(), &OnceLock::new(), &user(Mechanism::ScramSha256, name, password));
    assert!(enter("node", "old").is_err() && enter("admin", "old").is_err());
    assert!((1..=10_000).contains(&enter("node", "new").unwrap()));
    scene.authentication.bootstrap_users.confirm(&user(Mechanism::ScramSha256, "admin", "old"));
    assert!((1..=10_000).contains(&enter("admin", "old").unwrap()));
    scene.authentication.set_metadata_state(MetadataState::Current);
    assert_eq!(enter("admin", "old"), Ok(0), "a cluster without users has those of --add-scram");
}

#[test]
fn a_removal_finds_an_unfinished_authentication_and_one_that_is_being_replaced() {
    let mut scene = Scene::new(&[]);
    let [unfinished, replacing, closed] = [1, 2, 3].map(|id| scene.authentication.login("SASL_PLAINTEXT", id).unwrap());
    for login in [&replacing, &closed] {
        scene.enter(login, &OnceLock::new(), &user(Mechanism::ScramSha256, "carol", "geheim")).unwrap();
    }
    drop(closed);
    for (login, first) in [(&unfinished, "n,,n=carol,r=x"), (&replacing, "n,,n=other,r=x")] {
        login.begin("SCRAM-SHA-256", false, 0).unwrap();
        login.take(first.as_bytes(), &scene.authentication, &OnceLock::new()).unwrap();
    }
    assert_eq!(scene.alter("carol", ScramChange::Delete), [2, 1]);
}
