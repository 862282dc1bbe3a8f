//! Runs the cells of one destination. Each begins and ends with a connector that has delivered all
//! events.

use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use sluice_testkit::command::expect_exit;
use sluice_testkit::{becomes_true, wait_until};

use super::cell::{ChangeMoment, Question, QuestionSubject, Reaction, TableCell};
use crate::comparison::compare;
use crate::connector::{ConnectorProcess, GROUP, binary};
use crate::push_trial::{assert_refused, catch_up, sell, shop_with_events, wait_for_text};
use crate::shop::BusyShop;
use crate::subject::Arrivals;

/// Until a connector reacts, new customers come this often.
const SALE_INTERVAL: Duration = Duration::from_secs(3);

pub(super) fn ask<S: QuestionSubject>(cells: &[TableCell<S>]) {
    for question in Question::ALL {
        assert!(cells.iter().any(|cell| cell.question == question), "{question:?} has no cell");
    }
    let mut examination = Examination {
        subject: S::start_with_login(),
        shop: shop_with_events(),
        late_upto: 0,
        repair: None,
    };
    let mut connector = examination.start();
    examination.check(&mut connector);
    for cell in cells {
        eprintln!("{:?}, {:?}: {:?}", cell.question, cell.moment, cell.reaction);
        connector = match (cell.question, cell.reaction) {
            (_, Reaction::CannotApply(_)) => continue,
            (Question::SameNames, _) => examination.start_other(cell, connector),
            _ => examination.run(cell, connector),
        };
        if matches!(cell.question, Question::Shrinks | Question::Grows | Question::MadeAnew) {
            examination.late_upto = examination.shop.last_sequence();
        }
        examination.check(&mut connector);
    }
    connector.stop();
}

struct Examination<S> {
    subject: S,
    shop: BusyShop,
    /// Where copies can occur, the events up to this one may have lost their order.
    late_upto: u64,
    /// The command that has last written rows again. Such rows lack some columns of their events.
    repair: Option<String>,
}

impl<S: QuestionSubject> Examination<S> {
    fn run(&mut self, cell: &TableCell<S>, connector: ConnectorProcess) -> ConnectorProcess {
        let mut connector = self.change(cell, connector);
        match cell.reaction {
            Reaction::Continues(text) => {
                self.sell_until(cell, &mut || has_printed(&mut connector, text));
            }
            Reaction::Waits(text) => {
                self.sell_until(cell, &mut || has_printed(&mut connector, text));
                self.assert_waits(&mut connector);
                self.mend(cell);
            }
            Reaction::ReportsLoss(text) => {
                self.sell_until(cell, &mut || {
                    connector.assert_runs();
                    find_loss(&connector, text).is_some()
                });
                let loss = find_loss(&connector, text).unwrap();
                catch_up(&self.shop, &mut connector);
                connector.stop();
                self.mend(cell);
                self.follow_advice(&loss);
                return self.start();
            }
            Reaction::Exits(text) => {
                self.sell_until(cell, &mut || connector.process.exit_code().is_some());
                assert_refused(connector, text);
                self.recover_from_exit(cell, text);
                return self.start();
            }
            Reaction::CannotNotice(_) => {
                connector.stop();
                assert!(self.compare().is_err(), "nothing is lost");
                self.mend(cell);
                self.move_group_back();
                return self.start();
            }
            Reaction::FollowsWithNote | Reaction::CannotApply(_) => unreachable!(),
        }
        connector
    }

    /// Returns the connector that must react.
    fn change(&mut self, cell: &TableCell<S>, mut connector: ConnectorProcess) -> ConnectorProcess {
        let is_start = cell.question == Question::AwayAtStart || has_wrong_login(cell);
        if is_start || cell.moment == ChangeMoment::Stopped {
            connector.stop();
            match cell.change {
                Some(change) => change(&mut self.subject),
                None if cell.question == Question::AwayAtStart => self.subject.kill(),
                None => {}
            }
            return self.start_for(cell);
        }
        connector.forget_output();
        if cell.moment == ChangeMoment::Paused {
            connector.process.pause();
        }
        cell.change.expect("the cell says what happens")(&mut self.subject);
        connector.process.resume();
        connector
    }

    fn mend(&mut self, cell: &TableCell<S>) {
        match cell.mend {
            Some(mend) => mend(&mut self.subject),
            None if cell.question == Question::AwayAtStart => self.subject.restart(),
            None => {}
        }
    }

    fn sell_until(&mut self, cell: &TableCell<S>, has_reacted: &mut dyn FnMut() -> bool) {
        wait_until("the reaction", || {
            if cell.moment != ChangeMoment::Idle {
                sell(&mut self.shop);
            }
            becomes_true(SALE_INTERVAL, has_reacted)
        });
    }

