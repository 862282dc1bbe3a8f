//! Decides when a busy front node sends its calls. A frame costs the leader as much as many items,
//! so few large frames let one leader serve many front nodes.
//!
//! A caller that has got its answer usually sends again. So calls wait until they are as many as
//! were outstanding since the last frame. A fixed limit on the frames in flight would be simpler.
//! But one deferred request would then stop all calls, and a fast leader would get small frames.

use std::time::Duration;

use sluice_protocol::limits::ITEMS_MAX;
use tokio::time::Instant;

/// No call waits beyond the pause after the previous frame. It grows with the outstanding items,
/// so a moderate load has little delay. A longer pause makes larger frames.
const PAUSE_PER_ITEM: Duration = Duration::from_micros(25);
const PAUSE_MAX: Duration = Duration::from_millis(4);

/// With fewer outstanding items, no call waits.
const BUSY_ITEMS_MIN: usize = 4;

/// The load of one connection. Its loop calls [`Self::hold_until`] before it writes calls.
#[derive(Debug, Default)]
pub(crate) struct FramePacer {
    /// The most items that were waiting or in flight at once since the last frame.
    expected: usize,
    written_at: Option<Instant>,
}

impl FramePacer {
    /// Takes the numbers of items. Returns `None` if the waiting ones must be sent now.
    pub(crate) fn hold_until(
        &mut self,
        waiting: usize,
        in_flight: usize,
        now: Instant,
    ) -> Option<Instant> {
        if waiting == 0 {
            return None;
        }
        self.expected = self.expected.max(waiting + in_flight);
        let expects_more =
            self.expected >= BUSY_ITEMS_MIN && waiting < self.expected.min(ITEMS_MAX);
        let pause = PAUSE_MAX.min(PAUSE_PER_ITEM * self.expected as u32);
        let until = self.written_at.map(|at| at + pause).filter(|end| expects_more && now < *end);
        if until.is_none() {
            *self = Self { expected: waiting + in_flight, written_at: Some(now) };
        }
        until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_callers_never_wait() {
        let (mut pacer, now) = (FramePacer::default(), Instant::now());
        for in_flight in [0, 0, 1, 2, 0] {
            assert_eq!(pacer.hold_until(1, in_flight, now), None);
        }
    }

    #[test]
    fn many_callers_wait_for_each_other_until_the_pause_ends_or_a_frame_is_full() {
        let (mut pacer, now) = (FramePacer::default(), Instant::now());
        let end = now + PAUSE_MAX;
        assert_eq!(pacer.hold_until(10, 0, now), None);
        assert_eq!(pacer.hold_until(40, 10, now), Some(now + 50 * PAUSE_PER_ITEM));
        assert_eq!(pacer.hold_until(49, 0, now), Some(now + 50 * PAUSE_PER_ITEM));
        assert_eq!(pacer.hold_until(50, 0, now), None);
        assert_eq!(pacer.hold_until(ITEMS_MAX, 50, now), None);
        assert_eq!(pacer.hold_until(1, 0, now), Some(end));
        assert_eq!(pacer.hold_until(1, 0, end), None);
        assert_eq!(pacer.hold_until(1, 0, end), None, "the load has ended");
    }
}
