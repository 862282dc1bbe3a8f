//! Runs each command with the roles that the table in `docs/reference/access.md` names, and
//! with all other roles. Also tests that a join token ends with the role of its inviter.

use std::fs;
use std::process::Stdio;

use serde_json::Value;
use sluice_access::accounts_file::{AccountEntry, AccountsFile};
use sluice_access::role::Role;
use sluice_access::token::AccessToken;
use sluice_launcher::free_address;
use sluice_testkit::command::{run_sluice_text, sluice_command};
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::process::{FREE_PORTS, ServingProcess};
use sluice_testkit::{MysqlFlavour, MysqlServer, NatsServer, PostgresServer, until};

/// What an account can have, in the words of the table, with the role and the group.
const GRANTS: [(&str, Role, Option<&str>); 11] = [
    ("`buy`", Role::Buy, None),
    ("`issue`", Role::Issue, None),
    ("`observe`", Role::Observe, None),
    ("`consume` with the group", Role::Consume, Some("orders")),
    ("`consume` with the group `*`", Role::Consume, Some("*")),
    ("`returns`", Role::Returns, None),
    ("`stock`", Role::Stock, None),
    ("`merchandise`", Role::Merchandise, None),
    ("`support`", Role::Support, None),
    ("`operate`", Role::Operate, None),
    ("`backup`", Role::Backup, None),
];

/// Sets of [`GRANTS`] have one bit for each. There is an account for each set.
const OBSERVE: u16 = 1 << 2;
const OWN_GROUP: u16 = 1 << 3;
const ALL_GROUPS: u16 = 1 << 4;
const STAFF: u16 = 0b11 << 7;
const OPERATE: u16 = 1 << 9;
/// It includes other grants, as `operate` does. Its only account has nothing else.
const BACKUP: u16 = 1 << 10;

/// The commands that two other grants allow together, as the text below the table says.
const SECOND_WAYS: [(&str, u16); 6] = [
    ("position", STAFF),
    ("door", STAFF),
    ("group list", STAFF),
    ("drop payments", OBSERVE),
    ("find", OBSERVE | ALL_GROUPS),
    ("drop export", OBSERVE | ALL_GROUPS),
];

/// One use of each command, in an order in which they succeed. `?` marks those whose answer may be
/// no. `$id`, `$place`, `$ticket` and `$reference` are the last values of these fields.
const EXAMPLES: &str = "
    product put 1 --stock 9 --hold 15m
    product restock 1 2 --id in-19
    product write-off 1 1
    product set-stock 1 11
    product count 1 9
    product draw 1 --none
    product returns 1 --period 30d
    product show 1
    product list
    product export stock.csv
    product import stock.csv
    group create orders
    cart hold A 1 --user 7
    show A#1
    orders --user 7
    explain 1 --user 7
    position orders A#1
    extend A#1 --until +16m
    payment settle $reference pay-A
    confirm A#1
    watch A#1
    ? cancel A#1
    return A#1
    staff-order 1 --user 9 --staff-reason gift
    group accept-exchanges orders
    transfer $id --to-user 8
    exchange $id --for 1
    cart hold C-2 1 --user 5
    payment notice $reference
    payment settle $reference pay-1
    cart show C-2
    payment return $reference
    payment unknown
    ? payment dismiss $reference pay-1
    tail --from 10m --no-follow
    group show orders
    group list
    group seek orders --to 10m --yes
    dead list orders --from 10m
    ? dead redrive orders 1
    ? dead drop orders 1
    group rebind orders --yes
    group remove orders --yes
    ban add 66
    ban show 66
    ban list
    ban remove 66
    forget 66
    limits --records-max 900000000
    product put 2 --stock 9 --late-confirms yes
    apply room.toml
    room show drop
    room list drop
    room join drop --user 3
    ? room value drop 00000000000000000000000000000000000000000000000000000000000000ff
    drop start drop --yes
    room claim drop --user 3 --place $place --wait 2m
    room bind --ticket $ticket --user 4
    room turn drop --user 3
    room leave drop --user 3 --place $place
    room move drop --user 3 --place $place --to-user 5
    room export drop --file line.txt
    ? room verify drop --user 3
    room remove drop --yes
    door capacity room --visitors 1 --rate 1/s
    door pass room
    door off room
    door on room
    apply drop.toml
    drop show filed
    ? find ada
    drop export filed
    drop try filed --tester ada
    drop pause filed
    drop resume filed
    drop postpone filed --delay 1h
    drop start filed --yes
    door ban filed 192.0.2.1
    room reset filed --yes
    drop results filed
    drop payments filed
    ? drop waiting filed
    drop list
    ? drop check filed
    drop change-secret filed --secret-id 0000000f
    drop key add filed 1 --key-file drop.key
    drop key remove filed 1 --yes
    drop end filed --yes
    drop call-off filed --yes
    drop remove filed --yes
    product open 1
    product close 1
    product seal 1
    ? product retire 2
    ? status
    digest
    backup shop.backup
    node list
    node invite
    ? node transfer 9
    ? node promote 9
    ? node replace 9 --by 8
    ? node remove 9";

