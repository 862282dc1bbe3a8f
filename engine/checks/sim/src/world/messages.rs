//! Sends and delivers messages between nodes, requests of clients, and the replies. It also checks
//! which messages a node may send.

use bytes::Bytes;
use raft::prelude::Message;
use sluice_checker::checkers::MemberAction;
use sluice_core::replica::TICK_MS;
use sluice_core::replica::peer::{Envelope, PeerMessage, Rejection};
use sluice_model::history::{RecordedReply, RecordedRequest};

use super::event::{ProcessInput, WorldEvent};
use super::frames::SentReplies;
use super::{World, process};
use crate::coverage::Path;
use crate::net::{Endpoint, SendResult};
use crate::workload::FrameRequest;

/// How long the sender of a message needs to detect that the receiver is not running, in
/// microseconds.
const UNREACHABLE_DELAY_US: u64 = 2000;
/// For this number of ticks after its start, a node neither votes nor starts an election. The core
/// has the same value in `ELECTION_TICKS`.
const QUARANTINE_TICKS: u64 = 10;

impl World {
    /// Counts what happened to a message.
    fn count_send(&mut self, result: &SendResult) {
        for (occurred, path) in [
            (result.lost, Path::MessageLost),
            (result.duplicate_at_us.is_some(), Path::MessageDuplicated),
            (result.had_delay_spike && result.at_us.is_some(), Path::MessageReordered),
        ] {
            if occurred {
                self.coverage.hit(path);
            }
        }
    }

    /// Sends a message to all running processes that have the node id of the receiver.
    pub(super) fn send(&mut self, from: usize, envelope: &Envelope) {
        let bytes = envelope.encode();
        let now_us = self.now_us();
        self.check_member_action(from, &envelope.body);
        let receivers: Vec<usize> = (0..self.hosts.len())
            .filter(|host| self.hosts[*host].node == envelope.to && *host != from)
            .collect();
        for host in receivers {
            if self.hosts[host].process.is_none() {
                if self.random.chance(1, 16) {
                    self.schedule_input(
                        from,
                        UNREACHABLE_DELAY_US,
                        ProcessInput::Unreachable(envelope.to),
                    );
                }
                continue;
            }
            let result =
                self.net.send(Endpoint::Host(from), Endpoint::Host(host), bytes.len(), now_us);
            self.count_send(&result);
            for at_us in result.at_us.into_iter().chain(result.duplicate_at_us) {
                self.schedule.at(at_us, WorldEvent::Peer { host, bytes: bytes.clone() });
            }
        }
    }

    /// If the message is a vote or a message of a leader, reports it to the checkers. Only a member
    /// whose disk is intact may send such a message.
    fn check_member_action(&mut self, from: usize, body: &PeerMessage) {
        use raft::prelude::MessageType::{
            MsgAppend, MsgHeartbeat, MsgRequestVote, MsgRequestVoteResponse, MsgSnapshot,
        };
        let PeerMessage::Raft(message) = body else { return };
        self.check_promises(from, message);
        let action = match message.get_msg_type() {
            MsgRequestVote => MemberAction::Vote,
            MsgRequestVoteResponse if !message.reject => MemberAction::Vote,
            MsgAppend | MsgHeartbeat | MsgSnapshot => MemberAction::Lead,
            _ => return,
        };
        let host = &self.hosts[from];
        // If the disk of the sender has another incarnation than the membership says, the other
        // nodes ignore the message. So it needs no check.
        if self
            .newest_membership
            .1
            .incarnation(host.node)
            .is_some_and(|known| known != host.disk.identity.incarnation)
        {
            return;
        }
        let result = self.checkers.on_member_action(host.checker_id, action);
        self.record_check(result);
    }

