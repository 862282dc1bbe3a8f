//! What the staff do with drops, through the functions of `sluice apply` and of the console.

use std::pin::pin;

use futures_util::FutureExt;
use sluice_client::drop_calls::DropCalls;
use sluice_client::outcome::Outcome;
use sluice_client::{Client, SaleName, Status, UserId};
use sluice_drop::{
    CountClaim, DropCatalogue, DropPlan, NewStart, PlanOptions, WantedDrop, move_start,
    read_drop_file, read_drop_text, write_drop_file,
};
use sluice_protocol::drops::SteerAction;
use tempfile::TempDir;

use super::buyers::{KEY_ID, SHOP_SECRET};
use super::steps::{SCARCE, StaffAction, YearFile, sku};

pub struct YearStaff {
    /// It has one file for each drop.
    folder: TempDir,
    /// The stock of each product that a twin adds to its file. Empty in the shop.
    stock: Vec<u64>,
}

impl YearStaff {
    pub fn new(stock: Vec<u64>) -> Self {
        Self { folder: tempfile::tempdir().unwrap(), stock }
    }

    /// Returns what has happened.
    pub async fn act(&self, client: &Client, name: SaleName, action: &StaffAction) -> &'static str {
        let steer = async |action: SteerAction, happening: &'static str| {
            let answer = DropCalls { client, name }.steer(&action).await.unwrap();
            assert_eq!(answer.status(), Some(Status::Done), "{action:?}: {answer:?}");
            happening
        };
        match action {
            StaffAction::Apply(file) => {
                self.write(name, file);
                apply(client, &self.read(name), &PlanOptions::default()).await;
                "apply"
            }
            StaffAction::ApplyKilled(file, requests) => {
                self.write(name, file);
                kill_apply(client, &self.read(name), *requests).await
            }
            StaffAction::ApplyUnchanged { overwrites } => {
                let options = PlanOptions { overwrites: *overwrites, ..PlanOptions::default() };
                match apply(client, &self.read(name), &options).await.differences.len() {
                    0 => "unchanged file",
                    _ => "unchanged file after staff",
                }
            }
            StaffAction::Save(key, value) => {
                save(client, &edit_form(client, name, key, *value).await).await;
                "save"
            }
            StaffAction::Count(units) => {
                let mut form = read_drop_text(&export(client, name).await.unwrap()).unwrap();
                let now_ms = client.stream_bounds().await.unwrap().at.time_ms + 1;
                form.set_count(
                    &sku(SCARCE).parse().unwrap(),
                    *units,
                    now_ms,
                    CountClaim::net(Some(0)),
                );
                save(client, &form).await;
                "count"
            }
            StaffAction::AddKey => {
                let outcome = client.add_sale_key(name.as_str(), KEY_ID, &SHOP_SECRET).await;
                assert!(outcome.unwrap().report().is_success);
                "key"
            }
            StaffAction::Postpone(by_ms) => {
                move_start(client, name, NewStart::Later(*by_ms), None, "").await.unwrap();
                "postponement"
            }
            StaffAction::Try(users) => {
                let testers = users.iter().copied().map(UserId).collect();
                let trial =
                    SteerAction::BeginTrial { testers, wait_ms: 60_000, length_ms: 300_000 };
                steer(trial, "trial").await
            }
            StaffAction::Pause => {
                steer(SteerAction::Pause { message: "Wait".into() }, "pause").await
            }
            StaffAction::Resume => steer(SteerAction::Resume, "resume").await,
            StaffAction::CallOff => steer(SteerAction::CallOff, "call-off").await,
        }
    }

    /// No event has the secret of a drop. One that is newer than the backup gets it from its file.
    pub async fn replace_lost_secrets(&self, client: &Client) {
        for name in client.sales().await.unwrap().into_iter().map(|sale| sale.name) {
            let (status, _) = DropCalls { client, name }.status().await.unwrap().unwrap();
            if status.lacks_secret {
                apply(client, &self.read(name), &PlanOptions::default()).await;
            }
        }
    }

    fn write(&self, name: SaleName, file: &YearFile) {
        let text = file.with_stock(&self.stock).text();
        std::fs::write(self.folder.path().join(name.as_str()), text).unwrap();
    }

    fn read(&self, name: SaleName) -> WantedDrop {
        read_drop_file(&self.folder.path().join(name.as_str())).unwrap()
    }
}

async fn apply(client: &Client, wanted: &WantedDrop, options: &PlanOptions) -> DropPlan {
    let mut plan = DropPlan::read(client, wanted, options).await.unwrap();
    // Staff agree to each doubt.
    plan.doubts.clear();
    assert!(plan.obstacles.is_empty(), "{}: {:?}", wanted.name, plan.obstacles);
    plan.apply(client, |_| {}).await.unwrap();
    plan
}

async fn save(client: &Client, form: &WantedDrop) {
    apply(client, form, &PlanOptions { is_by_staff: true, ..PlanOptions::default() }).await;
}

async fn export(client: &Client, name: SaleName) -> Option<String> {
    DropCatalogue::read(client, name).await.unwrap().as_ref().map(write_drop_file)
}

/// The form of the console has the exported drop, and sends each value as a text.
async fn edit_form(client: &Client, name: SaleName, key: &str, value: u32) -> WantedDrop {
    let mut form = toml::Value::Table(export(client, name).await.unwrap().parse().unwrap());
    let mut field = &mut form;
    for word in key.split('.') {
        field = field.as_table_mut().unwrap().entry(word).or_insert(toml::Table::new().into());
    }
    *field = value.to_string().into();
    read_drop_text(&toml::to_string(&form).unwrap()).unwrap()
}

/// The node executes the last request of the killed `apply`, which never reads the answer.
async fn kill_apply(client: &Client, wanted: &WantedDrop, requests: u32) -> &'static str {
    let options = PlanOptions::default();
    let before = export(client, wanted.name).await;
    let mut plan = DropPlan::read(client, wanted, &options).await.unwrap();
    plan.doubts.clear();
    {
        let mut applying = pin!(plan.apply(client, |_| {}).fuse());
        for _ in 0..requests {
            applying.as_mut().now_or_never().transpose().unwrap();
            // A read can share a write with that request, and overtake it. A second one cannot.
            client.current_index().await.unwrap();
            client.current_index().await.unwrap();
        }
    }
    let between = export(client, wanted.name).await;
    apply(client, wanted, &options).await;
    match (between == before, between == export(client, wanted.name).await) {
        (true, true) => "apply",
        (true, false) => "apply killed before its change",
        (false, true) => "apply killed after its change",
        (false, false) => panic!("a killed apply has left a part of its change: {between:?}"),
    }
}
