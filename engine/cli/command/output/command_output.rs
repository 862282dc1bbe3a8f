//! The output of a command: an outcome word and one JSON object. `--json` prints all of it, with
//! the [released spellings](sluice_json::released). The text shows some of the same fields.

use serde_json::{Map, Value as Json, json};
use sluice_client::{Client, LedgerPosition, ProductKey, UserKey};
use sluice_json::released;

use super::exit::Exit;
use super::shell_command::ShellCommand;

/// Fields by name, in the order of the output.
pub(super) type OutputFields = Map<String, Json>;

/// The output of a command. Create it with [`Self::of`] from the report of an outcome, or with
/// `success` or `refusal`. Each `Json` that a method takes is an object. If two fields have the
/// same name, the later value wins.
#[derive(Clone, Debug, PartialEq)]
#[must_use]
pub(crate) struct CommandOutput {
    pub(super) exit: Exit,
    pub(super) outcome: &'static str,
    pub(super) fields: OutputFields,
    /// The changed fields: before, and after.
    pub(super) changes: Option<[OutputFields; 2]>,
    pub(super) at: Option<LedgerPosition>,
    pub(super) text: TextSelection,
}

/// What the text shows.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct TextSelection {
    pub(super) fields: Vec<String>,
    /// The field whose rows are shown as a table.
    pub(super) tables: Vec<&'static str>,
    /// `None` = all fields of a row.
    pub(super) columns: Option<Vec<&'static str>>,
    /// A column, and for each row the text that replaces its value.
    pub(super) cells: Option<(&'static str, Vec<Option<String>>)>,
    pub(super) commands: Vec<(&'static str, ShellCommand)>,
    pub(super) notes: Vec<String>,
}

impl CommandOutput {
    /// The exit code is 0.
    pub(crate) fn success(outcome: &'static str, fields: Json) -> Self {
        let exit = Exit::Done;
        Self {
            exit,
            outcome,
            fields: Map::new(),
            changes: None,
            at: None,
            text: TextSelection::default(),
        }
        .fields(fields)
    }

    /// A final refusal. The exit code is 1.
    pub(crate) fn refusal(outcome: &'static str, fields: Json) -> Self {
        Self { exit: Exit::Refused, ..Self::success(outcome, fields) }
    }

    /// The command has done its work, but with `is_left` staff must do more. The exit code is 1.
    pub(crate) fn leaves_work(self, is_left: bool) -> Self {
        Self { exit: if is_left { Exit::Refused } else { self.exit }, ..self }
    }

    /// Turns a dry run into one whose real run would be refused for a doubt.
    pub(crate) fn doubtful(self) -> Self {
        Self { exit: Exit::Usage, outcome: "doubtful", ..self }
    }

    /// The refusal of a command that has changed nothing, because it requires `--yes`.
    pub(crate) fn confirmation_required(fields: Json) -> Self {
        Self::refusal("confirmation_required", fields)
            .field("hint", "repeat the command with --yes")
    }

    /// A success that consists of one table.
    pub(crate) fn list(name: &'static str, rows: impl IntoIterator<Item = Json>) -> Self {
        Self::success("done", json!({})).table(name, rows)
    }

    /// Replaces the outcome word of a success.
    pub(crate) fn named(self, outcome: &'static str) -> Self {
        if self.is_success() { Self { outcome, ..self } } else { self }
    }

    pub(crate) fn field(self, name: &str, value: impl Into<Json>) -> Self {
        self.fields(json!({ name: value.into() }))
    }

    pub(crate) fn fields(self, object: Json) -> Self {
        let fields = into_fields(object);
        self.show(fields.keys()).json_only(Json::Object(fields))
    }

    /// Adds fields that the text omits, unless [`Self::show`] names them.
    pub(crate) fn json_only(mut self, object: Json) -> Self {
        self.fields.extend(into_fields(object));
        self
    }

    /// Appends these fields to the text. One that the object lacks is shown as missing.
    pub(crate) fn show(mut self, names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        for name in names.into_iter().map(Into::into) {
            if !self.text.fields.contains(&name) {
                self.text.fields.push(name);
            }
        }
        self
    }

    /// Removes these fields from the text.
    pub(crate) fn hide(mut self, names: &[&str]) -> Self {
        self.text.fields.retain(|name| !names.contains(&name.as_str()));
        self
    }

    /// Adds a command that the operator can copy to a shell.
    pub(crate) fn command(self, name: &'static str, command: ShellCommand) -> Self {
        let mut output = self.field(name, command.to_string());
        output.text.commands.push((name, command));
        output
    }

    /// Adds the fields that differ between two objects with the same names.
    pub(crate) fn changes(mut self, before: Json, after: Json) -> Self {
        let [mut before, mut after] = [before, after].map(into_fields);
        before.retain(|name, value| after[name] != *value);
        after.retain(|name, _| before.contains_key(name));
        self.changes = Some([before, after]);
        self
    }

    /// Adds rows that all have the same fields. The text shows them after the other fields.
    pub(crate) fn table(
        mut self,
        name: &'static str,
        rows: impl IntoIterator<Item = Json>,
    ) -> Self {
        self.fields.insert(name.to_owned(), rows.into_iter().collect());
        self.text.tables.push(name);
        self
    }

    /// Shows only these fields of each row in the text.
    pub(crate) fn columns(mut self, names: &[&'static str]) -> Self {
        self.text.columns = Some(names.to_vec());
        self
    }

    /// Shows other texts in one column. A row with `None` keeps its value.
    pub(crate) fn cells(
        mut self,
        column: &'static str,
        texts: impl IntoIterator<Item = Option<String>>,
    ) -> Self {
        self.text.cells = Some((column, texts.into_iter().collect()));
        self
    }

    /// Adds a sentence to the end of the text. JSON lacks it, so a field must have the same facts.
    pub(crate) fn note(mut self, note: impl Into<String>) -> Self {
        self.text.notes.push(note.into());
        self
    }

    pub(crate) fn note_if(self, applies: bool, note: impl Into<String>) -> Self {
        if applies { self.note(note) } else { self }
    }

    /// Sets the log index and the ledger time at which the output was true.
    pub(crate) fn at(self, at: LedgerPosition) -> Self {
        Self { at: Some(at), ..self }
    }

    pub(crate) fn exit(&self) -> Exit {
        self.exit
    }

    pub(crate) fn is_success(&self) -> bool {
        self.exit == Exit::Done
    }

    pub(crate) fn into_json(mut self) -> Json {
        let is_ok = self.is_success();
        self.fields.extend(self.changes.map(|sides| ("changes".to_owned(), changes_json(sides))));
        released::command_object(is_ok, self.outcome, self.fields, self.at)
    }
}

/// Returns one object with the fields of all. A later value wins.
pub(crate) fn merged(objects: impl IntoIterator<Item = Json>) -> Json {
    objects.into_iter().flat_map(into_fields).collect()
}

/// The value of a field `product`: its name, or else its number.
pub(crate) fn product_json(product: &ProductKey) -> Json {
    product.text().map_or(product.id().0.into(), Json::from)
}

/// The value of a field `user`: the name, or else the number.
pub(crate) fn user_json(user: &UserKey) -> Json {
    user.text().map_or(user.id().0.into(), Json::from)
}

/// Like [`user_json`]. A text such as `007` can be the user 7 of an earlier release, whose scripts
/// expect a number. A failed read must not hide the result of the command.
pub(crate) async fn stored_user_json(client: &Client, user: &UserKey) -> Json {
    user_json(client.stored_user(user).await.as_ref().unwrap_or(user))
}

fn into_fields(object: Json) -> OutputFields {
    let Json::Object(fields) = object else { panic!("the fields of an output are an object") };
    fields
}

/// Example: `{ "hold_ms": { "from": 900000, "to": 600000 } }`.
fn changes_json(sides: [OutputFields; 2]) -> Json {
    let mut sides = sides.map(Json::Object);
    sides.iter_mut().for_each(released::add_spellings);
    let [before, after] = sides.map(into_fields);
    let change = |(name, to)| (String::clone(name), json!({ "from": before[name], "to": to }));
    after.iter().map(change).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reserved() -> CommandOutput {
        let fields = json!({ "quantity": 2, "deadline_ms": 1_000_900_000, "sequence": 7 });
        CommandOutput::success("reserved", fields)
            .at(LedgerPosition { index: 12, time_ms: 1_000_000_000 })
    }

    #[test]
    fn text_output_is_aligned() {
        let text = "held\n  quantity  2 units\n  deadline  1970-01-12T14:01:40.000Z (in 15m 0s)\n  sequence  7\n";
        assert_eq!(reserved().text(), text);
    }

    #[test]
    fn json_output_is_one_object() {
        let expected = json!({
            "ok": true, "outcome": "reserved", "quantity": 2, "deadline": "1970-01-12T14:01:40.000Z",
            "deadline_ms": 1_000_900_000_u64, "sequence": 7, "index": 12, "ledger_time_ms": 1_000_000_000,
        });
        assert_eq!(reserved().into_json(), expected);
        assert_eq!(
            CommandOutput::refusal("sold_out", json!({})).into_json(),
            json!({ "ok": false, "outcome": "sold_out" })
        );
    }

    #[test]
    fn a_change_names_both_values() {
        let terms = |limit: u32, ms: u32| json!({ "per_user_limit": limit, "hold_ms": ms });
        let output = CommandOutput::success("done", json!({ "product": 7 }));
        let limit = output.clone().changes(terms(0, 900_000), terms(2, 900_000));
        assert_eq!(limit.text(), "done\n  product         7\n  per user limit  none → 2 units\n");
        assert_eq!(
            limit.into_json()["changes"],
            json!({ "per_user_limit": { "from": 0, "to": 2 } })
        );
        let hold = output.changes(terms(2, 900_000), terms(2, 60_000));
        assert_eq!(
            hold.into_json()["changes"],
            json!({ "hold_ms": { "from": 900_000, "to": 60_000 } })
        );
    }

    #[test]
    fn a_change_has_the_released_spellings() {
        let [before, after] = [u64::MAX, 1000].map(|ms| json!({ "opens_ms": ms }));
        let output = CommandOutput::success("done", json!({})).changes(before, after);
        assert_eq!(output.text(), "done\n  opens  not scheduled → 1970-01-01T00:00:01.000Z\n");
        let expected = json!({
            "opens_ms": { "from": 0, "to": 1000 },
            "opens": { "from": null, "to": "1970-01-01T00:00:01.000Z" },
        });
        assert_eq!(output.into_json()["changes"], expected);
    }

    #[test]
    fn numbers_and_tables_line_up() {
        let numbers =
            [0, 999, 1_000, 12_345, 1_000_000, 1_234_567].map(crate::command::output::grouped);
        assert_eq!(numbers, ["0", "999", "1,000", "12,345", "1,000,000", "1,234,567"]);
        let row = |product: u64, free: u64| json!({ "product": product, "free": free });
        let list = CommandOutput::list("products", [row(7, 1000), row(12, 3)]);
        assert_eq!(list.text(), "product   free\n      7  1,000\n     12      3\n");
        assert_eq!(list.into_json()["products"][1], json!({ "product": 12, "free": 3 }));
        assert_eq!(CommandOutput::list("products", []).text(), "no products\n");
    }
}
