use super::*;

#[test]
fn connection_strings_are_parsed_as_kafkas() {
    for (text, servers, chroot) in
        [("zk", "zk", ""), ("zk:2181/", "zk:2181", ""), ("a:1,[::1]:2/kafka/one", "a:1,[::1]:2", "/kafka/one")]
    {
        let ensemble = Ensemble::parse(text).unwrap();
        assert_eq!((ensemble.servers.as_str(), ensemble.chroot.as_str()), (servers, chroot));
    }
    for text in ["", "/kafka", "zk:port", "zk:0", "a:1,,b:1", "a:1/kafka,b:1/kafka", "zk//kafka", "zk/a/../b"] {
        assert!(Ensemble::parse(text).is_err(), "{text}");
    }
}
