//! A simple model of one consumer group, written from the protocol specification.
//!
//! It scans all its data on each request. Deliberately not here: the log, and a clock. The test
//! sets the ledger time.

use std::collections::BTreeMap;

use sluice_protocol::consumer_request::{
    AckItem, DeadLetterItem, FetchItem, MemberItem, NakItem, QueryStreamItem,
};
use sluice_protocol::consumer_response::{
    DeadLetterReply, DeliveryHeader, GroupReply, GroupView, MemberReply,
};
use sluice_protocol::event::{Event, EventKind, EventRecord, partition_of};
use sluice_protocol::group::{GroupName, GroupSettings};
use sluice_protocol::response::{Answer, LedgerPosition};
use sluice_protocol::{ProductId, ReservationId, Status, UserId};

/// The number of the group.
pub const GROUP: u32 = 7;

/// One of the 64 partitions of the group.
#[derive(Clone, Copy, Debug, Default)]
pub struct FakePartition {
    pub cursor: u64,
    /// The member that owns the partition. 0 if the group has no members.
    pub owner: u64,
    /// The epoch in which the owner got the partition.
    pub since: u64,
    /// The sequence of the event whose delivery has failed, and the number of its failures.
    failing: Option<(u64, u64)>,
}

#[derive(Clone, Copy, Debug)]
pub struct FakeDeadLetter {
    pub event: EventRecord,
    pub attempts: u32,
    pub cause: u32,
    /// The number of its redrive. 0 while the dead letter is parked.
    pub redrive: u64,
}

/// The group and the event stream that it reads.
#[derive(Clone, Debug)]
pub struct FakeGroup {
    /// `None` if the group does not exist.
    pub name: Option<GroupName>,
    pub settings: GroupSettings,
    pub epoch: u64,
    pub partitions: [FakePartition; 64],
    pub members: Vec<u64>,
    pub dead_letters: BTreeMap<u64, FakeDeadLetter>,
    /// The number of the last redrive.
    pub redrives: u64,
    /// The event with sequence `s` is at index `s - 1`.
    pub events: Vec<EventRecord>,
    /// The first retained sequence.
    pub first_retained: u64,
    pub now_ms: u64,
    /// All accepted acknowledgements, for tests that check them.
    pub acks: Vec<AckItem>,
    /// The reported failures: sequence, cause, and whether the failure is permanent.
    pub naks: Vec<(u64, u32, bool)>,
}

impl Default for FakeGroup {
    fn default() -> Self {
        Self {
            name: None,
            settings: GroupSettings::default(),
            epoch: 1,
            partitions: [FakePartition::default(); 64],
            members: Vec::new(),
            dead_letters: BTreeMap::new(),
            redrives: 0,
            events: Vec::new(),
            first_retained: 1,
            now_ms: 1_000,
            acks: Vec::new(),
            naks: Vec::new(),
        }
    }
}

impl FakeGroup {
    /// A new group with this name.
    pub fn named(name: &str) -> Self {
        Self { name: GroupName::new(name), ..Self::default() }
    }

    fn at(&self) -> LedgerPosition {
        LedgerPosition { index: self.last() + 1, time_ms: self.now_ms }
    }

    fn last(&self) -> u64 {
        self.events.len() as u64
    }

    fn status_answer(&self, status: Status) -> Answer {
        Answer::status_only(self.at(), status)
    }

    /// Appends an event about this product.
    pub fn append_event(&mut self, product: u64) -> u64 {
        let sequence = self.last() + 1;
        self.events.push(EventRecord::from(Event {
            sequence,
            index: sequence,
            time_ms: self.now_ms,
            kind: EventKind::Reserved,
            product: ProductId(product),
            user: UserId(1),
            quantity: 1,
            id: ReservationId(u128::from(sequence)),
            detail: 0,
        }));
        sequence
    }

    /// The partitions of a member, as a bit mask.
    pub fn partitions_of(&self, member: u64) -> u64 {
        let own = (0..64).filter(|partition| self.partitions[*partition].owner == member);
        if member == 0 { 0 } else { own.fold(0, |mask, partition| mask | 1 << partition) }
    }

