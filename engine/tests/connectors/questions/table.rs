//! One test for each destination, with a cell or more for each question. The table in
//! `docs/reference/connectors.md` says the same to users.

use super::cell::Question::{
    AwayAtStart, Grows, MadeAnew, ReadOnly, SameNames, Shrinks, WrongPassword,
};
use super::cell::Reaction::{
    CannotApply, CannotNotice, Continues, Exits, FollowsWithNote, ReportsLoss, Waits,
};
use super::cell::cell;
use super::examination::ask;

mod thorough {
    use super::*;
    use crate::mysql::MysqlSubject;
    use crate::questions::cell::TableCell;

    const NEW_DATABASE: &str = "this database has no data of the group";
    const NO_ROWS: &str = "no longer in the table";

    #[test]
    #[ignore = "needs NATS: .ci/run only tools"]
    fn the_relay_to_nats_reacts_as_documented() {
        type S = crate::nats::NatsSubject;
        ask::<S>(&[
            cell(WrongPassword, Exits("rejected the login")),
            cell(AwayAtStart, Waits("cannot be reached")),
            cell(SameNames, Exits("belongs to NATS stream")),
            cell(ReadOnly, Waits("maximum messages"))
                .after(S::take_no_more)
                .mended_by(S::lift_limit),
            cell(Grows, Continues("has a limit")).after(S::set_high_limit).while_stopped(),
            cell(Grows, Continues("")).after(S::lift_limit),
            cell(Shrinks, ReportsLoss("a lower max_msgs")).after(S::keep_few).mended_by(S::reset),
            cell(Shrinks, ReportsLoss("purged")).after(S::purge).while_idle(),
            cell(Shrinks, ReportsLoss("purged"))
                .after(S::purge)
                .while_stopped()
                .mended_by(S::purge),
            cell(MadeAnew, ReportsLoss("created again")).after(S::delete).while_idle(),
            cell(MadeAnew, ReportsLoss("created again"))
                .after(S::renew)
                .at_once()
                .mended_by(S::purge),
        ]);
    }

    #[test]
    #[ignore = "needs PostgreSQL: .ci/run only tools"]
    fn the_sink_for_postgres_reacts_as_documented() {
        type S = crate::postgres::PostgresSubject;
        ask::<S>(&[
            cell(WrongPassword, Exits("password authentication failed")),
            cell(AwayAtStart, Waits("error connecting")),
            cell(SameNames, Exits(NEW_DATABASE)),
            cell(ReadOnly, Waits("is read-only"))
                .after(S::forbid_writes)
                .mended_by(S::allow_writes),
            cell(ReadOnly, Exits("permission denied")).after(S::revoke).mended_by(S::grant),
            cell(Grows, Continues("")).after(S::add_column),
            cell(MadeAnew, Exits(NEW_DATABASE)).after(S::renew_database).at_once(),
            cell(MadeAnew, ReportsLoss(NO_ROWS)).after(S::renew_table),
            cell(Shrinks, ReportsLoss(NO_ROWS)).after(S::empty_table).while_idle(),
            cell(Shrinks, ReportsLoss(NO_ROWS)).after(S::empty_table).while_stopped(),
        ]);
    }

    fn cells_of_mysql<const IS_MARIADB: bool>() -> Vec<TableCell<MysqlSubject<IS_MARIADB>>> {
        use MysqlSubject as S;
        vec![
            cell(WrongPassword, Exits("error 1045")),
            cell(AwayAtStart, Waits("refused")),
            cell(SameNames, Exits(NEW_DATABASE)),
            cell(ReadOnly, Waits("read-only")).after(S::forbid_writes).mended_by(S::allow_writes),
            cell(ReadOnly, Exits("denied")).after(S::revoke).mended_by(S::grant),
            cell(Grows, Continues("")).after(S::add_column),
            cell(MadeAnew, Exits(NEW_DATABASE)).after(S::renew_database).at_once(),
            cell(MadeAnew, ReportsLoss(NO_ROWS)).after(S::renew_table),
            cell(Shrinks, ReportsLoss(NO_ROWS)).after(S::empty_table).while_idle(),
            cell(Shrinks, ReportsLoss(NO_ROWS)).after(S::empty_table).while_stopped(),
        ]
    }

    #[test]
    #[ignore = "needs MariaDB: .ci/run only connector_servers"]
    fn the_sink_for_mariadb_reacts_as_documented() {
        ask(&cells_of_mysql::<true>());
    }

    #[test]
    #[ignore = "needs MySQL: .ci/run only connector_servers"]
    fn the_sink_for_mysql_reacts_as_documented() {
        type S = MysqlSubject;
        let mut cells = vec![
            cell(ReadOnly, Waits("read only"))
                .after(S::lock_database)
                .mended_by(S::unlock_database),
        ];
        cells.extend(cells_of_mysql());
        ask(&cells);
    }

