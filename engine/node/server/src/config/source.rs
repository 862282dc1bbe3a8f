//! Reads configured values from command-line flags, from the environment and from a TOML file. The
//! flags are generated from the declarations of the settings.
//!
//! Deliberately not here: parsing of values. This module returns each value as text, together with
//! its origin.

use std::ffi::OsString;
use std::path::{self, Path, PathBuf};

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, ValueHint};
use sluice_input::{read_path, read_text_file};
use strsim::levenshtein;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::environment::{FILE_VARIABLE, variable_name};
use super::error::{ConfigError, SettingOrigin, SettingProblem};
use super::value::{OFF, SettingKind};
use super::{SETTINGS, SettingDeclaration};

/// Maximum edit distance between an unknown key and a suggested one.
const SUGGESTION_DISTANCE_MAX: usize = 3;

/// Settings of 0.1.3 that no longer mean anything. A file with them still starts a node.
const RETIRED_KEYS: &[&str] = &["limits.refusals_remembered", "limits.id_age_max"];

/// A front node uses the settings whose keys start with one of these texts.
const FRONT_KEYS: &[&str] = &[
    "node.net_threads",
    "node.io",
    "node.insecure_",
    "node.log_filter",
    "adapters.",
    "access.",
    "tls.certificate",
    "tls.key",
    "limits.connections_max",
    "limits.buffer_bytes_max",
    "limits.handshake_timeout",
    "limits.frame_timeout",
    "ops.",
    "console.ban_reasons",
];

/// The configuration arguments of the command line: a file, and one flag for each setting.
/// Parsing a command line also reads the variables of its flags.
#[derive(Clone, Debug, Default)]
pub struct ConfigArgs {
    file: Option<PathBuf>,
    flags: Vec<(&'static SettingDeclaration, String)>,
    variables: Vec<(&'static SettingDeclaration, OsString)>,
}

impl ConfigArgs {
    /// Creates arguments with a file and without flags.
    pub fn from_file(path: impl Into<PathBuf>) -> Self {
        Self { file: Some(path.into()), ..Self::default() }
    }

    /// Sets the flag of the setting `key`, which has the form `section.name`. Programs that start a
    /// node without a command line use this method.
    ///
    /// # Panics
    ///
    /// If the key does not exist, which is a bug of the calling program.
    #[must_use]
    #[expect(
        clippy::needless_pass_by_value,
        reason = "callers pass literals, numbers and addresses"
    )]
    pub fn with(mut self, key: &str, value: impl ToString) -> Self {
        let setting = SETTINGS.iter().find(|setting| setting.key == key);
        let setting = setting.unwrap_or_else(|| panic!("unknown setting {key}"));
        self.flags.retain(|(other, _)| other.key != key);
        self.flags.push((setting, value.to_string()));
        self
    }
}

impl ConfigArgs {
    /// Returns command-line arguments that produce the same settings in any working directory.
    /// `data` is the data directory in use.
    pub fn to_absolute_arguments(&self, data: &Path) -> Vec<String> {
        // If a path cannot be made absolute, it is used unchanged.
        let absolute = |path: &Path| {
            let path = read_path(path).unwrap_or_else(|_| path.to_owned());
            path::absolute(&path).unwrap_or(path).display().to_string()
        };
        let mut arguments = Vec::new();
        if let Some(file) = &self.file {
            arguments.extend(["--config".to_owned(), absolute(file)]);
        }
        let is_data = |setting: &SettingDeclaration| setting.key == "node.data";
        for (setting, text) in self.flags.iter().filter(|(setting, _)| !is_data(setting)) {
            match setting.kind {
                SettingKind::Bool => arguments.push(format!("--{}={text}", setting.flag)),
                SettingKind::FileOrOff if text != OFF => {
                    arguments.extend([format!("--{}", setting.flag), absolute(Path::new(text))]);
                }
                _ => arguments.extend([format!("--{}", setting.flag), text.clone()]),
            }
        }
        if data.is_relative() || self.flags.iter().any(|(setting, _)| is_data(setting)) {
            arguments.extend(["--data".to_owned(), absolute(data)]);
        }
        arguments
    }
}

/// Like [`ConfigArgs`], with only the flags that have an effect on a front node.
#[derive(Clone, Debug)]
pub struct FrontConfigArgs(pub ConfigArgs);