const DROP_FILE: &str = "drop = 'filed'\nopens = '2097-01-15T10:00Z'\nproducts.A.stock = 1
    waiting_room.wave = '5s'";

const ROOM_FILE: &str = "drop = 'drop'\nopens = '2097-01-15T10:00Z'\nproducts.B.stock = 9
    waiting_room.wave = '500ms'";

/// The commands that need another server. Tests of their own run them.
const CONNECTORS: [&str; 5] = ["front", "mysql-sink", "postgres-sink", "reconcile", "relay"];

/// The commands that need two roles together.
const TWO_ROLE_EXAMPLES: [&str; 3] = [
    "door show room",
    "door unban room 192.0.2.1",
    "door check room --protect /a --site http://$ops",
];

/// Returns the grants that the table names for a command line. Without an account, it has none.
fn documented_grants(line: &str) -> u16 {
    let lines = include_str!("../../../docs/reference/access.md").lines();
    let mut rows = (lines.skip_while(|line| *line != "| commands | need |").skip(2))
        .map_while(|row| row.trim_matches(['|', ' ']).split_once(" | "));
    let is_named = |name: &str| format!("{line} ").starts_with(&format!("{name} "));
    let row = rows.find(|(names, _)| {
        names.starts_with("all others") || names.split('`').skip(1).step_by(2).any(is_named)
    });
    let bit = |words| 1 << GRANTS.iter().position(|grant| grant.0 == words).unwrap();
    let grants = row.unwrap().1.split(", or ").flat_map(|words| words.split(" and "));
    grants.filter(|words| *words != "no account").map(bit).sum()
}

fn token(grants: u16) -> AccessToken {
    AccessToken::from_secret(&std::array::from_fn(|nth| grants.to_le_bytes()[nth % 2]))
}

fn account(grants: u16) -> AccountEntry {
    let mut entry = AccountEntry { tokens: vec![token(grants).hash()], ..AccountEntry::default() };
    for (_, (_, role, group)) in (0..).zip(GRANTS).filter(|(bit, _)| grants >> bit & 1 == 1) {
        entry.roles.push(role);
        entry.groups.extend(group.map(str::to_owned));
    }
    entry
}

/// A node with a peer port, and with an account for each set of grants.
struct NodeWithAccounts {
    server: ServingProcess,
    peer: String,
    accounts: AccountsFile,
    directory: tempfile::TempDir,
}

