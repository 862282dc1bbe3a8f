//! Ids of 128 random bits that look like UUIDs of version 7 buy on every port.

use sluice_client::{Client, ConfirmOutcome, ReservationId, Reserve};
use sluice_testkit::resp_client::RespClient;

use super::{reserve, start};
use crate::redis_port::answered;

#[tokio::test]
async fn an_id_with_a_time_that_no_clock_has_written_buys_once() {
    let (server, http) = start();
    http.done(r#"PUT /v1/products/7 {"stock":"100"}"#);
    let mut redis = RespClient::connect(server.redis_address()).unwrap();
    let builder = Client::builder().deadline(sluice_testkit::TIMEOUT / 4);
    let client = builder.connect(&server.url()).await.unwrap();
    for year in [1971_u64, 1999, 2021, 2300, 10_880] {
        let time_ms = (year - 1970) * 31_557_600_000;
        let [native, by_redis, by_http] = [1, 2, 3].map(|n| ReservationId::with_time(time_ms, n));
        for _copy in 0..2 {
            let outcome = client.reserve_with(Reserve::new(7, 1, 1).with_id(native)).await;
            assert!(outcome.unwrap().is_reserved(), "{year}");
            let reply = answered(&mut redis, &format!("SLUICE.RESERVE 7 {by_redis} 1 1"));
            assert_eq!(reply.status(), "reserved", "{year}: {reply:?}");
            let buyer = http.with("Idempotency-Key", &by_http.to_string());
            buyer.expect(&reserve(7, 1), 200, "reserved");
        }
        let confirmed = client.confirm(native).await.unwrap();
        assert!(matches!(confirmed, ConfirmOutcome::Confirmed { .. }), "{confirmed:?}");
    }
    let product = http.done("GET /v1/products/7");
    assert_eq!([&product["held"], &product["sold"]], ["10", "5"]);
}
