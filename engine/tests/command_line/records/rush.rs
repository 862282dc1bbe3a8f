//! The disaster of a large shop, with the steps of docs/operate/backup.md.

mod thorough {
    use std::fmt::Write;
    use std::ops::Range;
    use std::time::{Instant, UNIX_EPOCH};

    use futures_util::{StreamExt, stream};
    use sluice_client::shop::{HoldResult, Settlement};
    use sluice_client::{Cart, Shop};
    use sluice_testkit::harness::run;
    use sluice_testkit::{PostgresServer, TIMEOUT, wait_for};

    use crate::records::follow::{backups_taken, files, follow};
    use crate::records::log::{restore, start_shop};
    use crate::records::shop::LostShop;

    /// Returns the rows of the provider's list.
    fn buy(shop: &LostShop, buyers: Range<u64>, callers: usize) -> String {
        run(async {
            let shop = &Shop::connect(&shop.node.url).await.unwrap().with_deadline(TIMEOUT);
            let purchase = |nth| async move {
                let (cart, user) = (format!("cart-{nth}"), format!("user-{nth}"));
                let held = shop.hold(Cart::new(&cart, &user).item("CASE", 1)).await.unwrap();
                let HoldResult::Held { reference, .. } = held else { panic!("{held:?}") };
                let sold = shop.settle(reference, &format!("pi_{nth:024}")).await.unwrap();
                assert!(matches!(sold, Settlement::Sold { .. }), "{sold:?}");
                (nth, reference, cart, user, UNIX_EPOCH.elapsed().unwrap().as_secs())
            };
            let mut rows = String::new();
            let mut purchases = stream::iter(buyers).map(purchase).buffer_unordered(callers);
            while let Some((nth, reference, cart, user, time)) = purchases.next().await {
                let items = r#""{""CASE"": 1}""#;
                writeln!(rows, "pi_{nth:024},paid,{time},{reference},{cart},{user},{items}")
                    .unwrap();
            }
            rows
        })
    }

    fn timed<T>(step: &str, work: impl FnOnce() -> T) -> T {
        let start = Instant::now();
        let result = work();
        println!("{step}: {:.1?}", start.elapsed());
        result
    }

    /// All orders come after the backup. Few callers make many small entries, as an hour of sales
    /// does. Then comes a rush, and a last instant.
    #[test]
    #[ignore = "a measurement; needs PostgreSQL"]
    fn a_million_orders_sell_again() {
        let orders = std::env::var("SLUICE_TEST_ORDERS").map_or(50_000, |it| it.parse().unwrap());
        let (calm, logged, in_table) = (orders / 2, orders - 2000, orders - 1000);
        let database = PostgresServer::start();
        let mut shop = start_shop(&[]);
        shop.ok(&format!("product put CASE --stock {}", orders + 1));
        let mut sink = shop.spawn(&format!("postgres-sink --postgres {}", database.url()));
        let mut follower = follow(&shop, "");
        let lag = |name: &str| shop.ok("status")["ledger"][name].clone();
        let await_sink = || wait_for(|| shop.ok("group show postgres-sink")["lag"] == 0);

        let mut list = "payment,state,time,reference,cart,user,items\n".to_owned();
        list += &timed("calm sales", || buy(&shop, 0..calm, 2));
        list += &timed("the rush", || buy(&shop, calm..logged, 500));
        timed("the log is stored", || wait_for(|| lag("backup_lag_entries") == 0));
        assert_eq!(backups_taken(&follower), 1, "{}", follower.log_output());
        await_sink();
        follower.stop();
        list += &buy(&shop, logged..in_table, 500);
        await_sink();
        sink.stop();
        list += &buy(&shop, in_table..orders, 500);
        shop.write("payments.csv", list);
        println!("{} MB of log", files(&shop, "log")[0].metadata().unwrap().len() / 1_000_000);

        timed("selling again", || {
            let restored = timed("restore and start", || restore(&mut shop));
            println!("{} entries", restored["log_entries"]);
            assert_eq!(restored["sold"], logged);
            let sources = format!("--postgres '{}' --payments payments.csv", database.url());
            let report = timed("catch-up", || shop.ok(&format!("reconcile --catch-up {sources}")));
            assert_eq!(report["all_sales_to_check"], 2000, "{report}");
            timed("resume", || shop.sell_again(""));
            buy(&shop, orders..orders + 1, 1);
        });
        let _sink = shop.spawn(&format!("postgres-sink --postgres {}", database.url()));
        let repair = format!("resume --postgres '{}'", database.url());
        assert_eq!(timed("the repair", || shop.ok(&repair))["rows_repaired"], 1000);
        assert_eq!(shop.units("CASE"), serde_json::json!([0, 0, orders + 1]));
    }
}
