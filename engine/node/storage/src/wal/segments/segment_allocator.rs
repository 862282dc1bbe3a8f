//! The thread that creates and removes segment files. It fills the next segment with zeros before
//! the log needs it, and removes segments whose entries are all in a snapshot. Both operations take
//! a long time, and the log must not wait for them.
//!
//! Writing the zeros can delay the syncs of the log, because both use the same disk. So the thread
//! spreads them over the time in which the log fills three quarters of its present segment.
//!
//! Deliberately not here: the decision which segments are created or removed.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{Builder, JoinHandle};
use std::time::Duration;

use super::super::StoreError;
use super::SegmentOptions;
use super::segment_file::{self, LogSegment};
use crate::file_system::DiskPath;

/// While the thread is ahead of the log, it pauses after each sync of zeros: one millisecond for
/// each this many bytes of the segment. So the short segments of a new log are soon ready.
const SEGMENT_BYTES_PER_PAUSE_MS: u64 = 4 << 20;

/// A share of a segment is a number of this many parts.
const WHOLE_SHARE: u64 = 1024;

#[derive(Debug)]
enum AllocatorJob {
    /// Create the segment with this number.
    Allocate(u64),
    /// Remove the segments with these numbers, oldest first.
    Remove(Vec<u64>),
}

/// Sends jobs to the thread and receives the new segments. The segment store owns it. Dropping it
/// ends the thread.
#[derive(Debug)]
pub(super) struct SegmentAllocator {
    dir: DiskPath,
    /// The queue of jobs. It has no limit, but stays short: the store requests one new segment at a
    /// time, and removes segments only after a snapshot.
    jobs: Option<Sender<AllocatorJob>>,
    allocated: Receiver<Result<LogSegment, StoreError>>,
    thread: Option<JoinHandle<()>>,
    /// The thread does not pause before it has written this share of the requested segment.
    due_share: Arc<AtomicU64>,
    /// Runs each job at once if there is no thread.
    inline_worker: Option<AllocatorWorker>,
}

/// Runs the jobs, and sends new segments to the [`SegmentAllocator`].
#[derive(Debug)]
struct AllocatorWorker {
    dir: DiskPath,
    salt: u64,
    options: SegmentOptions,
    allocated: Sender<Result<LogSegment, StoreError>>,
    due_share: Arc<AtomicU64>,
    /// Segments that could not be removed yet, oldest first.
    to_remove: VecDeque<u64>,
}

impl SegmentAllocator {
    /// Creates the allocator for the log in `dir`, and starts its thread if the options ask for it.
    pub(super) fn new(
        dir: &DiskPath,
        salt: u64,
        options: SegmentOptions,
    ) -> Result<Self, StoreError> {
        let (segment_sender, allocated) = channel();
        let dir = dir.clone();
        let due_share = Arc::<AtomicU64>::default();
        let mut worker = AllocatorWorker {
            dir: dir.clone(),
            salt,
            options,
            allocated: segment_sender,
            due_share: Arc::clone(&due_share),
            to_remove: VecDeque::new(),
        };
        if !options.uses_thread {
            return Ok(Self {
                dir,
                jobs: None,
                allocated,
                thread: None,
                due_share,
                inline_worker: Some(worker),
            });
        }
        let (jobs, job_receiver) = channel();
        let thread = Builder::new()
            .name("log-segments".to_owned())
            .spawn(move || job_receiver.iter().for_each(|job| worker.run(job)))
            .map_err(|e| {
                StoreError::from_io(&dir, "starting the thread that creates segments", e)
            })?;
        let jobs = Some(jobs);
        let thread = Some(thread);
        Ok(Self { dir, jobs, allocated, thread, due_share, inline_worker: None })
    }

    /// Requests the creation of the segment with this number.
    pub(super) fn allocate(&mut self, number: u64) -> Result<(), StoreError> {
        let share = if self.inline_worker.is_some() { WHOLE_SHARE } else { 0 };
        self.due_share.store(share, Ordering::Relaxed);
        self.send(AllocatorJob::Allocate(number))
    }

    /// Tells the thread that the log has used this many of the `len` bytes in its segment.
    pub(super) fn keep_up_with(&self, used: u64, len: u64) {
        self.due_share.store(used * WHOLE_SHARE / (len / 4 * 3), Ordering::Relaxed);
    }

    /// Tells the thread to finish the requested segment without further pauses.
    fn mark_urgent(&self) {
        self.due_share.store(WHOLE_SHARE, Ordering::Relaxed);
    }

    /// Requests the removal of segments, oldest first.
    pub(super) fn remove(&mut self, numbers: Vec<u64>) -> Result<(), StoreError> {
        self.send(AllocatorJob::Remove(numbers))
    }

    /// Waits for the segment with this number, which must have been requested. If the disk was
    /// full, requests it again once, because there may be free space now.
    pub(super) fn wait_for(&mut self, number: u64) -> Result<LogSegment, StoreError> {
        match self.next_allocated() {
            Err(StoreError::DiskFull { .. }) => {
                self.allocate(number)?;
                self.next_allocated()
            }
            result => result,
        }
    }

    fn next_allocated(&self) -> Result<LogSegment, StoreError> {
        self.mark_urgent();
        self.allocated.recv().unwrap_or_else(|_| Err(self.thread_ended()))
    }

    fn send(&mut self, job: AllocatorJob) -> Result<(), StoreError> {
        if let Some(worker) = &mut self.inline_worker {
            worker.run(job);
            return Ok(());
        }
        let jobs = self.jobs.as_ref().expect("the job queue exists until the allocator is dropped");
        jobs.send(job).map_err(|_| self.thread_ended())
    }

    fn thread_ended(&self) -> StoreError {
        StoreError::from_io(
            &self.dir,
            "creating or removing a segment",
            io::Error::other("the segment thread has ended"),
        )
    }
}

impl Drop for SegmentAllocator {
    fn drop(&mut self) {
        // The thread must have ended before this function returns. After the store is dropped,
        // nothing may write to its directory.
        self.jobs = None;
        self.mark_urgent();
        if let Some(thread) = self.thread.take() {
            let _: Result<(), _> = thread.join();
        }
    }
}

impl AllocatorWorker {
    fn run(&mut self, job: AllocatorJob) {
        match job {
            AllocatorJob::Allocate(number) => {
                let pause = |written: u64, len: u64| {
                    if written * WHOLE_SHARE / len >= self.due_share.load(Ordering::Relaxed) {
                        std::thread::sleep(Duration::from_millis(len / SEGMENT_BYTES_PER_PAUSE_MS));
                    }
                };
                let segment =
                    segment_file::create(&self.dir, number, self.salt, self.options, pause);
                self.allocated.send(segment).expect("the allocator outlives its worker");
            }
            AllocatorJob::Remove(numbers) => {
                self.to_remove.extend(numbers);
                remove_oldest_first(&self.dir, &mut self.to_remove);
            }
        }
    }
}

/// Removes segments, oldest first, and their numbers from the queue. If a segment cannot be
/// removed, the later ones also remain, so that the numbers of the existing segments never have a
/// gap. This only costs disk space, and the next job tries again.
fn remove_oldest_first(dir: &DiskPath, numbers: &mut VecDeque<u64>) {
    while let Some(number) = numbers.front() {
        if let Err(error) = segment_file::remove(dir, *number) {
            tracing::warn!(%error, "cannot remove an old log segment; the node tries again later");
            return;
        }
        numbers.pop_front();
    }
}
