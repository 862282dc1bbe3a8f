//! Reads a list of bans, and checks all of it before anything is sent.
//!
//! Each row has a user, and optionally the end and the reason of the ban. `columns` finds them in
//! a row.

use std::collections::HashSet;
use std::io::{self, BufRead, Read};
use std::path::Path;

use serde_json::{Value as Json, json};
use sluice_client::{BanTerms, Client, UserKey};
use sluice_input::{
    ListReader, ListRow, TextEncoding, cell_text, find_rounded_ids, is_sum, quote, read_count,
    read_flag,
};
use sluice_stock_file::{FILE_BYTES_MAX, FILE_ROWS_MAX};

use super::columns::{BanCells, BanColumns};
use super::user::{ListedUser, MARK_ADVICE, check_no_quoted_blanks, is_padded, read_user};
use crate::command::input::arguments::{parse_listed_user, parse_reason};
use crate::command::input::file::{input_name, read_encoded_input, usage_error};
use crate::command::input::time::{TimeArg, parse_time};
use crate::command::output::{CommandError, count_of, printable, printer};

/// A list is refused if intact ids would look rounded only in one of 2^20 lists, and gets a warning
/// if they would in one of 2^9.
const ROUNDED_BITS_REFUSED: u32 = 20;
const ROUNDED_BITS_WARNED: u32 = 9;

/// The number of wrong lines that an error describes.
const ERRORS_SHOWN_MAX: usize = 10;

/// What the lines of a list are read for.
#[derive(Clone, Copy, Debug)]
pub(super) enum BanListUse {
    /// To add bans. A line overrides these terms. Its end must be after `now_ms`.
    Add { defaults: BanTerms, now_ms: u64 },
    /// To remove bans. The terms must be well formed, and are ignored.
    Remove,
}

/// The users of a command, before the ledger has said which texts are numbers.
#[derive(Debug, Default)]
pub(super) struct BanList {
    name: String,
    /// Each with its line.
    bans: Vec<(UserKey, u64, BanTerms)>,
    /// Texts such as `007` that are wrong unless they are numbers, with their lines and errors.
    needed_numbers: Vec<(UserKey, u64, String)>,
}

impl BanList {
    pub(super) fn of_arguments(users: &[UserKey], terms: BanTerms) -> Self {
        let bans = users.iter().map(|user| (user.clone(), 0, terms)).collect();
        Self { bans, ..Self::default() }
    }

    /// Returns each user once, as the ledger stores it, sorted by id.
    pub(super) async fn resolve(
        mut self,
        client: &Client,
    ) -> Result<Vec<(UserKey, BanTerms)>, CommandError> {
        let padded = self.bans.iter_mut().map(|(user, ..)| user).filter(|user| is_padded(user));
        let padded: Vec<&mut UserKey> = padded.collect();
        let stored =
            client.stored_users(padded.iter().map(|user| (*user).clone()).collect()).await?;
        let names: HashSet<_> = stored.iter().filter(|user| is_padded(user)).cloned().collect();
        padded.into_iter().zip(stored).for_each(|(user, stored)| *user = stored);
        let mut errors = LineErrors::default();
        for (user, line, message) in self.needed_numbers {
            if names.contains(&user) {
                errors.push(line, message);
            }
        }
        remove_repeats(&mut self.bans, &mut errors);
        if errors.count > 0 {
            return Err(errors.into_error(&self.name));
        }
        Ok(self.bans.into_iter().map(|(user, _, terms)| (user, terms)).collect())
    }
}

