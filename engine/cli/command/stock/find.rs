//! `sluice find`: tells the story of the customer to whom any text leads. The console of the node
//! writes the sentences, so both say the same.

use std::io::{BufReader, Read};

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_drop::ShopZone;

use crate::command::input::arguments::{OpsAddress, parse_ops_address};
use crate::command::ops_client::OpsClient;
use crate::command::output::{CommandError, CommandOutput, Exit, layout, printable, printer};
use crate::command::server_client::ServerArgs;

const RESPONSE_BYTES_MAX: u64 = 16 << 20;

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
    /// Write the times in this zone, such as Europe/Berlin
    #[arg(long, value_name = "ZONE", default_value = "UTC")]
    time_zone: ShopZone,
    /// Ops ports of one or more nodes, separated by commas. The first that serves is asked
    #[arg(
        long,
        value_name = "HOST:PORT",
        env = "SLUICE_OPS",
        hide_env_values = true,
        default_value = "127.0.0.1:7480",
        value_delimiter = ',',
        value_parser = parse_ops_address
    )]
    ops: Vec<OpsAddress>,
    #[command(flatten)]
    remote: ServerArgs,
}

/// Headings, each with its sentences.
type Paragraphs = Vec<(String, Vec<String>)>;

impl FindArgs {
    pub(crate) fn run(&self) -> Exit {
        let is_json = self.remote.is_json();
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
        let node = OpsClient::choose(&self.ops, self.remote.credentials(), self.remote.deadline())?;
        let question = json!({ "text": self.text, "zone": self.time_zone.name() });
        let body = node.post("/console/api/story", &question)?.take(RESPONSE_BYTES_MAX);
        let json: Json =
            serde_json::from_reader(BufReader::new(body)).map_err(|it| node.unavailable(it))?;
        let paragraphs = serde_json::from_value(json["paragraphs"].clone());
        Ok((paragraphs.map_err(|it| node.unavailable(it))?, json))
    }

    fn text_of(&self, found: &Json, paragraphs: &Paragraphs) -> String {
        let mut lines = vec![match (found["customer"].as_str(), found["is_found"] == true) {
            (Some(customer), _) => {
                printable(format!("Customer {customer}, with times in {}", self.time_zone.name()))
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
