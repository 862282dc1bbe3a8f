//! Blocked reads, pipelines, large batches, names, and the documented differences from Redis.

use std::net::Shutdown;

use sluice_testkit::resp_client::RespValue::{Array, Integer, NullArray};
use sluice_testkit::resp_client::resp_command;
use sluice_testkit::wait_for;

use super::{StreamClient, ids, read_ids, start};

const READ: &str = "XREADGROUP GROUP g ada STREAMS s >";

mod thorough {
    use super::*;

    #[test]
    fn a_blocked_read_gets_the_next_event_unless_its_client_has_left() {
        let (server, mut client) = start(&[]);
        client.prepare();
        let [mut gone, mut worker, mut reader] = [(); 3].map(|()| StreamClient::to(&server));
        gone.block("gone", &mut client);
        gone.0.socket().shutdown(Shutdown::Write).unwrap();
        assert_eq!(gone.0.receive().unwrap_err().kind(), std::io::ErrorKind::UnexpectedEof);
        worker.block("ada", &mut client);
        worker.0.send(&resp_command("PING")).unwrap();
        client.hold(1);
        let last = ids(&client.call("XREVRANGE s + - COUNT 1"));
        assert_eq!(read_ids(&worker.0.receive().unwrap()), last);
        assert_eq!(worker.0.receive().unwrap().status(), "PONG");

        let reading = std::thread::spawn(move || reader.call("XREAD BLOCK 0 STREAMS s $"));
        wait_for(|| {
            client.hold(1);
            reading.is_finished()
        });
        assert!(!read_ids(&reading.join().unwrap()).contains(&last[0]));
    }

    #[test]
    fn a_blocked_read_ends_with_its_group_and_with_its_node() {
        let (server, mut client) = start(&[]);
        client.prepare();
        let mut worker = StreamClient::to(&server);
        worker.block("ada", &mut client);
        assert_eq!(client.call("XGROUP DESTROY s g"), Integer(1));
        assert_eq!(worker.0.receive().unwrap().status(), "NOGROUP");
        client.expect("XGROUP CREATE s g $", "OK");
        worker.block("ada", &mut client);
        drop(server);
        assert_eq!(worker.0.receive().unwrap_err().kind(), std::io::ErrorKind::UnexpectedEof);
    }

    #[test]
    fn pipelines_keep_their_order_and_transactions_only_acknowledge() {
        let (_server, mut client) = start(&[]);
        client.prepare();
        client.hold(299);
        let replies =
            client.pipeline(&["XLEN s", "SLUICE.CART a HOLD 1 ITEM shoe 1", "XLEN", READ, "PING"]);
        assert_eq!(replies[0], Integer(301));
        assert_eq!([1, 2, 4].map(|at| replies[at].status()), ["reserved", "ERR", "PONG"]);
        let acks: Vec<_> =
            read_ids(&replies[3]).iter().map(|id| format!("XACK s g {id}")).collect();
        for other in ["SLUICE.CART b HOLD 1 ITEM shoe 1", "XACK s g x", READ, "PING"] {
            let replies = client.pipeline(&["MULTI", &acks[0], other, &acks[1], "EXEC"]);
            assert_eq!(replies[4].status(), "EXECABORT", "{other}");
        }
        assert_eq!(client.pipeline(&["MULTI", &acks[0], "DISCARD"])[2].status(), "OK");
        assert_eq!(client.pipeline(&["MULTI", &acks[0], "RESET"])[2].status(), "RESET");
        let delete = acks[0].replace("XACK s g", "XDEL s");
        let replies = client.pipeline(&["MULTI", &acks[0], &delete, "EXEC", &acks[0], "XLEN s"]);
        assert_eq!(replies[3..], [Array(vec![Integer(1), Integer(0)]), Integer(0), Integer(302)]);
        assert_eq!(client.pipeline(&acks[1..]), vec![Integer(1); 299]);
    }

    #[test]
    fn batches_may_be_large_and_pending_events_are_bounded() {
        let (_server, mut client) = start(&[]);
        client.prepare();
        client.hold(20_001);
        let mut taken = Vec::new();
        while taken.len() < 20_000 {
            let worker = taken.len() / 2000;
            taken.extend(read_ids(
                &client.call(&READ.replace("ada", &format!("{worker} COUNT 9999"))),
            ));
        }
        client.expect(READ, "FULL");
        let own = ids(&client.call("XPENDING s g - + 30000 0"));
        assert!(own.len() >= 2000 && taken.starts_with(&own));
        assert_eq!(read_ids(&client.call("XREADGROUP GROUP g 0 STREAMS s 0")), own);
        assert_eq!(ids(&client.call(&format!("XCLAIM s g bob 0 {} JUSTID", own.join(" ")))), own);
        let claimed = client.call("XAUTOCLAIM s g eve 0 0 COUNT 500 JUSTID");
        assert_eq!(ids(&claimed.elements()[1]), taken[..500]);
        client.expect("XRANGE s - +", "ERR");
        let backwards = ids(&client.call(&format!("XREVRANGE s {} {}", taken[1499], taken[0])));
        assert!(backwards.iter().rev().eq(&taken[..1500]));
        client.expect(&format!("XACK s g {}", taken.join(" ")), "ERR");
        // The first event stays pending, and stops nothing.
        assert_eq!(client.call(&format!("XACK s g {}", taken[1..=5000].join(" "))), Integer(5000));
        assert_eq!(read_ids(&client.call(READ)).len(), 1);
    }

