//! `sluice status --drop` with a real sink, door and backup, which then die.

use sluice_launcher::free_address;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::{NatsServer, PostgresServer, until};

use crate::drop_status::{apply, expect_status, only};
use crate::services::{expect_services, start, start_door, write_certificate};
use crate::shop::TestShop;

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn each_missing_or_dead_program_is_named() {
    let shop = TestShop::start();
    let postgres = PostgresServer::start();
    apply(&shop, "shoes", "waiting_room.rate = '5/s'\nproducts.A.stock = 5");
    apply(&shop, "hats", "waiting_room.rate = '5/s'\nproducts.B.stock = 5");
    expect_status(&shop, "shoes", 1, &["no_sink", "no_door", "no_backup"]);
    shop.run("mkdir backups; sluice backup backups");
    let of_backup = only("backup", "shoes --deadline 2s");
    expect_status(&shop, &of_backup, 1, &["backup_not_following"]);

    let folder = shop.path("backups");
    let nobody = free_address().unwrap();
    let door_flags = "--listen 127.0.0.1:0 --protect /a --shop-health off";
    let mut programs = [
        format!("postgres-sink --postgres {}", postgres.url()),
        format!("door --drop shoes --upstream http://{nobody} {door_flags}"),
        format!("backup {} --follow --ops {nobody},{}", folder.display(), shop.node.ops),
    ]
    .map(|line| start(&shop, &line));
    expect_status(&shop, "shoes", 0, &[]);
    let ports = format!("--ops {nobody},$SLUICE_OPS");
    shop.run(&format!("sluice reconcile --report {ports} --postgres '{}'", postgres.url()));
    expect_status(&shop, "hats", 1, &["no_door"]);
    shop.run("sluice door off shoes --yes");
    expect_status(&shop, &only("door", "shoes"), 1, &["room_off"]);
    shop.run("sluice door on shoes");
    // An event that the killed sink has not acknowledged would become a further problem.
    run(until("the sink has all events", async || {
        shop.run("sluice group list --json").contains(r#""lag":0"#)
    }));

    programs.iter_mut().for_each(CommandProcess::kill);
    let codes = ["sink_stopped", "no_door", "backup_stopped"].map(|code| [code, "service_silent"]);
    expect_status(&shop, "shoes --deadline 2s", 1, codes.as_flattened());
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn an_idle_sink_names_its_stopped_database_and_goes_with_its_group() {
    let shop = TestShop::start();
    let mut postgres = PostgresServer::start();
    apply(&shop, "shoes", "products.A.stock = 5");
    let mut sink = start(&shop, &format!("postgres-sink --postgres {}", postgres.url()));
    expect_services(&shop, &["running"]);
    postgres.kill();
    expect_services(&shop, &["running database_fails"]);
    postgres.restart();
    expect_services(&shop, &["running"]);
    sink.stop();
    expect_services(&shop, &["stopped service_stopped"]);
    shop.run("sluice group remove postgres-sink --yes");
    expect_services(&shop, &[]);
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn a_sink_tells_no_winner_of_a_raffle() {
    let shop = TestShop::start();
    let postgres = PostgresServer::start();
    apply(&shop, "caps", "products.A.stock = 5\nwaiting_list.answer_time = '1h'");
    let _sink = start(&shop, &format!("postgres-sink --postgres {}", postgres.url()));
    expect_services(&shop, &["running"]);
    expect_status(&shop, &only("drop", "caps"), 1, &["offers_unread"]);
}

#[test]
#[ignore = "needs NATS: apt-get install --no-install-recommends nats-server"]
fn idle_relays_name_their_stopped_broker_and_webhook() {
    let shop = TestShop::start();
    let mut nats = NatsServer::start();
    let webhook = std::net::TcpListener::bind(free_address().unwrap()).unwrap();
    shop.write("secret", format!("whsec_{}", "abcd".repeat(8)));
    let address = webhook.local_addr().unwrap();
    let _relays = [
        format!("relay --nats {}", nats.url()),
        format!("relay --webhook http://{address}/ --webhook-secret-file DIR/secret"),
    ]
    .map(|line| start(&shop, &line));
    expect_services(&shop, &["running"; 2]);
    nats.kill();
    drop(webhook);
    expect_services(&shop, &["running delivery_fails"; 2]);
    nats.restart();
    expect_services(&shop, &["running", "running delivery_fails"]);
}

#[test]
#[ignore = "a door reads its certificate only every 10 s"]
fn a_door_reports_a_damaged_certificate_and_a_renewed_one() {
    let shop = TestShop::start();
    apply(&shop, "shoes", "waiting_room.rate = '5/s'\nproducts.A.stock = 5");
    write_certificate(&shop, "door", 0);
    let _door = start_door(&shop, "door");
    expect_services(&shop, &["running certificate_expired"]);
    shop.write("door.pem", "damaged");
    expect_services(&shop, &["running certificate_invalid certificate_expired"]);
    write_certificate(&shop, "door", 90);
    expect_services(&shop, &["running"]);
}
