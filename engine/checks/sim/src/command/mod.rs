//! The command line of the simulator.
//!
//! - `run`: executes a campaign
//! - `single_run`: repeats or shrinks a single run
//! - `bugs`: measures how soon known bugs are found

mod bugs;
mod run;
mod single_run;

use std::process::ExitCode;

use clap::{Args, Parser, Subcommand};
use sluice_core::fault::{self, ListedMutant};
use sluice_sim::plan::{RunMode, RunScope};

/// Simulates Sluice clusters with faults
#[derive(Debug, Parser)]
#[command(name = "sluice-sim", version, about)]
pub(crate) struct SimCli {
    #[command(subcommand)]
    command: SimCommand,
}

#[derive(Debug, Subcommand)]
enum SimCommand {
    /// Execute many runs
    Run(run::RunArgs),
    /// Repeat one run
    Replay(single_run::ReplayArgs),
    /// Search for the shortest run that still fails
    Shrink(single_run::ShrinkArgs),
    /// Enable each known bug and measure how soon it is found
    Bugs(bugs::BugsArgs),
}

/// Options that determine a run.
#[derive(Clone, Debug, Args)]
pub(crate) struct RunOptions {
    /// Kind of run: liveness, safety, small or mixed
    #[arg(long, default_value = "mixed")]
    pub(crate) mode: RunMode,
    /// Virtual duration of the faults in minutes [default: determined by the seed]
    #[arg(long)]
    pub(crate) span_minutes: Option<f64>,
    /// Enable this known bug
    #[arg(long, value_parser = parse_mutant)]
    pub(crate) mutant: Option<&'static str>,
}

impl RunOptions {
    pub(crate) fn span_us(&self) -> Option<u64> {
        self.span_minutes.map(|minutes| (minutes * 60e6) as u64)
    }

    /// Enables the selected bug for the rest of the process.
    pub(crate) fn switch_on_mutant(&self) {
        if let Some(name) = self.mutant {
            assert!(fault::switch_on(name), "the name was checked when it was parsed");
        }
    }
}

/// The known bugs, or an error if this build has none.
fn known_bugs() -> Result<&'static [ListedMutant], String> {
    if fault::MUTANTS.is_empty() {
        return Err(
            "this build has no known bugs: build it with `--features failpoints`".to_owned()
        );
    }
    Ok(fault::MUTANTS)
}

fn parse_mutant(text: &str) -> Result<&'static str, String> {
    match known_bugs()?.iter().find(|mutant| mutant.name == text) {
        Some(mutant) => Ok(mutant.name),
        None => Err(format!("there is no mutant {text:?}")),
    }
}

/// Options that omit parts of a run.
#[derive(Clone, Debug, Args)]
pub(crate) struct RunScopeArgs {
    /// Execute only these fault steps, separated by commas, or `none`
    #[arg(long)]
    steps: Option<String>,
    /// Execute only this many client jobs
    #[arg(long)]
    jobs: Option<usize>,
    /// Do not change the membership
    #[arg(long)]
    no_operator: bool,
    /// Do not compare ledgers byte by byte
    #[arg(long)]
    no_digests: bool,
}

impl RunScopeArgs {
    pub(crate) fn scope(&self) -> Result<RunScope, String> {
        let parse_step =
            |text: &str| text.trim().parse().map_err(|_| format!("{text:?} is not a step number"));
        let steps = match self.steps.as_deref() {
            None => None,
            Some("none") => Some(Vec::new()),
            Some(list) => {
                Some(list.split(',').map(parse_step).collect::<Result<Vec<usize>, String>>()?)
            }
        };
        Ok(RunScope {
            steps,
            jobs: self.jobs,
            no_operator: self.no_operator,
            no_digests: self.no_digests,
        })
    }
}

/// Returns the command line options that reproduce a run.
pub(crate) fn options(mode: RunMode, run_options: &RunOptions, scope: &RunScope) -> String {
    let mut options = format!("--mode {mode}");
    if let Some(minutes) = run_options.span_minutes {
        options += &format!(" --span-minutes {minutes}");
    }
    if let Some(mutant) = &run_options.mutant {
        options += &format!(" --mutant {mutant}");
    }
    if let Some(steps) = &scope.steps {
        let list: Vec<String> = steps.iter().map(ToString::to_string).collect();
        options += &format!(
            " --steps {}",
            if list.is_empty() { "none".to_owned() } else { list.join(",") }
        );
    }
    if let Some(jobs) = scope.jobs {
        options += &format!(" --jobs {jobs}");
    }
    if scope.no_operator {
        options += " --no-operator";
    }
    if scope.no_digests {
        options += " --no-digests";
    }
    options
}

/// Returns the commit of the working directory, as git reports it. A seed identifies a run only
/// together with the commit.
pub(crate) fn commit() -> String {
    let output = std::process::Command::new("git").args(["rev-parse", "--short", "HEAD"]).output();
    let text = output.ok().filter(|output| output.status.success()).map(|output| output.stdout);
    text.map_or_else(
        || "unknown".to_owned(),
        |text| String::from_utf8_lossy(&text).trim().to_owned(),
    )
}

impl SimCli {
    pub(crate) fn run(self) -> ExitCode {
        let result = match self.command {
            SimCommand::Run(args) => run::run(&args),
            SimCommand::Replay(args) => single_run::replay(&args),
            SimCommand::Shrink(args) => single_run::shrink(&args),
            SimCommand::Bugs(args) => bugs::bugs(&args),
        };
        match result {
            Ok(true) => ExitCode::SUCCESS,
            Ok(false) => ExitCode::from(1),
            Err(message) => {
                eprintln!("sluice-sim: {message}");
                ExitCode::from(2)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_mutant_is_rejected_by_its_name() {
        for command in ["run", "bugs"] {
            let parse = |mutant| {
                SimCli::try_parse_from(["sluice-sim", command, "--mutant", mutant])
                    .map_err(|error| error.to_string())
            };
            assert!(parse("state_diverges").is_ok());
            let message = parse("x").unwrap_err();
            assert!(message.contains("there is no mutant \"x\""), "{message}");
        }
    }
}
