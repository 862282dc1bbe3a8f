//! The later runs of `sluice prepare`. `engine/deploy/checks/production.py` starts its files.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use sluice_access::accounts_file::AccountsFile;
use sluice_access::role::Role;
use sluice_testkit::command::{
    CommandResult, run_sluice, run_sluice_text, sluice_command, succeed, text_of,
};

use crate::accounts::account;

const FIRST_RUN: &str = "--host db1,db2,db3 --upstream http://shop:8000 --drop air --protect /buy \
    --postgres postgres://shop@orders/shop?sslrootcert=system";

struct PreparedFolder(tempfile::TempDir);

impl PreparedFolder {
    fn new() -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        folder.change(FIRST_RUN);
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join("it's live").join(name)
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn append(&self, name: &str, text: &str) {
        fs::write(self.path(name), self.read(name) + text).unwrap();
    }

    fn replace(&self, name: &str, old: &str, new: &str) {
        fs::write(self.path(name), self.read(name).replace(old, new)).unwrap();
    }

    fn copy(&self) -> Self {
        let copy = Self(tempfile::tempdir().unwrap());
        succeed(Command::new("cp").arg("-a").args([self.path(""), copy.path("")]));
        copy
    }

    /// The format, the cluster and the revisions, as a host gets them.
    fn history(&self) -> Vec<String> {
        let text = self.read("hosts/db1/history");
        text.lines().map(|line| line.split(' ').nth(1).unwrap().to_owned()).collect()
    }

    fn run(&self, flags: &str) -> CommandResult {
        let root = self.path("");
        let words = ["prepare", root.to_str().unwrap()].into_iter().chain(flags.split_whitespace());
        run_sluice(&words.collect::<Vec<_>>())
    }

    /// Returns the names of the files that have existed, and now differ or are gone.
    fn change(&self, flags: &str) -> String {
        let before = files_in(self.0.path());
        let result = self.run(flags);
        assert_eq!(result.code_and_outcome(), (0, "prepared"), "{result:?}");
        let after = files_in(self.0.path());
        let changed = before.keys().filter(|path| after.get(*path) != before.get(*path));
        let mut names: Vec<_> =
            changed.map(|it| it.file_name().unwrap().to_str().unwrap()).collect();
        names.retain(|name| !["checksums", "history"].contains(name));
        names.sort_unstable();
        names.dedup();
        names.join(" ")
    }

    fn assert_changes_nothing(&self, flags: &str, code: i32, words: &str) {
        let before = files_in(self.0.path());
        let result = self.run(flags);
        assert!(result.code == code && result.json.to_string().contains(words), "{result:?}");
        assert!(files_in(self.0.path()) == before, "{flags}");
    }
}

fn files_in(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            files.extend(files_in(&path));
        } else {
            files.insert(path.clone(), fs::read(path).unwrap());
        }
    }
    files
}

#[test]
fn a_later_run_changes_only_what_it_is_asked_to() {
    let folder = PreparedFolder::new();
    for path in files_in(folder.0.path()).keys() {
        assert_eq!(path.metadata().unwrap().mode() & 0o077, 0, "{path:?}");
    }
    for flags in [FIRST_RUN, "", "--host DB3.,db1"] {
        folder.assert_changes_nothing(flags, 0, "unchanged");
    }
    assert_eq!(folder.change("--renew"), "door.pem node.pem tls.pem");
    assert_eq!(folder.change("--new-token door"), "accounts.toml door.token");
    let lists = "backup.env door.env env hosts.toml orders.env sluice.toml";
    assert_eq!(folder.change("--host 10.0.0.4"), lists);
    let (_, text) = run_sluice_text(&["prepare", folder.path("").to_str().unwrap()]);
    assert!(text.starts_with("unchanged") && text.contains("Warning: 4 nodes"), "{text}");
}

#[test]
fn two_copies_have_one_history_until_their_changes_differ() {
    let ours = PreparedFolder::new();
    let first = ours.history();
    assert_ne!(PreparedFolder::new().history()[1], first[1]);
    let theirs = ours.copy();
    for folder in [&ours, &theirs] {
        folder.replace("shared/backup/backup.env", "48", "72");
        folder.change("");
    }
    assert_eq!(ours.history(), theirs.history());

    // A change that is taken back is a new revision, which an old copy lacks.
    ours.replace("shared/backup/backup.env", "72", "48");
    ours.change("");
    theirs.change("--new-token shop");
    assert!(ours.history().starts_with(&first));
    assert!(!theirs.history().contains(&ours.history()[4]));

    ours.replace("history", "format 2", "format 3");
    ours.assert_changes_nothing("", 2, "Update the program");
}

