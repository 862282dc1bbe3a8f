//! The configuration of a node. It is parsed into types that can hold only valid values.
//!
//! A value passes through these steps:
//!
//! 1. `source` reads the flags, the variables of the `environment`, and the file. Each of them
//!    takes precedence over the later ones.
//! 2. `value` parses the text into a typed value and checks its range, as declared in `settings`.
//!    `address`, `log_filter` and `text_rules` parse their kinds of values.
//! 3. `checks` finds values that contradict each other, and ports that lack protection.
//! 4. `error` collects all errors, each with its key, its value, where it was set, and what is
//!    allowed.
//!
//! A [`Config`] is built only if there are no errors.
//!
//! [`ClusterConfig`] contains what all nodes of a cluster must agree on. Each node chooses the
//! other settings itself.
//!
//! Deliberately not here: reloading the configuration. The operator restarts the node instead.

pub mod address;
mod checks;
mod environment;
mod error;
mod log_filter;
mod peer_list;
mod settings;
mod source;
pub(crate) mod text_rules;
mod value;

use std::net::SocketAddr;

use sluice_access::AccessSettings;
use sluice_access::tls::TlsFiles;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::OutageRules;

pub use environment::{misspelt_variables, setting_variables};
pub use error::{ConfigError, ConfigErrors, SettingOrigin, SettingProblem};
pub(crate) use peer_list::read_secret_lines;
pub use settings::{
    AccessConfig, AdaptersConfig, ClusterConfig, Config, ConsoleConfig, LimitsConfig, LogConfig,
    NodeConfig, OpsConfig, PeersConfig, StreamConfig, TimeConfig, TlsConfig,
};
pub use source::{ConfigArgs, FrontConfigArgs};
pub use value::{AdapterAddress, IoChoice, MemoryChoice, SettingValue};

use settings::{SETTINGS, SettingDeclaration};

impl Config {
    /// Builds the configuration from flags, variables, file and defaults.
    ///
    /// # Errors
    /// [`ConfigErrors`] contains all errors.
    pub fn load(args: &ConfigArgs) -> Result<Self, ConfigErrors> {
        resolve_config(args).map(|resolved| resolved.config())
    }

    /// The settings for accounts, TLS and host names.
    pub fn access_settings(&self) -> AccessSettings {
        let TlsConfig { certificate, key, ca, .. } = self.tls.clone();
        let advertised = self.peers.list.iter().chain([&self.node.advertise]);
        let advertised = advertised.filter_map(|text| address::split_host_and_port(text));
        let advertised = advertised.map(|(host, _)| host.to_owned());
        AccessSettings {
            accounts: self.access.accounts.clone(),
            tls: certificate.zip(key).map(|(certificate, key)| TlsFiles { certificate, key, ca }),
            host_names: self.access.host_names.iter().cloned().chain(advertised).collect(),
            advertised_hosts: self.advertised_hosts(),
        }
    }

    /// The hosts under which other nodes reach the peer port and the client port of this node.
    fn advertised_hosts(&self) -> Vec<String> {
        let Some(peer_listen) = self.peers.listen else { return Vec::new() };
        let host =
            |advertise: &str, listen: SocketAddr| match address::split_host_and_port(advertise) {
                Some((host, _)) => Some(host.trim_matches(['[', ']']).to_owned()),
                // With a list, the host is not known until the node has found its entry.
                None => self.peers.list.is_empty().then(|| listen.ip().to_string()),
            };
        let peer_host = host(&self.peers.advertise, peer_listen);
        peer_host.into_iter().chain(host(&self.node.advertise, self.node.listen)).collect()
    }
}

