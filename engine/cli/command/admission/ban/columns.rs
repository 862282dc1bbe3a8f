//! Finds the user, the end and the reason in a row of a list of bans. A row may also be a line of
//! `sluice ban list`, as text or as JSON.
//!
//! Deliberately not here: the values in the cells (`input`).

use serde_json::Value as Json;
use sluice_input::{ListRow, quote};

/// The names of the four columns in their usual order, without blanks and punctuation. If a header
/// has several names of one column, the earlier name counts.
const COLUMN_NAMES: [&[&str]; 4] = [
    &[
        "userstr",
        "user",
        "userid",
        "users",
        "userids",
        "uid",
        "customerid",
        "customer",
        "buyerid",
        "buyer",
        "id",
    ],
    &[
        "until",
        "untilms",
        "banneduntil",
        "end",
        "ends",
        "enddate",
        "expires",
        "expiresat",
        "expiry",
    ],
    &["reason", "reasoncode"],
    &["cancelsholds", "cancel"],
];

/// Where the values are in each row.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct BanColumns {
    /// The cells of the header. Without a header there are none, and the order is the usual one.
    names: Vec<String>,
    /// The position of each of [`COLUMN_NAMES`] in the header.
    positions: [Option<usize>; 4],
}

/// The cells of one ban. A cell is empty if the row does not have it.
#[derive(Debug)]
pub(super) struct BanCells {
    pub(super) user: String,
    pub(super) until: String,
    pub(super) reason: String,
    pub(super) cancels_holds: String,
    /// Whether the list says which cell is the end.
    pub(super) has_names: bool,
    /// Whether the user is a string of JSON, which has no marks.
    pub(super) is_user_exact: bool,
}

impl BanColumns {
    /// Returns the columns if the row is a header with a column for the user.
    pub(super) fn from_header(row: &ListRow) -> Option<Self> {
        let cells = row.cells.as_ref().ok().filter(|cells| !cells.iter().any(|c| is_number(c)))?;
        let names: Vec<String> = match row.separator {
            Some(_) => cells.clone(),
            None => {
                let text = cells.join(" ").to_lowercase().replace(" id", "_id");
                text.replace("cancels holds", "cancels_holds").split(' ').map(Into::into).collect()
            }
        };
        let keys: Vec<String> = names
            .iter()
            .map(|name| name.to_lowercase().replace(|c: char| !c.is_alphanumeric(), ""))
            .collect();
        let position = |name: &&str| keys.iter().position(|key| key == name);
        let positions = COLUMN_NAMES.map(|names| names.iter().find_map(position));
        let header = Self { names, positions };
        // Words with blanks between them may be a title, such as "Banned users".
        // Beside an unknown column, `id` may be the number of the row.
        let is_unsure = row.separator.is_none() || keys[positions[0]?] == "id";
        let has_unused = header.unused_names().next().is_some();
        (positions[0].is_some() && !(is_unsure && has_unused)).then_some(header)
    }

    /// Says what is not read: the rows of a title, and columns with other names.
    pub(super) fn notes(&self, title_rows: u64) -> Vec<String> {
        let column = |name: &String| format!("note: the column {} is not read", quote(name));
        let title = (title_rows > 0).then(|| "note: the rows above the header are not read".into());
        title.into_iter().chain(self.unused_names().map(column)).collect()
    }

    pub(super) fn cells(&self, row: &ListRow) -> Result<BanCells, String> {
        let cells = row.cells.as_ref().map_err(String::clone)?;
        if row.text.starts_with('{') {
            return json_cells(&row.text);
        }
        let is_usual_order =
            (0..self.names.len()).all(|at| self.positions.get(at) == Some(&Some(at)));
        let (positions, len_max) = if is_usual_order {
            ([0, 1, 2, 3].map(Some), self.names.len().max(3))
        } else {
            (self.positions, self.names.len())
        };
        let joined = (is_usual_order && row.separator.is_none()).then(|| join_end(cells));
        let cells = joined.as_ref().unwrap_or(cells);
        // A fourth field that no header names is accepted only as `sluice ban list` prints it.
        if cells.len()
            > len_max + usize::from(len_max == 3 && is_usual_order && ends_with_flag(cells))
        {
            return Err(match self.names.len() {
                0 => format!("{} has more fields than user, end and reason", quote(&row.text)),
                _ => format!("{} has more fields than the header", quote(&row.text)),
            });
        }
        let [user, until, reason, cancels_holds] =
            positions.map(|at| at.and_then(|at| cells.get(at).cloned()).unwrap_or_default());
        let has_names = self.positions[1].is_some();
        Ok(BanCells { user, until, reason, cancels_holds, has_names, is_user_exact: false })
    }

    pub(super) fn has_header(&self) -> bool {
        !self.names.is_empty()
    }

    /// Whether the header has the three columns that `sluice ban list` prints.
    pub(super) fn is_complete(&self) -> bool {
        self.positions[..3].iter().all(Option::is_some)
    }

    fn unused_names(&self) -> impl Iterator<Item = &String> {
        let is_unused = |(at, name): &(usize, &String)| {
            !name.is_empty() && !self.positions.contains(&Some(*at))
        };
        self.names.iter().enumerate().filter(is_unused).map(|(_, name)| name)
    }
}

/// Joins the words of an end such as `2027-01-15 20:00 +01` to one cell.
fn join_end(words: &[String]) -> Vec<String> {
    let flags = usize::from(words.len() > 3 && ends_with_flag(words));
    let has_reason = words.len() > 2 + flags && is_number(&words[words.len() - 1 - flags]);
    match words.split_at(words.len() - if has_reason { 1 + flags } else { 0 }) {
        ([user, end @ ..], rest) if end.len() > 1 => {
            [user.clone(), end.join(" ")].into_iter().chain(rest.iter().cloned()).collect()
        }
        _ => words.to_vec(),
    }
}

fn json_cells(line: &str) -> Result<BanCells, String> {
    let ban: Json = serde_json::from_str(line)
        .map_err(|error| format!("{} is not one JSON object: {error}", quote(line)))?;
    let cell = |name: &str| match &ban[name] {
        Json::Null => String::new(),
        Json::String(text) => text.clone(),
        other => other.to_string(),
    };
    let user = if ban["user_str"].is_null() { "user" } else { "user_str" };
    Ok(BanCells {
        user: cell(user),
        is_user_exact: ban[user].is_string(),
        until: cell(if ban["until_ms"].is_null() { "until" } else { "until_ms" }),
        reason: cell("reason"),
        cancels_holds: cell("cancels_holds"),
        has_names: true,
    })
}

fn ends_with_flag(cells: &[String]) -> bool {
    cells.last().is_some_and(|cell| matches!(&cell[..], "yes" | "no"))
}

fn is_number(cell: &str) -> bool {
    !cell.is_empty() && cell.bytes().all(|byte| byte.is_ascii_digit())
}
