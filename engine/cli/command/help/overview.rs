//! `sluice --help`: the commands in groups, by who uses them.
//!
//! clap has only one heading for subcommands, so the list is a part of the template. The manual
//! pages and the completions do not use it.

use clap::Command;

use crate::command::output::layout::wrap_after;

/// The column in which the description of a command starts.
const DESCRIPTION_COLUMN: usize = 17;

/// Each heading with its commands. The test of the generated reference requires that each command
/// is in exactly one group.
const GROUPS: &[(&str, &str)] = &[
    ("Commands to start with", "demo serve apply drop cart payment status"),
    ("Commands for those who prepare a drop", "rehearse product door room ban"),
    (
        "Commands for support staff",
        "find show reservations explain extend cancel return exchange transfer staff-order forget",
    ),
    ("Commands for a shop's developers", "confirm move resolve watch key"),
    (
        "Commands for those who run an order system",
        "postgres-sink mysql-sink relay tail group dead position reconcile",
    ),
    (
        "Commands for operators",
        "prepare check-config init join node front account certificates limits digest \
         completions man",
    ),
    ("Commands for backups and disasters", "backup drill restore recover resume"),
    ("Commands that `apply` and `cart` replace", "sale reserve basket change"),
];

const EXAMPLES: &str = "\
A first drop, while `sluice serve` runs (`sluice apply --help` shows the file):
  sluice apply drop.toml
  sluice drop start sneakers
  sluice cart hold cart-1 SNK-AIR-42 --user ada --one-purchase
  sluice payment settle REFERENCE pay-1";

/// Replaces the flat list of commands in the help.
pub(crate) fn with_groups(sluice: Command) -> Command {
    let heading_style = sluice.get_styles().get_header();
    let mut template = format!("{{about}}\n\n{{usage-heading}} {{usage}}\n\n{EXAMPLES}\n\n");
    for (heading, names) in GROUPS {
        template += &format!("{heading_style}{heading}:{heading_style:#}\n");
        for name in names.split(' ') {
            let about = sluice.find_subcommand(name).and_then(Command::get_about);
            let about = about.expect("a group has only described commands").to_string();
            let start = format!("  {name:width$}", width = DESCRIPTION_COLUMN - 2);
            template += &wrap_after(&start, &about, DESCRIPTION_COLUMN);
            template.push('\n');
        }
        template.push('\n');
    }
    template += &format!("{heading_style}Options:{heading_style:#}\n{{options}}{{after-help}}");
    sluice.help_template(template)
}
