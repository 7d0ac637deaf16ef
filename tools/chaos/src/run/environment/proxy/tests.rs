use super::*;

#[tokio::test]
async fn the_source_of_a_connection_is_looked_up_only_when_a_link_of_its_node_has_a_fault() {
    let (owners, links) = (Arc::new(Owners::of(Pids::default())), Links::new(3));
    let connection = Connection { node: 1, ports: (1, 2), source: OnceCell::new(), owners, links: links.clone() };
    links.change(|from, to| (from, to) == (2, 3), |link| link.cut = true);
    assert!(!connection.link(Direction::ToNode).await.cut && !connection.source.initialized());

    links.change(|from, to| (from, to) == (0, 1), |link| link.cut = true);
    assert!(connection.link(Direction::ToNode).await.cut);
    assert!(!connection.link(Direction::FromNode).await.cut);
}