/// Reads a file or standard input.
pub(super) fn read_bans(
    path: &Path,
    encoding: Option<TextEncoding>,
    list_use: BanListUse,
) -> Result<BanList, CommandError> {
    let mut errors = LineErrors::default();
    let list = read_encoded_input(path, encoding, |input| {
        parse_lines(&mut &read_within_limits(input)?[..], list_use, &mut errors)
    })?;
    let name = input_name(path);
    let bans = &list.bans;
    if errors.count > 0 {
        return Err(errors.into_error(&name));
    }
    // An empty input often means that the program which should have written it has failed.
    if bans.is_empty() {
        return Err(usage_error(format!("{name} contains no users; nothing was done")));
    }
    // Bans of rounded ids must be removable.
    let numbers = bans.iter().filter(|(user, ..)| user.text().is_none());
    let rounded = find_rounded_ids(numbers.map(|(user, ..)| user.id().0));
    if let (BanListUse::Add { .. }, Some((id, bits @ ROUNDED_BITS_WARNED..))) = (list_use, rounded)
    {
        let message = format!(
            "the long ids in {name}, such as {id}, look rounded by a spreadsheet or by JavaScript"
        );
        if bits >= ROUNDED_BITS_REFUSED {
            return Err(usage_error(format!(
                "{message}; nothing was done. Export them as text. If they are right, give them \
                as arguments"
            )));
        }
        printer::report(&format!("warning: {message}"));
    }
    Ok(BanList { name, ..list })
}

/// Returns the end of a ban in the format of the protocol. Fails if it has passed.
pub(super) fn resolve_end(until: TimeArg, now_ms: u64) -> Result<u64, String> {
    match until.resolve_ms(now_ms) {
        until_ms if until == TimeArg::Never || until_ms > now_ms => Ok(until_ms),
        _ => Err("the end of the ban has passed".to_owned()),
    }
}

/// The number of wrong lines, and the first of them with their line numbers.
#[derive(Debug, Default)]
struct LineErrors {
    count: u64,
    first: Vec<(u64, String)>,
}

impl LineErrors {
    fn push(&mut self, line: u64, message: String) {
        self.count += 1;
        if self.first.len() < ERRORS_SHOWN_MAX {
            self.first.push((line, message));
        }
    }

    fn into_error(mut self, name: &str) -> CommandError {
        self.first.sort();
        self.first.truncate(ERRORS_SHOWN_MAX);
        let mut text =
            format!("{name} has {}; nothing was done", count_of(self.count, "wrong line"));
        for (line, message) in &self.first {
            text += &format!("\n  line {line}: {message}");
        }
        let lines = self.first.iter().map(|(line, text)| json!({ "line": line, "message": text }));
        usage_error(text).field("wrong_lines", self.count).field("lines", lines.collect::<Json>())
    }
}

/// A list has the limits of a stock file, which are checked before any line is parsed.
fn read_within_limits(input: &mut dyn BufRead) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    let has_too_many_lines = bytes.split(|byte| *byte == b'\n').nth(FILE_ROWS_MAX + 1).is_some();
    if bytes.len() as u64 > FILE_BYTES_MAX || has_too_many_lines {
        let mib = FILE_BYTES_MAX >> 20;
        let cause = format!("it has more than {FILE_ROWS_MAX} lines or {mib} MiB: divide it");
        return Err(io::Error::other(cause));
    }
    Ok(bytes)
}

