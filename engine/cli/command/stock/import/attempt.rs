//! The id and the moment of an import.
//!
//! A small file keeps both until the import is complete. Its name is a hash of the cluster and of
//! the products with their counts, so a repeat finds it from any folder, and also for a pipe.

use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};

use serde_json::{Value as Json, json};
use sluice_client::{Client, ProductId, ReservationKey, new_reservation_id};
use sluice_stock_file::{StockFile, count_moment};
use tempfile::NamedTempFile;

use crate::command::input::file::usage_error;
use crate::command::input::time::{TimeArg, Utc, now_ms};
use crate::command::output::{CommandError, printable, shell_word};

const WITHOUT_FILE: &str = "Set XDG_STATE_HOME to a folder that you can write, or use --id and \
    --taken-at. Nothing was done";

/// Where an import has its id and its moment from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttemptOrigin {
    New,
    /// From the file of an import that is not complete.
    Resumed,
    /// From `--id` and `--taken-at`. It may be new, or a repeat.
    Flags,
}

/// One run of an import.
#[derive(Debug)]
pub(super) struct ImportAttempt {
    pub(super) id: String,
    /// In ledger time.
    pub(super) moment_ms: u64,
    /// When the first attempt has started. Terms such as `+10m` count from then.
    pub(super) started_ms: u64,
    pub(super) origin: AttemptOrigin,
    /// The value of `--taken-at` in the first attempt.
    taken_at: Option<String>,
    /// Tells the counts of this run from those of earlier ones.
    run: u32,
    /// `None` without a home folder.
    path: Option<PathBuf>,
}

/// A new ledger has no time until its first entry. It would refuse a count from then as too old.
pub(super) async fn read_ledger_time(client: &Client) -> Result<u64, CommandError> {
    for _ in 0..200 {
        match client.stream_bounds().await?.at.time_ms {
            0 => tokio::time::sleep(Duration::from_millis(50)).await,
            time_ms => return Ok(time_ms),
        }
    }
    Err(usage_error("the server is still starting: try again. Nothing was done"))
}

impl ImportAttempt {
    /// Continues the unfinished import of these counts, unless the flags name another id or moment.
    /// `start_ms` is the time of the last entry that the ledger had applied when the command began.
    pub(super) fn find(
        client: &Client,
        file: &StockFile,
        start_ms: u64,
        id: Option<&str>,
        taken_at: Option<TimeArg>,
    ) -> Result<Self, CommandError> {
        let (taken_ms, flag) = match taken_at {
            Some(TimeArg::At(ms)) => (Some(ms), Some(ms.to_string())),
            _ => (None, taken_at.map(|_| "now".to_owned())),
        };
        let Some(moment_ms) = count_moment(taken_ms, start_ms) else {
            let moment = Utc(taken_ms.unwrap_or_default());
            let now = Utc(start_ms);
            let cause = format!("--taken-at {moment} is in the future: the server's time is {now}");
            return Err(usage_error(format!("{cause}. Nothing was done")));
        };
        let new_id = || format!("import-{:016x}", new_reservation_id().0 as u64);
        let new = Self {
            id: id.map_or_else(new_id, str::to_owned),
            moment_ms,
            started_ms: now_ms(),
            origin: if id.is_some() { AttemptOrigin::Flags } else { AttemptOrigin::New },
            taken_at: flag,
            run: new_run(),
            path: state_folder().map(|folder| folder.join(file_name(client, file))),
        };
        let Some(path) = new.path.as_deref() else { return Ok(new) };
        if id.is_some() {
            return Ok(new);
        }
        let saved = Self::load(path).map_err(|error| {
            usage_error(format!("cannot read {}: {error}. {WITHOUT_FILE}", path.display()))
        })?;
        let is_same = |saved: &Self| new.taken_at.is_none() || new.taken_at == saved.taken_at;
        Ok(saved.filter(is_same).unwrap_or(new))
    }

    /// Whether the operator has said when the units were counted. An import that continues has
    /// settled this in its first attempt.
    pub(super) fn is_dated(&self) -> bool {
        self.taken_at.is_some() || self.origin == AttemptOrigin::Resumed
    }

    /// Whether the operator has chosen a moment, which may be older than other counts.
    pub(super) fn has_chosen_moment(&self) -> bool {
        self.taken_at.as_ref().is_some_and(|flag| flag != "now")
    }

