//! Delivers the requests of consumers to processes, and the replies to consumers. At the end of a
//! run, this module also checks that every group has processed all events.

use sluice_model::history::{RecordedCall, RecordedReply, RecordedRequest};
use sluice_protocol::Status;

use super::World;
use super::event::WorldEvent;
use crate::coverage::Path;
use crate::net::Endpoint;
use crate::workload::{ConsumerAction, FrameRequest};

impl World {
    /// Performs the next action of a consumer: it sends a frame, waits for a reply, or sleeps.
    pub(super) fn continue_consumer(&mut self, consumer: usize) {
        let now_us = self.now_us();
        let running = self.running_nodes();
        let frame = match self.workload.consumers.next_action(
            consumer,
            &self.contact_nodes,
            &running,
            &mut self.coverage,
        ) {
            ConsumerAction::Sleep(delay_us) => {
                return self.schedule.after(delay_us, WorldEvent::Consumer(consumer));
            }
            ConsumerAction::AwaitReply => return,
            ConsumerAction::Send(frame) => frame,
        };
        let FrameRequest { client, correlation, ref requests, ref fetch, .. } = frame.request;
        let node = frame.node;
        let call =
            |request: &RecordedRequest| RecordedCall::new(client as u32, node, *request, now_us);
        let calls =
            requests.iter().map(|request| self.checkers.on_request(call(request))).collect();
        self.workload.consumers.set_calls(correlation, calls);
        self.trace.event(now_us, crate::trace::CONSUMER_FRAME, correlation);
        self.trace.add_line(now_us, || {
            format!("consumer {consumer} to node {node} #{correlation}: {requests:?} {fetch:?}")
        });
        self.schedule.after(frame.timeout_us, WorldEvent::ClientTimeout { correlation });
        let receiver = (0..self.hosts.len()).find(|host| {
            let host = &self.hosts[*host];
            host.node == node && host.process.is_some()
        });
        let Some(host) = receiver else { return };
        let result = self.net.send(
            Endpoint::Client(client),
            Endpoint::Host(host),
            64 + 80 * requests.len(),
            now_us,
        );
        if let Some(at_us) = result.at_us {
            self.schedule.at(at_us, WorldEvent::Request { host, request: Box::new(frame.request) });
        }
    }

    /// Delivers replies to a consumer, and schedules its next action.
    pub(super) fn deliver_to_consumer(&mut self, correlation: u64, replies: &[RecordedReply]) {
        let now_us = self.now_us();
        for answer in replies.iter().flat_map(RecordedReply::answers) {
            self.coverage.count_status(answer.status_byte());
        }
        for (call, reply) in self.workload.consumers.calls(correlation).into_iter().zip(replies) {
            if let Err(violation) = self.checkers.on_reply(call, now_us, reply.clone()) {
                return self.fail(violation.checker, violation.what);
            }
        }
        let next_action = self.workload.consumers.handle_replies(
            correlation,
            replies,
            &self.contact_nodes,
            &mut self.coverage,
        );
        if let Some((consumer, delay_us)) = next_action {
            self.schedule.after(delay_us, WorldEvent::Consumer(consumer));
        }
    }

    /// Checks the events that a node delivers, at the time when it sends them.
    pub(super) fn check_deliveries(&mut self, host: usize, replies: &[RecordedReply]) {
        for reply in replies {
            let RecordedReply::Delivery(delivery) = reply else { continue };
            if delivery.events.iter().any(|event| event.is_redriven()) {
                self.coverage.hit(Path::DeadLetterRedriven);
            }
            if delivery.events.iter().any(|event| event.attempts() > 0) {
                self.coverage.hit(Path::DeliveryRetried);
            }
            if delivery.head.answer.status() == Some(Status::Done) && !delivery.events.is_empty() {
                self.coverage.hit(Path::EventsDelivered);
            }
            let result = self.checkers.check_delivery(self.hosts[host].checker_id, delivery);
            self.record_check(result);
        }
    }

    /// Returns why a consumer group has not processed all events, or `None` if all groups have
    /// processed them. Also returns `None` if the host has no running process, and in runs that do
    /// not check this: small runs, and runs in which the ledger is full.
    pub(super) fn lagging_group(&self, host: usize) -> Option<String> {
        if self.plan.mode == crate::plan::RunMode::Small || self.plan.fills_up {
            return None;
        }
        let ledger = self.hosts[host].process.as_ref()?.replica.ledger();
        if self.workload.consumers.is_busy() {
            return Some("consumers wait for answers".to_owned());
        }
        // The workers of a pool stop when their jobs end.
        for group in ledger.groups().iter().filter(|group| !group.is_pool()) {
            let member_ids: Vec<u64> = group.members().map(|member| member.id).collect();
            if let Some(id) = member_ids.iter().find(|id| !self.workload.consumers.is_member(**id))
            {
                return Some(format!(
                    "member {id} of group {} no longer exists, but the group has not removed it",
                    group.id()
                ));
            }
            if group.min_cursor() < ledger.sequence() {
                return Some(format!(
                    "group {} has processed {} of {} events, and has {} members",
                    group.id(),
                    group.min_cursor(),
                    ledger.sequence(),
                    member_ids.len()
                ));
            }
        }
        None
    }
}
