//! Takes the file of a drop, and returns its plan or applies it.
//!
//! A large file takes seconds of CPU time. So each has a thread with a low priority, one at a time.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;
use sluice_access::role::{Account, Permission};
use sluice_client::Client;
use sluice_drop::{
    DoubtWay, DropError, DropPlan, JsonFileError, PlanOptions, SENT_SHEET_BYTES_MAX, WantedDrop,
    read_as_json, read_drop_text, read_sent_drop,
};
use sluice_protocol::report::{ReportStatus, refusal};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};

use super::doubts::refuse_doubts;
use super::drop_plan::DropPlanJson;
use super::reply::{AdapterReply, AdapterResult, ReplyView};
use super::values::{AcceptValue, FlagValue, InputValue, TotalValue};

pub(crate) const DROP_FILE_PATH: &str = "/v1/drop-files";

/// A sheet in base64, and the file of the largest drop.
pub(crate) const DROP_FILE_BODY_BYTES_MAX: usize = SENT_SHEET_BYTES_MAX / 3 * 4 + (8 << 20);

/// The same as that of the console.
const NICENESS: i32 = 15;

/// A refusal names this many obstacles. A dry run has all.
const OBSTACLES_NAMED_MAX: usize = 5;

static PLANNERS: Semaphore = Semaphore::const_new(1);

/// The file of a drop.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
pub struct DropFileInput {
    file: FileValue,
    sheet_base64: Option<SheetValue>,
    /// Only return the plan.
    dry_run: Option<FlagValue>,
    /// The units that the plan may write off, if it has a `large_loss`.
    accepted_loss: Option<TotalValue>,
    accept: Option<AcceptValue>,
    /// Let the file undo the settings that staff have changed.
    overwrite: Option<FlagValue>,
    /// Remove the products, the waiting room and the waiting list that the file lacks.
    prune: Option<FlagValue>,
    /// Give existing products the stock of the file. A count without `taken_at` is then of now.
    change_stock: Option<FlagValue>,
    /// Change a drop that has ended, and open it again.
    reopen: Option<FlagValue>,
    /// The port sets it.
    #[serde(skip)]
    pub(crate) sender: Option<Account>,
}

/// A text of TOML or JSON, or an object.
#[derive(Clone, PartialEq, Eq)]
struct FileValue(Arc<Json>);

#[derive(Clone, PartialEq, Eq)]
struct SheetValue(Arc<[u8]>);

impl DropFileInput {
    pub(super) fn is_dry_run(&self) -> bool {
        self.dry_run.get() == Some(true)
    }

    /// A change is completed even if the caller stops waiting.
    pub(super) async fn send(&self, client: &Client) -> AdapterResult<ReplyView> {
        let unavailable =
            |why: &dyn fmt::Display| AdapterReply::error(ReportStatus::Unavailable, why);
        let permit = PLANNERS.acquire().await.map_err(|error| unavailable(&error))?;
        let (reply, result) = oneshot::channel();
        let input = self.clone();
        let client = client.clone();
        let runtime = Handle::current();
        let plan = move || {
            let _ = sluice_os::system().lower_thread_priority(NICENESS);
            let _ = reply.send(runtime.block_on(input.plan_and_apply(&client)));
            drop(permit);
        };
        let thread = std::thread::Builder::new().name("planner".to_owned()).spawn(plan);
        thread.map_err(|error| unavailable(&error))?;
        result.await.expect("a panic ends the process")
    }

    async fn plan_and_apply(&self, client: &Client) -> AdapterResult<ReplyView> {
        let sender = self.sender.as_ref().expect("only the HTTP port has this command");
        let wanted = self.read()?;
        let is_set = |flag: Option<FlagValue>| flag.get() == Some(true);
        let options = PlanOptions {
            prunes: is_set(self.prune),
            changes_stock: is_set(self.change_stock).then(Default::default),
            reopens: is_set(self.reopen),
            overwrites: is_set(self.overwrite),
            answers: self.accept.get().unwrap_or_default().with_loss(self.accepted_loss.get()),
            author: sender.name.clone(),
            ..PlanOptions::default()
        };
        let plan = DropPlan::read(client, &wanted, &options).await.map_err(reply_to)?;
        let mut shown = DropPlanJson::new(wanted.name, &plan, with_fields);
        if !self.is_dry_run() {
            Self::check(&plan, &shown, sender)?;
            plan.apply(client, |_| {}).await.map_err(reply_to)?;
            shown.changed = !plan.changes.is_empty();
        }
        Ok(ReplyView::DropPlan(Box::new(shown)))
    }

