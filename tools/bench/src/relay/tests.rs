use super::*;

#[tokio::test]
async fn all_who_wait_are_looked_up_together_and_sockets_of_this_user_are_his() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    let loads: Vec<_> = (0..10).map(|_| std::net::TcpStream::connect(address).unwrap()).collect();
    let mut comers = comers(&listener).await.unwrap();
    assert_eq!(comers.len(), loads.len());
    // As if it came from a socket that is not there.
    comers[0].1.set_ip([127, 9, 9, 9].into());
    assert_eq!(own(comers).count(), loads.len() - 1);
}
