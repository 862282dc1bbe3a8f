//! A site with several drops, and doors that read a file of rules.

use std::fs::File;
use std::process::Command;

use sluice_testkit::command::sluice_command;
use sluice_testkit::door::DoorProcess;
use sluice_testkit::wait_until;

use crate::guarded_shop::GuardedShop;

pub const OTHERWISE_OPEN: &str = "[otherwise]\naccess = 'open'\n";

/// A rule for each of these rooms, whose path is its name.
pub fn own_paths(rooms: &[&str]) -> String {
    let rule = |room: &&str| format!("[[rule]]\npath = '/{room}'\nroom = '{room}'\n");
    rooms.iter().map(rule).collect::<String>() + OTHERWISE_OPEN
}

impl GuardedShop {
    pub fn with_running_drops(names: &[&str]) -> Self {
        let site = Self::without_drop();
        for name in names {
            site.plan_drop(name, name);
            site.ok(&format!("drop start {name} --yes"));
        }
        site
    }

    /// Its start is years away.
    pub fn plan_drop(&self, name: &str, product: &str) {
        let text = format!(
            "drop = '{name}'\nopens = '2037-01-15T10:00Z'
            products.{product} = {{ stock = 9, limit = 2, hold = '1h' }}
            waiting_room = {{ wave = '500ms', ticket_time = '1h' }}"
        );
        self.ok(&format!("apply {}", self.write("drop.toml", text).display()));
    }

    pub fn door_with_rules(&self, rules: &str, flags: &[&str]) -> DoorProcess {
        self.write("rules.toml", rules);
        self.ready_door(&[&["--rules", "rules.toml"], flags].concat())
    }

    /// The flags name its rooms.
    pub fn ready_door(&self, flags: &[&str]) -> DoorProcess {
        let log = File::create(self.path("door.log")).unwrap();
        let door = DoorProcess::start(self.roomless_door_command().args(flags).stderr(log));
        wait_until("a ready door", || door.visitor("").get("/_sluice/health").status == 200);
        door
    }

    pub fn roomless_door_command(&self) -> Command {
        let mut command = sluice_command();
        command.args("door --json --work 20 --threads 1 --trusted-proxy 127.0.0.1".split(' '));
        command.args(["--listen", "127.0.0.1:0", "--metrics-listen", "127.0.0.1:0"]);
        command.args(["--upstream", &format!("http://{}", self.shop.address)]);
        command.env("SLUICE_SERVER", &self.node.url).current_dir(self.dir.path());
        command
    }

    /// Waits for these words of the newest door.
    pub fn wait_for_log(&self, words: &str) {
        let log = self.path("door.log");
        wait_until(words, || std::fs::read_to_string(&log).unwrap().contains(words));
    }
}
