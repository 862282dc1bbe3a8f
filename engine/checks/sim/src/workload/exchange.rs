//! Sends the requests of the simulated clients and processes the replies.

use sluice_checker::checkers::Violation;
use sluice_model::access_operation::AccessOperation;
use sluice_model::cart_request::RecordedHold;
use sluice_model::checkout_request::RunItem;
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::{RecordedCall, RecordedReply, RecordedRequest};
use sluice_model::model::Timeline;
use sluice_protocol::cart::{CartStamp, attempt_id};
use sluice_protocol::request::ReservationIdItem;
use sluice_protocol::{ProductId, Status, Texts, UserId};

use super::client_job::{ClientJob, JobRequest};
use super::outgoing_frame::{FrameRequest, OutgoingFrame};
use super::staff_jobs::{edits_unknown_drop, with_revision};
use super::{ClientFrame, SimWorkload, WorkloadContext, line_users, text_jobs, upkeep_jobs};
use crate::coverage::Path;
use crate::random::SimRng;

const US_PER_MS: u64 = 1000;

/// The reaction of a client to an answer.
enum ClientAction {
    /// The answer is final. The client sends its next request.
    Continue,
    /// The request was not executed. The client repeats it after this delay in microseconds.
    Retry(u64),
    /// A rate limit is reached for this number of microseconds.
    Wait(u64),
    /// The cart has this tag, and not that of the hold.
    LearnTag(u32),
    /// The outcome of the request is unknown.
    InDoubt,
}

impl SimWorkload {
    /// Returns the next frame of a job. Returns `None` if the job is complete or waits for a reply.
    ///
    /// # Errors
    /// The delay in microseconds before the next attempt, if the chosen node accepts no
    /// connections.
    pub(crate) fn next_frame(
        &mut self,
        job: usize,
        context: &mut WorkloadContext<'_>,
    ) -> Result<Option<OutgoingFrame>, u64> {
        if self.jobs[job].pending_frame.is_some() {
            return Ok(None);
        }
        self.payers.fill_in(&mut self.jobs[job]);
        let timeline = context.checkers.timeline();
        self.jobs[job].requests.pop_front_if(|next| edits_unknown_drop(&next.request, timeline));
        let batched = std::mem::take(&mut self.jobs[job].batched_jobs);
        let jobs: Vec<usize> = std::iter::once(job).chain(batched).collect();
        let requests: Vec<RecordedRequest> =
            jobs.iter().map_while(|job| self.current_request(*job, timeline)).collect();
        if requests.is_empty() || requests.len() < jobs.len() {
            return Ok(None);
        }
        let client = self.jobs[job].client;
        let is_read = requests[0].command_kind().is_none();
        let reader = *self.random.pick(context.readers);
        let node = if is_read && self.random.chance(2, 3) { reader } else { self.targets[client] };
        // A client that cannot connect has sent nothing.
        if !context.running.contains(&node) {
            self.targets[client] = *self.random.pick(context.nodes);
            self.jobs[job].batched_jobs = jobs[1..].to_vec();
            return Err(self.random.log_uniform(1, 200) * US_PER_MS);
        }
        let sent_us = context.now_us;
        let (mut calls, mut texts) = (Vec::new(), Vec::new());
        for (job, request) in jobs.iter().zip(&requests) {
            let mut call = RecordedCall::new(client as u32, node, *request, sent_us);
            self.carts.extend(request.hold().map(|hold| (hold.id, hold.cart)));
            call.texts = self.texts_of(*job, request);
            texts.extend(call.item_texts());
            calls.push((context.checkers.on_request(call), *request));
        }
        self.correlation += 1;
        let correlation = self.correlation;
        for job in &jobs {
            self.jobs[*job].pending_frame = Some(correlation);
        }
        self.frames
            .insert(correlation, ClientFrame { client, node, calls, jobs, has_timed_out: false });
        let budget_ms = self.random.log_uniform(50, 2500) as u32;
        let tolerance_ms =
            if self.random.chance(1, 6) { 0 } else { self.random.between(100, 1500) };
        let timeout_us =
            (u64::from(budget_ms) * self.random.between(1, 2) / 2 + tolerance_ms + 5) * US_PER_MS;
        let texts = texts.iter().map(Texts::fields).collect();
        let request = FrameRequest { client, correlation, requests, texts, budget_ms, fetch: None };
        Ok(Some(OutgoingFrame { node, request, timeout_us }))
    }

