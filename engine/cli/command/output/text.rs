//! The output of a command as text: the outcome, aligned fields, a table, and notes.

use serde_json::Value as Json;

use super::command_output::{CommandOutput, OutputFields};
use super::layout::{TableCell, WIDTH, table, wrap, wrap_after};
use super::units::{format_cell, format_value, label, manual_word};

impl CommandOutput {
    /// A table without other fields is printed without the outcome, unless it explains a refusal.
    pub(crate) fn text(&self) -> String {
        let explains_refusal = !self.is_success() && !self.text.notes.is_empty();
        match self.text.tables[..] {
            [name] if self.text.fields.is_empty() && !explains_refusal => self.table_text(name),
            _ => format!("{}\n{}", self.headline(), self.details()),
        }
    }

    /// The outcome of a failed request can be the state of its order, which reads like a success.
    fn headline(&self) -> String {
        match manual_word(self.outcome) {
            state @ ("held" | "sold") if !self.is_success() => format!("not done: {state} before"),
            word => word.replace('_', " "),
        }
    }

    /// The text without the outcome.
    pub(crate) fn details(&self) -> String {
        let now_ms = self.at.map(|at| at.time_ms);
        let mut lines = Vec::new();
        // The text has the name of a product, so only programs need its number.
        for name in self.text.fields.iter().filter(|name| *name != "product_number") {
            lines.push((name.as_str(), format_value(&self.fields, name, now_ms)));
        }
        if let Some([before, after]) = &self.changes {
            for name in before.keys() {
                let [from, to] = [before, after].map(|side| format_value(side, name, now_ms));
                lines.push((name, format!("{from} → {to}")));
            }
        }
        let mut text = self.aligned(&lines);
        for name in &self.text.tables {
            text += &format!("\n{}", self.table_text(name));
        }
        if !self.text.notes.is_empty() {
            text += &format!("\n{}\n", wrap(&self.text.notes.join("\n")));
        }
        text
    }

    /// Formats names and their values. A long value is wrapped, and a long command starts on its
    /// own line.
    fn aligned(&self, lines: &[(&str, String)]) -> String {
        let width = lines.iter().map(|(name, _)| label(name).len()).max().unwrap_or(0);
        let line = |(name, value): &(&str, String)| {
            let start = format!("  {:width$}  ", label(name));
            match self.text.commands.iter().find(|(field, _)| field == name) {
                Some((_, command)) if start.len() + value.chars().count() > WIDTH => {
                    format!("{}\n{}\n", start.trim_end(), command.lines(4))
                }
                _ => format!("{}\n", wrap_after(&start, value, start.len())),
            }
        };
        lines.iter().map(line).collect()
    }

    /// Formats rows below a header. If the table is too wide, each row becomes a list of fields.
    fn table_text(&self, name: &str) -> String {
        let rows = self.fields[name].as_array().into_iter().flatten();
        let rows: Vec<&OutputFields> = rows.filter_map(Json::as_object).collect();
        let columns: Vec<&str> = match (rows.first(), &self.text.columns) {
            (None, _) => return format!("no {}\n", label(name)),
            (Some(_), Some(columns)) => columns.clone(),
            (Some(first), None) => first.keys().map(String::as_str).collect(),
        };
        let cell = |row: usize, name: &str| match self.replaced_cell(row, name) {
            Some(text) => TableCell { text, is_number: false },
            None => format_cell(rows[row], name),
        };
        let cells = (0..rows.len()).map(|row| columns.iter().map(|name| cell(row, name)).collect());
        let head: Vec<String> = columns.iter().map(|name| label(name)).collect();
        table(&head, &cells.collect::<Vec<_>>()).unwrap_or_else(|| {
            let value = |row: usize, name: &str| {
                self.replaced_cell(row, name).unwrap_or_else(|| format_value(rows[row], name, None))
            };
            let list = |row| {
                let lines: Vec<_> = columns.iter().map(|name| (*name, value(row, name))).collect();
                self.aligned(&lines)
            };
            (0..rows.len()).map(list).collect::<Vec<_>>().join("\n")
        })
    }

    fn replaced_cell(&self, row: usize, name: &str) -> Option<String> {
        let (_, texts) = self.text.cells.as_ref().filter(|(column, _)| *column == name)?;
        texts[row].clone()
    }
}
