//! Collects the events that a backup lacks from saved messages, and checks that they belong to the
//! restored cluster. Often only the bodies are saved, which do not name their cluster. So their
//! sequences, times and products must fit too.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::{Duration, Instant};

use serde_json::{Value as Json, json};
use sluice_client::{
    Client, ClusterId, Error, Event, EventKind, ProductId, ProductKey, REASON_CHANGED,
    ReservationId, RestoreStatus, Texts, Utc,
};
use sluice_json::saved_messages::MessagePart;
use sluice_sink::reconcile::record::Record;

use crate::command::output::{CommandError, CommandOutput, Exit, grouped, printable, printer};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// The messages that were read so far.
pub(crate) struct SavedMessages {
    status: RestoreStatus,
    /// The last sequence of the restored cluster.
    last_sequence: u64,
    cluster: ClusterId,
    /// The events that the backup lacks, by their sequences.
    events: BTreeMap<u64, (Event, Texts)>,
    /// The last sequence of the backup that the messages have reached.
    reached: u64,
    /// The products in the events that the backup has.
    old_products: HashSet<(ProductId, ProductKey)>,
    /// The events that have begun the holds of the backup. A later version of a hold has its age.
    old_holds: HashMap<ReservationId, Event>,
    /// The messages, with all repeats.
    count: u64,
    foreign: u64,
    torn: u64,
    /// Whether the last error has come from a message of another cluster.
    has_other_cluster: bool,
    last_progress: Instant,
}

impl SavedMessages {
    pub(crate) async fn new(client: &Client, status: &RestoreStatus) -> Result<Self, Error> {
        Ok(Self {
            status: *status,
            last_sequence: client.stream_bounds().await?.last.max(status.gap_end()),
            cluster: client.cluster_id().ok_or(Error::Unanswered)?,
            events: BTreeMap::new(),
            reached: 0,
            old_products: HashSet::new(),
            old_holds: HashMap::new(),
            count: 0,
            foreign: 0,
            torn: 0,
            has_other_cluster: false,
            last_progress: Instant::now(),
        })
    }

    /// The number of messages, with all repeats.
    pub(super) fn count(&self) -> u64 {
        self.count
    }

    /// Whether the backup has the event with this sequence.
    pub(super) fn is_in_backup(&self, sequence: u64) -> bool {
        sequence <= self.status.last_known()
    }

    pub(super) fn add(&mut self, part: MessagePart) -> Result<(), String> {
        match part {
            MessagePart::Event(event, texts) => self.add_event(event, texts)?,
            MessagePart::Source(name) => self.check_source(&name)?,
            MessagePart::Empty => self.count += 1,
            MessagePart::Foreign => self.foreign += 1,
            MessagePart::Torn => self.torn += 1,
        }
        Ok(())
    }

    /// The error for a cause at this place of an input.
    pub(super) fn error(&self, place: &str, cause: &str) -> CommandError {
        let code = if self.has_other_cluster { "clusters" } else { "bad_messages" };
        CommandError::new(Exit::Usage, code, format!("nothing was changed: {place}: {cause}"))
    }

    /// The checks that need all messages.
    pub(crate) async fn check(&mut self, client: &Client) -> Result<(), CommandError> {
        let newest_ms = self.events.values().map(|(event, _)| event.time_ms).max();
        // A catch-up moves this time on.
        let backup_ms = self.status.missing_from_ms();
        if !self.status.is_caught_up() && newest_ms.is_some_and(|ms| ms < backup_ms) {
            let cause = format!("the backup is from {}, but lacks older events", Utc(backup_ms));
            let cause = self.other_cluster(&cause);
            return Err(self.error("the messages", &cause));
        }
        let (numbers, keys): (Vec<ProductKey>, Vec<ProductKey>) =
            self.old_products.drain().map(|(number, key)| (number.into(), key)).unzip();
        for (key, found) in keys.iter().zip(client.find_products(&numbers).await?) {
            // The relay of an early release has published only the number of a named product.
            let is_same = found.is_some_and(|it| key.text().is_none() || it.key() == *key);
            if !is_same {
                let product = printable(key);
                let cause = format!("the backup lacks the product {product} of an older event");
                let cause = self.other_cluster(&cause);
                return Err(self.error("the messages", &cause));
            }
        }
        Ok(())
    }

    /// Says that the source of the messages had come as far as this sequence.
    pub(super) fn reach(&mut self, sequence: u64) {
        self.reached = self.reached.max(sequence.min(self.status.last_known()));
    }

