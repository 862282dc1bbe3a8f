//! Reads the arguments of the commands `SLUICE.*` by the syntax in the table of commands.

use super::encoder::quote;
use super::replies::ReplyForm;
use crate::command::{AdapterCommand, Argument, CommandDeclaration, HoldCartInput, SettleInput};

/// The syntax of one row of the table. Several rows can have the same verb.
pub(super) struct RedisSyntax {
    pub(super) command: &'static CommandDeclaration,
    /// The word after `SLUICE.`.
    pub(super) verb: &'static str,
    /// The syntax after the verb, without the hidden options.
    pub(super) usage: &'static str,
    clause: SyntaxClause,
}

/// Required words, and the options that may follow them. An option starts with its keyword.
struct SyntaxClause {
    words: Vec<&'static str>,
    options: Vec<Self>,
    /// The field that contains the fields of this clause.
    object: Option<&'static str>,
    /// Whether the option can be repeated. Its only field is then a list.
    is_repeatable: bool,
}

/// Parses the arguments of a command for the engine. `rows` are those of its verb. The error says
/// what is wrong.
#[inline]
pub(super) fn parse(
    rows: &[RedisSyntax],
    words: &[&[u8]],
) -> Result<(AdapterCommand, ReplyForm), String> {
    let (arguments, form) = match words {
        [words @ .., last] if last.eq_ignore_ascii_case(b"JSON") => (words, ReplyForm::Json),
        _ => (words, ReplyForm::Array),
    };
    if rows[0].verb == "CART"
        && let Some(input) = HoldCartInput::from_words(arguments)
    {
        return Ok((AdapterCommand::HoldCart(Box::new(input)), form));
    }
    if rows[0].verb == "PAYMENT"
        && let Some(input) = SettleInput::from_words(arguments)
    {
        return Ok((AdapterCommand::Settle(input), form));
    }
    match read(rows, arguments) {
        // A name or a note can be the text `JSON`. The command is then incomplete without it.
        Err(why) if form == ReplyForm::Json => {
            read(rows, words).map(|command| (command, ReplyForm::Array)).map_err(|_| why)
        }
        result => result.map(|command| (command, form)),
    }
}

fn read(rows: &[RedisSyntax], words: &[&[u8]]) -> Result<AdapterCommand, String> {
    let Some(row) = rows.iter().find(|row| row.is_selected_by(words)) else {
        let why = match rows[0].action().and_then(|(at, _)| words.get(at)) {
            Some(action) => format!("unknown action {}", quote(action)),
            None => "the action is missing".to_owned(),
        };
        let all: Vec<_> = rows.iter().map(RedisSyntax::synopsis).collect();
        return Err(format!("{why}; usage: {}", all.join(", or ")));
    };
    row.read(words).map_err(|why| format!("{why}; usage: {}", row.synopsis()))
}

impl RedisSyntax {
    /// Returns `None` if the Redis port lacks the command.
    pub(super) fn new(command: &'static CommandDeclaration) -> Option<Self> {
        let (verb, mut syntax) = command.syntax.split_once(' ')?;
        let usage = syntax.split_once(" | ").map_or(syntax, |(shown, _)| shown);
        Some(Self { command, verb, usage, clause: SyntaxClause::new(&mut syntax) })
    }

    /// The position and the keyword that distinguish this row from the others of its verb.
    pub(super) fn action(&self) -> Option<(usize, &'static str)> {
        self.clause.words.iter().copied().enumerate().find(|(_, word)| is_keyword(word))
    }

    /// The required words before the action.
    pub(super) fn words_before_action(&self) -> &[&'static str] {
        &self.clause.words[..self.action().map_or(self.clause.words.len(), |(at, _)| at)]
    }

    fn is_selected_by(&self, words: &[&[u8]]) -> bool {
        self.action().is_none_or(|(at, action)| is_word(words.get(at), action))
    }

    fn read(&self, mut words: &[&[u8]]) -> Result<AdapterCommand, String> {
        let mut fields = self.clause.read(&mut words)?;
        // Words cannot say that a list is empty.
        if self.command.name == "HoldCart" && fields.iter().all(|(name, _)| *name != "items") {
            fields.push(("items", Argument::List(Vec::new())));
        }
        let command = (self.command.parse)(&Argument::Object(fields));
        match (command.map_err(|error| error.to_string())?, words) {
            (command, []) => Ok(command),
            (_, [word, ..]) => Err(format!("unexpected argument {}", quote(word))),
        }
    }

