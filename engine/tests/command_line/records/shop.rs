//! A node in a folder, which is lost and restored.

use std::ops::{Deref, DerefMut};

use serde_json::{Value, json};
use sluice_client::Client;
use sluice_testkit::command::run_step;
use sluice_testkit::command::text_of;
use sluice_testkit::harness::run;
use sluice_testkit::site::Site;

pub struct LostShop(pub Site);

impl Deref for LostShop {
    type Target = Site;

    fn deref(&self) -> &Site {
        &self.0
    }
}

impl DerefMut for LostShop {
    fn deref_mut(&mut self) -> &mut Site {
        &mut self.0
    }
}

impl LostShop {
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    pub fn start_with(flags: &[&str]) -> Self {
        Self(Site::start(flags))
    }

    /// The path as a word of a command line.
    pub fn path(&self, name: &str) -> String {
        self.0.path(name).display().to_string()
    }

    /// Runs a line in a shell in the folder. Returns its exit code and all that it has printed.
    pub fn shell(&self, line: &str) -> (i32, String) {
        text_of(&mut self.script(&format!("set +e; {line}")))
    }

    /// Runs a command of `sluice` or a [step](run_step), and returns its exit code and its JSON.
    pub fn run(&self, line: &str) -> (i32, Value) {
        run_step(line, |line| {
            let (exit, text) = self.shell(&format!("sluice {line} --json"));
            let object = serde_json::from_str(text.lines().next().unwrap_or_default());
            (exit, object.unwrap_or_else(|_| panic!("{line}: {text}")))
        })
    }

    /// Runs commands, which `;` separates. Returns the output of the last.
    #[track_caller]
    pub fn ok(&self, lines: &str) -> Value {
        let mut last = Value::Null;
        for line in lines.split(';') {
            let (exit, output) = self.run(line);
            assert_eq!(exit, 0, "{line}: {output}");
            last = output;
        }
        last
    }

    /// Expects this error, and that the cluster has not caught up. Returns the message.
    #[track_caller]
    pub fn refuses(&self, flags: &str, error: &str) -> String {
        let (exit, output) = self.run(&format!("reconcile --catch-up {flags}"));
        assert_eq!((exit, &output["error"]), (2, &json!(error)), "{flags}: {output}");
        assert_eq!(self.resume("--accept-risk")["outcome"], "not_caught_up");
        output["message"].as_str().unwrap().to_owned()
    }

    /// Writes a provider's list in which this cart has paid for one unit.
    pub fn write_paid(&self, file: &str, reference: &str, cart: &str, user: &str, product: &str) {
        let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
        let row = format!(r#"{cart}1,paid,{now},{reference},{cart},{user},"{{""{product}"": 1}}""#);
        self.write(file, format!("payment,state,time,reference,cart,user,items\n{row}\n"));
    }

    /// Runs a catch-up that has findings.
    #[track_caller]
    pub fn findings(&self, flags: &str) -> Value {
        let (exit, output) = self.run(&format!("reconcile --catch-up {flags}"));
        assert_eq!((exit, &output["outcome"]), (1, &json!("caught_up")), "{flags}: {output}");
        output
    }

    /// Lets the events describe the catalogue, as a relay does when it starts.
    pub fn record_catalogue(&self) {
        run(async { Client::connect(&self.node.url).await.unwrap().record_catalogue().await })
            .unwrap();
    }

    /// The lines of `sluice tail --json`.
    pub fn tail(&self) -> String {
        let (exit, text) =
            self.shell("sluice tail --from beginning --no-follow --json 2>/dev/null");
        assert_eq!(exit, 0, "{text}");
        text
    }

    /// Pastes the command that declares the old node gone, if the cluster asks for it.
    pub fn resume(&self, flags: &str) -> Value {
        let (_, output) = self.run(&format!("resume {flags}"));
        let Some(next) = output["next_command"].as_str() else { return output };
        serde_json::from_str(&self.shell(next).1).unwrap()
    }

    #[track_caller]
    pub fn sell_again(&self, flags: &str) {
        let output = self.resume(&format!("--accept-risk {flags}"));
        assert_eq!(output["outcome"], "selling", "{output}");
    }
}
