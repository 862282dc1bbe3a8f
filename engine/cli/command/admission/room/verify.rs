//! `sluice room verify`: collects the inputs of an audit from a server or from files, and explains
//! its result.

use std::io::{self, BufRead};
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args, ValueHint};
use serde_json::{Value as Json, json};
use sluice_client::line_audit::{
    AuditSubject, LineAudit, LineAuditReport, LineEvidence, LineFinding, LineVerdict,
    VerifierKnowledge,
};
use sluice_client::{Beacon, Bytes32, Client, Place, SaleName, UserKey};

use super::draws::find_line;
use super::early_list::{HAS_LIST, read_events, read_header, read_users};
use super::state::{parse_state, value_location, with_beacon};
use super::{parse_place, parse_value, unknown_line};
use crate::command::input::arguments::{parse_count, parse_sale, parse_user_key};
use crate::command::input::file::read_input;
use crate::command::input::time::Utc;
use crate::command::output::{CommandError, CommandOutput, Exit, printer, user_json};
use crate::command::server_client::ServerArgs;

/// The end of `sluice room verify --help`.
const VERIFY_HELP: &str = "\
With only a drop, the command reads the state and the list from the servers.
With only --file, it needs no server. With both, it reads the state from the
servers and the list from the file.

A proof needs --value, and a state that you saved after the early list closed
and before the value existed. Without a server, it also needs a state that you
saved after the draw.

Exit codes:
   0  proven
   1  not proven, or contradicted: the output says why
   3  no server answered

Examples:
  sluice room verify drop --place $place --value $value --saved before.json
  sluice room verify --file draw.txt --user 7 --value $value \\
    --saved before.json --saved after.json";

const WITHOUT_LIST: &str = "The file names nobody. So this is the position that the user has if she \
    has joined, and her place is an estimate.";

/// Check that the order of a draw is fair, and compute the exact place of a user.
#[derive(Debug, Args)]
#[command(
    override_usage = "sluice room verify [OPTIONS] <DROP|--file <FILE>> <--place|--user>",
    after_help = VERIFY_HELP,
    group = ArgGroup::new("source").args(["sale", "file"]).required(true).multiple(true),
    group = ArgGroup::new("subject").args(["place", "user"]).required(true)
)]
pub struct RoomVerifyArgs {
    /// Name of the drop, such as black-friday
    #[arg(value_name = "DROP", value_parser = parse_sale)]
    sale: Option<String>,
    /// File that `sluice room export` has written, or - for standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    file: Option<PathBuf>,
    /// Check the draw with this id [default: that of --place or --saved, or the present one]
    #[arg(long = "draw", value_name = "ID", requires = "sale")]
    #[arg(value_parser = parse_count)]
    line_id: Option<u64>,
    /// Place to check, as `sluice room join` prints it
    #[arg(long, value_name = "PLACE", value_parser = parse_place)]
    place: Option<Place>,
    /// Number or name of an early user, such as 7 or ann@example.com
    #[arg(long, value_name = "USER", value_parser = parse_user_key)]
    user: Option<UserKey>,
    /// Value of the announced round. Get it from the source of the beacon, not from the room
    #[arg(long, value_name = "HEX", value_parser = parse_value)]
    value: Option<Bytes32>,
    /// State that you saved from the room. Repeat the flag for each state
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    saved: Vec<PathBuf>,
    /// Accept a source other than drand. Check its independence and its time first
    #[arg(long)]
    trust_source: bool,
    #[command(flatten)]
    remote: ServerArgs,
}

impl RoomVerifyArgs {
    pub(super) fn run(&self) -> Exit {
        let value = self.value;
        let trusts_source = self.trust_source;
        let saved = self.saved.iter().map(|path| read_saved(path)).collect::<Result<_, _>>();
        let known = saved.map(|saved| VerifierKnowledge { value, saved, trusts_source });
        match (&self.sale, &self.file) {
            (Some(name), _) => self.remote.run_with(known, async |client, known| {
                self.verify_with_server(&client, name, known).await
            }),
            (None, Some(file)) => {
                let result = known.and_then(|known| self.verify_file(file, &known));
                printer::print_result(result, self.remote.is_json())
            }
            (None, None) => unreachable!("the parser requires a drop or a file"),
        }
    }

    async fn verify_with_server(
        &self,
        client: &Client,
        name: &str,
        mut known: VerifierKnowledge,
    ) -> Result<CommandOutput, CommandError> {
        let of_place = self.place.map(|place| place.claims().line_id);
        let line_id = self.line_id.or(of_place).or(known.saved.first().map(|it| it.line_id));
        let line = match find_line(client, name, line_id).await? {
            // The audit then reports that the line was replaced.
            None if self.line_id.is_none() => find_line(client, name, None).await?,
            line => line,
        };
        let Some(line) = line else { return Ok(unknown_line(name, self.line_id)) };
        let evidence = LineEvidence::from(&line);
        let user = client.stored_users(self.user.iter().cloned().collect()).await?.pop();
        let mut audit = LineAudit::new(line.state.name, evidence, self.subject(user.as_ref()));
        if let Some(file) = &self.file {
            audit = read_input(file, |input| {
                let header = read_header(input)?;
                with_list(audit, &header, input, evidence.early_joins)
            })?;
        } else if evidence.root.is_some() {
            let push = |user| {
                audit.push(user);
                Ok(())
            };
            read_events(client, &line.state, push).await?;
        }
        known.saved.push(evidence);
        let report = audit.finish(&known);
        Ok(self.output(name, user.as_ref(), &evidence, &report).at(line.at))
    }

