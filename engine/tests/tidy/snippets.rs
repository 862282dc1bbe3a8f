//! Checks that the code in the docs is that of programs which tests run.
//!
//! A comment such as `<!-- from go/buy.go -->` before a block names the programs that contain it.

use std::fs;

use super::{files, root, tidy};

/// The folders in which such a name is looked up.
const FOLDERS: [&str; 3] =
    ["client/examples", "engine/tests/cluster/sentinel/programs", "client/java/spring"];

/// On these pages, each block in a programming language must name its program.
const PAGES: [&str; 4] = [
    "docs/guides/spring.md",
    "docs/reference/redis-streams.md",
    "docs/reference/redis.md",
    "docs/start/from-redis.md",
];

const LANGUAGES: [&str; 7] = ["c", "go", "java", "js", "php", "python", "ruby"];

/// The docs have shorter lines.
fn without_spaces(text: &str) -> String {
    text.split_whitespace().collect()
}

#[test]
fn the_code_in_the_docs_is_that_of_tested_programs() {
    let mut complaints = Vec::new();
    for (page, text) in files(&["md"]) {
        for part in text.split("\n<!-- from ").skip(1) {
            let (names, rest) = part.split_once(" -->\n```").unwrap();
            let code = rest.split_once('\n').unwrap().1.split_once("```").unwrap().0;
            for name in names.split(' ') {
                let read = |folder: &&str| fs::read_to_string(root().join(folder).join(name)).ok();
                let program = FOLDERS.iter().find_map(read).unwrap_or_default();
                if !without_spaces(&program).contains(&without_spaces(code)) {
                    complaints.push(format!("{page}: {name} does not contain\n{code}"));
                }
            }
        }
    }
    tidy(&complaints);
}

#[test]
fn the_pages_for_redis_libraries_and_spring_name_the_program_of_each_block() {
    let mut complaints = Vec::new();
    for page in PAGES {
        let text = fs::read_to_string(root().join(page)).unwrap();
        for (before, (at, line)) in text.lines().zip(text.lines().enumerate().skip(1)) {
            let is_code = line.strip_prefix("```").is_some_and(|it| LANGUAGES.contains(&it));
            if is_code && !before.starts_with("<!-- from ") {
                complaints.push(format!("{page}:{}: names no program", at + 1));
            }
        }
    }
    tidy(&complaints);
}
