//! Lets a process run for only a part of the time. So a small crowd overloads it, and the rest of
//! the machine stays idle.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

const PERIOD: Duration = Duration::from_millis(100);

/// The process runs freely again when this value is dropped.
pub(super) struct ProcessThrottle(Option<(Sender<()>, JoinHandle<()>)>);

impl ProcessThrottle {
    pub(super) fn start(id: u32, percent: u32) -> Self {
        let pid = Pid::from_raw(id.cast_signed()).expect("no child has the id 0");
        let running = PERIOD * percent / 100;
        let (sender, end) = mpsc::channel();
        let thread = thread::spawn(move || {
            // A signal fails only if the process has ended, which the rush notices.
            while end.recv_timeout(running) == Err(RecvTimeoutError::Timeout) {
                let _ = kill_process(pid, Signal::STOP);
                thread::sleep(PERIOD - running);
                let _ = kill_process(pid, Signal::CONT);
            }
        });
        Self(Some((sender, thread)))
    }
}

impl Drop for ProcessThrottle {
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.0.take() {
            drop(sender);
            thread.join().expect("the throttle does not panic");
        }
    }
}