    /// The connector must try again, and must not end.
    fn assert_waits(&mut self, connector: &mut ConnectorProcess) {
        let last = sell(&mut self.shop);
        let restarts = connector.metric("restarts_total");
        connector.wait_until("another attempt", &|it| it.metric("restarts_total") > restarts);
        assert!(self.shop.cursor() < last, "events are acknowledged that no server has");
    }

    /// The exit code 2 tells a supervisor that a restart cannot help.
    fn recover_from_exit(&mut self, cell: &TableCell<S>, text: &str) {
        let error = self.start_for(cell).expect_exit(2);
        assert!(error["message"].as_str().unwrap().contains(text), "{text}: {error}");
        if cell.mend.is_some() || has_wrong_login(cell) {
            self.mend(cell);
        } else {
            self.follow_advice(&error);
        }
    }

    fn start_other(
        &mut self,
        cell: &TableCell<S>,
        connector: ConnectorProcess,
    ) -> ConnectorProcess {
        let other = S::start_with_login();
        let text = if let Reaction::Exits(text) = cell.reaction { text } else { "has a member" };
        assert_refused(self.spawn(&other.login()), text);
        connector.stop();
        let mut second = self.spawn(&other.login());
        if cell.reaction == Reaction::FollowsWithNote {
            wait_for_text(&mut second, "If this is a second destination", 1);
            second.stop();
        } else {
            sell(&mut self.shop);
            assert_refused(second, text);
        }
        self.start()
    }

    /// The sale goes on, no further loss is reported, and the destination has all events.
    fn check(&mut self, connector: &mut ConnectorProcess) {
        sell(&mut self.shop);
        catch_up(&self.shop, connector);
        assert_eq!(connector.notice("lost"), None);
        assert_eq!(self.shop.dead_letters(), [0; 0]);
        match &self.repair {
            Some(repair) => self.paste(&repair.replace(" --repair", ""), 0),
            None => self.compare().unwrap_or_else(|why| panic!("{why}")),
        }
    }

    fn compare(&mut self) -> Result<(), String> {
        let arrivals = self.subject.arrivals();
        let has_copies = matches!(arrivals, Arrivals::WithCopies(_));
        let late = if has_copies { Vec::from_iter(1..=self.late_upto) } else { Vec::new() };
        compare(&arrivals, &self.shop.events(), &late)
    }

    fn follow_advice(&mut self, notice: &Value) {
        let quoted = notice["message"].as_str().unwrap().split('`').skip(1).step_by(2);
        for command in quoted.filter(|text| text.starts_with("sluice ")) {
            // A repair exits with 1, because it has found a difference.
            let is_repair = command.contains(" --repair");
            self.paste(command, is_repair.into());
            self.repair = is_repair.then(|| command.to_owned());
        }
    }

    fn move_group_back(&self) {
        self.shop.command(&format!("group seek {GROUP} --to beginning --yes"));
    }

    /// Runs a printed command in a shell that has the variables for which a message can ask.
    fn paste(&self, command: &str, exit_code: i32) {
        let mut shell = Command::new("/bin/sh");
        let line = command.replacen("sluice", r#""$0""#, 1) + " --deadline 60s";
        shell.args(["-c", &line]).arg(binary());
        let node = self.shop.cluster.node(1).process().unwrap();
        shell.env("SLUICE_OPS", node.ops_address());
        shell.env("SLUICE_SERVER", self.shop.cluster.url());
        for word in self.subject.login() {
            shell.envs(word.strip_prefix("--postgres=").map(|url| ("SLUICE_POSTGRES", url)));
            shell.envs(word.strip_prefix("--mysql=").map(|url| ("SLUICE_MYSQL", url)));
        }
        expect_exit(&mut shell, exit_code);
    }

    fn start_for(&self, cell: &TableCell<S>) -> ConnectorProcess {
        if has_wrong_login(cell) { self.spawn(&self.subject.wrong_login()) } else { self.start() }
    }

    fn start(&self) -> ConnectorProcess {
        self.spawn(&self.subject.login())
    }

    fn spawn(&self, arguments: &[String]) -> ConnectorProcess {
        ConnectorProcess::start(arguments, &self.shop.cluster.url(), "60s")
    }
}

fn has_wrong_login<S>(cell: &TableCell<S>) -> bool {
    cell.question == Question::WrongPassword && cell.change.is_none()
}

fn has_printed(connector: &mut ConnectorProcess, text: &str) -> bool {
    connector.assert_runs();
    connector.new_output().contains(text)
}

fn find_loss(connector: &ConnectorProcess, text: &str) -> Option<Value> {
    let is_loss = |notice: &Value| notice["state"] == "lost" && notice.to_string().contains(text);
    connector.notices().into_iter().find(is_loss)
}
