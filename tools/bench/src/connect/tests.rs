use tokio::net::TcpListener;

use super::*;

/// Five connections at 100 a second to a server that gives each this answer.
async fn visits(answer: [u8; 10]) -> Result<Histogram<u64>, BenchError> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let broker = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            stream.read_u8().await.unwrap();
            stream.write_all(&answer).await.unwrap();
        }
    });
    let (bootstrap_server, observe) = (broker.clone(), Observe { broker_pid: None, json: None });
    let args = ConnectArgs { bootstrap_server, command_config: None, count: 5, rate: 100, at_once: 2, observe };
    let visit = Visit { broker, security: ClientSecurity::default(), question: Bytes::from_static(b"?") };
    by_schedule(&args, &Arc::new(visit), Recorder::default()).await
}

#[tokio::test]
async fn every_connection_is_made_and_none_before_it_is_due() {
    let began = Instant::now();
    assert_eq!(visits([0, 0, 0, 6, 0, 0, 0, 1, 0, 0]).await.unwrap().len(), 5);
    assert!(began.elapsed() >= Duration::from_millis(40));
}

#[tokio::test]
async fn a_refusal_or_the_answer_to_something_else_ends_the_run() {
    assert!(matches!(visits([0, 0, 0, 6, 0, 0, 0, 1, 0, 35]).await, Err(BenchError::Refused { code: 35, .. })));
    assert!(matches!(visits([0, 0, 0, 6, 0, 0, 0, 2, 0, 0]).await, Err(BenchError::OutOfOrder { got: 2, .. })));
}
