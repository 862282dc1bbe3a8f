//! The commands warn if a database on another machine needs no TLS.

use std::net::TcpListener;

use sluice_testkit::command::sluice_command;

/// The command ends before it connects to the database, because its server never answers.
fn is_warned(command: &str, url: &str) -> bool {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let output = sluice_command()
        .args(command.split(' '))
        .args([url, "--deadline=10ms", "--server", &silent.local_addr().unwrap().to_string()])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    String::from_utf8_lossy(&output.stderr).contains("warning: anybody on the network")
}

#[test]
fn postgres_needs_a_chosen_mode_beyond_loopback() {
    for (url, has_risk) in [
        ("postgres://shop@db.invalid/shop", true),
        ("postgres://shop@localhost,db.invalid/shop?sslrootcert=ca.pem", true),
        ("host=db.invalid sslmode=prefer", true),
        ("postgres://shop@db.invalid/shop?sslrootcert=system", false),
        ("postgres://shop@db.invalid/shop?sslmode=disable", false),
        ("postgres://shop@localhost,[::1]/shop", false),
        ("host=db.invalid hostaddr=127.0.0.1", false),
        ("host=/nonexistent", false),
    ] {
        assert_eq!(is_warned("postgres-sink --postgres", url), has_risk, "{url}");
    }
    assert!(is_warned("reconcile --postgres", "host=db.invalid"));
}

#[cfg(feature = "mysql")]
#[test]
fn mysql_needs_a_chosen_mode_beyond_loopback() {
    for command in ["mysql-sink --mysql", "reconcile --mysql"] {
        assert!(is_warned(command, "mysql://shop@db.invalid/shop"));
        assert!(!is_warned(command, "mysql://shop@db.invalid/shop?ssl-ca=ca.pem"));
        assert!(!is_warned(command, "mysql://shop@127.0.0.1/shop"));
    }
}
