//! Runs the commands for redis-cli in `docs/start/from-redis.md`. The comment after a command is
//! the expected status.

use super::library::{limited, succeed};
use super::server::RedisPortServer;

const GUIDE: &str = include_str!("../../../../docs/start/from-redis.md");

#[test]
#[ignore = "needs redis-cli"]
fn the_commands_in_the_guide_give_the_statuses_that_it_shows() {
    let server = RedisPortServer::without_accounts();
    let blocks = GUIDE.split("```sh\n").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    let (mut script, mut statuses) = (String::new(), Vec::new());
    for line in blocks.filter(|block| block.contains("redis-cli")).flat_map(str::lines) {
        if line.starts_with("redis-cli") {
            let (command, status) = line.split_once(" # ").expect(line);
            let command = command.replace("-p 7379", &format!("-p {}", server.port));
            script.push_str(&format!("{command} | sed -n 1p\n"));
            statuses.push(status);
        } else {
            script.push_str(&format!("{line}\n"));
        }
    }
    assert!(statuses.len() >= 10, "the format of the guide may have changed: {script}");
    let output = succeed(limited("sh").args(["-ec", &script]));
    assert_eq!(output.lines().collect::<Vec<_>>(), statuses, "{script}");
}