    #[test]
    fn no_command_drops_an_event() {
        let (_server, mut client) = start(&[]);
        client.prepare();
        client.hold(2);
        let taken = read_ids(&client.call(READ));
        assert_eq!(client.call(READ), NullArray);
        assert_eq!(client.call("XGROUP DELCONSUMER s g ada"), Integer(2));
        assert_eq!(client.call("XTRIM s MAXLEN ~ 0"), Integer(0));
        assert_eq!(read_ids(&client.call(READ)), taken);
        for (line, advice) in [
            ("XADD s * user 1", "SLUICE.CART"),
            ("XTRIM s MAXLEN 0", "stream.retention_bytes"),
            ("XCLAIM s g ada 0 1-1 FORCE", "XGROUP SETID"),
            ("XREAD STREAMS s t 0 0", "one stream"),
            ("EXISTS s", "adapters.stream_key"),
        ] {
            let reply = client.call(line);
            assert!(reply.status() == "ERR" && format!("{reply:?}").contains(advice), "{reply:?}");
        }
    }

    #[test]
    fn a_configured_key_exists_and_excludes_others() {
        let (_server, mut client) = start(&[("adapters.stream_key", "Shop:orders")]);
        assert_eq!(client.call("exists Shop:orders"), Integer(1));
        client.expect("TYPE Shop:orders", "stream");
        client.expect("XGROUP CREATE Shop:orders g 0", "OK");
        client.expect("XGROUP CREATE mails g 0", "ERR");
        client.expect("EXISTS done:17", "ERR");
    }

    #[test]
    fn each_name_of_a_group_has_its_own_pool() {
        let (_server, mut client) = start(&[]);
        let names = ["ORDER_CONSUMER_GROUP", "Orders", "_.x", "a.b:c/ä", "orders"];
        let long = ["1", "2"].map(|end| "x".repeat(40) + end);
        for status in ["OK", "BUSYGROUP"] {
            for name in names.into_iter().chain(long.iter().map(String::as_str)) {
                client.expect(&format!("XGROUP CREATE s {name} 0"), status);
            }
        }
        let groups = client.call("XINFO GROUPS s");
        assert!(groups.elements()[..5].iter().map(|it| it.field("name").text()).eq(names));
        // The names of stored pools must never change.
        for pool in [
            "_-order_consumer_group",
            "_..orders",
            "_.a..b.-c._2f._c3._a4",
            "xxxxxxxxxxxxxxx-5841464ba454139c",
        ] {
            client.expect(&format!("XGROUP CREATE s {pool} 0"), "BUSYGROUP");
        }
    }

    #[test]
    fn an_id_with_another_time_names_no_event() {
        let (_server, mut client) = start(&[]);
        client.prepare();
        client.hold(3);
        let taken = read_ids(&client.call(READ));
        let (time, sequence) = taken[1].split_once('-').unwrap();
        let later = time.parse::<u64>().unwrap() + 1;
        let wrong = format!("{later}-{sequence} 1-{sequence} 1700000000000-{sequence}");
        assert_eq!(client.call(&format!("XCLAIM s g bob 0 {wrong} JUSTID")), Array(Vec::new()));
        assert_eq!(client.call(&format!("XACK s g {wrong}")), Integer(0));
        assert_eq!(ids(&client.call("XPENDING s g - + 9 ada")), taken);
        assert_eq!(client.call(&format!("XACK s g {} {wrong} {}", taken[2], taken[0])), Integer(2));
        // The event of a removed worker is not pending, but this worker may still finish it.
        assert_eq!(client.call("XGROUP DELCONSUMER s g ada"), Integer(1));
        assert_eq!(client.call(&format!("XACK s g {wrong}")), Integer(0));
        assert_eq!(client.call(&format!("XACK s g {}", taken[1])), Integer(1));
        client.expect(&format!("XCLAIM s none bob 0 {wrong}"), "NOGROUP");
    }

    #[test]
    fn a_read_that_need_not_block_answers_a_client_that_has_closed_its_sending_side() {
        let (server, mut client) = start(&[]);
        client.prepare();
        client.hold(1);
        for line in ["XREAD BLOCK 0 STREAMS s 0", "XREADGROUP GROUP g ada BLOCK 0 STREAMS s >"] {
            let mut reader = StreamClient::to(&server);
            reader.0.send(&resp_command(line)).unwrap();
            reader.0.socket().shutdown(Shutdown::Write).unwrap();
            assert!(!read_ids(&reader.0.receive().unwrap()).is_empty(), "{line}");
        }
    }
}