impl Args for FrontConfigArgs {
    fn augment_args(command: Command) -> Command {
        add_flags(command, is_front_key)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for FrontConfigArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut args = ConfigArgs::from_arg_matches(matches)?;
        args.variables.retain(|(setting, _)| is_front_key(setting.key));
        Ok(Self(args))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for ConfigArgs {
    fn augment_args(command: Command) -> Command {
        add_flags(command, |_| true)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for ConfigArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let flag_value = |setting: &'static SettingDeclaration| {
            // A front node lacks some flags.
            matches.try_get_one::<String>(setting.key).ok()?.map(|text| (setting, text.clone()))
        };
        let variable_value = |setting: &'static SettingDeclaration| {
            Some((setting, std::env::var_os(variable_name(setting.key))?))
        };
        Ok(Self {
            file: matches.get_one("config").cloned(),
            flags: SETTINGS.iter().filter_map(flag_value).collect(),
            variables: SETTINGS.iter().filter_map(variable_value).collect(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn is_front_key(key: &str) -> bool {
    FRONT_KEYS.iter().any(|start| key.starts_with(start))
}

fn add_flags(command: Command, has_key: fn(&str) -> bool) -> Command {
    let file = Arg::new("config")
        .long("config")
        .value_name("FILE")
        .value_hint(ValueHint::FilePath)
        .value_parser(clap::value_parser!(PathBuf))
        .env(FILE_VARIABLE)
        .hide_env_values(true)
        .help("TOML file with settings. Flags and variables such as SLUICE_OPS_LISTEN override it");
    command.arg(file).args(SETTINGS.iter().filter(|setting| has_key(setting.key)).map(clap_arg))
}

fn clap_arg(setting: &'static SettingDeclaration) -> Arg {
    let help =
        format!("{} [default: {}]", setting.help.trim().trim_end_matches('.'), setting.default);
    let arg = Arg::new(setting.key).long(setting.flag).help(help).action(ArgAction::Set);
    let arg = arg.help_heading(setting.section);
    match setting.kind {
        SettingKind::Bool => arg
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
            .value_name("BOOL"),
        SettingKind::Address
        | SettingKind::AddressOrOff
        | SettingKind::AdapterAddress
        | SettingKind::Advertised => arg.value_name("HOST:PORT"),
        SettingKind::Path => arg.value_name("DIR").value_hint(ValueHint::DirPath),
        SettingKind::FileOrOff => arg.value_name("FILE").value_hint(ValueHint::FilePath),
        SettingKind::HostNames => arg.value_name("NAME,…"),
        SettingKind::KeyPatterns => arg.value_name("PATTERN,…"),
        SettingKind::PeerList => arg.value_name("HOST:PORT,…"),
        SettingKind::Count { .. } | SettingKind::Threads => arg.value_name("N"),
        SettingKind::Size { .. } | SettingKind::Memory => arg.value_name("SIZE"),
        SettingKind::Duration { .. } => arg.value_name("TIME"),
        SettingKind::Checked(rule) => arg.value_name(rule.placeholder),
        SettingKind::RedisKey => arg.value_name("KEY"),
        SettingKind::Filter => arg.value_name("FILTER"),
        SettingKind::Io => arg.value_name("DRIVER"),
        SettingKind::Backend => arg.value_name("STORE"),
    }
}

/// A value that was set by a flag, a variable or the file.
#[derive(Debug)]
pub(super) struct ConfiguredValue {
    pub(super) key: &'static str,
    pub(super) text: String,
    pub(super) origin: SettingOrigin,
}

/// Returns all configured values and all errors of the file. If a key was set more than once, the
/// value that takes effect comes first.
pub(super) fn collect(args: &ConfigArgs) -> (Vec<ConfiguredValue>, Vec<ConfigError>) {
    let from_flag = |(setting, text): &(&'static SettingDeclaration, String)| ConfiguredValue {
        key: setting.key,
        text: text.clone(),
        origin: SettingOrigin::Flag(setting.flag),
    };
    let mut configured: Vec<ConfiguredValue> = args.flags.iter().map(from_flag).collect();
    let mut errors = Vec::new();
    for (SettingDeclaration { key, .. }, value) in &args.variables {
        let text = value.to_string_lossy();
        let origin = SettingOrigin::Variable(variable_name(key));
        if value.to_str().is_some() {
            configured.push(ConfiguredValue { key, text: text.into_owned(), origin });
        } else {
            let problem = SettingProblem::Unreadable { expected: "text in UTF-8".into() };
            errors.push(ConfigError::new(key, &text, origin, problem));
        }
    }
    if let Some(path) = &args.file {
        match read_text_file(path) {
            Ok(text) => ConfigFile { path, text: &text }.read(&mut configured, &mut errors),
            Err(error) => {
                let origin = SettingOrigin::File { path: path.clone(), line: 0 };
                let problem = SettingProblem::FileUnreadable { why: error.to_string() };
                errors.push(ConfigError::new("", "", origin, problem));
            }
        }
    }
    (configured, errors)
}

struct ConfigFile<'a> {
    path: &'a Path,
    text: &'a str,
}

impl ConfigFile<'_> {
    fn read(&self, configured: &mut Vec<ConfiguredValue>, errors: &mut Vec<ConfigError>) {
        let (table, syntax_errors) = DeTable::parse_recoverable(self.text);
        for error in syntax_errors {
            let origin = self.origin(error.span().map_or(0, |span| span.start));
            let problem = SettingProblem::Syntax { why: error.message().to_owned() };
            errors.push(ConfigError::new("", "", origin, problem));
        }
        // After a syntax error, the parser may misinterpret the rest of the file. So its values are
        // not checked.
        if errors.is_empty() {
            self.read_table("", table.get_ref(), configured, errors);
        }
    }

    /// Reads the values of a table and of the sections in it. `prefix` is the name of the section
    /// with a dot, or empty at the top level.
    fn read_table(
        &self,
        prefix: &str,
        table: &DeTable<'_>,
        configured: &mut Vec<ConfiguredValue>,
        errors: &mut Vec<ConfigError>,
    ) {
        for (name, value) in table {
            let key = format!("{prefix}{}", name.get_ref());
            let setting = SETTINGS.iter().find(|setting| setting.key == key);
            match (setting, value.get_ref()) {
                // Otherwise `["a"]` or `true` would become the name of a folder.
                (
                    Some(SettingDeclaration {
                        kind: SettingKind::Path | SettingKind::FileOrOff,
                        ..
                    }),
                    DeValue::Array(_) | DeValue::Table(_) | DeValue::Boolean(_),
                ) => {
                    let problem =
                        SettingProblem::Unreadable { expected: "a path in quotes".into() };
                    let origin = self.origin(name.span().start);
                    errors.push(ConfigError::new(&key, &self.plain_text(value), origin, problem));
                }
                (Some(setting), DeValue::Array(names))
                    if matches!(
                        setting.kind,
                        SettingKind::HostNames
                            | SettingKind::PeerList
                            | SettingKind::KeyPatterns
                            | SettingKind::Checked(_)
                    ) =>
                {
                    let names: Vec<_> = names.iter().map(|name| self.plain_text(name)).collect();
                    let text = if names.is_empty() { OFF.to_owned() } else { names.join(",") };
                    let origin = self.origin(name.span().start);
                    configured.push(ConfiguredValue { key: setting.key, text, origin });
                }
                (Some(setting), _) => configured.push(ConfiguredValue {
                    key: setting.key,
                    text: self.plain_text(value),
                    origin: self.origin(name.span().start),
                }),
                (None, DeValue::Table(inner)) if is_section(&key) => {
                    self.read_table(&format!("{key}."), inner, configured, errors);
                }
                (None, _) if RETIRED_KEYS.contains(&key.as_str()) => {}
                (None, _) => {
                    let problem = SettingProblem::UnknownKey { nearest: nearest_key(&key) };
                    let origin = self.origin(name.span().start);
                    errors.push(ConfigError::new(&key, &self.plain_text(value), origin, problem));
                }
            }
        }
    }

    /// Returns the value as text: a string without its quotes, an integer without underscores, and
    /// `{…}` for a table. Other values are returned as they are written in the file.
    fn plain_text(&self, value: &Spanned<DeValue<'_>>) -> String {
        match value.get_ref() {
            DeValue::String(text) => text.to_string(),
            DeValue::Integer(integer) => integer.to_string(),
            DeValue::Boolean(boolean) => boolean.to_string(),
            DeValue::Table(_) => "{…}".to_owned(),
            _ => self.text.get(value.span()).unwrap_or_default().to_owned(),
        }
    }

    fn origin(&self, offset: usize) -> SettingOrigin {
        let before = self.text.get(..offset).unwrap_or(self.text);
        SettingOrigin::File { path: self.path.to_owned(), line: 1 + before.matches('\n').count() }
    }
}

/// Whether any setting belongs to this section.
fn is_section(name: &str) -> bool {
    SETTINGS
        .iter()
        .any(|setting| setting.key.split_once('.').is_some_and(|(section, _)| section == name))
}

/// Returns the known key that is most similar. The names are also compared without their sections,
/// so a correct name in the wrong section is found too.
fn nearest_key(key: &str) -> Option<&'static str> {
    // A misspelt section is near no setting.
    let mut sections = SETTINGS.iter().filter_map(|setting| setting.key.split('.').next());
    if sections.any(|section| levenshtein(key, section) == 1) {
        return None;
    }
    let name = |key| str::rsplit(key, '.').next().unwrap_or_default();
    SETTINGS
        .iter()
        .map(|setting| {
            (
                levenshtein(key, setting.key).min(levenshtein(name(key), name(setting.key))),
                setting.key,
            )
        })
        .min_by_key(|(distance, _)| *distance)
        .filter(|(distance, _)| *distance <= SUGGESTION_DISTANCE_MAX)
        .map(|(_, key)| key)
}