    fn synopsis(&self) -> String {
        let words: Vec<_> = self.usage.split(' ').filter(|word| !word.ends_with(':')).collect();
        format!("SLUICE.{} {} [JSON]", self.verb, words.join(" "))
    }
}

impl SyntaxClause {
    /// Removes one clause from the start of a syntax.
    fn new(syntax: &mut &'static str) -> Self {
        let (required, rest) = syntax.split_at(syntax.find(['[', ']']).unwrap_or(syntax.len()));
        let words = required.split_whitespace();
        let object = words.clone().find_map(|word| word.strip_suffix(':'));
        let mut options = Vec::new();
        *syntax = rest;
        while let Some(option) = syntax.trim_start_matches([' ', '|']).strip_prefix('[') {
            *syntax = option;
            let clause = Self::new(syntax);
            *syntax = syntax.strip_prefix(']').expect("the table closes each bracket");
            options.push(Self { is_repeatable: syntax.starts_with("..."), ..clause });
            *syntax = syntax.trim_start_matches('.');
        }
        let words = words.filter(|word| !word.ends_with(':')).collect();
        Self { words, options, object, is_repeatable: false }
    }

    /// Removes the words of this clause, and returns its fields.
    fn read<'a>(&self, words: &mut &[&'a [u8]]) -> Result<Vec<(&'a str, Argument<'a>)>, String> {
        let mut fields = Vec::new();
        for &name in &self.words {
            let word = words.split_off_first().ok_or_else(|| format!("{name} is missing"))?;
            fields.extend((!is_keyword(name)).then_some((name, Argument::Word(word))));
        }
        let mut unused: Vec<_> = self.options.iter().collect();
        while let Some(at) = unused.iter().position(|it| is_word(words.first(), it.words[0])) {
            if !unused[at].is_repeatable {
                fields.extend(unused.swap_remove(at).read(words)?);
                continue;
            }
            for (name, value) in unused[at].read(words)? {
                match fields.iter_mut().find(|(other, _)| *other == name) {
                    Some((_, Argument::List(values))) => values.push(value),
                    _ => fields.push((name, Argument::List(vec![value]))),
                }
            }
        }
        Ok(match self.object {
            Some(name) => vec![(name, Argument::Object(fields))],
            None => fields,
        })
    }
}

fn is_keyword(word: &str) -> bool {
    word.starts_with(|letter: char| letter.is_ascii_uppercase())
}

fn is_word(word: Option<&&[u8]>, keyword: &str) -> bool {
    word.is_some_and(|word| word.eq_ignore_ascii_case(keyword.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::COMMANDS;

    #[test]
    fn a_hold_without_serde_equals_the_one_from_its_row() {
        let row = COMMANDS.iter().find(|row| row.name == "HoldCart").unwrap();
        let rows = [RedisSyntax::new(row).unwrap()];
        let ticket = format!("TICKET {}", "A".repeat(150));
        let trace = format!("TRACEPARENT 00-{:032}-{:016}-01", 1, 2);
        let many = ["ITEM 7 1"; 99].join(" ");
        let parts = [
            "ITEM 7 1",
            "item ITEM 2",
            "ITEM 07 0",
            "ITEM 7",
            &many,
            "TAG 0",
            "revision 2",
            "DEAL 7",
            "WAIT 1",
            "KEY card:0000000a-0000000000000001",
            "ONE_PURCHASE 1",
            "one_purchase no",
            "SENT_US 1",
            "NOTE ITEM",
            "HOLD_MS 15m",
            "HOLD_MS 0",
            &ticket,
            &trace,
            "TRACEPARENT wrong",
            "",
        ];
        let mut valid = 0;
        for start in ["A-1 HOLD ada", "1 hold 007", "A-1 SHOW ada", "A-1 HOLD "] {
            for nth in 0..parts.len().pow(3) {
                let chosen = [0, 1, 2].map(|at| parts[nth / parts.len().pow(at) % parts.len()]);
                let line = format!("{start} {}", chosen.join(" ").trim());
                let words: Vec<_> = line.split(' ').map(str::as_bytes).collect();
                let input = HoldCartInput::from_words(&words).map(Box::new);
                valid += usize::from(input.is_some());
                let of_row = read(&rows, &words).ok();
                assert_eq!(input.map(AdapterCommand::HoldCart), of_row, "{line}");
            }
        }
        assert!(valid > 500, "{valid}");
    }

    #[test]
    fn texts_do_not_enlarge_the_commands_of_a_batch() {
        assert!(size_of::<AdapterCommand>() <= 176);
    }
}
