//! `sluice node secrets`: creates the missing secrets of the Helm chart, and keeps the others.
//!
//! The chart runs it where its templates cannot read the cluster, as under Argo CD. Each write is
//! one request that fails if the Secret has changed, so the command can always be repeated.

use std::collections::BTreeMap;
use std::fmt::Display;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use serde_json::{Value as Json, json};
use sluice_access::accounts_file::AccountsFile;
use sluice_access::chart_certificates::ChartCertificate;
use sluice_access::token::{AccessToken, TokenHash};

use super::kubernetes::KubernetesAccount;
use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

const HTTP_NOT_FOUND: u16 = 404;

const TLS_TYPE: &str = "kubernetes.io/tls";

/// Beside a certificate, this key has the names for which it was signed.
const HOSTS_KEY: &str = "hosts";

/// Arguments of `sluice node secrets`.
#[derive(Debug, Args)]
pub struct NodeSecretsArgs {
    /// The secrets, accounts and host names, as the chart writes them in JSON
    plan: String,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

/// A Secret as it was read, and the keys that change.
struct ChartSecret<'a> {
    api: &'a KubernetesAccount,
    name: &'a str,
    /// Null if it does not exist.
    stored: Json,
    changes: BTreeMap<String, Option<String>>,
}

impl NodeSecretsArgs {
    pub(super) fn run(&self) -> Exit {
        printer::print_result(self.prepare(), self.json)
    }

    fn prepare(&self) -> Result<CommandOutput, CommandError> {
        let plan: BTreeMap<String, Json> = serde_json::from_str(&self.plan).map_err(wrong_plan)?;
        let api = KubernetesAccount::of_this_pod()?;
        let mut changed = Vec::new();
        for (name, part) in &plan {
            changed.extend(match name.as_str() {
                "credentials" => prepare_credentials(&api, part)?,
                "tls" => prepare_tls(&api, part)?,
                _ => return Err(wrong_plan(format!("it has the unknown part {name}"))),
            });
        }
        Ok(CommandOutput::success("prepared", json!({ "changed_keys": changed })))
    }
}

impl<'a> ChartSecret<'a> {
    fn read(api: &'a KubernetesAccount, name: &'a Json) -> Result<Self, CommandError> {
        let name = name.as_str().ok_or_else(|| wrong_plan("a secret has no name"))?;
        let stored = match api.request("GET", &format!("{}/{name}", secrets_path(api)), None) {
            Err(error) if error.json()["status"] == HTTP_NOT_FOUND => Json::Null,
            stored => stored?,
        };
        Ok(Self { api, name, stored, changes: BTreeMap::new() })
    }

    /// The stored text of a key. It is empty if there is none.
    fn text(&self, key: &str) -> String {
        let encoded = self.stored["data"][key].as_str().unwrap_or_default();
        let bytes = STANDARD.decode(encoded).expect("Kubernetes stores only valid Base64");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn put(&mut self, key: &str, text: &str) {
        if self.text(key) != text {
            self.changes.insert(key.to_owned(), Some(STANDARD.encode(text)));
        }
    }

    fn keep_or_generate(&mut self, key: &str) -> String {
        let mut secret = self.text(key).trim().to_owned();
        if secret.is_empty() {
            secret.push_str(AccessToken::generate().reveal());
            self.put(key, &secret);
        }
        secret
    }

    fn certificate(&self) -> ChartCertificate {
        ChartCertificate { certificate: self.text("tls.crt"), key: self.text("tls.key") }
    }

    fn put_certificate(&mut self, new: &ChartCertificate) {
        self.put("tls.crt", &new.certificate);
        self.put("tls.key", &new.key);
    }

    /// Returns the changed keys. An earlier chart had the Secret among its objects, so this also
    /// removes the marks by which Argo CD or `kubectl apply` would prune it.
    fn store(&self, kind: &str) -> Result<Vec<String>, CommandError> {
        let path = secrets_path(self.api);
        if self.stored.is_null() {
            let metadata =
                json!({ "name": self.name, "labels": { "app.kubernetes.io/name": "sluice" } });
            let secret = json!({ "metadata": metadata, "type": kind, "data": self.changes });
            self.api.request("POST", &path, Some(&secret))?;
        } else {
            let metadata = json!({
                "resourceVersion": self.stored["metadata"]["resourceVersion"],
                "labels": { "app.kubernetes.io/instance": null, "argocd.argoproj.io/instance": null },
                "annotations": {
                    "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
                    "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
                    "argocd.argoproj.io/tracking-id": null,
                    "kubectl.kubernetes.io/last-applied-configuration": null,
                },
            });
            let patch = json!({ "metadata": metadata, "data": self.changes });
            self.api.request("PATCH", &format!("{path}/{}", self.name), Some(&patch))?;
        }
        Ok(self.changes.keys().map(|key| format!("{}/{key}", self.name)).collect())
    }
}

fn prepare_credentials(api: &KubernetesAccount, plan: &Json) -> Result<Vec<String>, CommandError> {
    let mut accounts: AccountsFile =
        serde_json::from_value(plan["accounts"].clone()).map_err(wrong_plan)?;
    let mut secret = ChartSecret::read(api, &plan["secret"])?;
    secret.keep_or_generate("cluster.secret");
    secret.keep_or_generate("backup.key");
    for (name, entry) in &mut accounts.entries {
        let token = secret.keep_or_generate(&format!("{name}.token"));
        entry.tokens = vec![TokenHash::of(token.as_bytes())];
    }
    accounts
        .check()
        .map_err(|why| usage_error(format!("{} stays as it is: {why}", secret.name)))?;
    secret.put("accounts.toml", &accounts.to_text());
    for (key, _) in secret.stored["data"].as_object().into_iter().flatten() {
        if key.strip_suffix(".token").is_some_and(|name| !accounts.entries.contains_key(name)) {
            secret.changes.insert(key.clone(), None);
        }
    }
    secret.store("Opaque")
}

fn prepare_tls(api: &KubernetesAccount, plan: &Json) -> Result<Vec<String>, CommandError> {
    let hosts: Vec<String> = serde_json::from_value(plan["hosts"].clone()).map_err(wrong_plan)?;
    let mut of_authority = ChartSecret::read(api, &plan["authority"])?;
    let name = of_authority.name;
    let mut authority = of_authority.certificate();
    if of_authority.stored.is_null() {
        authority = ChartCertificate::new_authority(name).map_err(wrong_plan)?;
        of_authority.put_certificate(&authority);
    }
    let changed = of_authority.store(TLS_TYPE)?;

    let mut of_nodes = ChartSecret::read(api, &plan["secret"])?;
    of_nodes.put("ca.crt", &authority.certificate);
    of_nodes.put(HOSTS_KEY, &hosts.join(","));
    if !of_nodes.changes.is_empty() || !of_nodes.certificate().is_fresh() {
        let signed = authority.sign(name, hosts).map_err(|why| {
            usage_error(format!("cannot sign with {name}: {why}. Correct it, or set tlsSecret"))
        })?;
        of_nodes.put_certificate(&signed);
    }
    Ok([changed, of_nodes.store(TLS_TYPE)?].concat())
}

fn secrets_path(api: &KubernetesAccount) -> String {
    format!("/api/v1/namespaces/{}/secrets", api.namespace)
}

fn wrong_plan(why: impl Display) -> CommandError {
    usage_error(format!("the plan is wrong: {why}. Use the chart of this release"))
}
