//! [`KafkaDestination`]: encodes messages for the worker, and starts a new worker after an error.

use std::sync::mpsc::{Sender, channel};
use std::{fmt, thread};

use sluice_connector_base::DestinationIdentity;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::error::KafkaError;
use super::listener::has_listener;
use super::records::{JOB_RECORDS_MAX, KafkaRecords};
use super::target::{KafkaTarget, is_plain_name};
use super::topics::TopicNames;
use super::worker::{KafkaJob, KafkaProgress, KafkaWorker, TRANSACTION_RECORDS_MAX};
use crate::destination::{Destination, DestinationError, DestinationLoss};
use crate::message::{Message, RelayEntry};
use crate::setting::{SettingError, check_source};

/// A broker that hangs up on this many first attempts in a row is not just stopping.
const HANG_UPS_MAX: u32 = 4;

/// The default id in Apache's image, and those that many clusters have from popular examples.
const COMMON_CLUSTER_IDS: [&str; 4] = [
    "5L6g3nShT-eMCtK--X86sw",
    "4L6g3nShT-eMCtK--X86sw",
    "MkU3OEVBNTcwNTJENDM2Qk",
    "abcdefghijklmnopqrstuv",
];

/// A [`Destination`] that publishes to one Kafka topic. Pass it to [`crate::Relay::new`].
pub struct KafkaDestination {
    worker: KafkaWorker,
    link: Option<WorkerLink>,
    advice: Option<&'static str>,
    loss: Option<DestinationLoss>,
    cluster_id: Option<String>,
    has_other_kinds: bool,
    has_connected: bool,
    hang_ups: u32,
}

/// The channels of a running worker. [`Destination::outstanding_max`] limits both.
struct WorkerLink {
    jobs: Sender<KafkaJob>,
    progress: UnboundedReceiver<Result<KafkaProgress, KafkaError>>,
    stage: WorkerStage,
    unsent: KafkaRecords,
    outstanding: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WorkerStage {
    Connected,
    /// It has found this sequence, and has got no record yet.
    Claimed(Option<u64>),
    Publishing,
}

impl KafkaDestination {
    /// Publishes to the topic `sluice`. `source` identifies the messages of this cluster. Use the
    /// cluster id, or a name of 1 to 64 letters, digits, `-`, `_` and `.`.
    ///
    /// # Errors
    /// The source is no such name.
    pub fn new(target: KafkaTarget, source: impl Into<String>) -> Result<Self, SettingError> {
        let names =
            TopicNames { source: check_source(source.into())?, events: "sluice".to_owned() };
        let worker = KafkaWorker {
            target,
            names,
            after: None,
            deleted: None,
            has_claimed: false,
            batch_messages_max: 2_000,
            suspect: None,
            kinds: None,
        };
        Ok(Self {
            worker,
            link: None,
            advice: None,
            loss: None,
            cluster_id: None,
            has_other_kinds: false,
            has_connected: false,
            hang_ups: 0,
        })
    }

    /// Sets the topic. The relay creates it and `<name>.position` if they are missing.
    ///
    /// # Errors
    /// Kafka would refuse one of the two names.
    pub fn topic(mut self, name: impl Into<String>) -> Result<Self, SettingError> {
        let name = name.into();
        if !is_plain_name(&name) || name.len() > 240 || name.starts_with('.') {
            let allowed = "1 to 240 letters, digits, -, _ and dots, but no dot at the start";
            return Err(SettingError { setting: "topic", got: name, allowed });
        }
        self.worker.names.events = name;
        Ok(self)
    }

    /// Runs a job on a worker that has claimed nothing. Dropping the future ends the worker.
    async fn ask(&mut self, job: KafkaJob) -> Result<Option<u64>, DestinationError> {
        let is_last_attempt = !self.has_connected && self.hang_ups + 1 == HANG_UPS_MAX;
        if is_last_attempt && !has_listener(&self.worker.target.to_string()).await {
            self.hang_ups = 0;
        }
        let link = self.link.take().filter(|link| link.stage == WorkerStage::Connected);
        let mut link = link.unwrap_or_else(|| WorkerLink::start(self.worker.clone()));
        let _ = link.jobs.send(job);
        let progress = link.receive().await.map_err(|error| self.disconnect(error))?;
        self.has_connected = true;
        let link = self.link.insert(link);
        if let KafkaProgress::Connected { cluster_id: Some(id) } = &progress {
            self.cluster_id = Some(id.clone());
        }
        let KafkaProgress::Claimed(findings) = progress else { return Ok(None) };
        link.stage = WorkerStage::Claimed(findings.stored);
        self.worker.after = findings.after;
        self.worker.deleted = findings.deleted;
        self.worker.has_claimed = true;
        self.advice = findings.advice;
        self.has_other_kinds = findings.has_other_kinds;
        self.loss = findings.loss.or(self.loss.take());
        Ok(findings.stored)
    }

