//! The audit log of the commands that the Redis port and the HTTP port share.

use super::server::RedisPortServer;

#[test]
fn a_text_cannot_forge_a_line_of_the_audit_log() {
    let server = RedisPortServer::with_accounts();
    let (text, escaped) = ("a\"\nforged\u{1b}[2J\u{202e}", r#""a\"\nforged\u{1b}[2J\u{202e}""#);
    for action in ["PUT 1".to_owned(), format!("COUNT {text} 2")] {
        assert_eq!(server.operate(&format!("SLUICE.PRODUCT {text} {action}"))["status"], "done");
    }
    let log = server.into_log();
    let lines: Vec<_> = log.lines().filter(|line| line.contains("forged")).collect();
    let counts: Vec<_> = lines.iter().map(|line| line.matches(escaped).count()).collect();
    assert_eq!(counts, [1, 1, 2, 2], "{log}");
    assert!(lines.iter().all(|line| line.contains("account=operator")), "{log}");
    let put = format!("command=PutProduct({{ product: {escaped}, stock: 1, per_user_limit: none,");
    assert!(lines[0].contains(&put), "{log}");
}