impl NodeWithAccounts {
    fn start() -> Self {
        let (directory, peer) = (tempfile::tempdir().unwrap(), free_address().unwrap().to_string());
        let accounts = (1..=BACKUP).map(|grants| (format!("a{grants}"), account(grants)));
        let accounts = AccountsFile { entries: accounts.collect(), revoked: Vec::new() };
        let [file, data] = ["accounts.toml", "data"].map(|name| directory.path().join(name));
        fs::write(&file, accounts.to_text()).unwrap();
        let flags = ["--peer-listen", &peer, "--accounts", file.to_str().unwrap()];
        let flags = [FREE_PORTS, &flags].concat();
        let init = [&["init", "--data", data.to_str().unwrap()][..], &flags].concat();
        assert_eq!(run_sluice_text(&init).0, 0);
        let server = ServingProcess::start_with(&data, &flags);
        Self { server, peer, accounts, directory }
    }

    /// Returns the exit code of a command, and the last JSON object that it has printed.
    fn run_as(&self, grants: u16, line: &str) -> (i32, Value) {
        let mut command = sluice_command();
        command.args(line.split(' ')).args(["--json", "--deadline", "60s"]).stdin(Stdio::null());
        command.env("SLUICE_SERVER", &self.server.url).env("SLUICE_OPS", &self.server.ops);
        command.env("SLUICE_CLUSTER", &self.peer).env("SLUICE_TOKEN", token(grants).reveal());
        command.env("XDG_STATE_HOME", self.directory.path());
        let output = command.current_dir(&self.directory).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        let json = text.lines().last().and_then(|line| serde_json::from_str(line).ok());
        let errors = || String::from_utf8_lossy(&output.stderr).into();
        (output.status.code().unwrap(), json.unwrap_or_else(errors))
    }

    /// Checks that all grants together, except these and `operate`, do not allow a command.
    fn assert_needs(&self, grants: u16, line: &str) {
        let implied = if grants & OWN_GROUP == 0 { 0 } else { ALL_GROUPS };
        let second_way = SECOND_WAYS.iter().find(|(name, _)| line.starts_with(name));
        let readers = second_way.map_or(0, |(_, grants)| *grants);
        let (code, json) = self.run_as((OPERATE - 1) & !(grants | implied | readers), line);
        assert!(code == 2 && json["error"] == "forbidden", "{line}: {code} {json}");
    }

    fn change_account(&mut self, grants: u16, change: impl FnOnce(&mut AccountEntry)) {
        change(self.accounts.entries.get_mut(&format!("a{grants}")).unwrap());
        let [new, file] = ["new", "accounts.toml"].map(|name| self.directory.path().join(name));
        fs::write(&new, self.accounts.to_text()).unwrap();
        fs::rename(new, file).unwrap();
    }
}

#[test]
fn each_command_needs_exactly_its_documented_roles() {
    let node = NodeWithAccounts::start();
    fs::write(node.directory.path().join("room.toml"), ROOM_FILE).unwrap();
    fs::write(node.directory.path().join("drop.key"), "5a".repeat(32)).unwrap();
    fs::write(node.directory.path().join("drop.toml"), DROP_FILE).unwrap();
    let mut values = ["id", "place", "ticket", "reference"].map(|name| (name, String::new()));
    for example in EXAMPLES.trim().lines().map(str::trim) {
        let fill =
            |line: String, (name, value): &(&str, String)| line.replace(&format!("${name}"), value);
        let line = values.iter().fold(example.trim_start_matches("? ").to_owned(), fill);
        let grants = documented_grants(&line);
        node.assert_needs(grants, &line);
        let allowed = (0..GRANTS.len()).map(|bit| 1 << bit).filter(|grant| grants & grant != 0);
        for (nth, grant) in allowed.enumerate() {
            let (code, json) = node.run_as(grant, &line);
            // What one role has done, the next may find done.
            let may_refuse = example.starts_with('?') || nth > 0;
            assert!(code == 0 || code == 1 && may_refuse, "{line}: {code} {json}");
            for (name, value) in values.iter_mut().filter(|_| nth == 0) {
                *value = json[*name].as_str().unwrap_or(value).to_owned();
            }
        }
    }
}