    /// The current request of a job, with the numbers that it gets when it is sent.
    fn current_request(&mut self, job: usize, timeline: &Timeline) -> Option<RecordedRequest> {
        let job = &mut self.jobs[job];
        let mut request = job.requests.front()?.request;
        match &mut request {
            RecordedRequest::Hold(hold) => {
                hold.attempt = job.attempt;
                if let CartStamp::Tagged { attempt, .. } = &mut hold.stamp {
                    // A job can choose the number of its first attempt.
                    if *attempt == 0 || job.attempt > 0 {
                        *attempt = self.random.between(1, u32::MAX.into()) as u32;
                    }
                    job.tagged_attempt = *attempt;
                }
            }
            RecordedRequest::Restock(item) | RecordedRequest::WriteOff(item) => {
                item.attempt = job.attempt;
            }
            RecordedRequest::Access(AccessOperation::CommitDrop(item)) => {
                *item = with_revision(item, timeline);
            }
            _ => {}
        }
        Some(request)
    }

    /// Processes the replies to a frame. Returns the jobs that send another request, each with its
    /// delay in microseconds.
    ///
    /// # Errors
    /// A [`Violation`] that a checker found.
    pub(crate) fn handle_replies(
        &mut self,
        correlation: u64,
        replies: Vec<RecordedReply>,
        context: &mut WorkloadContext<'_>,
    ) -> Result<Vec<(usize, u64)>, Violation> {
        let Some(frame) = self.frames.remove(&correlation) else { return Ok(Vec::new()) };
        if frame.has_timed_out {
            context.coverage.hit(Path::LateReply);
        }
        let (mut next_jobs, replies) = (Vec::new(), join_runs(&frame, replies));
        for (((call, request), job), reply) in frame.calls.iter().zip(&frame.jobs).zip(replies) {
            for answer in reply.answers() {
                context.coverage.count_status(answer.status_byte());
            }
            let action = self.next_action(&reply, frame.client, context);
            // Statuses below 16 are outcomes. All others say that the request changed nothing, or
            // that its outcome is unknown.
            let answer = reply.answer();
            let is_refused = answer.is_some_and(|answer| answer.status_byte() >= 16);
            let signed =
                if let RecordedReply::Signed(signed) = reply { Some(signed) } else { None };
            if let RecordedRequest::Line(request) = request {
                line_users::count_paths(
                    (request, &reply),
                    context.checkers.timeline(),
                    context.coverage,
                );
            }
            // `Queueing` does not say what an earlier attempt has done.
            let must_ask_again = self.is_healed
                && answer.is_some_and(|answer| answer.status() == Some(Status::Queueing))
                && request.subject().is_some_and(|id| self.requests_in_doubt.contains_key(&id));
            if self.jobs[*job].pending_frame == Some(correlation) && !self.is_healed {
                text_jobs::follow_reply(&mut self.jobs[*job], &reply);
                upkeep_jobs::follow_reply(&mut self.jobs[*job], &reply);
            }
            context.checkers.on_reply(*call, context.now_us, reply)?;
            if let Some(answer) = &answer {
                self.payers.on_answer(request, answer);
                let WorkloadContext { now_us, checkers, coverage, .. } = context;
                self.access_paths.count((request, answer), *now_us, checkers.timeline(), coverage);
            }
            if self.jobs[*job].pending_frame != Some(correlation) {
                continue;
            }
            self.jobs[*job].pending_frame = None;
            // After the faults, the users leave the line, so that the run can end.
            if let (RecordedRequest::Line(request), Some(reply), false) =
                (request, &signed, self.is_healed)
            {
                let sender = (frame.client, context.now_us);
                next_jobs.extend(self.line_users.react((request, reply), sender, &mut self.jobs));
            }
            let delay_us = match action {
                ClientAction::Continue if must_ask_again => self.retry_job(*job, 100 * US_PER_MS),
                ClientAction::LearnTag(tag) => self.learn_tag(*job, tag, context),
                ClientAction::Continue => self.advance(*job, is_refused),
                ClientAction::Retry(after_us) => self.retry_job(*job, after_us),
                ClientAction::Wait(wait_us) => self.wait_for_token(*job, wait_us),
                ClientAction::InDoubt => self.mark_in_doubt(*job, context),
            };
            next_jobs.extend(delay_us.map(|delay_us| (*job, delay_us)));
        }
        Ok(next_jobs)
    }