    /// The lowest cursor of all partitions.
    pub fn cursor(&self) -> u64 {
        self.partitions.iter().map(|partition| partition.cursor).min().unwrap()
    }

    /// Distributes all partitions among the members.
    fn rebalance(&mut self) {
        self.epoch += 1;
        for (nth, partition) in self.partitions.iter_mut().enumerate() {
            let owner = match self.members.len() {
                0 => 0,
                // Each member gets one range of consecutive partitions.
                count => self.members[nth * count / 64],
            };
            if partition.owner != owner {
                (partition.owner, partition.since) = (owner, self.epoch);
            }
        }
    }

    pub fn join(&mut self, member: u64) -> Answer {
        if !self.members.contains(&member) {
            self.members.push(member);
            self.rebalance();
        }
        Answer::group_info(self.at(), GROUP, self.epoch, self.partitions_of(member))
    }

    pub fn leave(&mut self, member: u64) -> Answer {
        if self.members.contains(&member) {
            self.members.retain(|known| *known != member);
            self.rebalance();
        }
        self.status_answer(Status::Done)
    }

    pub fn seek(&mut self, after: u64) -> Answer {
        self.epoch += 1;
        for partition in &mut self.partitions {
            *partition =
                FakePartition { cursor: after, since: self.epoch, failing: None, ..*partition };
        }
        self.status_answer(Status::Done)
    }

    /// Returns the refusal if the group or the member does not exist.
    fn check_member(&self, member: MemberItem) -> Result<(), Answer> {
        if self.name.is_none() || member.group_id() != GROUP {
            return Err(self.status_answer(Status::UnknownGroup));
        }
        if !self.members.contains(&member.member_id()) {
            return Err(Answer::not_member(self.at(), self.epoch, 0));
        }
        Ok(())
    }

    pub fn fetch(&self, item: &FetchItem) -> (DeliveryHeader, Vec<EventRecord>) {
        let own = self.partitions_of(item.member.member_id());
        let head = |answer, redriven| DeliveryHeader::new(answer, self.epoch, own, redriven);
        let after = item.scanned_upto();
        let delivery = |upto| Answer::delivery(self.at(), upto, self.last(), self.first_retained);
        if item.member.group_id() == 0 {
            let upto = self.last().min(after + u64::from(item.events_max()));
            return (head(delivery(upto), 0), self.events[after as usize..upto as usize].to_vec());
        }
        if let Err(answer) = self.check_member(item.member) {
            return (head(answer, item.last_redrive()), Vec::new());
        }
        if item.epoch() != self.epoch {
            return (head(delivery(after), item.last_redrive()), Vec::new());
        }
        let is_own = |event: &EventRecord| own & (1 << partition_of(event.product())) != 0;
        let begin =
            self.partitions.iter().filter(|partition| partition.owner == item.member.member_id());
        let begin = begin.map(|partition| partition.cursor).min().unwrap_or(0).max(after);
        if begin + 1 < self.first_retained {
            return (
                head(Answer::gap(self.at(), self.first_retained), item.last_redrive()),
                Vec::new(),
            );
        }
        let mut dead_letters: Vec<&FakeDeadLetter> =
            self.dead_letters.values().filter(|letter| is_own(&letter.event)).collect();
        dead_letters.retain(|letter| letter.redrive > item.last_redrive());
        dead_letters.sort_by_key(|letter| letter.redrive);
        let mut events: Vec<EventRecord> = Vec::new();
        events.extend(
            dead_letters
                .iter()
                .map(|letter| letter.event.with_delivery_state(letter.attempts, true)),
        );
        let redriven = dead_letters.last().map_or(item.last_redrive(), |letter| letter.redrive);
        let mut upto = begin;
        for event in &self.events[begin as usize..] {
            if events.len() as u32 >= item.events_max() {
                break;
            }
            upto = event.sequence();
            let partition = &self.partitions[partition_of(event.product()) as usize];
            if is_own(event) && upto > partition.cursor && !self.dead_letters.contains_key(&upto) {
                let failed = partition
                    .failing
                    .filter(|(sequence, _)| *sequence == upto)
                    .map_or(0, |known| known.1);
                events.push(event.with_delivery_state(failed as u32, false));
            }
        }
        (head(delivery(upto), redriven), events)
    }

