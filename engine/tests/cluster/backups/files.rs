//! Where backups are stored, and what happens with broken transfers, files and directories.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Stdio;

use sluice_launcher::ServerProcess;
use sluice_storage::rescue::backup_file::{BackupFileError, BackupReader};
use sluice_testkit::harness::run;
use sluice_testkit::{TIMEOUT, until};

use super::{FIRST_SALE, OperatorSite, metric};

fn has_backup(node: &ServerProcess) -> bool {
    metric(node, "sluice_backup_age_seconds").unwrap() < 1_000_000_000
}

/// The address of a server that answers one request with these bytes, as a complete response.
fn serve_once(body: Vec<u8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
        write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", body.len())?;
        stream.write_all(&body)
    });
    address
}

fn read_all(bytes: &[u8]) -> Result<(), BackupFileError> {
    let (mut reader, _) = BackupReader::start(bytes)?;
    while reader.read()?.is_some() {}
    Ok(())
}

#[test]
fn a_folder_keeps_the_newest_whole_backups_and_the_node_knows_their_age() {
    run(async {
        let mut site = OperatorSite::new();
        let node = site.serve("old", "").await;
        site.ok(FIRST_SALE);
        site.fails("backup drop.key", 2, "is no backup");
        site.fails("backup all --keep 2", 2, "existing folder");
        let full = File::options().write(true).open("/dev/full").unwrap();
        assert_eq!(site.command("backup -").stdout(full).output().unwrap().status.code(), Some(70));
        assert!(!has_backup(&node));

        fs::create_dir(site.path("all")).unwrap();
        fs::write(site.path("all/sluice-mine.backup"), "").unwrap();
        let files =
            [(); 3].map(|()| site.ok("backup all --keep 2")["file"].as_str().unwrap().to_owned());
        assert_eq!(files.each_ref().map(|file| site.path(file).exists()), [false, true, true]);
        assert!(files[2].ends_with(site.ok("restore all --verify")["file"].as_str().unwrap()));
        let bytes = fs::read(&files[2]).unwrap();
        let broken = || serve_once(bytes[..bytes.len() - 12].to_vec());
        for target in ["all --keep 1", &files[2]] {
            site.fails(&format!("backup {target} --ops {}", broken()), 3, "incomplete");
        }
        assert_eq!(fs::read(&files[2]).unwrap(), bytes);
        assert_eq!(fs::read_dir(site.path("all")).unwrap().count(), 3);
        let with_fallback =
            |target| format!("backup {target} --ops {},{}", broken(), node.ops_address());
        assert_eq!(site.command(&with_fallback("-")).output().unwrap().status.code(), Some(3));
        site.ok(&(with_fallback("b") + "; restore b --verify"));

        node.kill().unwrap();
        assert!(has_backup(&site.serve("old", "").await));
        let _other = site.serve("other", "").await;
        assert_eq!(site.ok("backup all --keep 1")["deleted_backups"], 0);
        site.fails("restore all --verify", 2, "several clusters");
    });
}

#[test]
fn only_a_whole_backup_becomes_a_cluster() {
    run(async {
        let mut site = OperatorSite::new();
        let _node = site.serve("old", "").await;
        site.ok(FIRST_SALE);
        let bytes = site.command("backup -").output().unwrap().stdout;
        for at in 0..bytes.len() {
            assert!(matches!(read_all(&bytes[..at]), Err(BackupFileError::Truncated(_))), "{at}");
            let mut changed = bytes.clone();
            changed[at] ^= 1 << (at % 8);
            assert!(read_all(&changed).is_err(), "{at}");
        }
        let (mut newer, most) = (bytes.clone(), &bytes[..bytes.len() - 1]);
        newer[8] += 1;
        let header_end = 20 + u32::from_le_bytes(bytes[16..20].try_into().unwrap()) as usize;
        let crc = crc32fast::hash(&newer[..header_end]);
        newer[header_end..][..4].copy_from_slice(&crc.to_le_bytes());
        for (file, cause) in [
            (most, "incomplete"),
            (&bytes[1..], "not a file of"),
            (&bytes.repeat(2), "follow its end"),
            (&newer, "newer version"),
        ] {
            fs::write(site.path("b"), file).unwrap();
            site.fails("restore b --verify", 4, cause);
            site.fails("restore b --data new", 4, cause);
        }

        let restore = |input: &[u8]| {
            let mut command = site.command("restore - --data new");
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
            child.stdin.as_mut().unwrap().write_all(input).unwrap();
            child
        };
        let mut killed = restore(most);
        until("the first files", async || site.path("new/events").exists()).await;
        killed.kill().and_then(|()| killed.wait()).unwrap();
        let refused = ServerProcess::start(&site.launch("new", "")).unwrap().wait(TIMEOUT);
        assert_eq!(refused.unwrap().code(), Some(4));
        assert!(fs::read_to_string(site.path("new.log")).unwrap().contains("unfinished restore"));
        assert!(restore(&bytes).wait().unwrap().success());
        site.fails("restore b --data new", 4, "has a node");
        site.fails("restore b --data .", 4, "neither empty");
        let _node = site.serve("new", "").await;
        assert_eq!(site.ok("product show SHOE")["sold"], 1);
    });
}

#[test]
fn a_damaged_log_is_given_up_only_on_request() {
    run(async {
        let mut site = OperatorSite::new();
        let node = site.serve("old", "").await;
        site.ok(FIRST_SALE);
        site.fails("recover old --data new", 4, "is running");
        node.terminate(TIMEOUT).unwrap();
        let node = site.serve("old", "").await;
        site.ok("cart hold cart-bob SHOE --user bob");
        node.kill().unwrap();
        site.fails("recover old --data old/new", 2, "outside");
        site.fails("recover none --data new", 4, "not a data directory");
        let found = |line| {
            ["sold", "held", "events", "events_lost"].map({
                let output = site.ok(line);
                move |field| output[field].clone()
            })
        };
        assert_eq!(found("recover old --verify"), [1, 1, 5, 0]);
        fs::remove_dir_all(site.path("old/events")).unwrap();
        assert_eq!(found("recover old --verify"), [1, 1, 1, 4]);
        fs::write(site.path("old/wal.mark"), [1; 8192]).unwrap();
        site.fails("recover old --data new", 4, "--snapshot-only");
        assert_eq!(found("recover old --data new --snapshot-only"), [1, 0, 0, 4]);
    });
}