    fn next_action(
        &mut self,
        reply: &RecordedReply,
        client: usize,
        context: &mut WorkloadContext<'_>,
    ) -> ClientAction {
        let Some(answer) = reply.answer() else { return ClientAction::Continue };
        let wait_us = |ms: u32| u64::from(ms.clamp(1, 2000)) * US_PER_MS;
        match answer.status() {
            Some(Status::Busy | Status::Full) => {
                ClientAction::Retry(wait_us(answer.retry_after_ms()))
            }
            Some(Status::NotLeader)
                if answer.leader() != 0 && context.nodes.contains(&answer.leader()) =>
            {
                context.coverage.hit(Path::HintFollowed);
                self.targets[client] = answer.leader();
                ClientAction::Retry(US_PER_MS)
            }
            Some(Status::NotLeader) => {
                self.targets[client] = *self.random.pick(context.nodes);
                ClientAction::Retry(self.random.log_uniform(20, 400) * US_PER_MS)
            }
            Some(Status::Limited) => ClientAction::Wait(wait_us(answer.retry_after_ms())),
            Some(Status::OutcomeUnknown) => ClientAction::InDoubt,
            _ => answer.cart_tag().map_or(ClientAction::Continue, ClientAction::LearnTag),
        }
    }

    /// Handles the timeout of a frame: its client stops waiting, although the reply may still
    /// arrive later. Returns the jobs that send another request, each with its delay in
    /// microseconds.
    pub(crate) fn handle_timeout(
        &mut self,
        correlation: u64,
        context: &mut WorkloadContext<'_>,
    ) -> Vec<(usize, u64)> {
        let Some(mut frame) = self.frames.remove(&correlation) else { return Vec::new() };
        if frame.has_timed_out {
            return Vec::new();
        }
        frame.has_timed_out = true;
        if self.random.chance(2, 3) {
            self.switch_server(&frame, context.nodes);
        }
        let jobs = frame.jobs.clone();
        self.frames.insert(correlation, frame);
        self.mark_all_in_doubt(&jobs, correlation, context)
    }

    /// If the client still sends its requests to the node that did not answer, it chooses a random
    /// node instead.
    fn switch_server(&mut self, frame: &ClientFrame, nodes: &[u64]) {
        if self.targets[frame.client] == frame.node {
            self.targets[frame.client] = *self.random.pick(nodes);
        }
    }

    fn mark_all_in_doubt(
        &mut self,
        jobs: &[usize],
        correlation: u64,
        context: &mut WorkloadContext<'_>,
    ) -> Vec<(usize, u64)> {
        let mut next_jobs = Vec::new();
        for job in jobs {
            if self.jobs[*job].pending_frame == Some(correlation) {
                self.jobs[*job].pending_frame = None;
                next_jobs
                    .extend(self.mark_in_doubt(*job, context).map(|delay_us| (*job, delay_us)));
            }
        }
        next_jobs
    }