    /// Whether the member owns this partition now, and has owned it since `epoch` or earlier.
    fn owns_partition(&self, member: MemberItem, epoch: u64, partition: usize) -> bool {
        self.partitions[partition].owner == member.member_id()
            && self.partitions[partition].since <= epoch
    }

    pub fn ack(&mut self, item: &AckItem) -> Answer {
        if let Err(answer) = self.check_member(item.member) {
            return answer;
        }
        if item.upto() > self.last() {
            return Answer::invalid(
                self.at(),
                sluice_protocol::RefusedField::Sequence,
                item.upto(),
                0,
                self.last(),
            );
        }
        if item.partitions() == 0 {
            let is_redriven =
                self.dead_letters.get(&item.upto()).is_some_and(|letter| letter.redrive != 0);
            if !is_redriven {
                return self.status_answer(Status::UnknownDeadLetter);
            }
            self.dead_letters.remove(&item.upto());
            return self.status_answer(Status::Done);
        }
        let named = (0..64).filter(|partition| item.partitions() & (1 << partition) != 0);
        let (own, foreign): (Vec<usize>, Vec<usize>) =
            named.partition(|partition| self.owns_partition(item.member, item.epoch(), *partition));
        let own_mask = own.iter().fold(0, |mask, partition| mask | 1 << partition);
        self.acks.push(AckItem::new(item.member, item.epoch(), own_mask, item.upto()));
        for partition in own {
            let partition = &mut self.partitions[partition];
            partition.cursor = partition.cursor.max(item.upto());
            partition.failing = partition.failing.filter(|(sequence, _)| *sequence > item.upto());
        }
        match foreign.is_empty() {
            true => self.status_answer(Status::Done),
            false => Answer::not_member(
                self.at(),
                self.epoch,
                self.partitions_of(item.member.member_id()),
            ),
        }
    }

    pub fn nak(&mut self, item: &NakItem) -> Answer {
        if let Err(answer) = self.check_member(item.member) {
            return answer;
        }
        let event = item.event.event().unwrap();
        let (sequence, nth) = (event.sequence, partition_of(event.product) as usize);
        if !self.owns_partition(item.member, item.epoch(), nth) {
            return Answer::not_member(
                self.at(),
                self.epoch,
                self.partitions_of(item.member.member_id()),
            );
        }
        let (at, now_ms) = (self.at(), self.now_ms);
        if let Some(letter) =
            self.dead_letters.get_mut(&sequence).filter(|letter| letter.redrive != 0)
        {
            letter.attempts += 1;
            letter.redrive = 0;
            return Answer::parked(at, letter.attempts);
        }
        let partition = &mut self.partitions[nth];
        if sequence <= partition.cursor {
            return Answer::done(at, 0);
        }
        self.naks.push((sequence, item.cause(), item.is_permanent()));
        let before =
            partition.failing.filter(|(known, _)| *known == sequence).map_or(0, |known| known.1);
        let attempts = before + 1;
        let attempts_max = u64::from(self.settings.attempts_max);
        if item.is_permanent() || (attempts_max != 0 && attempts >= attempts_max) {
            partition.failing = None;
            let (attempts, cause) = (attempts as u32, item.cause());
            let event = item.event.without_delivery_state();
            self.dead_letters
                .insert(sequence, FakeDeadLetter { event, attempts, cause, redrive: 0 });
            return Answer::parked(at, attempts);
        }
        partition.failing = Some((sequence, attempts));
        let delay =
            if item.delay_ms() == 0 { self.settings.retry_delay_ms } else { item.delay_ms() };
        Answer::retried(at, attempts as u32, now_ms + u64::from(delay))
    }