/// The keys of the settings that a file, a variable or a flag has given.
#[derive(Clone, Debug)]
pub(crate) struct ChosenKeys(Vec<&'static str>);

impl ChosenKeys {
    fn of(resolved: &ResolvedConfig) -> Self {
        let chosen = resolved.settings().iter().filter(|it| it.origin != SettingOrigin::Default);
        Self(chosen.map(|setting| setting.key).collect())
    }

    pub(crate) fn has(&self, key: &'static str) -> bool {
        self.0.contains(&key)
    }
}

/// Two configurations are equal if their values are, wherever these come from.
impl PartialEq for ChosenKeys {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl ClusterConfig {
    /// Converts these settings into the form that the ledger stores.
    pub fn ledger_settings(&self) -> LedgerSettings {
        LedgerSettings {
            records_max: self.records_max,
            retention_ms: u64::try_from(self.outcome_retention.as_millis())
                .expect("the maximum is ten years"),
        }
    }
}

impl TimeConfig {
    /// Converts these settings into the form that the replica uses.
    pub fn outage_rules(&self) -> OutageRules {
        // The ranges of the settings fit into these types.
        OutageRules {
            grace_ms: self.outage_grace.as_millis() as u32,
            sync_wait_ms: self.sync_wait.as_millis() as u64,
            jump_ms_max: self.jump_max.as_millis() as u64,
        }
    }
}

/// The effective value of one setting.
#[derive(Clone, Debug)]
pub struct ResolvedSetting {
    /// `section.name`.
    pub key: &'static str,
    /// The value.
    pub value: SettingValue,
    /// Where the value was set.
    pub origin: SettingOrigin,
}

/// The effective values of all settings. They are valid, and in the order of their declaration.
#[derive(Clone, Debug)]
pub struct ResolvedConfig {
    settings: Vec<ResolvedSetting>,
}

impl ResolvedConfig {
    /// The settings in the order of their declaration.
    pub fn settings(&self) -> &[ResolvedSetting] {
        &self.settings
    }

    /// Builds the configuration from these settings.
    pub fn config(&self) -> Config {
        Config::build(self)
    }

    /// Reads the files for accounts and TLS, as a node does when it starts. If the node has a peer
    /// port, also checks that other nodes would accept its certificate.
    ///
    /// # Errors
    /// [`ConfigErrors`] names the settings whose files cannot be used.
    pub fn check_files(&self) -> Result<(), ConfigErrors> {
        let errors = checks::check_files(self);
        if errors.is_empty() { Ok(()) } else { Err(ConfigErrors::new(errors)) }
    }

    /// In release 71fa258f, the adapter threads served the Redis port and the HTTP port. The net
    /// threads do so now, and must be as many unless the operator has chosen their number.
    fn raise_net_threads(&mut self) {
        let count = |key| match self.find(key)?.value {
            SettingValue::Count(count) => Some(count),
            _ => None,
        };
        let Some(wanted) = count("adapters.threads").max(count("node.net_threads")) else { return };
        let mut defaults =
            self.settings.iter_mut().filter(|it| it.origin == SettingOrigin::Default);
        if let Some(threads) = defaults.find(|setting| setting.key == "node.net_threads") {
            threads.value = SettingValue::Count(wanted);
        }
    }

    /// Returns the setting with this key. `None` if its value is invalid. This can happen only
    /// inside [`resolve_config`], which then returns errors instead of this configuration.
    fn find(&self, key: &str) -> Option<&ResolvedSetting> {
        self.settings.iter().find(|setting| setting.key == key)
    }
}

/// Like [`Config::load`], but also returns where each value was set.
///
/// # Errors
/// [`ConfigErrors`] contains all errors.
pub fn resolve_config(args: &ConfigArgs) -> Result<ResolvedConfig, ConfigErrors> {
    let (configured, mut errors) = source::collect(args);
    let mut settings = Vec::with_capacity(SETTINGS.len());
    for setting in SETTINGS {
        let (text, origin) = match configured.iter().find(|value| value.key == setting.key) {
            Some(value) => (value.text.as_str(), value.origin.clone()),
            None => (setting.default, SettingOrigin::Default),
        };
        match setting.kind.parse(text) {
            Ok(value) => settings.push(ResolvedSetting { key: setting.key, value, origin }),
            Err(problem) => errors.push(ConfigError::new(setting.key, text, origin, problem)),
        }
    }
    let mut resolved = ResolvedConfig { settings };
    resolved.raise_net_threads();
    errors.extend(checks::check_combinations(&resolved));
    if errors.is_empty() { Ok(resolved) } else { Err(ConfigErrors::new(errors)) }
}
