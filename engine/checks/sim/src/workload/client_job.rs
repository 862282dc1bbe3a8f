//! One job of a client: its requests, and how far it has come.

use std::collections::VecDeque;

use sluice_model::history::RecordedRequest;
use sluice_protocol::limits::ATTEMPT_MAX;

/// One request of a job.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JobRequest {
    /// The delay before the request, in microseconds.
    pub(crate) after_us: u64,
    pub(crate) request: RecordedRequest,
}

/// The requests of a job, each with the delay before it in microseconds.
pub(super) type JobSteps = Vec<(u64, RecordedRequest)>;

/// The state of one client job.
#[derive(Debug)]
pub(crate) struct ClientJob {
    /// The start time. `u64::MAX` if the job is in the `batched_jobs` of another one, and starts
    /// together with it, or if a reply has created the job.
    pub(crate) begins_us: u64,
    pub(super) client: usize,
    pub(super) requests: VecDeque<JobRequest>,
    /// Jobs whose first request is sent in the same frame.
    pub(super) batched_jobs: Vec<usize>,
    /// The attempt number in the current request. Requests after the first one of a job do not have
    /// attempt 0, because the server may already know the id. But each hold starts with 0.
    pub(super) attempt: u8,
    /// How often the current request was repeated.
    pub(super) retries: u32,
    /// The frame whose reply the job waits for.
    pub(super) pending_frame: Option<u64>,
    /// Whether the client gave up and does not know the outcome.
    pub(super) outcome_is_unknown: bool,
    /// Whether its ids have other texts than those of all other jobs.
    pub(super) is_twin: bool,
    /// Whether it only repeats the request of another job, and so learns no tag.
    pub(super) is_copy: bool,
    /// The job whose payment it repeats.
    pub(super) payer: Option<usize>,
    /// The last hold that it has sent with a tag has this attempt.
    pub(super) tagged_attempt: u32,
    /// Whether it never gives up, because no buyer of a drop gets a unit without it.
    pub(super) is_persistent: bool,
}

impl ClientJob {
    pub(super) fn count_attempt(&mut self) {
        self.attempt += u8::from(self.attempt < ATTEMPT_MAX);
    }

    pub(super) fn persistent(begins_us: u64, steps: JobSteps) -> Self {
        Self { is_persistent: true, ..Self::with_steps(0, begins_us, steps) }
    }

    pub(super) fn with_steps(client: usize, begins_us: u64, steps: JobSteps) -> Self {
        let requests =
            steps.into_iter().map(|(after_us, request)| JobRequest { after_us, request });
        let requests = requests.collect();
        let (batched_jobs, pending_frame) = (Vec::new(), None);
        Self {
            begins_us,
            client,
            requests,
            batched_jobs,
            attempt: 0,
            retries: 0,
            pending_frame,
            outcome_is_unknown: false,
            is_twin: false,
            is_copy: false,
            payer: None,
            tagged_attempt: 0,
            is_persistent: false,
        }
    }
}
