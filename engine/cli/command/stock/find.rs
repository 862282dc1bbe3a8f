//! `sluice find`: tells the story of the customer to whom any text leads. The console of the node
//! writes the sentences, so both say the same.

use clap::Args;
use serde_json::{Value as Json, json};

use crate::command::console_client::ConsoleArgs;
use crate::command::output::{CommandError, CommandOutput, Exit, layout, printable, printer};

const EXAMPLES: &str = "\
It prints what the console shows: the orders of the customer, and each payment
with its answer. It needs the role support. The exit code is 1 if the text leads
to nothing.

Examples:
  sluice find ann@example.com
  sluice find pi_3Nq8 --time-zone Europe/Berlin";

const NOTHING: &str = "Sluice knows no such customer, cart, order, reference or payment. A payment \
    is known only after your shop has settled it.";

/// Find a customer, a cart, an order, a reference or a payment.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct FindArgs {
    /// A whole name or id
    text: String,
    #[command(flatten)]
    console: ConsoleArgs,
}

/// Headings, each with its sentences.
type Paragraphs = Vec<(String, Vec<String>)>;

impl FindArgs {
    pub(crate) fn run(&self) -> Exit {
        let is_json = self.console.remote.is_json();
        let (paragraphs, json) = match self.ask() {
            Ok(reply) => reply,
            Err(error) => return printer::print_result(Err(error), is_json),
        };
        let text = self.text_of(&json, &paragraphs);
        let output = match json["is_found"] == true {
            true => CommandOutput::success("found", json),
            false => CommandOutput::refusal("not_found", json),
        };
        match is_json {
            true => printer::print_result(Ok(output), true),
            false => printer::print(&text, output.exit()),
        }
    }

    fn ask(&self) -> Result<(Paragraphs, Json), CommandError> {
        let node = self.console.connect()?;
        let json = node.call("story", json!({ "text": self.text }))?;
        let paragraphs = serde_json::from_value(json["paragraphs"].clone());
        Ok((paragraphs.map_err(|error| node.unreadable(error))?, json))
    }

    fn text_of(&self, found: &Json, paragraphs: &Paragraphs) -> String {
        let mut lines = vec![match (found["customer"].as_str(), found["is_found"] == true) {
            (Some(customer), _) => {
                let zone = self.console.time_zone.name();
                printable(format!("Customer {customer}, with times in {zone}"))
            }
            (None, true) => "Sluice no longer knows the customer.".to_owned(),
            (None, false) => NOTHING.to_owned(),
        }];
        for (heading, sentences) in paragraphs {
            lines.push(format!("\n{}", printable(heading)));
            lines.extend(sentences.iter().map(|sentence| format!("  {}", printable(sentence))));
        }
        layout::wrap(&lines.join("\n")) + "\n"
    }
}