#[test]
fn the_unit_of_a_node_follows_its_memory_limit_and_its_data_directory() {
    let folder = PreparedFolder::new();
    let unit = || folder.read("hosts/db1/etc/systemd/system/sluice.service.d/10-prepared.conf");
    assert!(unit().contains("MemoryMax=80%"));
    folder.replace("shared/sluice.toml", "\"auto\"", "\"64GiB\"");
    folder.replace("shared/sluice.toml", "/var/lib/", "/mnt/");
    folder.change("");
    assert!(!unit().contains("MemoryMax") && unit().contains("ReadWritePaths=\"/mnt/sluice\""));
    folder.replace("shared/sluice.toml", "/mnt/", "/home/");
    folder.assert_changes_nothing("", 2, "node.data");
    folder.replace("shared/sluice.toml", "/home/", "/mnt/");
    folder.replace("shared/hosts.toml", "db3", "db4");
    assert!(folder.run("").json["warnings"].to_string().contains("secrets stay on db3"));
}

#[test]
fn the_check_of_a_service_reads_its_flags_and_files_without_a_cluster() {
    let folder = PreparedFolder::new();
    let door = "door --upstream http://127.0.0.1:1 --rules rules.toml --tls-certificate tls.pem";
    for (line, code, words) in [
        (&*format!("{door} --tls-key tls.key"), 0, "valid"),
        (&format!("{door} --tls-key ../node/tls.key"), 2, "tls.key"),
        (&format!("{door} --tls-key tls.key --logo logo.png"), 2, "logo.png"),
        ("backup /backups --follow --token-file door.token", 0, "valid"),
        ("backup /backups --follow --kep 4", 2, "--kep"),
        ("backup /backups --token-file lost.token", 2, "lost.token"),
        ("postgres-sink --postgres postgres://shop@127.0.0.1:1/shop", 0, "valid"),
        ("postgres-sink --postgres mysql://127.0.0.1:1/shop", 2, "mysql"),
        ("relay --nats nats://127.0.0.1:1", 0, "valid"),
        ("relay --nats nats://127.0.0.1:1 --stream a.b", 2, "a.b"),
        ("relay --nats tls://127.0.0.1:1 --nats-trust rules.toml", 2, "rules.toml"),
        ("relay --nats nats://127.0.0.1:1 --creds lost.creds", 2, "lost.creds"),
        ("postgres-sink --postgres postgres://a@127.0.0.1:1/a?sslrootcert=lost.pem", 2, "lost.pem"),
        ("status", 2, "the services are"),
    ] {
        let mut command = sluice_command();
        command.current_dir(folder.path("hosts/db1/etc/sluice/door"));
        let (exit, text) = text_of(command.args(["check-config", "--"]).args(line.split(' ')));
        assert!(exit == code && text.contains(words), "{line}: {text}");
    }
}

#[test]
fn a_lost_or_revoked_secret_does_not_come_back_unasked() {
    let folder = PreparedFolder::new();
    let away = folder.path("away");
    for (name, flags) in [
        ("shared/node/cluster.secret", "--renew"),
        ("shared/node/backup.key", ""),
        ("shared/node/accounts.toml", ""),
        ("tokens/door.token", ""),
        ("history", ""),
        ("certificates/db2/node.key", ""),
        ("certificates/ca.pem", ""),
        ("certificates/ca.key", "--host db4"),
    ] {
        fs::rename(folder.path(name), &away).unwrap();
        folder.assert_changes_nothing(flags, 2, name);
        fs::write(folder.path(name), "").unwrap();
        folder.assert_changes_nothing(flags, 2, name);
        fs::rename(&away, folder.path(name)).unwrap();
    }
    let accounts = folder.path("shared/node/accounts.toml");
    for line in ["remove shop", "rotate door", "revoke door"] {
        assert_eq!(account(&accounts, line).code, 0);
    }
    folder.assert_changes_nothing("", 2, "--new-token door");
    folder.change("--new-token door");
    assert!(!folder.read("hosts/db1/etc/sluice/node/accounts.toml").contains("[shop]"));
}

#[test]
fn without_a_path_the_rule_names_the_drop_in_the_query() {
    let folder = PreparedFolder::new();
    fs::remove_file(folder.path("shared/door/rules.toml")).unwrap();
    folder.change("--upstream http://shop:8000 --drop air");
    assert!(folder.read("shared/door/rules.toml").contains("query = \"drop=air\"\nturn = "));
}

#[test]
fn the_edits_of_the_operator_stay() {
    let folder = PreparedFolder::new();
    assert!(folder.read("shared/door/rules.toml").contains("\nturn = \"air\"\n"));
    folder.append("shared/door/rules.toml", "# Ours\n");
    folder.append("shared/sluice.toml", "[console]\r\nrefusals_kept = 999\r\n");
    assert_eq!(folder.change(FIRST_RUN), "rules.toml sluice.toml");
    assert!(folder.read("hosts/db3/etc/sluice.toml").contains("refusals_kept = 999"));
    folder.assert_changes_nothing(&FIRST_RUN.replace("air", "dunk"), 1, "rules.toml was edited");

    folder.append("hosts/db2/etc/sluice.toml", "# Mine\n");
    assert_eq!(folder.change(""), "", "only the history changes");
    folder.assert_changes_nothing("", 0, "stays as it is");
    folder.assert_changes_nothing("--host db4", 1, "sluice.toml was edited");

    fs::write(folder.path("shared/connector/mail.env"), "\u{feff}ARGUMENTS=relay\r\n").unwrap();
    folder.append("shared/hosts.toml", "connector = ['web1']\n");
    folder.change("");
    let variables = folder.read("hosts/web1/etc/sluice/connector/mail.env");
    assert!(variables.ends_with("/mail.token\nARGUMENTS=relay\n"), "{variables}");
    assert!(!folder.path("hosts/web1/etc/sluice/node").exists());
    assert!(!folder.path("hosts/db1/etc/sluice/connector").exists());
}