    /// Removes the current request, because it was answered. Returns the delay of the next one in
    /// microseconds, or `None` if the job is complete.
    fn advance(&mut self, job_index: usize, is_refused: bool) -> Option<u64> {
        let gives_up = is_refused && self.random.chance(9, 10);
        let job = &mut self.jobs[job_index];
        let done = job.requests.pop_front().map(|done| done.request);
        let next_is_hold = job.requests.front().is_some_and(|next| next.request.hold().is_some());
        // A buyer keeps the hold if a change is refused, and a shop can mend a refused return.
        let goes_on = done.is_some_and(|done| {
            use RecordedRequest::{GiveUpAttempt, Group, Hold, Replace, Return, WriteOff};
            match done {
                Hold(hold) => next_is_hold || self.payers.has_reference(hold.id),
                GiveUpAttempt(_) | Return(..) | Replace(_) | WriteOff(_) => true,
                Group(GroupOperation::Accept(_)) => true,
                _ => done.cart().is_some(),
            }
        });
        (job.attempt, job.retries) = (u8::from(!next_is_hold), 0);
        if gives_up && !goes_on && !job.is_persistent {
            job.requests.clear();
        }
        job.requests.front().map(|next| next.after_us)
    }

    /// Sends a hold again with the tag of its cart. The next request is no retry.
    fn learn_tag(
        &mut self,
        job_index: usize,
        tag: u32,
        context: &mut WorkloadContext<'_>,
    ) -> Option<u64> {
        let job = &mut self.jobs[job_index];
        match job.requests.front_mut().map(|next| &mut next.request) {
            Some(RecordedRequest::Hold(hold)) if !job.is_copy => {
                context.coverage.hit(Path::TagLearned);
                (hold.stamp, job.attempt) = (CartStamp::Tagged { attempt: 0, tag }, 0);
                Some(1)
            }
            _ => self.advance(job_index, true),
        }
    }

    /// Returns the delay before the request is repeated, in microseconds. Returns `None` if the
    /// client gives up, because it has repeated the request too often.
    fn retry_job(&mut self, job_index: usize, after_us: u64) -> Option<u64> {
        let backoff_us = self.random.log_uniform(1, 4) * after_us;
        self.probe_retries += usize::from(job_index >= self.probes_from);
        let job = &mut self.jobs[job_index];
        job.count_attempt();
        job.retries += 1;
        if job.retries > self.retries_max && !self.is_healed && !job.is_persistent {
            return self.abandon_job(job_index);
        }
        let extra_us = u64::from(job.retries.min(20)) * 10 * US_PER_MS;
        Some(backoff_us + extra_us)
    }

    /// Chooses what the client does after `Limited`: it gives up, repeats the request at once, or
    /// waits. After the faults it always waits, because it must learn the outcome.
    /// Returns the delay before its next request in microseconds.
    fn wait_for_token(&mut self, job_index: usize, wait_us: u64) -> Option<u64> {
        let choice = self.random.below(4);
        let job = &mut self.jobs[job_index];
        job.count_attempt();
        match choice {
            0 | 1 if !self.is_healed => self.advance(job_index, true),
            2 if !self.is_healed => Some(US_PER_MS),
            _ => Some(wait_us),
        }
    }

    /// Chooses what the client does if the outcome of its request is unknown: it repeats the
    /// request, perhaps after it has given the attempt of a hold up, or it stops. Returns the delay
    /// before its next request in microseconds.
    fn mark_in_doubt(
        &mut self,
        job_index: usize,
        context: &mut WorkloadContext<'_>,
    ) -> Option<u64> {
        let wait_us = self.random.log_uniform(1, 500) * US_PER_MS;
        let choice = self.random.below(10);
        let request = self.jobs[job_index].requests.front()?.request;
        if let Some(id) = request.subject().filter(|_| request.command_kind().is_some()) {
            self.requests_in_doubt.entry(id).or_insert((job_index, request));
        }
        let is_tagged =
            request.hold().is_some_and(|it| matches!(it.stamp, CartStamp::Tagged { .. }));
        match choice {
            _ if self.is_healed => self.retry_job(job_index, wait_us),
            0 if !self.jobs[job_index].is_persistent => self.abandon_job(job_index),
            1..6 if is_tagged => {
                if self.frames.values().any(|frame| frame.jobs.contains(&job_index)) {
                    context.coverage.hit(Path::GivenUpInFlight);
                }
                let job = &mut self.jobs[job_index];
                let attempt = ReservationIdItem::new(attempt_id(job.tagged_attempt.into()));
                job.requests[0].after_us = 0;
                let request = RecordedRequest::GiveUpAttempt(attempt);
                job.requests.push_front(JobRequest { after_us: 0, request });
                Some(wait_us)
            }
            _ => self.retry_job(job_index, wait_us),
        }
    }