fn parse_lines(
    input: &mut dyn BufRead,
    list_use: BanListUse,
    errors: &mut LineErrors,
) -> io::Result<BanList> {
    let mut bans = Vec::new();
    let mut rows = ListReader::new(input);
    let mut columns = BanColumns::default();
    let mut may_be_title = true;
    let mut words = Vec::new();
    let mut numbers = 0;
    while let Some(row) = rows.next_row()? {
        // A header may follow a title, and may be repeated if files were joined.
        let start = row.text.trim_start_matches('"');
        let is_user = start.starts_with('{') || !may_be_title && start.starts_with(['\'', '=']);
        if let Some(header) = BanColumns::from_header(&row).filter(|h| !is_user || *h == columns) {
            if std::mem::take(&mut may_be_title) {
                let titles = std::mem::take(errors).count;
                header.notes(titles).iter().for_each(|note| printer::report(note));
            } else if header != columns {
                let text = quote(&row.text);
                errors
                    .push(row.line, format!("{text} is the header of another list. {MARK_ADVICE}"));
                continue;
            }
            rows.set_header(&row);
            columns = header;
            continue;
        }
        may_be_title &= !start.starts_with(|c: char| {
            c.is_ascii_digit() || matches!(c, '#' | '{' | '-' | '+' | '\'' | '=')
        });
        match parse_row(&row, &columns, list_use) {
            Ok((ListedUser::Certain(user), terms)) => {
                numbers += u64::from(user.text().is_none());
                may_be_title = false;
                bans.push((user, row.line, terms));
            }
            Ok((ListedUser::Word(user), terms)) => {
                words.push((user.clone(), row.line));
                bans.push((user, row.line, terms));
            }
            Err(message) if may_be_title && errors.count == 0 => {
                errors.push(row.line, format!("{message}. A header needs a column `user`"));
            }
            Err(message) => errors.push(row.line, message),
        }
    }
    // A ban of such a name must be removable, and `sluice ban list` prints no sums.
    let may_have_sum = matches!(list_use, BanListUse::Add { .. }) && !columns.is_complete();
    if let Some((_, last_line, _)) = bans.last().filter(|_| may_have_sum) {
        refuse_sum(&mut words, *last_line, errors);
    }
    let mut needed_numbers = Vec::new();
    if !columns.has_header() || (numbers >= words.len() as u64 && !columns.is_complete()) {
        for (user, line) in words {
            let message = no_number_message(&user, &columns);
            if is_padded(&user) {
                needed_numbers.push((user, line, message));
            } else {
                errors.push(line, message);
            }
        }
    }
    remove_repeats(&mut bans, errors);
    Ok(BanList { name: String::new(), bans, needed_numbers })
}

fn refuse_sum(words: &mut Vec<(UserKey, u64)>, last_line: u64, errors: &mut LineErrors) {
    let sum = words.pop_if(|(user, line)| *line == last_line && user.text().is_some_and(is_sum));
    if let Some((user, line)) = sum {
        let text = quote(&user.to_string());
        errors.push(line, format!("{text} looks like a row of sums: delete it. {MARK_ADVICE}"));
    }
}

fn no_number_message(user: &UserKey, columns: &BanColumns) -> String {
    let text = quote(&user.to_string());
    if columns.has_header() {
        format!("{text} is no number, as most users are. {MARK_ADVICE}")
    } else {
        format!("{text} is no number. A list of such names needs the first line `user`")
    }
}

fn remove_repeats(bans: &mut Vec<(UserKey, u64, BanTerms)>, errors: &mut LineErrors) {
    // The servers may execute the items in any order, so it would be unknown which terms apply.
    bans.sort_unstable_by_key(|(user, line, _)| (user.id(), *line));
    bans.dedup_by(|(user, line, terms), (first_user, first_line, first_terms)| {
        let is_repeated = user.id() == first_user.id();
        if is_repeated && terms != first_terms {
            let user = printable(user);
            errors.push(*line, format!("line {first_line} bans user {user} with other terms"));
        }
        is_repeated
    });
}

