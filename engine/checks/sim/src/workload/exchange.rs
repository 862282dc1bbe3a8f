//! Sends the requests of the simulated clients and processes the replies.

use sluice_checker::checkers::Violation;
use sluice_model::group_operation::GroupOperation;
use sluice_model::history::{RecordedCall, RecordedReply, RecordedRequest};
use sluice_protocol::request::{ReservationIdItem, ReserveItem};
use sluice_protocol::{ProductId, ReservationId, Status, Texts, UserId};

use super::client_job::{ClientJob, JobRequest};
use super::outgoing_frame::{FrameRequest, OutgoingFrame};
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
        let batched = std::mem::take(&mut self.jobs[job].batched_jobs);
        let jobs: Vec<usize> = std::iter::once(job).chain(batched).collect();
        let requests: Vec<RecordedRequest> =
            jobs.iter().map_while(|job| self.current_request(*job)).collect();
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

    /// The current request of a job, with its attempt number.
    fn current_request(&self, job: usize) -> Option<RecordedRequest> {
        let job = &self.jobs[job];
        let mut request = job.requests.front()?.request;
        if request.is_unmarked() {
            return Some(request);
        }
        match &mut request {
            RecordedRequest::Reserve(item) => item.attempt = job.attempt,
            RecordedRequest::TicketReserve(item) => item.reserve.attempt = job.attempt,
            RecordedRequest::Basket(basket) => basket.shared.reserve.attempt = job.attempt,
            RecordedRequest::Cart(cart) => cart.basket.shared.reserve.attempt = job.attempt,
            RecordedRequest::ReserveFor(item) => item.reserve.attempt = job.attempt,
            RecordedRequest::Restock(item) | RecordedRequest::WriteOff(item) => {
                item.attempt = job.attempt;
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
            // `Queueing` does not say what an earlier attempt has done. `heal` resolves only the
            // ids that were in doubt before it.
            let must_resolve = self.is_healed
                && reply.says_nothing_about_ledger()
                && request.id().is_some_and(|id| self.ids_with_unknown_outcome.contains(&id));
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
                ClientAction::Continue if must_resolve => self.resolve_job(*job, US_PER_MS),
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
            _ => ClientAction::Continue,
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
        let next_jobs = self.mark_all_in_doubt(&frame, correlation, context);
        self.frames.insert(correlation, frame);
        next_jobs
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
        frame: &ClientFrame,
        correlation: u64,
        context: &mut WorkloadContext<'_>,
    ) -> Vec<(usize, u64)> {
        let mut next_jobs = Vec::new();
        for job in &frame.jobs {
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
        // A buyer keeps the hold if a change is refused, and a shop can mend a refused return.
        let goes_on = job.requests.pop_front().is_some_and(|done| {
            use RecordedRequest::{
                AnnouncePayment, Cart, Group, MoveHold, Replace, Return, ReturnPurchase, Settle,
            };
            done.request.is_change()
                || matches!(done.request, Cart(_) | Return(..) | MoveHold(_) | Replace(_))
                || matches!(done.request, Settle(_) | AnnouncePayment(_) | ReturnPurchase(..))
                || matches!(done.request, Group(GroupOperation::Accept(_)))
        });
        // The remaining requests use the same id. The server may know it, so they are not first
        // attempts. But each change and each cart has a first attempt of its own.
        let is_change = job.requests.front().is_some_and(|next| {
            next.request.is_change() || matches!(next.request, RecordedRequest::Cart(_))
        });
        (job.attempt, job.retries) = (u8::from(!is_change), 0);
        if gives_up && !goes_on && !job.is_persistent {
            job.requests.clear();
        }
        job.requests.front().map(|next| next.after_us)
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
    /// waits. After the faults it always waits, because it must learn the outcome of its id.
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
    /// request, resolves the id, or gives up. Returns the delay before its next request in
    /// microseconds.
    fn mark_in_doubt(
        &mut self,
        job_index: usize,
        context: &mut WorkloadContext<'_>,
    ) -> Option<u64> {
        let wait_us = self.random.log_uniform(1, 500) * US_PER_MS;
        let choice = self.random.below(10);
        let current = self.jobs[job_index].requests.front().copied()?;
        if let Some(id) = current.request.id().filter(|_| current.request.command_kind().is_some())
        {
            self.ids_with_unknown_outcome.insert(id);
        }
        match choice {
            _ if self.is_healed => self.retry_job(job_index, wait_us),
            0 if !self.jobs[job_index].is_persistent => self.abandon_job(job_index),
            1..4 if matches!(
                current.request,
                RecordedRequest::Reserve(_)
                    | RecordedRequest::TicketReserve(_)
                    | RecordedRequest::ReserveFor(_)
                    | RecordedRequest::Restock(_)
                    | RecordedRequest::WriteOff(_)
                    | RecordedRequest::SetCount(_)
                    | RecordedRequest::Basket(_)
                    | RecordedRequest::Return(..)
                    | RecordedRequest::Replace(_)
            ) =>
            {
                if self.frames.values().any(|frame| frame.jobs.contains(&job_index)) {
                    context.coverage.hit(Path::ResolvedInFlight);
                }
                self.resolve_job(job_index, wait_us)
            }
            _ => self.retry_job(job_index, wait_us),
        }
    }

    /// Replaces the current request with one that resolves its id. Returns its delay.
    fn resolve_job(&mut self, job_index: usize, wait_us: u64) -> Option<u64> {
        let current = &mut self.jobs[job_index].requests[0];
        let id = current.request.id().expect("the request has an id");
        let request = RecordedRequest::Resolve(ReservationIdItem::new(ReservationId(id)));
        *current = JobRequest { after_us: 0, request };
        Some(wait_us)
    }

    /// The client gives up without a final answer. After all faults have ended, [`Self::heal`]
    /// decides whether the job continues.
    fn abandon_job(&mut self, job_index: usize) -> Option<u64> {
        self.jobs[job_index].outcome_is_unknown = true;
        None
    }

    /// Creates one probe for each pair of a product and a number of units: a job that reserves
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
            let id = ReservationId(u128::from(random.next_u64() | 1));
            let user = UserId(1 << 32 | product);
            let item = ReserveItem::new(id, ProductId(*product), user, *units);
            let request = JobRequest { after_us: 0, request: RecordedRequest::Reserve(item) };
            self.jobs.push(ClientJob::new(0, 0, [request].into()));
        }
        (from..self.jobs.len()).collect()
    }

    /// All clients give up and stop sending requests.
    pub(crate) fn abandon_all(&mut self) {
        for job in &mut self.jobs {
            job.requests.clear();
            job.outcome_is_unknown = false;
        }
        self.ids_with_unknown_outcome.clear();
    }

    /// Called when all faults have ended. Every id that ever had an unknown outcome is resolved. A
    /// request without an id cannot be resolved, so a client that gave up such a request sends it
    /// again. Returns the jobs that send a request, each with its delay in microseconds.
    pub(crate) fn heal(&mut self) -> Vec<(usize, u64)> {
        self.is_healed = true;
        let mut next_jobs = Vec::new();
        for job_index in 0..self.jobs.len() {
            let wait_us = self.random.between(1, 2000) * US_PER_MS;
            let job = &mut self.jobs[job_index];
            if !std::mem::take(&mut job.outcome_is_unknown) {
                continue;
            }
            if job.requests.front().is_some_and(|current| current.request.id().is_some()) {
                job.requests.clear();
            }
            job.count_attempt();
            job.retries = 0;
            next_jobs.push((job_index, wait_us));
        }
        for id in std::mem::take(&mut self.ids_with_unknown_outcome) {
            let request = RecordedRequest::Resolve(ReservationIdItem::new(ReservationId(id)));
            let client = self.random.below(self.targets.len() as u64) as usize;
            let job = ClientJob::new(client, 0, [JobRequest { after_us: 0, request }].into());
            next_jobs.push((self.jobs.len(), self.random.between(1, 4000) * US_PER_MS));
            self.jobs.push(job);
        }
        next_jobs
    }
}

/// Returns one reply for each call. The answers to a basket or a return become one.
fn join_runs(frame: &ClientFrame, replies: Vec<RecordedReply>) -> Vec<RecordedReply> {
    let mut replies = replies.into_iter();
    let reply_to = |(_, request): &(_, RecordedRequest)| {
        let Some(run) = request.run() else { return replies.next() };
        let answers: Option<_> = run.iter().map(|_| replies.next()?.answer()).collect();
        Some(RecordedReply::Run(answers.expect("each item has an answer")))
    };
    frame.calls.iter().map_while(reply_to).collect()
}
