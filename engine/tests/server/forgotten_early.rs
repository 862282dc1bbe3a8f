//! When paid orders have given way within their return period, each port and the command line say
//! so.

use serde_json::Value;
use sluice_testkit::command::{json_of, sluice_command};
use sluice_testkit::ports::call::*;
use sluice_testkit::ports::{HttpPort, NativePort, Port, RedisPort, repeat_until};
use sluice_testkit::resp_client::RespClient;

use crate::scenarios::shop::{PortKind, Shop, new_id};

#[test]
fn the_answers_about_an_order_that_has_given_way_say_so() {
    let settings = [("cluster.outcome_retention", "1s"), ("cluster.records_max", "1000")];
    let mut shop = Shop::open(PortKind::Native, &settings);
    let products: Vec<_> = (1..=25).map(|number: u32| number.to_string()).collect();
    let all: Vec<_> = products.iter().map(|product| (product.as_str(), 1)).collect();
    products.iter().for_each(|product| shop.set_up(&put_product(product, 100_000)));
    for cart in ["A0", "A1", "A2", "last"] {
        shop.buy(cart, "ada", &[("7", 1)]);
    }
    let buy_more = || {
        shop.buy(&new_id(), "ada", &all);
        shop.send(&show_order("last#1"))
    };
    repeat_until(buy_more, |reply| reply.has("maybe_forgotten"));
    run(&shop, "limits --records-max 9000");

    let mut redis = RedisPort::new(RespClient::connect(shop.server.redis_address()).unwrap());
    let mut http = HttpPort::new(&shop.operator);
    for call in [show_order("last#1"), cancel("last#1")] {
        http.fails(&call, "maybe_forgotten forgotten_early=1 remembers_from_ms");
        let error = &redis.fails(&call, "maybe_forgotten")["detail"];
        assert!(
            error.contains("forgotten_early") && error.contains("remembers_from_ms=1"),
            "{error}"
        );
    }
    assert_eq!(shop.operator.done("GET /v1/users/ada/reservations")["forgotten_early"], true);
    for command in ["show last#1", "orders --user bob"] {
        assert_eq!(run(&shop, command)["forgotten_early"], true, "{command}");
    }

    let ports: [&mut dyn Port; 3] =
        [&mut NativePort::connect(&shop.server.url()), &mut redis, &mut http];
    for (nth, port) in ports.into_iter().enumerate() {
        let hold = |cart: &str| hold_cart(&format!("{cart}{nth}"), "ada", &[("7", 1)]);
        port.succeeds(&hold("A"), "reserved forgotten_early=1 detail");
        port.succeeds(&hold("B"), "reserved !forgotten_early");
    }
}

fn run(shop: &Shop, arguments: &str) -> Value {
    let mut command = sluice_command();
    command.args(arguments.split(' ')).args(["--json", "--deadline", "50s"]);
    json_of(command.env("SLUICE_SERVER", shop.server.url())).json
}