    #[test]
    #[ignore = "needs RabbitMQ: .ci/run only connector_servers"]
    fn the_relay_to_rabbitmq_reacts_as_documented() {
        type S = crate::rabbitmq::RabbitmqSubject;
        const NO_QUEUE: &str = "queue orders was missing";
        ask::<S>(&[
            cell(WrongPassword, Exits("ACCESS_REFUSED")),
            cell(AwayAtStart, Waits("cannot connect")),
            cell(SameNames, FollowsWithNote),
            cell(ReadOnly, Waits("ACCESS_REFUSED")).after(S::revoke).mended_by(S::grant),
            cell(MadeAnew, ReportsLoss(NO_QUEUE)).after(S::renew).at_once(),
            cell(MadeAnew, CannotNotice("an older relay also leaves no marker"))
                .after(S::renew)
                .while_stopped(),
            cell(MadeAnew, ReportsLoss(NO_QUEUE)).after(S::delete).while_stopped(),
            cell(MadeAnew, ReportsLoss(NO_QUEUE)).after(S::delete).while_idle(),
            cell(Shrinks, Waits("it is full")).after(S::keep_few).mended_by(S::lift_limit),
            cell(Shrinks, CannotNotice("a purge looks like a consumer")).after(S::purge),
            // A move to a larger machine must not look like a new queue.
            cell(Grows, Continues("")).after(crate::subject::Subject::restart),
            // This is last, because a quorum queue does not survive a kill in its first moments.
            cell(Grows, Continues("")).after(S::add_queue),
        ]);
    }

    #[test]
    #[ignore = "needs setpriv: apt-get install util-linux"]
    fn the_relay_to_a_webhook_reacts_as_documented() {
        type S = crate::webhook::WebhookSubject;
        ask::<S>(&[
            cell(WrongPassword, Exits("401"))
                .after(S::answer::<401>)
                .while_stopped()
                .mended_by(S::answer::<204>),
            cell(WrongPassword, Waits("401")).after(S::answer::<401>).mended_by(S::answer::<204>),
            cell(AwayAtStart, Waits("cannot connect")),
            cell(AwayAtStart, Waits("502")).after(S::answer::<502>).mended_by(S::answer::<204>),
            cell(SameNames, FollowsWithNote),
            cell(ReadOnly, Waits("405")).after(S::answer::<405>).mended_by(S::answer::<204>),
            cell(Shrinks, Continues("")).after(S::take_single_events),
            cell(Grows, CannotApply("the relay sees one URL, however many servers answer it")),
            cell(MadeAnew, CannotNotice("a receiver does not say what it has")).after(S::renew),
        ]);
    }

    #[test]
    #[ignore = "needs RocketMQ: .ci/run only rocketmq_broker"]
    fn the_relay_to_rocketmq_reacts_as_documented() {
        type S = crate::rocketmq::RocketmqSubject;
        ask::<S>(&[
            cell(WrongPassword, Exits("Check the login")),
            cell(ReadOnly, Waits("perm=6")).after(S::forbid_writes).mended_by(S::allow_writes),
            cell(MadeAnew, ReportsLoss("lost confirmed")).after(S::renew_topic),
            cell(MadeAnew, ReportsLoss("lost confirmed")).after(S::renew_topic).while_stopped(),
            cell(Grows, Continues("")).after(S::resize::<12>),
            cell(Grows, Continues("now uses 16 queues")).after(S::resize::<16>).while_stopped(),
            cell(Shrinks, ReportsLoss("12 of the 16")).after(S::resize::<4>),
            cell(Shrinks, ReportsLoss("3 of the 4")).after(S::resize::<1>).while_stopped(),
            cell(SameNames, Exits("no name server and no broker")),
            cell(AwayAtStart, Waits("no running broker")),
        ]);
    }

    #[cfg(feature = "kafka")]
    mod kafka {
        use super::*;

        #[test]
        #[ignore = "needs Kafka: .ci/run only kafka_broker"]
        fn the_relay_to_kafka_reacts_as_documented() {
            type S = crate::kafka::ApacheKafka;
            let loss =
                |question, text| cell(question, ReportsLoss(text)).mended_by(S::delete_both_topics);
            ask::<S>(&[
                cell(WrongPassword, Exits("Authentication failed")),
                cell(AwayAtStart, Waits("no answer from")),
                cell(SameNames, Exits("belongs to Kafka topic")),
                cell(ReadOnly, Exits("denies access"))
                    .after(S::forbid_writes)
                    .mended_by(S::allow_writes),
                cell(Grows, Continues("leaves them empty")).after(S::add_partitions),
                cell(MadeAnew, Continues("moved_back")).after(S::delete_topic),
                cell(MadeAnew, Continues("moved_back")).after(S::delete_both_topics).while_idle(),
                loss(MadeAnew, "seems to be new").after(S::delete_both_topics).while_stopped(),
                loss(Shrinks, "records were deleted").after(S::delete_records).while_idle(),
                loss(Shrinks, "records were deleted").after(S::delete_records).while_stopped(),
            ]);
        }
    }
}