#[test]
fn an_interrupted_run_continues_with_its_secrets() {
    // A file in the place of a directory stops the run when it gets there.
    for obstacle in ["certificates", "certificates/db2", "operator"] {
        let folder = PreparedFolder(tempfile::tempdir().unwrap());
        fs::create_dir_all(folder.path("shared")).unwrap();
        fs::write(folder.path("shared/hosts.toml"), "node = ['db1', 'db2', 'db3']").unwrap();
        fs::create_dir_all(folder.path(obstacle).parent().unwrap()).unwrap();
        fs::write(folder.path(obstacle), "").unwrap();
        assert!(folder.run(FIRST_RUN).message().contains("Repeat the command"));
        fs::remove_file(folder.path(obstacle)).unwrap();
        assert_eq!(folder.change(FIRST_RUN), "");
        folder.assert_changes_nothing("", 0, "unchanged");
    }
}

#[test]
fn a_mistake_is_named_and_changes_nothing() {
    let empty = PreparedFolder(tempfile::tempdir().unwrap());
    empty.assert_changes_nothing("", 2, "--host");
    empty.assert_changes_nothing("--host db1,db2,DB1", 2, "db1 is named twice");
    empty.assert_changes_nothing("--host db1 --postgres mysql://db/shop", 2, "mysql");
    empty.assert_changes_nothing("--host db1 --postgres postgres://db/shop", 2, "verify-full");
    for host in ["db1:7400", "../db1", "root@db1", "0.0.0.0", "10.0.0.256"] {
        empty.assert_changes_nothing(&format!("--host {host}"), 2, "without a port");
    }
    let folder = PreparedFolder::new();
    folder.assert_changes_nothing("--new-token dor", 2, "no account");
    folder.assert_changes_nothing(&FIRST_RUN.replace("/buy", "/boots"), 2, "open their paths");
    for (name, mistake, words) in [
        ("shared/hosts.toml", "doors = ['web1']", "the keys are"),
        ("shared/sluice.toml", "keyfile = 'a'", "  backup.keyfile"),
        ("shared/door/rules.toml", "[[rule]", "line 7"),
        ("shared/door/rules.toml", "acess = 'open'", "line 7"),
        ("shared/connector/orders.env", "SLUICE_POSTGRES='host=db user=shop'", "verify-full"),
        ("shared/connector/orders.env", "ARGUMENTS=a --postgres=postgres://db/a", "verify-full"),
        ("shared/door/door.env", "    --units 4", "line 4"),
        ("shared/connector/orders.env", "A=--metrics-listen=127.0.0.1:7480", "uses port 7480"),
        ("history", "<<<<<<< HEAD", "line 4 is damaged"),
    ] {
        let good = folder.read(name);
        folder.append(name, mistake);
        folder.assert_changes_nothing("", 2, words);
        fs::write(folder.path(name), good).unwrap();
    }
    fs::write(folder.path("shared/connector/kafka.env"), "ARGUMENTS=rellay").unwrap();
    folder.assert_changes_nothing("", 2, "one of the commands");
}

#[test]
fn the_file_of_the_operator_names_all_ports_and_moves_with_its_folder() {
    let folder = PreparedFolder::new();
    let expected = format!(
        "db1:7400,db2:7400,db3:7400 db1:7401,db2:7401,db3:7401 db1:7480,db2:7480,db3:7480\n{}{}",
        folder.read("certificates/ca.pem"),
        folder.read("tokens/admin.token"),
    );
    for (shell, place) in [("sh", "operator"), ("bash", "moved")] {
        fs::rename(folder.path("operator"), folder.path(place)).unwrap();
        let script = format!(
            r#". {place}/env; cd /; echo $SLUICE_SERVER $SLUICE_CLUSTER $SLUICE_OPS
            cat "$SLUICE_TRUST" "$SLUICE_TOKEN_FILE""#
        );
        let output =
            Command::new(shell).args(["-c", &script]).current_dir(folder.path("")).output();
        assert_eq!(String::from_utf8(output.unwrap().stdout).unwrap(), expected);
    }
}

#[test]
fn a_folder_of_released_nodes_gets_no_role_that_they_cannot_read() {
    let folder = PreparedFolder::new();
    let path = folder.path("shared/node/accounts.toml");
    let roles = || {
        let file = AccountsFile::read(&path).unwrap();
        ["shop", "backup"].map(|name| file.entries[name].roles.clone())
    };
    assert_eq!(roles(), [vec![Role::Buy, Role::Returns, Role::Stock], vec![Role::Backup]]);
    for line in ["remove shop", "remove backup"] {
        assert_eq!(account(&path, line).code, 0);
    }
    folder.change("--new-token shop,backup");
    assert_eq!(roles(), [[Role::Buy], [Role::Operate]]);
}