#[test]
fn a_warehouse_imports_new_products_and_a_shop_makes_no_exception() {
    let node = NodeWithAccounts::start();
    fs::write(node.directory.path().join("new.csv"), "product,stock\nCAP,5\n").unwrap();
    let import = "product import new.csv";
    let (code, json) = node.run_as(documented_grants(import), import);
    assert_eq!(code, 0, "{json}");
    assert_eq!(node.run_as(OPERATE, "staff-order CAP --user ada --id A --staff-reason gift").0, 0);
    let line = "exchange A --for CAP=2 --staff-reason gift";
    let (_, json) = node.run_as(OPERATE - 1, line);
    assert!(json["message"].as_str().unwrap().contains("the role operate"), "{json}");
}

#[test]
fn commands_with_two_roles_need_both() {
    let node = NodeWithAccounts::start();
    assert_eq!(node.run_as(OPERATE, "door capacity room --visitors 1 --rate 1/s").0, 0);
    for example in TWO_ROLE_EXAMPLES {
        let line = example.replace("$ops", node.server.ops.trim_start_matches("http://"));
        let grants = documented_grants(&line);
        let (_, json) = node.run_as(grants, &line);
        assert!(json["sale"] == "room" || json["outcome"] == "not_found", "{line}: {json}");
        for grant in (0..GRANTS.len()).map(|bit| 1 << bit).filter(|grant| grants & grant != 0) {
            // A consumer of all groups may list them too.
            node.assert_needs(grant | ALL_GROUPS, &line);
        }
    }
}

#[test]
fn the_link_of_a_tester_needs_the_roles_of_a_door() {
    let node = NodeWithAccounts::start();
    fs::write(node.directory.path().join("drop.toml"), DROP_FILE).unwrap();
    assert_eq!(node.run_as(OPERATE, "apply drop.toml").0, 0);
    assert_eq!(node.run_as(OPERATE, "drop try filed --tester ada").0, 0);
    let line = "door try filed --user ada";
    node.assert_needs(documented_grants(line), line);
    assert_eq!(node.run_as(documented_grants(line), line).0, 0);
}

#[test]
fn the_status_of_a_drop_can_check_all_with_its_documented_roles() {
    let node = NodeWithAccounts::start();
    fs::write(node.directory.path().join("drop.toml"), DROP_FILE).unwrap();
    assert_eq!(node.run_as(OPERATE, "apply drop.toml").0, 0);
    let line = "status --drop filed";
    let text = node.run_as(documented_grants(line), line).1.to_string();
    assert!(text.contains("no_door") && !text.contains("forbidden"), "{text}");
}

#[test]
fn a_drop_is_handed_back_with_its_documented_roles() {
    let node = NodeWithAccounts::start();
    fs::write(node.directory.path().join("drop.toml"), DROP_FILE).unwrap();
    for line in ["apply drop.toml", "drop start filed", "drop end filed --yes"] {
        assert_eq!(node.run_as(OPERATE, line).0, 0, "{line}");
    }
    let line = "drop hand-back filed --yes";
    for part in ["drop call-off", "product write-off"] {
        node.assert_needs(documented_grants(part), line);
    }
    let (_, json) = node.run_as(documented_grants(line), line);
    assert_eq!(json["products"][0]["new"], 1, "{json}");
}

#[test]
fn only_an_operator_imports_from_redis() {
    let (node, redis) = (NodeWithAccounts::start(), free_address().unwrap());
    let line = format!("product import-redis {redis} --stock-key {{product}} --no-buyers");
    node.assert_needs(documented_grants(&line), &line);
    assert_eq!(node.run_as(OPERATE, &line).1["error"], "redis_unavailable");
}

#[test]
fn only_an_operator_resumes_sales() {
    let node = NodeWithAccounts::start();
    node.assert_needs(documented_grants("resume"), "resume");
    assert_eq!(node.run_as(OPERATE, "resume").1["error"], "not_restored");
}

