//! The doubts about a change. A person is asked, and a script must name its answer.

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_drop::{Doubt, DoubtAnswers, DoubtWay};

use super::arguments::parse_stock;
use super::question::QuestionArgs;
use crate::command::output::{CommandError, CommandOutput, Exit, printable};

/// The flags that answer a doubt.
#[derive(Debug, Args)]
pub(crate) struct DoubtArgs {
    /// Go on despite the doubt with this code, which a refusal names
    #[arg(long, value_name = "CODE")]
    accept: Vec<DoubtAnswers>,
    /// Let the counts write off up to this many units
    #[arg(long, value_name = "UNITS", value_parser = parse_stock)]
    accept_loss: Option<u64>,
    #[command(flatten)]
    pub(crate) question: QuestionArgs,
}

impl DoubtArgs {
    pub(crate) fn answers(&self) -> DoubtAnswers {
        let kinds = self.accept.iter().copied().fold(DoubtAnswers::default(), DoubtAnswers::and);
        kinds.with_loss(self.accept_loss)
    }
}

impl QuestionArgs {
    /// Fails unless a person agrees to each of these open doubts. `--yes` answers none.
    pub(crate) fn settle(&self, doubts: &[Doubt], way: DoubtWay) -> Result<(), CommandError> {
        if !self.must_ask() && !doubts.is_empty() {
            let error = CommandError::new(Exit::Usage, "doubtful", "nothing was changed");
            return Err(error
                .with_lines(&lines(doubts, way))
                .field("doubts", doubts_json(doubts, way)));
        }
        doubts.iter().try_for_each(|doubt| {
            self.ask_with(&printable(doubt.with_answer(way)), &format!("{}?", doubt.consent))
        })
    }
}

/// A dry run exits as a script's real run would.
pub(crate) fn with_doubts(output: CommandOutput, doubts: &[Doubt], way: DoubtWay) -> CommandOutput {
    let output = output.json_only(json!({ "doubts": doubts_json(doubts, way) }));
    match doubts {
        [] => output,
        _ => lines(doubts, way).into_iter().fold(output.doubtful(), CommandOutput::note),
    }
}

pub(crate) fn lines(doubts: &[Doubt], way: DoubtWay) -> Vec<String> {
    doubts.iter().map(|doubt| format!("Doubt: {}", printable(doubt.with_answer(way)))).collect()
}

fn doubts_json(doubts: &[Doubt], way: DoubtWay) -> Json {
    doubts.iter().map(|it| json!({ "code": it.code, "text": it.with_answer(way) })).collect()
}