    /// Checks that a node syncs its votes before it sends them, and entries before it acknowledges
    /// them. Also checks that it does not vote shortly after its start.
    fn check_promises(&mut self, from: usize, message: &Message) {
        use raft::prelude::MessageType::{
            MsgAppendResponse, MsgRequestPreVote, MsgRequestPreVoteResponse, MsgRequestVote,
            MsgRequestVoteResponse,
        };
        let host = &self.hosts[from];
        let Some(process) = &host.process else { return };
        let (hard_state, last_synced) = process.stores.synced;
        let kind = message.get_msg_type();
        let vote = match kind {
            MsgRequestVote => Some(host.node),
            MsgRequestVoteResponse if !message.reject => Some(message.to),
            _ => None,
        };
        let votes = vote.is_some()
            || kind == MsgRequestPreVote
            || (kind == MsgRequestPreVoteResponse && !message.reject);
        let (node, term, index) = (host.node, message.term, message.index);
        let mut violation = None;
        if votes && process.ticks < QUARANTINE_TICKS && !process.was_alone {
            violation = Some((
                "quarantine",
                format!("node {node} votes {} ticks after its start", process.ticks),
            ));
        }
        let is_synced =
            |vote| hard_state.term > term || (hard_state.term == term && hard_state.vote == vote);
        if let Some(vote) = vote.filter(|vote| !is_synced(*vote)) {
            let what = format!(
                "node {node} votes for {vote} in term {term}, but its disk has {hard_state:?}"
            );
            violation = Some(("promise", what));
        }
        if kind == MsgAppendResponse && !message.reject && index > last_synced {
            let what = format!(
                "node {node} acknowledges entry {index}, but its disk ends at entry {last_synced}"
            );
            violation = Some(("promise", what));
        }
        if let Some((checker, what)) = violation.filter(|_| self.plan.disks_are_reliable) {
            self.fail(checker, what);
        }
    }

    /// Handles a process that rejects a message. This is a failure unless a disk has lost synced
    /// data.
    fn handle_rejected_message(&mut self, host: usize, rejection: Rejection) {
        let (now_us, node) = (self.now_us(), self.hosts[host].node);
        self.trace.add_line(now_us, || format!("node {node} rejects a message: {rejection}"));
        let disks_are_intact = !self
            .hosts
            .iter()
            .any(|host| host.peers_may_refuse_node || host.disk.has_lost_synced_data);
        if self.plan.disks_are_reliable && disks_are_intact {
            self.fail(
                "wire",
                format!("node {node} rejects a message from a correct node: {rejection}"),
            );
        }
    }

    /// Delivers a message to a host. If the process is suspended, the message waits.
    pub(super) fn deliver_message(&mut self, host: usize, bytes: Bytes) {
        let now_us = self.now_us();
        if self.hosts[host].is_paused() && self.hosts[host].process.is_some() {
            self.hosts[host].backlog.push(WorldEvent::Peer { host, bytes });
            return;
        }
        let Some(process) = &mut self.hosts[host].process else { return };
        self.trace.event(now_us, crate::trace::PEER_MESSAGE, host as u64);
        self.trace.bytes(&bytes);
        match Envelope::decode(bytes) {
            Ok(envelope) => {
                if let PeerMessage::Raft(message) = &envelope.body {
                    let is_vote_request =
                        message.get_msg_type() == raft::prelude::MessageType::MsgRequestVote;
                    if is_vote_request
                        && now_us < process.started_us + QUARANTINE_TICKS * TICK_MS * 1000
                    {
                        self.coverage.hit(Path::VoteRequestInQuarantine);
                    }
                }
                let received = self.catch_panic(host, |process| process.replica.receive(envelope));
                if let Some(Err(rejection)) = received {
                    self.handle_rejected_message(host, rejection);
                }
                self.schedule_run(host);
            }
            Err(error) => {
                self.fail("wire", format!("an undamaged message cannot be decoded: {error}"));
            }
        }
    }

    /// Returns the nodes with a running process.
    pub(super) fn running_nodes(&self) -> Vec<u64> {
        self.hosts.iter().filter(|host| host.process.is_some()).map(|host| host.node).collect()
    }

