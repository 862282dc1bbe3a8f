//! `sluice node rollout`: restarts the outdated pods of a StatefulSet, and keeps the majority.
//!
//! Kubernetes cannot do this. No node is ready alone, so the pods must start in parallel, and then
//! its controller deletes the last pod whatever the state of the first ones is. So the Helm chart
//! sets the strategy `OnDelete`, and runs this command in a pod.
//!
//! - `kubernetes`: the requests to the API server
//! - `plan`: chooses the next step

mod kubernetes;
mod plan;

use std::convert::Infallible;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;

use self::kubernetes::KubernetesApi;
use self::plan::{LeaderView, RolloutStep};
use super::peer_client::ClusterArgs;
use super::serve::log_to_stderr;
use crate::command::input::signals::stop_signal;
use crate::command::output::{CommandError, CommandOutput, Exit, printer};

/// The time between two looks at the pods.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// Arguments of `sluice node rollout`.
#[derive(Debug, Args)]
pub struct NodeRolloutArgs {
    /// Name of the StatefulSet, in the namespace of this pod
    stateful_set: String,
    /// Accept connections at this address while all pods are updated and ready
    #[arg(long, value_name = "IP:PORT")]
    done_listen: Option<SocketAddr>,
    /// Only prepare the StatefulSet for a change of its strategy to OnDelete
    #[arg(long, conflicts_with = "done_listen")]
    prepare: bool,
    /// Create the ConfigMap STATEFUL_SET-founded as soon as the nodes have formed a cluster
    #[arg(long, env = "SLUICE_MARK_FOUNDED", hide_env_values = true, conflicts_with = "prepare")]
    mark_founded: bool,
    #[command(flatten)]
    cluster_args: ClusterArgs,
}

impl NodeRolloutArgs {
    pub(super) fn run(self) -> Exit {
        let as_json = self.cluster_args.json;
        let result = KubernetesApi::of_this_pod(&self.stateful_set).and_then(|api| {
            if self.prepare {
                api.clear_rolling_update()?;
                return Ok(CommandOutput::success("prepared", json!({})));
            }
            self.follow_until_signal(api).map_err(|error| {
                CommandError::new(Exit::Internal, "internal", format!("cannot start: {error}"))
            })?;
            Ok(CommandOutput::success("stopped", json!({})))
        });
        printer::print_result(result, as_json)
    }

    /// The process may end at any moment: each step is one request, and Kubernetes has all state.
    fn follow_until_signal(self, api: KubernetesApi) -> io::Result<()> {
        log_to_stderr("info");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let rollout = Rollout { args: self, api, step: None, commit: None, done_port: None };
        let result = runtime.block_on(async {
            let stop = stop_signal()?;
            tokio::select! {
                () = stop => Ok(()),
                panic = tokio::task::spawn_blocking(|| rollout.follow()) => {
                    let Err(error) = panic;
                    Err(io::Error::other(error))
                }
            }
        });
        runtime.shutdown_background();
        result
    }
}

struct Rollout {
    args: NodeRolloutArgs,
    api: KubernetesApi,
    /// The step that all looks since this time have chosen.
    step: Option<(RolloutStep, Instant)>,
    /// The commit index at the last look.
    commit: Option<u64>,
    done_port: Option<TcpListener>,
}

impl Rollout {
    fn follow(mut self) -> Infallible {
        loop {
            if let Err(error) = self.look() {
                self.choose(&RolloutStep::Wait(error.line()));
            }
            if let Err(error) = self.update_done_port() {
                tracing::warn!(%error, "cannot listen at --done-listen");
            }
            std::thread::sleep(LOOK_INTERVAL);
        }
    }

    fn look(&mut self) -> Result<(), CommandError> {
        let set = self.api.read_set()?;
        if self.args.mark_founded && set.pods.iter().any(|pod| pod.is_ready) {
            self.api.mark_as_founded()?;
            self.args.mark_founded = false;
        }
        let step = plan::next_step(&set, || self.ask_leader());
        // The pause shows that the last restart has succeeded, and lets DNS forget old addresses.
        let has_paused = self.choose(&step) >= set.pause;
        match &step {
            RolloutStep::ReplaceStopped(pod) => self.api.delete(pod),
            RolloutStep::ReplaceUnready(pod) if has_paused => self.api.delete(pod),
            RolloutStep::Evict(pod) if has_paused => self.api.evict(pod),
            RolloutStep::ReplaceUnready(_)
            | RolloutStep::Evict(_)
            | RolloutStep::Wait(_)
            | RolloutStep::Done => Ok(()),
        }
    }

    fn ask_leader(&mut self) -> Result<LeaderView, String> {
        let earlier_commit = self.commit.take();
        let cluster = self.args.cluster_args.reload_and_fetch().map_err(|error| error.line())?;
        if cluster.leader != cluster.node {
            return Err("no leader answers".to_owned());
        }
        self.commit = Some(cluster.commit);
        Ok(LeaderView { needed_index: earlier_commit.unwrap_or(cluster.commit), cluster })
    }

    /// Logs a new step. Returns for how long it has been the same.
    fn choose(&mut self, step: &RolloutStep) -> Duration {
        if let Some((chosen, since)) = &self.step
            && chosen == step
        {
            return since.elapsed();
        }
        tracing::info!("{step}");
        self.step = Some((step.clone(), Instant::now()));
        Duration::ZERO
    }

    fn update_done_port(&mut self) -> io::Result<()> {
        let Some(address) = self.args.done_listen else { return Ok(()) };
        if !matches!(self.step, Some((RolloutStep::Done, _))) {
            self.done_port = None;
            return Ok(());
        }
        let port = match self.done_port.take() {
            Some(port) => port,
            None => TcpListener::bind(address)?,
        };
        // A probe only connects. Its connections must not fill the queue of the port.
        port.set_nonblocking(true)?;
        while port.accept().is_ok() {}
        self.done_port = Some(port);
        Ok(())
    }
}