    /// The id of the count of a product. Events and statements show it. Each run has its own ids,
    /// because its file may be corrected. The moment makes the repeat safe.
    pub(super) fn count_id(&self, product: ProductId) -> ReservationKey {
        format!("{}/{}/{:06x}", self.id, product.0, self.run).into()
    }

    /// The flags that repeat this import anywhere.
    pub(super) fn flags(&self) -> String {
        format!("--id={} --taken-at={}", shell_word(&self.id), Utc(self.moment_ms))
    }

    /// The first line of the progress.
    pub(super) fn announcement(&self) -> String {
        match self.origin {
            AttemptOrigin::Resumed => {
                format!("continuing the import {}. {}", self.flags(), self.way_to_start_anew())
            }
            _ => format!("starting the import {}", self.flags()),
        }
    }

    pub(super) fn way_to_start_anew(&self) -> String {
        let path = printable(self.path.as_deref().unwrap_or(Path::new("")).display());
        format!("If the file has a newer count with the same numbers, delete {path} first")
    }

    /// Writes the file and syncs it. Call it before the first change.
    pub(super) fn save(&self) -> Result<(), CommandError> {
        let state = json!({
            "id": self.id, "moment_ms": self.moment_ms, "started_ms": self.started_ms,
            "taken_at": self.taken_at,
        });
        self.write_with(|path| write_durably(path, &state))
    }

    /// Fails if [`Self::save`] would, and leaves nothing on the disk.
    pub(super) fn try_saving(&self) -> Result<(), CommandError> {
        self.write_with(|path| {
            let folder = path.ancestors().skip(1).find(|folder| folder.exists());
            tempfile::tempfile_in(folder.ok_or(io::ErrorKind::NotFound)?).map(drop)
        })
    }

    fn write_with(&self, write: impl Fn(&Path) -> io::Result<()>) -> Result<(), CommandError> {
        if self.origin != AttemptOrigin::New {
            return Ok(());
        }
        let path = self.path.as_deref().ok_or_else(|| {
            usage_error(format!("there is no home folder for the import's id. {WITHOUT_FILE}"))
        })?;
        write(path).map_err(|error| {
            usage_error(format!("cannot write {}: {error}. {WITHOUT_FILE}", path.display()))
        })
    }

    /// Ends a complete import, so that the next one is new. The error is a warning.
    pub(super) fn forget(self) -> Result<(), String> {
        let Some(path) = self.path.filter(|path| path.exists()) else { return Ok(()) };
        fs::remove_file(&path).map_err(|error| {
            let path = path.display();
            format!("warning: cannot delete {path}: {error}. Delete it before the next import")
        })
    }

    fn load(path: &Path) -> io::Result<Option<Self>> {
        let state: Json = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            bytes => serde_json::from_slice(&bytes?)?,
        };
        let damaged = || io::Error::other("it is damaged");
        Ok(Some(Self {
            id: state["id"].as_str().ok_or_else(damaged)?.to_owned(),
            moment_ms: state["moment_ms"].as_u64().ok_or_else(damaged)?,
            started_ms: state["started_ms"].as_u64().ok_or_else(damaged)?,
            origin: AttemptOrigin::Resumed,
            taken_at: state["taken_at"].as_str().map(str::to_owned),
            run: new_run(),
            path: Some(path.to_owned()),
        }))
    }
}

fn new_run() -> u32 {
    RandomState::new().hash_one(()) as u32 >> 8
}

/// The folder for state of the XDG Base Directory Specification.
fn state_folder() -> Option<PathBuf> {
    let state = match env::var_os("XDG_STATE_HOME").map(PathBuf::from) {
        Some(chosen) if chosen.is_absolute() => chosen,
        _ => env::home_dir()?.join(".local/state"),
    };
    Some(state.join("sluice/imports"))
}

fn file_name(client: &Client, file: &StockFile) -> String {
    let sum = file.fingerprint();
    format!("{:032x}-{sum:032x}.json", client.cluster_id().map_or(0, |id| id.0))
}

fn write_durably(path: &Path, state: &Json) -> io::Result<()> {
    let folder = path.parent().expect("the file is in the folder for state");
    fs::create_dir_all(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    writeln!(file, "{state}")?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    fs::File::open(folder)?.sync_all()
}
