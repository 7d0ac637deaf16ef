use super::*;

#[test]
fn the_older_text_goes_to_who_asks_for_it() {
    for older in
        ["text/plain", "text/plain;version=0.0.4;q=1,*/*;q=0.1", "application/openmetrics-text;q=0.5, text/plain"]
    {
        assert!(prefers_older_text(older), "{older}");
    }
    let prometheus = "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3,*/*;q=0.2";
    for open in ["", "*/*", "application/openmetrics-text; version=1.0.0", prometheus] {
        assert!(!prefers_older_text(open), "{open}");
    }
}
