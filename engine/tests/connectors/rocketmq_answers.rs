//! Answers that the installed RocketMQ does not give: those of ACL 1, and of hosted services.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};
use sluice_testkit::{Acceptor, PASSWORD, fixed_address};

use crate::push_trial::{assert_refused, shop_with_events, start_relay, wait_for_text};

/// A name server and a broker on one port. It has the topic only in the namespace `shop`. It is
/// busy once, and then refuses all other requests with this code and remark.
fn start_server(code: u16, remark: &'static str) -> Acceptor {
    let address = fixed_address();
    let route = json!({
        "brokerDatas": [{ "brokerName": "a", "brokerAddrs": { "0": address.to_string() } }],
        "queueDatas": [{ "brokerName": "a", "readQueueNums": 1, "writeQueueNums": 1, "perm": 6 }],
    });
    let is_busy = AtomicBool::new(true);
    let serve = move |mut stream: &TcpStream| loop {
        let mut lengths = [[0; 4]; 2];
        stream.read_exact(lengths.as_flattened_mut())?;
        let [frame_len, header_len] = lengths.map(|bytes| u32::from_be_bytes(bytes) as usize);
        let mut frame = vec![0; frame_len - 4];
        stream.read_exact(&mut frame)?;
        let request: Value = serde_json::from_slice(&frame[..header_len]).unwrap();
        let fields = &request["extFields"];
        let (code, body) = if fields["ns"] != "shop" || fields["nsd"] != "true" {
            (17, String::new())
        } else if request["code"] == 105 {
            (0, route.to_string())
        } else if is_busy.swap(false, Ordering::Relaxed) {
            (2, String::new())
        } else {
            (code, String::new())
        };
        let opaque = &request["opaque"];
        let header = json!({ "code": code, "remark": remark, "opaque": opaque, "flag": 1 });
        let header = header.to_string();
        let lengths = [4 + header.len() + body.len(), header.len()];
        let lengths = lengths.map(|length| (length as u32).to_be_bytes());
        stream.write_all(&[lengths.as_flattened(), header.as_bytes(), body.as_bytes()].concat())?;
    };
    Acceptor::start(address, serve)
}

fn flags(server: &Acceptor) -> String {
    format!("--rocketmq shop:{PASSWORD}@{} --rocketmq-namespace shop", server.address())
}

mod thorough {
    use super::*;

    #[test]
    fn a_refused_login_ends_the_relay_and_an_outage_does_not() {
        let shop = shop_with_events();
        let wrong_password = "org.apache.rocketmq.acl.common.AclException: Check signature failed";
        let server = start_server(1, wrong_password);
        assert_refused(start_relay(&shop, &flags(&server)), "Check the login");
        assert_refused(start_relay(&shop, &format!("{}%", flags(&server))), "namespace");
        for (code, remark) in [
            (16, "the broker[10.0.0.1] sending message is forbidden"),
            (13, "TopicMessageType validate failed, the expected type is UNSPECIFIED"),
        ] {
            let server = start_server(code, remark);
            let mut relay = start_relay(&shop, &flags(&server));
            wait_for_text(&mut relay, remark, 3);
            relay.stop();
            assert_eq!(shop.cursor(), 0);
            shop.command("group rebind orders --yes");
        }
    }
}
