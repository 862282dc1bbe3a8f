//! The file `history`: the format of the folder, the name of its cluster, and its revisions.
//!
//! The id of a revision is a hash of the id before it and of the files of all hosts. So a folder
//! descends from another one if it lists the other's last id, which `install` checks. Two copies
//! that get the same change stay equal. Format 1, of release 93e47def, has no such file.

use std::env;
use std::time::{Duration, UNIX_EPOCH};

use sluice_input::read_secret;

use super::folder::{ProductionFolder, checksum};
use super::secrets::BACKUP_KEY;
use crate::command::input::time::Utc;
use crate::command::output::{CommandError, printable};

const FILE: &str = "history";

const FORMAT: u32 = 2;

const ID_LEN: usize = 16;

/// Has the Unix time until which the folder may found its cluster. `deploy` deletes it.
const PERMIT: &str = "new-cluster";

/// A copy from before the first deployment keeps the file, and must not use it months later.
const PERMIT_TIME: Duration = Duration::from_hours(24);

/// Load it first, and call [`Self::record`] after the hosts have their files.
#[derive(Default)]
pub(super) struct FolderHistory {
    text: String,
    /// That of the cluster, and then those of the revisions.
    ids: Vec<String>,
}

impl FolderHistory {
    pub(super) fn load(folder: &ProductionFolder) -> Result<Self, CommandError> {
        if !folder.has(FILE) && !folder.is_recorded(FILE) {
            return Ok(Self::default());
        }
        let history = folder
            .text(FILE)
            .and_then(|text| Self::parse(&text).map_err(|why| folder.error(FILE, why)));
        history.map_err(|error| error.with_advice("Each host has a copy in /etc/sluice/history"))
    }

    /// Adds a revision if a file of a host has changed, and gives the history to each host.
    pub(super) fn record<'a>(
        mut self,
        folder: &mut ProductionFolder,
        hosts: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), CommandError> {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        folder.put_once(PERMIT, format!("{}\n", (now + PERMIT_TIME).as_secs()));
        if self.ids.is_empty() {
            // All copies of a folder of format 1 have this key, so they get the same name.
            let cluster = hash("folder", read_secret(&folder.text(BACKUP_KEY)?));
            self.text = format!("format {FORMAT}\ncluster {cluster}\n");
            self.ids.push(cluster);
        }
        let files = host_checksums(folder)?;
        let is_current =
            matches!(&self.ids[..], [.., before, last] if *last == hash(before, &files));
        if !is_current {
            let id = hash(self.ids.last().expect("the cluster has an id"), &files);
            let time = Utc(now.as_millis() as u64);
            let user = env::var("USER").map(|name| format!(" by {}", printable(&name)));
            self.text += &format!("revision {id} of {time}{}\n", user.unwrap_or_default());
            folder.put(FILE, self.text.as_str());
        }
        for host in hosts {
            folder.derive(&format!("hosts/{host}/{FILE}"), self.text.as_str())?;
            if folder.has(PERMIT) {
                folder.derive(&format!("hosts/{host}/{PERMIT}"), folder.text(PERMIT)?)?;
            }
        }
        Ok(())
    }

    fn parse(text: &str) -> Result<Self, String> {
        let mut history = Self::default();
        for (number, line) in (1..).zip(text.trim_end().lines()) {
            let words: Vec<&str> = line.split_whitespace().collect();
            match (number, &words[..]) {
                (1, ["format", format]) if format.parse() == Ok(FORMAT) => {}
                (1, ["format", format]) => {
                    return Err(format!(
                        "the folder has format {format}, and this program knows only up to \
                         {FORMAT}. Update the program"
                    ));
                }
                (2, ["cluster", id]) | (3.., ["revision", id, ..]) if id.len() == ID_LEN => {
                    history.ids.push((*id).to_owned());
                }
                _ => return Err(format!("line {number} is damaged")),
            }
            history.text += &(words.join(" ") + "\n");
        }
        if history.ids.len() < 2 { Err("it has no revision".to_owned()) } else { Ok(history) }
    }
}

/// Covers what the hosts will install, including the operator's edits below `hosts/`.
fn host_checksums(folder: &ProductionFolder) -> Result<String, CommandError> {
    let paths = folder.made_below("hosts/").into_iter().filter(|path| path.contains("/etc/"));
    paths
        .map(|path| Ok(format!("{} {path}\n", checksum(&folder.bytes(&format!("hosts/{path}"))?))))
        .collect()
}

fn hash(before: &str, content: &str) -> String {
    checksum(format!("{before}\n{content}").as_bytes())[..ID_LEN].to_owned()
}