    /// The client gives up without a final answer. After all faults have ended, [`Self::heal`]
    /// decides whether the job continues.
    fn abandon_job(&mut self, job_index: usize) -> Option<u64> {
        self.jobs[job_index].outcome_is_unknown = true;
        None
    }

    /// Creates one probe for each pair of a product and a number of units: a job that holds
    /// these units at once. Each probe has a new user, and sends its request to `node`, the leader.
    /// Returns the jobs.
    pub(crate) fn create_probes(
        &mut self,
        free: &[(u64, u32)],
        node: u64,
        random: &mut SimRng,
    ) -> Vec<usize> {
        let from = self.jobs.len();
        self.targets[0] = node;
        self.probes_from = from;
        for (product, units) in free {
            let item = RunItem { product: ProductId(*product), name: "", quantity: *units };
            let hold = RecordedHold::new(random.next_u64(), UserId(1 << 32 | product), &[item]);
            self.jobs.push(ClientJob::with_steps(0, 0, vec![(0, RecordedRequest::Hold(hold))]));
        }
        (from..self.jobs.len()).collect()
    }

    /// All clients give up and stop sending requests.
    pub(crate) fn abandon_all(&mut self) {
        for job in &mut self.jobs {
            job.requests.clear();
            job.outcome_is_unknown = false;
        }
        self.requests_in_doubt.clear();
    }

    /// Called when all faults have ended. For each id and each cart, the first request whose
    /// outcome was ever unknown is sent again. A client that has given up any other request goes
    /// on. Returns the jobs that send a request, each with its delay in microseconds.
    pub(crate) fn heal(&mut self) -> Vec<(usize, u64)> {
        self.is_healed = true;
        let mut next_jobs = Vec::new();
        for job_index in 0..self.jobs.len() {
            let wait_us = self.random.between(1, 2000) * US_PER_MS;
            let job = &mut self.jobs[job_index];
            if !std::mem::take(&mut job.outcome_is_unknown) {
                continue;
            }
            if job.requests.front().is_some_and(|current| current.request.subject().is_some()) {
                job.requests.clear();
            }
            job.count_attempt();
            job.retries = 0;
            next_jobs.push((job_index, wait_us));
        }
        for &(origin, request) in self.requests_in_doubt.values() {
            let client = self.random.below(self.targets.len() as u64) as usize;
            let mut job = ClientJob::with_steps(client, 0, vec![(0, request)]);
            (job.attempt, job.is_copy) = (1, true);
            (job.payer, job.is_twin) = (Some(origin), self.jobs[origin].is_twin);
            next_jobs.push((self.jobs.len(), self.random.between(1, 4000) * US_PER_MS));
            self.jobs.push(job);
        }
        next_jobs
    }
}

/// Returns one reply for each call. The answers to a hold or a return become one.
fn join_runs(frame: &ClientFrame, replies: Vec<RecordedReply>) -> Vec<RecordedReply> {
    let mut replies = replies.into_iter();
    let reply_to = |(_, request): &(_, RecordedRequest)| {
        let Some(run) = request.run() else { return replies.next() };
        let answers: Option<_> = run.iter().map(|_| replies.next()?.answer()).collect();
        Some(RecordedReply::Run(answers.expect("each item has an answer")))
    };
    frame.calls.iter().map_while(reply_to).collect()
}
