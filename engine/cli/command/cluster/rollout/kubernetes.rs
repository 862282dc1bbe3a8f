//! Reads one StatefulSet and its pods from the API server of Kubernetes, and deletes pods. It uses
//! the service account of the pod in which it runs.

use std::time::Duration;

use serde_json::{Value as Json, json};

use super::plan::{NodePod, NodeSet};
use crate::command::cluster::kubernetes::KubernetesAccount;
use crate::command::output::CommandError;

/// The container of a pod that runs the node.
const CONTAINER: &str = "sluice";

const HTTP_CONFLICT: u16 = 409;

pub(super) struct KubernetesApi {
    account: KubernetesAccount,
    set_name: String,
}

impl KubernetesApi {
    pub(super) fn of_this_pod(set_name: &str) -> Result<Self, CommandError> {
        Ok(Self { account: KubernetesAccount::of_this_pod()?, set_name: set_name.to_owned() })
    }

    pub(super) fn read_set(&self) -> Result<NodeSet, CommandError> {
        let set = self.account.request("GET", &self.set_path(), None)?;
        let spec = &set["spec"];
        let status = &set["status"];
        let labels = spec["selector"]["matchLabels"].as_object().into_iter().flatten();
        let labels: Vec<_> =
            labels.map(|(key, value)| format!("{key}%3D{}", text(value))).collect();
        let path = format!("{}?labelSelector={}", self.pods_path(), labels.join(","));
        let list = self.account.request("GET", &path, None)?;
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
        self.account.request("DELETE", &path, Some(&delete_options(pod))).map(drop)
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
        self.account.request("POST", &path, Some(&eviction)).map(drop)
    }

    /// Removes a default that the API server has added, and that it rejects beside `OnDelete`. The
    /// server-side apply of Helm 4 cannot remove it, because no manager owns it.
    pub(super) fn clear_rolling_update(&self) -> Result<(), CommandError> {
        let patch = json!({ "spec": { "updateStrategy": { "rollingUpdate": null } } });
        self.account.request("PATCH", &self.set_path(), Some(&patch)).map(drop)
    }

    /// Creates a ConfigMap that belongs to no release, unless it exists. The pods of the nodes
    /// mount it as `peers.founded_mark`.
    pub(super) fn mark_as_founded(&self) -> Result<(), CommandError> {
        let path = format!("/api/v1/namespaces/{}/configmaps", self.account.namespace);
        let why =
            "This cluster has had data. Delete this ConfigMap to let empty nodes form a new one.";
        let map = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": format!("{}-founded", self.set_name) },
            "data": { "founded": why },
        });
        match self.account.request("POST", &path, Some(&map)) {
            Err(error) if error.json()["status"] == HTTP_CONFLICT => Ok(()),
            created => created.map(drop),
        }
    }

    fn set_path(&self) -> String {
        format!(
            "/apis/apps/v1/namespaces/{}/statefulsets/{}",
            self.account.namespace, self.set_name
        )
    }

    fn pods_path(&self) -> String {
        format!("/api/v1/namespaces/{}/pods", self.account.namespace)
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
