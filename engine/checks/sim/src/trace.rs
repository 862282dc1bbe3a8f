//! Records a run as a single hash, so that two runs with the same seed can be compared. On request,
//! it also records readable lines.

use std::fmt;

// The kinds of events for `Trace::event`. The *subject* of an event is the number of the host, the
// frame or the fault step to which it belongs.

/// A process receives an input. The subject is its host.
pub(crate) const PROCESS_INPUT: u64 = 1;
/// A message of a peer arrives. The subject is the receiving host.
pub(crate) const PEER_MESSAGE: u64 = 2;
/// A frame of a client arrives. The subject is the frame.
pub(crate) const REQUEST_ARRIVED: u64 = 3;
/// The replies to a frame arrive. The subject is the frame.
pub(crate) const REPLIES_ARRIVED: u64 = 4;
/// A client sends a frame. The subject is the frame.
pub(crate) const REQUEST_SENT: u64 = 5;
/// A process starts. The subject is its host.
pub(crate) const PROCESS_STARTED: u64 = 6;
/// A process ends. The subject is its host.
pub(crate) const PROCESS_ENDED: u64 = 7;
/// A fault step begins. The subject is the step.
pub(crate) const FAULT_BEGAN: u64 = 8;
/// A fault step ends. The subject is the step.
pub(crate) const FAULT_ENDED: u64 = 9;
/// A consumer has sent a frame.
pub(crate) const CONSUMER_FRAME: u64 = 10;

/// The trace of one run.
#[derive(Debug)]
pub struct Trace {
    hash: u64,
    events: u64,
    /// The recorded lines. `None` if no lines are recorded.
    lines: Option<Vec<String>>,
}

impl Trace {
    /// An empty trace. `with_lines` determines whether it records readable lines.
    pub fn new(with_lines: bool) -> Self {
        Self { hash: 0xcbf2_9ce4_8422_2325, events: 0, lines: with_lines.then(Vec::new) }
    }

    /// Adds a number to the hash.
    pub fn add(&mut self, number: u64) {
        let mixed = (self.hash ^ number).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.hash = mixed ^ (mixed >> 29);
    }

    /// Adds a simulated event to the hash: its time, its kind, and the number of its subject, which
    /// is a host, a fault step or a frame.
    pub fn event(&mut self, at_us: u64, kind: u64, subject: u64) {
        self.events += 1;
        self.add(at_us);
        self.add((kind << 32) ^ subject);
    }

    /// Adds bytes to the hash.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.add(u64::from(crc32fast::hash(bytes)));
    }

    /// Adds a readable line. It does not affect the hash.
    pub fn add_line(&mut self, at_us: u64, text: impl FnOnce() -> String) {
        if let Some(lines) = &mut self.lines {
            let at = TraceTime(at_us);
            lines.push(format!("{at} {}", text()));
        }
    }

    /// The hash of the run.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// The number of simulated events.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// The recorded lines.
    pub fn lines(&self) -> &[String] {
        self.lines.as_deref().unwrap_or_default()
    }
}

/// A virtual time in microseconds, which is displayed in seconds.
struct TraceTime(u64);

impl fmt::Display for TraceTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>6}.{:06}", self.0 / 1_000_000, self.0 % 1_000_000)
    }
}