    fn read(&self) -> AdapterResult<WantedDrop> {
        let read = |text: &str| match &self.sheet_base64 {
            Some(sheet) => read_sent_drop(text, &sheet.0),
            None => read_drop_text(text),
        };
        let text = self.file.0.as_str().unwrap_or_default().trim_start_matches('\u{feff}');
        let parsed;
        let table = match &*self.file.0 {
            Json::Object(table) => table,
            _ if text.trim_start().starts_with('{') => {
                parsed = serde_json::from_str(text).map_err(|error| invalid("file", error))?;
                &parsed
            }
            _ => return read(text).map_err(reply_to),
        };
        read_as_json(table, read).map_err(|JsonFileError { field, error }| match &field[..] {
            [] => reply_to(error),
            keys => invalid("file", format_args!("{}: {error}", keys.join("."))),
        })
    }

    fn check(plan: &DropPlan, shown: &DropPlanJson, sender: &Account) -> AdapterResult<()> {
        if !shown.obstacles.is_empty() {
            let named = shown.obstacles.iter().take(OBSTACLES_NAMED_MAX).map(ToString::to_string);
            let named = Vec::from_iter(named).join("; ");
            return Err(invalid("file", format_args!("nothing was changed: {named}")));
        }
        if plan.changes_groups() {
            sender.check(Permission::Operate).map_err(|error| {
                AdapterReply::error(
                    ReportStatus::Forbidden,
                    format_args!("{error}: it changes [groups]"),
                )
            })?;
        }
        refuse_doubts(&plan.doubts, DoubtWay::FileRoute, with_fields)
    }
}

fn invalid(field: &'static str, why: impl fmt::Display) -> AdapterReply {
    refusal(ReportStatus::Invalid).field(field).detail(with_fields(&why.to_string())).into()
}

/// The planner names the flags of `sluice apply`.
fn with_fields(text: &str) -> String {
    let fields = ["overwrite", "prune", "change_stock", "reopen"];
    let text = text.replace("upload the file instead", "send this file as sheet_base64");
    fields
        .iter()
        .fold(text, |text, field| text.replace(&format!("--{}", field.replace('_', "-")), field))
}

fn reply_to(error: DropError) -> AdapterReply {
    match error {
        DropError::Cluster(error) => error.into(),
        DropError::File { .. } | DropError::Refused(_) => invalid("file", error),
    }
}

/// The audit log has no contents of files.
impl fmt::Debug for FileValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a file")
    }
}

impl fmt::Debug for SheetValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl<'de> Deserialize<'de> for FileValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Json::deserialize(deserializer)? {
            file @ (Json::String(_) | Json::Object(_)) => Ok(Self(Arc::new(file))),
            _ => Err(D::Error::custom("must be the file of a drop, as a text or as an object")),
        }
    }
}

impl<'de> Deserialize<'de> for SheetValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = Json::deserialize(deserializer)?;
        let bytes = bytes.as_str().and_then(|text| BASE64_STANDARD.decode(text).ok());
        let rule = || format!("must be up to {} MiB in base64", SENT_SHEET_BYTES_MAX >> 20);
        let bytes = bytes.filter(|it| it.len() <= SENT_SHEET_BYTES_MAX);
        Ok(Self(bytes.ok_or_else(|| D::Error::custom(rule()))?.into()))
    }
}

impl JsonSchema for FileValue {
    fn schema_name() -> Cow<'static, str> {
        "DropFile".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The file of a drop: a text of TOML or JSON, or an object with its keys.",
            "anyOf": [{ "type": "string" }, { "type": "object" }],
        })
    }
}

impl JsonSchema for SheetValue {
    fn schema_name() -> Cow<'static, str> {
        "Sheet".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "description": "Its stock file, of up to 16 MiB, in base64.", "type": "string" })
    }
}