    pub fn redrive(&mut self, sequence: u64) -> Answer {
        self.redrives += 1;
        match self.dead_letters.get_mut(&sequence) {
            Some(letter) => letter.redrive = self.redrives,
            None => return self.status_answer(Status::UnknownDeadLetter),
        }
        self.status_answer(Status::Done)
    }

    pub fn drop_dead_letter(&mut self, sequence: u64) -> Answer {
        match self.dead_letters.remove(&sequence) {
            Some(_) => self.status_answer(Status::Done),
            None => self.status_answer(Status::UnknownDeadLetter),
        }
    }

    /// Checks that the group exists and has this name.
    pub fn find(&self, name: GroupName) -> Result<(), Answer> {
        if self.name == Some(name) { Ok(()) } else { Err(self.status_answer(Status::UnknownGroup)) }
    }

    pub fn remove(&mut self) -> Answer {
        self.name = None;
        self.members.clear();
        self.rebalance();
        self.status_answer(Status::Done)
    }

    /// Creates or changes the group.
    pub fn put(&mut self, name: GroupName, after: u64, settings: GroupSettings) -> Answer {
        if self.name.is_none() {
            self.name = Some(name);
            self.partitions =
                [FakePartition { cursor: after.min(self.last()), ..FakePartition::default() }; 64];
        }
        self.settings = settings;
        Answer::group_info(self.at(), GROUP, self.cursor(), 0)
    }

    pub fn list(&self, name: GroupName) -> Vec<GroupReply> {
        let view = GroupView {
            id: GROUP,
            name: self.name.unwrap_or(GroupName::NONE),
            settings: self.settings,
            cursor: self.cursor(),
            epoch: self.epoch,
            members: self.members.len() as u32,
            dead_letters: self.dead_letters.len() as u32,
            failed_deliveries: self.naks.len() as u64,
            oldest_unacked_ms: 0,
            ack_rate_milli: 0,
        };
        match self.name {
            Some(known) if known == name || name == GroupName::NONE => {
                vec![(self.status_answer(Status::Done), Some(view)).into()]
            }
            _ if name == GroupName::NONE => Vec::new(),
            _ => vec![(self.status_answer(Status::UnknownGroup), None).into()],
        }
    }

    pub fn list_members(&self) -> Vec<MemberReply> {
        let row = |member: &u64| {
            let own = self.partitions.iter().filter(|partition| partition.owner == *member);
            let cursor = own.map(|partition| partition.cursor).min().unwrap_or(0);
            MemberReply::new(
                self.status_answer(Status::Done),
                *member,
                self.partitions_of(*member),
                self.epoch,
                cursor,
            )
        };
        self.members.iter().map(row).collect()
    }

    pub fn list_dead_letters(&self, item: &DeadLetterItem) -> Vec<DeadLetterReply> {
        let letters = self.dead_letters.range(item.sequence()..).take(item.limit() as usize);
        let row = |(_, letter): (&u64, &FakeDeadLetter)| {
            let event = letter.event.with_delivery_state(letter.attempts, letter.redrive != 0);
            DeadLetterReply::new(
                self.status_answer(Status::Done),
                event,
                self.now_ms,
                letter.cause,
                letter.redrive,
            )
        };
        letters.map(row).collect()
    }

    /// Answers a QueryStream. That answer has three numbers, like a queue position, so it uses the
    /// same constructor.
    pub fn bounds(&self, item: &QueryStreamItem) -> Answer {
        let at_or_after = |event: &&EventRecord| event.time_ms() >= item.time_ms();
        let found =
            self.events.iter().find(at_or_after).map_or(self.last() + 1, EventRecord::sequence);
        let found = if item.time_ms() == 0 { 0 } else { found };
        Answer::queue_position(self.at(), self.first_retained, self.last(), found)
    }

    /// Answers a QueryQueuePosition. The estimated time is always 120 s.
    pub fn queue_position(&self, item: &DeadLetterItem) -> Answer {
        let cursor = self.partitions[partition_of(item.product()) as usize].cursor;
        Answer::queue_position(
            self.at(),
            item.sequence().saturating_sub(cursor + 1),
            120_000,
            cursor,
        )
    }
}