    /// Returns the record, and the fields by which a person judges it.
    pub(crate) fn into_record(self) -> (Record, Json) {
        let new_events = self.events.len();
        let old_holds = self.old_holds.into_values().map(|event| (event, Texts::default()));
        let events = old_holds.chain(self.events.into_values()).collect();
        let record = Record::from_events(&self.status, events).reaching(self.reached);
        let holes = record.holes(&self.status);
        let fields = json!({
            "messages": self.count,
            "new_events": new_events,
            "holes": holes.len(),
            "first_hole": holes.first(),
            "torn_messages": self.torn,
            "other_objects": self.foreign,
        });
        (record, fields)
    }

    fn add_event(&mut self, event: Event, texts: Texts) -> Result<(), String> {
        self.count += 1;
        self.show_progress();
        let sequence = event.sequence;
        if sequence > self.last_sequence {
            return Err(self.other_cluster(&format!("event {sequence} is from a later restore")));
        }
        if self.is_in_backup(sequence) {
            self.follow_old_hold(&event);
            return self.check_old_event(&event, &texts);
        }
        // The restored cluster has caused this event itself.
        if sequence > self.status.gap_end() {
            return Ok(());
        }
        let known = match self.events.entry(sequence) {
            Entry::Vacant(place) => {
                place.insert((event, texts));
                return Ok(());
            }
            Entry::Occupied(known) => known.into_mut(),
        };
        if (known.0.time_ms, known.0.product) != (event.time_ms, event.product) {
            return Err(self.other_cluster(&format!("two events have the sequence {sequence}")));
        }
        if fullness(&event, &texts) > fullness(&known.0, &known.1) {
            *known = (event, texts);
        }
        Ok(())
    }

    fn follow_old_hold(&mut self, event: &Event) {
        if self.old_holds.get(&event.id).is_some_and(|hold| hold.sequence > event.sequence) {
            return;
        }
        match event.kind {
            EventKind::Reserved => {
                self.old_holds.insert(event.id, *event);
            }
            EventKind::Cancelled if event.detail == u64::from(REASON_CHANGED) => {}
            EventKind::Cancelled | EventKind::Confirmed | EventKind::Expired => {
                self.old_holds.remove(&event.id);
            }
            _ => {}
        }
    }

    fn check_old_event(&mut self, event: &Event, texts: &Texts) -> Result<(), String> {
        if event.time_ms > self.status.missing_from_ms() {
            let cause = format!("the backup has an older event {}", event.sequence);
            return Err(self.other_cluster(&cause));
        }
        self.reach(event.sequence);
        // An earlier restore can have lost a product, or given it another number.
        if event.product.0 != 0 && self.status.origin() == self.status.previous() {
            self.old_products.insert((event.product, texts.product_key(event.product)));
        }
        Ok(())
    }

    /// A name that the operator has given to a relay says nothing.
    fn check_source(&mut self, name: &str) -> Result<(), String> {
        let id = name.parse::<ClusterId>().ok().filter(|id| id.to_string() == name);
        let related = [self.status.origin(), self.status.previous(), self.cluster];
        match id.filter(|id| !related.contains(id)) {
            Some(id) => Err(self.other_cluster(&format!("the source of the message is {id}"))),
            None => Ok(()),
        }
    }

    fn other_cluster(&mut self, cause: &str) -> String {
        self.has_other_cluster = true;
        format!(
            "{cause}. So there are messages of another cluster than {}, whose backup was \
             restored. Check the input and --server",
            self.status.previous()
        )
    }

    fn show_progress(&mut self) {
        if self.last_progress.elapsed() >= PROGRESS_INTERVAL {
            self.last_progress = Instant::now();
            printer::report(&format!("read {} messages", grouped(self.count)));
        }
    }
}

/// Adds the fields from [`SavedMessages::into_record`] to the output of a catch-up.
pub(crate) fn describe(output: CommandOutput, fields: &Json) -> CommandOutput {
    let mut output = output.json_only(fields.clone()).show(["messages", "new_events", "holes"]);
    if let Some([first, last]) = fields["first_hole"].as_array().map(Vec::as_slice) {
        output = output.note(format!(
            "holes: the first is from sequence {first} to {last}, so sales from then on may be \
             missing. The later messages were taken over too. If you have more messages, run the \
             command again with all of them."
        ));
    }
    if fields["torn_messages"] != 0 {
        output =
            output.show(["torn_messages"]).note("torn messages: a file ends within a message.");
    }
    if fields["other_objects"] != 0 {
        output =
            output.show(["other_objects"]).note("other objects: these have no event of Sluice.");
    }
    output
}

/// An older relay publishes an event without its texts, or a stand-in for it.
fn fullness(event: &Event, texts: &Texts) -> (bool, usize) {
    (event.kind != EventKind::TermsChanged, texts.fields().encoded_len())
}