    /// Continues a client job: sends its next frame. If the client cannot connect, the job
    /// continues later.
    pub(super) fn continue_job(&mut self, job: usize) {
        let frame = match self.with_workload(|workload, context| workload.next_frame(job, context))
        {
            Ok(Some(frame)) => frame,
            Ok(None) => return,
            Err(delay_us) => return self.schedule.after(delay_us, WorldEvent::Job(job)),
        };
        let now_us = self.now_us();
        let FrameRequest { client, correlation, ref requests, .. } = frame.request;
        let node = frame.node;
        self.trace.event(now_us, crate::trace::REQUEST_SENT, correlation);
        self.trace.add_line(now_us, || {
            format!("client {client} sends #{correlation} to node {node}: {requests:?}")
        });
        self.schedule.after(frame.timeout_us, WorldEvent::ClientTimeout { correlation });
        let running = |host: &usize| {
            let host = &self.hosts[*host];
            host.node == node && host.process.is_some()
        };
        let hosts: Vec<usize> = (0..self.hosts.len()).filter(running).collect();
        let host = *self.random.pick(&hosts);
        for request in &frame.request.requests {
            if let RecordedRequest::Hold(cart) = request {
                self.sent_carts.entry(frame.request.correlation).or_default().push(*cart);
            }
        }
        let bytes = 32 + 40 * frame.request.requests.len();
        let result = self.net.send(Endpoint::Client(client), Endpoint::Host(host), bytes, now_us);
        self.count_send(&result);
        if let Some(at_us) = result.at_us {
            self.schedule.at(at_us, WorldEvent::Request { host, request: Box::new(frame.request) });
        }
    }

    /// Delivers the frame of a client to a host. If the process is suspended, the frame waits.
    pub(super) fn deliver_request(&mut self, host: usize, request: FrameRequest) {
        let now_us = self.now_us();
        if self.hosts[host].is_paused() && self.hosts[host].process.is_some() {
            self.hosts[host].backlog.push(WorldEvent::Request { host, request: Box::new(request) });
            return;
        }
        if self.hosts[host].process.is_none() {
            return;
        }
        self.trace.event(now_us, crate::trace::REQUEST_ARRIVED, request.correlation);
        let now = self.hosts[host].clock.now(now_us);
        self.catch_panic(host, |process| process.submit(&request, now));
        self.schedule_run(host);
    }

    /// Sends the replies that the frontends of a process have completed.
    pub(super) fn send_replies(&mut self, host: usize, replies: Vec<SentReplies>) {
        let now_us = self.now_us();
        for SentReplies { client, correlation, replies, texts } in replies {
            // Some answers, such as `NotLeader`, say nothing about the ledger. Any node may send
            // them. The other answers may only come from a member.
            if !replies.iter().all(RecordedReply::says_nothing_about_ledger) {
                let result = self
                    .checkers
                    .on_member_action(self.hosts[host].checker_id, MemberAction::Serve);
                self.record_check(result);
            }
            let node = self.hosts[host].node;
            self.trace.add_line(now_us, || {
                format!("node {node} answers #{correlation}: {}", describe_replies(&replies))
            });
            self.check_deliveries(host, &replies);
            let carts = self.sent_carts.get(&correlation).map_or(&[][..], Vec::as_slice);
            let result =
                self.checkers.check_texts(self.hosts[host].checker_id, carts, &replies, &texts);
            self.record_check(result);
            if matches!(replies[..], [RecordedReply::Delivery(_)]) && !texts.is_empty() {
                self.coverage.hit(Path::TextsDelivered);
                if texts.get(0).trace.is_some() {
                    self.coverage.hit(Path::TraceDelivered);
                }
            }
            self.hash_replies(&replies);
            let result = self.net.send(
                Endpoint::Host(host),
                Endpoint::Client(client),
                48 * replies.len(),
                now_us,
            );
            self.count_send(&result);
            if let Some(at_us) = result.at_us {
                self.schedule.at(at_us, WorldEvent::Replies { correlation, replies });
            }
        }
    }

    /// Adds the answers to the hash of the run.
    fn hash_replies(&mut self, replies: &[RecordedReply]) {
        for answer in replies.iter().flat_map(RecordedReply::answers) {
            let position = answer.as_of();
            let status = u64::from(answer.status_byte());
            self.trace.add(status << 56 ^ position.index << 20 ^ position.time_ms);
        }
    }

    /// Returns whether a client waits for an answer from this host.
    pub(super) fn has_open_frames(&self, host: usize) -> bool {
        self.hosts[host].process.as_ref().is_some_and(process::SimProcess::has_open_frames)
    }
}

fn describe_replies(replies: &[RecordedReply]) -> String {
    let answers: Vec<String> = replies
        .iter()
        .map(|reply| match reply {
            RecordedReply::Answer(answer) => format!("{answer:?}"),
            other => format!("{other:?}"),
        })
        .collect();
    answers.join(", ")
}
