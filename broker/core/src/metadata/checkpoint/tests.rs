use super::*;
use crate::controller::testing::Cluster;
use crate::metadata::mirrors::Properties;
use crate::metadata::record::Record;

#[test]
fn a_checkpoint_contains_no_password() {
    let mut cluster = Cluster::of(1);
    let secret = |name: &str| (name.to_owned(), "hunter2".to_owned());
    let retention = ("log.retention.ms".to_owned(), "1234".to_owned());
    let configs: Configs =
        [secret("listener.name.ssl.ssl.key.password"), secret("plugin.token"), retention.clone()].into();
    cluster.apply(&Record::BrokerConfigsChanged { broker: None, configs: configs.clone() });
    cluster.apply(&Record::BrokerConfigsChanged { broker: Some(1), configs });
    let mirror = Mirror { properties: Properties([secret("sasl.jaas.config")].into()), ..Mirror::default() };
    cluster.apply(&Record::MirrorChanged { name: "standby".to_owned(), mirror: Some(mirror) });

    let bytes = encode(cluster.image());
    assert!(!String::from_utf8_lossy(&bytes).contains("hunter2"));
    let image = snapshot::decode(&bytes).unwrap();
    assert_eq!(image.cluster_configs.get(&retention.0), Some(&retention.1));
    assert_eq!(image.cluster_configs.len(), 3);
}
