//! Reads one StatefulSet and its pods from the API server of Kubernetes, and deletes pods. It uses
//! the service account of the pod in which it runs.

use std::fmt::Display;
use std::path::Path;
use std::time::Duration;
use std::{env, fs};

use serde_json::{Value as Json, json};
use sluice_client::ClientTls;
use sluice_server::http_client::OpsCredentials;

use super::plan::{NodePod, NodeSet};
use crate::command::output::{CommandError, Exit};

/// Kubernetes mounts the files of the service account here, and replaces them before they expire.
const ACCOUNT_FOLDER: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// The container of a pod that runs the node.
const CONTAINER: &str = "sluice";

const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct KubernetesApi {
    address: String,
    namespace: String,
    set_name: String,
}

impl KubernetesApi {
    pub(super) fn of_this_pod(set_name: &str) -> Result<Self, CommandError> {
        let variable = |name| env::var(name).map_err(|_| not_in_pod(format!("{name} is not set")));
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let port = variable("KUBERNETES_SERVICE_PORT")?;
        let is_ipv6 = host.contains(':');
        Ok(Self {
            address: if is_ipv6 { format!("[{host}]:{port}") } else { format!("{host}:{port}") },
            namespace: read_account_file("namespace")?,
            set_name: set_name.to_owned(),
        })
    }

    pub(super) fn read_set(&self) -> Result<NodeSet, CommandError> {
        let set = self.request("GET", &self.set_path(), None)?;
        let spec = &set["spec"];
        let status = &set["status"];
        let labels = spec["selector"]["matchLabels"].as_object().into_iter().flatten();
        let labels: Vec<_> =
            labels.map(|(key, value)| format!("{key}%3D{}", text(value))).collect();
        let path = format!("{}?labelSelector={}", self.pods_path(), labels.join(","));
        let list = self.request("GET", &path, None)?;
        let pod = |ordinal| {
            let name = format!("{}-{ordinal}", self.set_name);
            let mut items = list["items"].as_array().into_iter().flatten();
            match items.find(|item| item["metadata"]["name"] == name) {
                Some(item) if item["metadata"]["deletionTimestamp"].is_null() => {
                    read_pod(name, item, &status["updateRevision"])
                }
                _ => NodePod { name, ..NodePod::default() },
            }
        };
        Ok(NodeSet {
            is_observed: status["observedGeneration"] == set["metadata"]["generation"],
            pause: Duration::from_secs(spec["minReadySeconds"].as_u64().unwrap_or(0)),
            pods: (0..spec["replicas"].as_u64().unwrap_or(0)).map(pod).collect(),
        })
    }

    /// Deletes a pod, but not a successor with the same name.
    pub(super) fn delete(&self, pod: &NodePod) -> Result<(), CommandError> {
        let path = format!("{}/{}", self.pods_path(), pod.name);
        self.request("DELETE", &path, Some(&delete_options(pod))).map(drop)
    }

    /// As [`Self::delete`], if the disruption budget allows it. The API server decides this for one
    /// eviction at a time, so a rollout and the drain of a machine cannot each take a node.
    pub(super) fn evict(&self, pod: &NodePod) -> Result<(), CommandError> {
        let eviction = json!({
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": { "name": pod.name },
            "deleteOptions": delete_options(pod),
        });
        let path = format!("{}/{}/eviction", self.pods_path(), pod.name);
        self.request("POST", &path, Some(&eviction)).map(drop)
    }

    /// Removes a default that the API server has added, and that it rejects beside `OnDelete`. The
    /// server-side apply of Helm 4 cannot remove it, because no manager owns it.
    pub(super) fn clear_rolling_update(&self) -> Result<(), CommandError> {
        let patch = json!({ "spec": { "updateStrategy": { "rollingUpdate": null } } });
        self.request("PATCH", &self.set_path(), Some(&patch)).map(drop)
    }

    fn set_path(&self) -> String {
        format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", self.namespace, self.set_name)
    }

    fn pods_path(&self) -> String {
        format!("/api/v1/namespaces/{}/pods", self.namespace)
    }

    fn request(&self, method: &str, path: &str, body: Option<&Json>) -> Result<Json, CommandError> {
        let failed = |why: &dyn Display| {
            let message = format!("Kubernetes has not done {method} {path}: {why}");
            CommandError::new(Exit::Unavailable, "unavailable", message)
        };
        let tls = ClientTls::from_ca_file(Path::new(ACCOUNT_FOLDER).join("ca.crt"));
        let account = OpsCredentials {
            token: read_account_file("token")?,
            tls: Some(tls.map_err(not_in_pod)?),
        };
        let kind =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let sent = match body {
            Some(body) => {
                account.send_text(method, &self.address, path, kind, &body.to_string(), TIMEOUT)
            }
            None => account.get_streaming(&self.address, path, TIMEOUT, TIMEOUT),
        };
        let (status, answer) = sent.map_err(|error| failed(&error))?;
        let answer: Json = serde_json::from_reader(answer).map_err(|error| failed(&error))?;
        if !(200..300).contains(&status) {
            return Err(failed(&text(&answer["message"])));
        }
        Ok(answer)
    }
}

fn read_pod(name: String, pod: &Json, update_revision: &Json) -> NodePod {
    let list = |key: &str| pod["status"][key].as_array().into_iter().flatten();
    let is_ready = list("conditions").any(|it| it["type"] == "Ready" && it["status"] == "True");
    let has_started =
        list("containerStatuses").any(|it| it["name"] == CONTAINER && it["started"] == true);
    NodePod {
        name,
        uid: text(&pod["metadata"]["uid"]).to_owned(),
        is_outdated: pod["metadata"]["labels"]["controller-revision-hash"] != *update_revision,
        is_running: has_started || is_ready,
        is_ready,
    }
}

fn delete_options(pod: &NodePod) -> Json {
    json!({ "preconditions": { "uid": pod.uid } })
}

fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

fn read_account_file(name: &str) -> Result<String, CommandError> {
    let path = format!("{ACCOUNT_FOLDER}/{name}");
    let text = fs::read_to_string(&path).map_err(|error| not_in_pod(format!("{path}: {error}")))?;
    Ok(text.trim().to_owned())
}

fn not_in_pod(why: impl Display) -> CommandError {
    let message = format!(
        "{why}. This command needs a pod of Kubernetes with a service account. The Helm chart runs \
         it for you"
    );
    CommandError::new(Exit::Usage, "usage", message)
}
