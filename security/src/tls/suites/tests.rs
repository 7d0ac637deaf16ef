use super::*;

#[test]
fn suites_have_the_names_that_java_gives_them_and_what_is_not_served_is_passed_over() {
    let chosen = provider(Some("TLS_AES_256_GCM_SHA384, TLS_RSA_WITH_AES_128_CBC_SHA")).unwrap();
    assert_eq!(chosen.cipher_suites.iter().map(name).collect::<Vec<_>>(), ["TLS_AES_256_GCM_SHA384"]);
    let error = provider(Some("TLS_RSA_WITH_AES_128_CBC_SHA")).unwrap_err().to_string();
    assert!(error.contains("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"), "{error}");
    assert_eq!(provider(Some("")).unwrap().cipher_suites.len(), cryptography().cipher_suites.len());
}

#[test]
fn protocols_before_tls_1_2_are_not_served() {
    assert_eq!(protocols(Some("TLSv1.1,TLSv1.2")).unwrap(), [&version::TLS12]);
    assert!(protocols(Some("TLSv1.1")).unwrap_err().to_string().contains("TLSv1.3, TLSv1.2"));
}
