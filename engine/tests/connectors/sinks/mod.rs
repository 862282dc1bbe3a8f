//! What the shared suite does not ask of the sinks.
//!
//! - `fixture`: a shop and a MySQL with careless defaults, which the scenarios share
//! - `rows`: the tables have the same contents as in PostgreSQL
//! - `handlers`: what a shop's own handler can do wrong
//! - `servers`: logins, hosts, and tables that do not fit
//! - `shards`: two databases of each kind

use sluice_testkit::MysqlFlavour;

mod fixture;
mod handlers;
mod rows;
mod servers;
mod shards;

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs MariaDB and PostgreSQL: .ci/run only connector_servers"]
    fn the_sink_keeps_its_guarantees_in_mariadb() {
        run_scenarios(MysqlFlavour::Mariadb);
    }

    #[test]
    #[ignore = "needs MySQL and PostgreSQL: .ci/run only connector_servers"]
    fn the_sink_keeps_its_guarantees_in_mysql() {
        run_scenarios(MysqlFlavour::Mysql);
    }
}

fn run_scenarios(flavour: MysqlFlavour) {
    let mut fixture = fixture::MysqlFixture::open(flavour);
    for scenario in [
        handlers::lost_replies_to_commits_count_no_point_twice,
        handlers::nothing_of_a_failed_handler_is_committed,
        handlers::a_stop_inside_the_handler_commits_nothing,
        handlers::the_server_ends_the_transaction_of_a_paused_member,
        servers::tables_that_could_lose_orders_are_refused,
        servers::a_login_needs_only_to_read_and_write,
        servers::a_generated_certificate_is_checked_without_its_host,
        servers::silent_and_read_only_hosts_and_locks_are_outlasted,
        servers::skipped_events_are_an_error_or_a_gap,
        rows::a_reused_id_never_overwrites_a_sold_order,
        rows::a_unique_key_of_the_shop_never_merges_two_orders,
        rows::all_rows_are_those_of_postgres,
        shards::in_mysql,
    ] {
        fixture.reset();
        scenario(&mut fixture);
    }
}