    fn push(&mut self, entry: RelayEntry) -> Result<(), DestinationError> {
        let Some(link) = &mut self.link else {
            return Err(self.disconnect(KafkaError::Interrupted("not connected".to_owned())));
        };
        link.stage = WorkerStage::Publishing;
        link.outstanding += 1;
        link.unsent.push(entry);
        if link.unsent.len() == JOB_RECORDS_MAX {
            link.flush();
        }
        Ok(())
    }

    fn disconnect(&mut self, error: KafkaError) -> DestinationError {
        let outstanding = self.link.take().map_or(0, |link| link.outstanding);
        if let KafkaError::BatchRefused { sequence, .. } = error {
            let refused_max = self.worker.batch_messages_max.min(outstanding);
            self.worker.batch_messages_max = (refused_max / 8).max(1);
            self.worker.suspect = Some(sequence);
        }
        self.hang_ups = if matches!(error, KafkaError::HungUp(_)) { self.hang_ups + 1 } else { 0 };
        match error {
            KafkaError::HungUp(cause) if self.hang_ups >= HANG_UPS_MAX => {
                KafkaError::Handshake(cause).classify(self.has_connected)
            }
            error => error.classify(self.has_connected),
        }
    }
}

impl Destination for KafkaDestination {
    async fn resume(&mut self) -> Result<Option<u64>, DestinationError> {
        // If another relay has published since the claim, Kafka refuses the next transaction.
        match self.link {
            Some(WorkerLink { stage: WorkerStage::Claimed(stored), .. }) => Ok(stored),
            _ => self.ask(KafkaJob::Claim).await,
        }
    }

    async fn stand_by(&mut self) -> Result<Option<u64>, DestinationError> {
        self.ask(KafkaJob::StandBy).await
    }

    async fn publish(&mut self, message: &Message) -> Result<(), DestinationError> {
        self.push(RelayEntry::Message(message.clone()))
    }

    async fn publish_left_out(&mut self, from: u64, to: u64) -> Result<(), DestinationError> {
        self.push(RelayEntry::LeftOut(from..=to))
    }

    async fn wait_stored(&mut self) -> Result<u64, DestinationError> {
        let Some(link) = &mut self.link else { return std::future::pending().await };
        link.flush();
        match link.receive().await {
            Ok(KafkaProgress::Committed { after, sequence, records, advice }) => {
                self.advice = advice.or(self.advice);
                link.outstanding -= records;
                self.worker.after = Some(after);
                Ok(sequence)
            }
            Ok(other) => unreachable!("`ask` has taken the answer to its job: {other:?}"),
            Err(error) => Err(self.disconnect(error)),
        }
    }

    fn outstanding(&self) -> usize {
        self.link.as_ref().map_or(0, |link| link.outstanding)
    }

    fn outstanding_max(&self) -> usize {
        // The rest is encoded while a transaction commits.
        TRANSACTION_RECORDS_MAX + TRANSACTION_RECORDS_MAX / 4
    }

    fn select_kinds(&mut self, names: Option<String>) {
        self.worker.kinds = names;
    }

    fn has_other_kinds(&self) -> bool {
        self.has_other_kinds
    }

    fn advice(&self) -> Option<&'static str> {
        self.advice
    }

    fn take_loss(&mut self) -> Option<DestinationLoss> {
        self.loss.take()
    }

    fn identity(&self) -> Option<DestinationIdentity> {
        let name = format!("Kafka topic {}", self.worker.names.events);
        Some(DestinationIdentity {
            label: name.clone(),
            name,
            hosts: self.worker.target.to_string().split(',').map(String::from).collect(),
            server: self.cluster_id.clone(),
            is_server_unique: true,
            is_server_ambiguous: self.cluster_id.as_deref().is_some_and(is_common_cluster_id),
            ..DestinationIdentity::default()
        })
    }
}

impl fmt::Debug for KafkaDestination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("KafkaDestination").field(&self.worker).finish()
    }
}

impl WorkerLink {
    /// Nobody joins the thread, so a blocked call does not delay a stop.
    fn start(worker: KafkaWorker) -> Self {
        let (jobs, received) = channel();
        let (sender, progress) = unbounded_channel();
        thread::spawn(move || {
            if let Err(error) = worker.run(&received, &sender) {
                let _ = sender.send(Err(error));
            }
        });
        Self {
            jobs,
            progress,
            stage: WorkerStage::Connected,
            unsent: KafkaRecords::default(),
            outstanding: 0,
        }
    }

    fn flush(&mut self) {
        if self.unsent.len() > 0 {
            // If the worker has ended, `receive` says why.
            let _ = self.jobs.send(KafkaJob::Records(self.unsent.take()));
        }
    }

    async fn receive(&mut self) -> Result<KafkaProgress, KafkaError> {
        let ended = || Err(KafkaError::Interrupted("the producer has ended".to_owned()));
        self.progress.recv().await.unwrap_or_else(ended)
    }
}

/// Decoding an id can change its last character, and Apache's image 3.7 reports `Some(ID)`.
fn is_common_cluster_id(id: &str) -> bool {
    COMMON_CLUSTER_IDS.iter().any(|common| id.contains(&common[..common.len() - 1]))
}
