//! The three ports of a node behind one trait, so that a test is written once for all of them.
//!
//! - `call`: a request, in words that belong to no port; `reply`: its reply
//! - `native`, `redis`, `http`: each translates them, and checks what all its replies must have
//! - `batch`: a shop's calls as a frame, and as short calls

mod batch;
pub mod call;
mod http;
mod native;
mod redis;
mod reply;

pub use self::batch::{FramePort, ShortCallPort};
use self::call::Call;
pub use self::http::HttpPort;
pub use self::native::NativePort;
pub use self::redis::RedisPort;
pub use self::reply::Reply;
use crate::{TIMEOUT, becomes_true};

/// A connection to one port. `expected` is always the argument of [`Reply::assert_has`].
pub trait Port {
    fn send(&mut self, call: &Call) -> Reply;

    /// Sends a call after which the state must be what it has asked for.
    #[track_caller]
    fn succeeds(&mut self, call: &Call, expected: &str) -> Reply {
        let reply = self.send(call);
        assert!(reply.is_success, "{call:?} has failed: {reply:?}");
        reply.assert_has(expected);
        reply
    }

    #[track_caller]
    fn fails(&mut self, call: &Call, expected: &str) -> Reply {
        let reply = self.send(call);
        assert!(!reply.is_success, "{call:?} has succeeded: {reply:?}");
        reply.assert_has(expected);
        reply
    }

    /// Repeats a call until its reply has what is expected.
    #[track_caller]
    fn wait_for(&mut self, call: &Call, expected: &str) -> Reply {
        repeat_until(|| self.send(call), |reply| reply.has(expected))
    }

    /// Claims while the user must wait. The user must then be admitted.
    #[track_caller]
    fn wait_for_ticket(&mut self, claim: &Call) -> Reply {
        let reply = repeat_until(|| self.send(claim), |reply| !reply.has("queueing"));
        reply.assert_has("admitted");
        reply
    }
}

/// Repeats a request until its result is the wanted one.
#[track_caller]
pub fn repeat_until<T: std::fmt::Debug>(
    mut send: impl FnMut() -> T,
    is_wanted: impl Fn(&T) -> bool,
) -> T {
    let mut result = None;
    let is_found = becomes_true(TIMEOUT, &mut || is_wanted(result.insert(send())));
    assert!(is_found, "the last result was {result:?}");
    result.unwrap()
}