#[test]
fn each_command_that_needs_an_account_has_an_example() {
    let manual = tempfile::tempdir().unwrap();
    assert_eq!(run_sluice_text(&["man", "--dir", manual.path().to_str().unwrap()]).0, 0);
    let files = fs::read_dir(&manual).unwrap().map(|file| file.unwrap().path());
    let pages: Vec<String> =
        files.map(|file| format!("{}-", file.file_stem().unwrap().display())).collect();
    let examples = EXAMPLES.lines().map(|line| line.trim_start_matches([' ', '?']));
    let examples: Vec<String> = examples
        .chain(CONNECTORS)
        .chain(TWO_ROLE_EXAMPLES)
        // These need more than a new node, so other tests run them.
        .chain(["door try", "resume", "payment decide", "product import-redis", "node rollout"])
        .chain(["drop hand-back"])
        .map(|line| format!("{}-", line.replace(' ', "-")))
        .collect();
    let is_command = |page: &&String| pages.iter().filter(|p| p.starts_with(*page)).count() == 1;
    assert!(pages.len() > examples.len());
    for page in pages.iter().filter(is_command) {
        let name = page.strip_prefix("sluice-").unwrap();
        let spellings = [name.trim_end_matches('-').to_owned(), name.replace('-', " ")];
        let needs_account = spellings.iter().all(|line| documented_grants(line) != 0);
        assert!(!needs_account || examples.iter().any(|line| line.starts_with(name)), "{name}");
    }
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs PostgreSQL, MariaDB and NATS: .ci/run only tools"]
    fn the_sink_the_relay_and_reconcile_work_with_their_documented_roles() {
        let (node, postgres, nats) =
            (NodeWithAccounts::start(), PostgresServer::start(), NatsServer::start());
        assert_eq!(node.run_as(OPERATE, "product put 1 --stock 9").0, 0);
        let mariadb = MysqlServer::start(MysqlFlavour::Mariadb);
        let [token_file, log] = ["token", "log"].map(|name| node.directory.path().join(name));
        for (line, group) in [
            (format!("relay --group orders --nats {}", nats.url()), "orders"),
            (format!("postgres-sink --postgres {}", postgres.url()), "postgres-sink"),
            (format!("mysql-sink --mysql {}", mariadb.url()), "mysql-sink"),
        ] {
            let grants = documented_grants(&line);
            node.assert_needs(grants, &line);
            fs::write(&token_file, token(grants).reveal()).unwrap();
            let line = format!(
                "{line} --server {} --token-file {}",
                node.server.url,
                token_file.display()
            );
            let _process = CommandProcess::start(&line.split(' ').collect::<Vec<_>>(), &log);
            let group = || node.run_as(OPERATE, &format!("group show {group}")).1;
            run(until("the events to be stored", async || group()["lag"] == 0));
        }
        let line = format!("reconcile --postgres {}", postgres.url());
        node.assert_needs(documented_grants(&line), &line);
        let (code, json) = node.run_as(documented_grants(&line), &line);
        assert_eq!(code, 0, "{json}");
    }
}

#[test]
fn a_join_token_ends_when_its_inviter_loses_the_role() {
    let mut node = NodeWithAccounts::start();
    let [kept, revoked, demoted] = [OPERATE, OPERATE | 1, OPERATE | 2];
    let [valid, invalid @ ..] = [kept, revoked, demoted].map(|grants| {
        let token = node.run_as(grants, "node invite").1["token"].as_str().unwrap().to_owned();
        let listen = free_address().unwrap();
        format!("join --data new{grants} --peer-listen {listen} --join-token {token}")
    });
    node.change_account(revoked, |account| account.tokens.clear());
    node.change_account(demoted, |account| account.roles = vec![Role::Observe]);
    run(until("the change", async || node.run_as(demoted, "node invite").0 == 2));
    for join in invalid {
        let (code, json) = node.run_as(kept, &join);
        assert!(code == 1 && json.to_string().contains("no longer has the role"), "{json}");
    }
    assert_eq!(node.run_as(kept, &valid).1["node"], 2);
}