fn parse_row(
    row: &ListRow,
    columns: &BanColumns,
    list_use: BanListUse,
) -> Result<(ListedUser, BanTerms), String> {
    let BanCells { user, until, reason, cancels_holds, has_names, is_user_exact } =
        columns.cells(row)?;
    let user = match &user[..] {
        "" => return Err(format!("the user is missing in {}", quote(&row.text))),
        text if is_user_exact => ListedUser::Certain(parse_listed_user(text)?),
        cell => check_no_quoted_blanks(&row.text, cell).and_then(|()| read_user(cell))?,
    };
    if let ListedUser::Word(word) = &user
        && !columns.has_header()
        && !is_padded(word)
    {
        return Err(no_number_message(word, columns));
    }
    let until = parse_cell(&until, |text| match read_count(text) {
        Ok(0) if has_names => Ok(TimeArg::Never),
        // Without a header, a number may be a second user.
        Ok(_) if !has_names => Err("expected one user in a line, and then an end such as +24h or \
            2026-12-01T00:00Z"
            .to_owned()),
        _ => parse_time(text),
    })
    .map_err(|why| match user {
        ListedUser::Word(_) => {
            format!("{why}. A name with a blank or one of ,;| needs double quotes")
        }
        ListedUser::Certain(_) => why,
    })?;
    let reason = parse_cell(&reason, parse_reason)?;
    // An older list has this column, and each ban cancels holds whatever it says.
    parse_cell(&cancels_holds, |text| {
        read_flag(text).map_err(|error| error.explain("`cancels holds` is yes or no"))
    })?;
    let BanListUse::Add { defaults, now_ms } = list_use else {
        return Ok((user, BanTerms::default()));
    };
    let terms = BanTerms {
        until_ms: until.map_or(Ok(defaults.until_ms), |until| resolve_end(until, now_ms))?,
        reason: reason.unwrap_or(defaults.reason),
        cancels_holds: true,
    };
    Ok((user, terms))
}

/// Returns `None` for an empty cell. The error quotes the cell.
fn parse_cell<T>(
    cell: &str,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<Option<T>, String> {
    if cell.is_empty() {
        return Ok(None);
    }
    parse(cell_text(cell)?).map(Some).map_err(|why| format!("{}: {why}", quote(cell)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULTS: BanTerms = BanTerms { until_ms: 9_000, reason: 4, cancels_holds: true };
    const ADD: BanListUse = BanListUse::Add { defaults: DEFAULTS, now_ms: 5_000 };

    fn parse(text: &str, list_use: BanListUse) -> (Vec<(u64, u64, u32)>, LineErrors) {
        let mut errors = LineErrors::default();
        let bans = parse_lines(&mut text.as_bytes(), list_use, &mut errors).unwrap().bans;
        let numbers =
            bans.iter().map(|(user, _, terms)| (user.id().0, terms.until_ms, terms.reason));
        (numbers.collect(), errors)
    }

    #[test]
    fn a_line_overrides_the_flags() {
        let text = "# scripts\n9 never\n\n7\r\n8\t+1s 2 # again\n6,,3\n7\n5, 1970-01-02 00:00Z";
        let (bans, errors) = parse(text, ADD);
        let expected = [(5, 86_400_000, 4), (6, 9_000, 3), (7, 9_000, 4), (8, 6_000, 2), (9, 0, 4)];
        assert_eq!((&bans[..], errors.count), (&expected[..], 0));
    }

    #[test]
    fn each_wrong_line_is_reported_with_its_number() {
        let text = "1\nalice\n2 soon\n3 never x\n4 never 1 1\n5 1970-01-01T00:00Z\n1 never\n,never";
        let (_, errors) = parse(text, ADD);
        let error = errors.into_error("bans.txt").json();
        let lines = error["lines"].as_array().unwrap().iter().map(|line| line["line"].clone());
        assert_eq!(lines.collect::<Vec<_>>(), [2, 3, 4, 5, 6, 7, 8]);
        assert_eq!(error["lines"][5]["message"], "line 1 bans user 1 with other terms");
    }

    #[test]
    fn the_number_of_reported_lines_and_the_length_of_a_line_are_limited() {
        let (_, errors) = parse(&"x\n".repeat(25), ADD);
        assert_eq!((errors.count, errors.first.len()), (25, ERRORS_SHOWN_MAX));
        let (_, errors) = parse(&format!("1\n{}2\n", " ".repeat(5000)), ADD);
        assert_eq!(errors.first, [(2, "the line has more than 4096 bytes".to_owned())]);
    }

    #[test]
    fn a_list_for_removal_may_contain_bans_that_have_ended() {
        let (bans, errors) = parse("5 1970-01-01T00:00Z 3\n5 never", BanListUse::Remove);
        assert_eq!((bans, errors.count), (vec![(5, 0, 0)], 0));
    }
}