    fn verify_file(
        &self,
        file: &Path,
        known: &VerifierKnowledge,
    ) -> Result<CommandOutput, CommandError> {
        read_input(file, |input| {
            let header = read_header(input)?;
            let evidence = parse_state(&header).map_err(io::Error::other)?;
            let sale = header["sale"].as_str().and_then(SaleName::new);
            let sale = sale.ok_or_else(|| io::Error::other("its first line names no drop"))?;
            let audit = LineAudit::new(sale, evidence, self.subject(self.user.as_ref()));
            let report = with_list(audit, &header, input, evidence.early_joins)?.finish(known);
            let output = self.output(sale.as_str(), self.user.as_ref(), &evidence, &report);
            let text = self.user.as_ref().and_then(UserKey::text).unwrap_or_default();
            let is_padded = UserKey::padded_number(text.as_bytes()).is_some();
            let note = "If this shop began with release 71fa258f, omit the leading zeros.";
            Ok(output.note_if(is_padded && report.position.is_none(), note))
        })
    }

    fn subject(&self, user: Option<&UserKey>) -> AuditSubject {
        let place = self.place.map(|place| AuditSubject::Place(place.claims()));
        let user = user.map(|user| AuditSubject::User(user.id()));
        place.or(user).expect("the parser requires a place or a user")
    }

    fn output(
        &self,
        sale: &str,
        key: Option<&UserKey>,
        state: &LineEvidence,
        report: &LineAuditReport,
    ) -> CommandOutput {
        let (user, is_late) = match self.subject(key) {
            AuditSubject::Place(place) => (place.user, place.is_late),
            AuditSubject::User(user) => (user, false),
        };
        let fields = json!({
            "sale": sale,
            "user": key.map_or(user.0.into(), user_json),
            "late": is_late,
            "exact_place": report.rank,
            "early_users": state.root.and(Some(report.early_users)).filter(|users| *users > 0 || state.early_joins == 0),
            "position": report.position,
        });
        let output = match report.verdict() {
            LineVerdict::Proven => CommandOutput::success("proven", fields),
            LineVerdict::NotProven => CommandOutput::refusal("not_proven", fields),
            LineVerdict::Contradicted => CommandOutput::refusal("contradicted", fields),
        };
        let reasons: Vec<_> = report.findings.iter().map(|finding| finding.name()).collect();
        let output = with_beacon(output, state.beacon).json_only(json!({ "reasons": reasons }));
        let output = report
            .likely_rank
            .into_iter()
            .fold(output, |output, place| output.field("likely_place", place).note(WITHOUT_LIST));
        let mut notes = Vec::new();
        for finding in &report.findings {
            notes.push(finding.to_string());
            notes.extend(state.beacon.into_iter().flat_map(|beacon| remedy(*finding, beacon)));
        }
        if let (LineVerdict::Proven, Some(beacon)) = (report.verdict(), state.beacon) {
            let time = Utc(beacon.time_ms);
            notes.push(format!("The proof requires that you saved the state before {time}."));
        }
        if !is_late && report.rank.is_some() {
            notes.push(
                "The place counts all who were in the draw, also those who have left.".into(),
            );
        }
        if is_late && report.rank.is_some() {
            notes.push(
                "A late place follows all early users. Its number is the server's own word.".into(),
            );
        }
        notes.into_iter().fold(output, CommandOutput::note)
    }
}

/// Gives the audit the list that follows the header of a file, if the file has one.
fn with_list(
    mut audit: LineAudit,
    header: &Json,
    input: &mut dyn BufRead,
    joins: u64,
) -> io::Result<LineAudit> {
    if header[HAS_LIST] == false {
        return Ok(audit.without_list());
    }
    read_users(input, joins, |user| audit.push(user))?;
    Ok(audit)
}

/// Says how the verifier can supply a missing part of the proof.
fn remedy(finding: LineFinding, beacon: Beacon) -> Vec<String> {
    let Beacon { source, round, .. } = beacon;
    let time = Utc(beacon.time_ms);
    match finding {
        LineFinding::ValueNotCompared => {
            vec!["Get the value yourself, and give it with --value.".into(), value_location(beacon)]
        }
        LineFinding::RootNotWitnessed => vec![format!(
            "Give --saved with a state that has the root, and that you or a party that you trust \
            saved before {time}."
        )],
        LineFinding::DrawNotWitnessed => {
            vec!["Give --saved with a state that you saved during the drop.".into()]
        }
        LineFinding::UnknownSource => vec![format!(
            "Check that the source {source} is independent of the operator, and did not reveal \
            round {round} before {time}. Then add --trust-source."
        )],
        _ => Vec::new(),
    }
}

fn read_saved(path: &Path) -> Result<LineEvidence, CommandError> {
    read_input(path, |input| {
        parse_state(&serde_json::from_reader(input)?).map_err(io::Error::other)
    })
}
