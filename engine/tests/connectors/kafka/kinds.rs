//! A relay with `--kinds`.

use serde_json::Value;
use sluice_testkit::wait_until;

use super::subject::model_trial;
use crate::comparison::compare;
use crate::connector::GROUP;
use crate::trial::Trial;

fn start_with(trial: &mut Trial, kinds: &str) {
    let arguments = [&trial.arguments[..], &[format!("--kinds={kinds}")]].concat();
    trial.connectors.push(trial.spawn(&arguments));
}

fn compare_selected(
    trial: &mut Trial,
    is_selected: fn(&Value) -> bool,
    after: u64,
) -> Result<(), String> {
    let mut events = trial.shop.events();
    events.retain(|event| is_selected(event) && event["sequence"].as_u64() > Some(after));
    compare(&trial.subject.arrivals(), &events, &[])
}

#[test]
fn the_position_passes_events_that_are_left_out_although_the_topic_stays_empty() {
    let (mut trial, kafka) = model_trial();
    start_with(&mut trial, "joined");
    trial.sell();
    assert_eq!(trial.take_connector().stop()["events"], 0);
    assert!(kafka.client().read("sluice").is_empty());
    let left_out = trial.shop.cursor();

    trial.start_connector();
    trial.sell();
    assert_eq!(["moved_back", "lost"].map(|state| trial.connectors[0].notice(state)), [None, None]);
    compare_selected(&mut trial, |_| true, left_out).unwrap();
    trial.take_connector().stop();

    trial.shop.command(&format!("group seek {GROUP} --to 0 --yes"));
    start_with(&mut trial, "confirmed");
    let error = trial.take_connector().expect_exit(2);
    assert!(error["message"].as_str().unwrap().contains("other --kinds"), "{error}");
}

#[test]
fn selected_events_arrive_once_despite_a_kill_and_an_unclean_election() {
    let (mut trial, kafka) = model_trial();
    let is_selected = |event: &Value| event["kind"] == "confirmed" || event["kind"] == "returned";
    start_with(&mut trial, "confirmed,returned");
    trial.sell();
    let replica = kafka.model().state().topics["sluice"].clone();
    start_with(&mut trial, "returned,confirmed");
    trial.rush();
    trial.take_connector().kill();
    trial.sell();
    compare_selected(&mut trial, is_selected, 0).unwrap();

    kafka.model().state().topics.insert("sluice".to_owned(), replica);
    wait_until("the lost events", || compare_selected(&mut trial, is_selected, 0).is_ok());
}
