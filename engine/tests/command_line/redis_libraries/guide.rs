//! Checks `docs/start/from-redis.md`: runs its commands for redis-cli, and compares its code with
//! the examples.
//!
//! The comment after a command is the expected status. An HTML comment before a block of code names
//! the examples that contain it. The tests of Sentinel run those that begin with `sentinel/`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::library::{EXAMPLES, limited, succeed};
use super::server::RedisPortServer;

const GUIDE: &str = include_str!("../../../../docs/start/from-redis.md");
const SENTINEL_PROGRAMS: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/sentinel/programs");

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

#[test]
fn the_code_in_the_guide_is_that_of_the_examples() {
    // The guide has shorter lines.
    let without_spaces = |text: &str| text.split_whitespace().collect::<String>();
    let mut compared = BTreeSet::new();
    for part in GUIDE.split("<!-- from ").skip(1) {
        let (files, rest) = part.split_once(" -->\n```").unwrap();
        let code = rest.split_once('\n').unwrap().1.split_once("```").unwrap().0;
        for file in files.split(' ') {
            let path = match file.strip_prefix("sentinel/") {
                Some(program) => Path::new(SENTINEL_PROGRAMS).join(program),
                None => Path::new(EXAMPLES).join(file),
            };
            let example = fs::read_to_string(path).unwrap();
            let has_code = without_spaces(&example).contains(&without_spaces(code));
            assert!(has_code, "{file} does not contain\n{code}");
            compared.insert(file);
        }
    }
    assert_eq!(compared.len(), 13, "each library except redis-cli has a block: {compared:?}");
}
