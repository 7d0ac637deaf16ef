use super::*;

#[test]
fn a_name_is_accepted_up_to_the_limit_of_the_broker() {
    for (name, fits) in
        [("x".repeat(960), true), ("x".repeat(961), false), (",=".repeat(160), true), (",".repeat(321), false)]
    {
        assert_eq!(check_name(&name).is_ok(), fits, "{name}");
    }
}

#[test]
fn a_password_is_the_first_line_of_a_file_as_editors_save_it() {
    for text in ["secret", "secret\n", "secret\r\nmore\r\n", "\u{feff}secret\r\n"] {
        assert_eq!(first_line("file", text.as_bytes()).ok().as_deref(), Some("secret"), "{text:?}");
    }
    let read = |bytes: &[u8]| first_line("file", bytes).unwrap_or_else(|error| error.to_string());
    assert_eq!(read(b"\xff\xfea\0\r\0\n\0"), "a");
    assert_eq!(read(b"caf\xe9"), "file: line 1 is not valid UTF-8: save the file as UTF-8");
}
