//! Converts the system calls of a server to disk operations, requests and answers.
//!
//! All of them come from one trace, so their order is known. This shows exactly what was synced
//! when an answer was sent. The test fails at any call that may change files and is not supported
//! here. Deliberately not here: the state of the disk after a power loss (see `disk`).

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

use super::disk::{DiskCall, DiskOp};
use super::trace::{Arg, CallMoment, SystemCall};
use super::traffic::{CompletedFrame, TrafficReader};
use super::tree::{Ino, Tree};

/// The recorded events, in order.
#[derive(Clone)]
pub enum TraceEvent {
    /// A disk operation has started. The number identifies the system call, and appears again in
    /// `Ended`.
    Started(usize, DiskCall),
    Ended(usize, DiskCall),
    /// Bytes were received from a client or sent to it, and completed these frames.
    Traffic(Vec<CompletedFrame>),
    /// The server received the signal to stop.
    StopSignal,
}

/// Converts system calls to events, and tracks the file tree that they create.
struct TraceInterpreter {
    /// The watched directory, with `/` at the end.
    root: String,
    /// The file tree as the process sees it.
    tree: Tree,
    /// The position of the next sequential write, for each open file.
    offsets: HashMap<i64, u64>,
    traffic: TrafficReader,
    events: Vec<TraceEvent>,
}

/// The result of interpreting a trace.
pub struct TraceResult {
    pub events: Vec<TraceEvent>,
    /// The file tree when the process ended.
    pub final_tree: Tree,
    /// Whether every call has returned. If the process was killed during a call, the effect of this
    /// call is unknown.
    pub is_certain: bool,
}

/// Interprets the trace of a process. `base` is the initial file tree below `root`.
pub fn events(
    calls: &[SystemCall],
    moments: &[CallMoment],
    root: &Path,
    base: &Tree,
) -> TraceResult {
    let mut recorder = TraceInterpreter {
        root: format!("{}/", root.to_str().unwrap()),
        tree: base.clone(),
        offsets: HashMap::new(),
        traffic: TrafficReader::default(),
        events: Vec::new(),
    };
    let mut steps: HashMap<usize, DiskCall> = HashMap::new();
    for moment in moments {
        match moment {
            CallMoment::Started(number) if !calls[*number].failed() => {
                recorder.record_answer(&calls[*number]);
                if let Some(step) = recorder.step(&calls[*number]) {
                    steps.insert(*number, step.clone());
                    recorder.events.push(TraceEvent::Started(*number, step));
                }
            }
            CallMoment::Ended(number) if !calls[*number].failed() => {
                recorder.record_open(&calls[*number]);
                recorder.record_request(&calls[*number]);
                if let Some(step) = steps.remove(number) {
                    recorder.events.push(TraceEvent::Ended(*number, step));
                }
            }
            CallMoment::Started(_) | CallMoment::Ended(_) => {}
            CallMoment::StopSignal => recorder.events.push(TraceEvent::StopSignal),
        }
    }
    TraceResult { events: recorder.events, final_tree: recorder.tree, is_certain: steps.is_empty() }
}

impl TraceInterpreter {
    /// The client may read an answer as soon as the server starts to send it, so the start of the
    /// call counts.
    fn record_answer(&mut self, call: &SystemCall) {
        let (connection, bytes) = match call.name.as_str() {
            "sendto" | "write" | "writev" | "sendmsg" => {
                let (_, path) = call.fd(0);
                if !path.starts_with("socket:") {
                    return;
                }
                assert_ne!(call.name, "sendmsg", "replies are not sent with sendmsg");
                (path, call.bytes(1))
            }
            "sendmmsg" | "sendfile" | "splice" => panic!("{} is not supported", call.name),
            _ => return,
        };
        let sent = call.returned.unwrap_or(bytes.len() as i64);
        assert_eq!(sent, bytes.len() as i64, "a reply is sent completely");
        let frames = self.traffic.sent(connection, bytes);
        self.push_frames(frames);
    }

    /// Records a new file descriptor. This is done at the end of the call, because before that, its
    /// number may belong to a file that is being closed.
    fn record_open(&mut self, call: &SystemCall) {
        if let ("openat", Some(fd)) = (call.name.as_str(), call.returned) {
            self.offsets.insert(fd, 0);
        }
    }

    /// A request exists only after the server has read it.
    fn record_request(&mut self, call: &SystemCall) {
        match call.name.as_str() {
            "recvfrom" | "read" if call.fd(0).1.starts_with("socket:") => {
                let frames = match &call.args[1] {
                    // The thread was killed during this call, so it did not process what it read.
                    Arg::Bytes(bytes) if call.is_doubtful => {
                        self.traffic.received_at_most(call.fd(0).1, bytes)
                    }
                    _ if call.returned > Some(0) => {
                        self.traffic.received(call.fd(0).1, call.bytes(1))
                    }
                    _ => return,
                };
                self.push_frames(frames);
            }
            "recvmsg" | "readv" if call.fd(0).1.starts_with("socket:") => {
                panic!("{} is not supported", call.name);
            }
            _ => {}
        }
    }

    fn push_frames(&mut self, frames: Vec<CompletedFrame>) {
        if !frames.is_empty() {
            self.events.push(TraceEvent::Traffic(frames));
        }
    }

    /// Returns the disk operation of a call, and applies it to `self.tree` already at the start of
    /// the call. This is correct because no two threads change the same name or the same bytes.
    fn step(&mut self, call: &SystemCall) -> Option<DiskCall> {
        let step = match call.name.as_str() {
            "open" | "openat" | "openat2" | "creat" | "close" | "lseek" | "read" | "mmap" => {
                self.descriptor(call)
            }
            "write" | "pwrite64" | "writev" | "pwritev" | "pwritev2" => self.write(call),
            "ftruncate" | "truncate" | "fallocate" => self.resize(call),
            "fsync" | "fdatasync" => {
                let path = self.relative_path(call.fd(0).1)?;
                let ino = self.tree.find(&path)?;
                let is_dir = !self.tree.is_file(ino);
                Some(DiskCall::Sync { ino, path, is_dir })
            }
            "sendto" | "recvfrom" | "readv" | "sendmsg" | "recvmsg" | "msync" => None,
            // The thread was killed before its call started, so strace does not know its name.
            "???" => None,
            "io_uring_setup" | "sync" | "syncfs" | "copy_file_range" => {
                panic!("{} is not supported", call.name)
            }
            _ => self.change_name(call),
        };
        if let Some(DiskCall::Change { created, ops }) = &step {
            for (ino, is_dir) in created {
                self.tree.make(*ino, *is_dir);
            }
            ops.iter().for_each(|op| op.apply(&mut self.tree));
        }
        step
    }

    /// Returns the path relative to the watched directory. `None` if it is outside, or if the file
    /// was deleted.
    fn relative_path(&self, path: &str) -> Option<String> {
        if format!("{path}/") == self.root {
            return Some(String::new());
        }
        path.strip_prefix(&self.root).filter(|path| !path.ends_with("(deleted)")).map(str::to_owned)
    }

    /// Resolves a path that is absolute or relative to a descriptor.
    fn at(&self, call: &SystemCall, fd: usize, name: usize) -> Option<String> {
        let name = call.text(name);
        if name.starts_with('/') {
            return self.relative_path(name);
        }
        self.relative_path(&format!("{}/{name}", call.fd(fd).1))
    }

    fn descriptor(&mut self, call: &SystemCall) -> Option<DiskCall> {
        match call.name.as_str() {
            "openat" => return self.open(call),
            "open" | "openat2" | "creat" => panic!("{} is not supported", call.name),
            "close" => drop(self.offsets.remove(&call.fd(0).0)),
            "lseek" => {
                self.offsets.insert(call.fd(0).0, u64::try_from(call.returned?).unwrap());
            }
            "read" => {
                if let Some(offset) = self.offsets.get_mut(&call.fd(0).0) {
                    *offset += u64::try_from(call.returned?).unwrap();
                }
            }
            _ => {
                let file = call
                    .args
                    .iter()
                    .any(|arg| matches!(arg, Arg::Fd(_, path) if path.starts_with(&self.root)));
                assert!(
                    !file,
                    "a file in the data directory is mapped into memory, so its writes cannot be traced"
                );
            }
        }
        None
    }

    fn open(&mut self, call: &SystemCall) -> Option<DiskCall> {
        let path = self.at(call, 0, 1)?;
        let flags: Vec<&str> = call.flags(2).split('|').collect();
        for unknown in ["O_SYNC", "O_DSYNC", "O_APPEND", "O_TMPFILE"] {
            assert!(!flags.contains(&unknown), "{unknown} is not supported");
        }
        match self.tree.find(&path) {
            Some(ino)
                if flags.contains(&"O_TRUNC")
                    && self.tree.is_file(ino)
                    && self.tree.file(ino).len() > 0 =>
            {
                Some(DiskCall::Change {
                    created: Vec::new(),
                    ops: vec![DiskOp::SetLen { ino, len: 0 }],
                })
            }
            None if flags.contains(&"O_CREAT") => Some(self.make(&path, false)),
            _ => None,
        }
    }

    fn make(&mut self, path: &str, is_dir: bool) -> DiskCall {
        let (dir, name) = self.tree.parent_and_name(path);
        let ino = self.tree.new_ino();
        DiskCall::Change {
            created: vec![(ino, is_dir)],
            ops: vec![DiskOp::Link { dir, name, ino }],
        }
    }

    fn write(&mut self, call: &SystemCall) -> Option<DiskCall> {
        let (fd, path) = call.fd(0);
        let ino = self.file(path)?;
        let bytes = call.bytes(1);
        let bytes: Arc<[u8]> =
            bytes[..call.returned.map_or(bytes.len(), |len| len as usize)].into();
        let at = match call.name.as_str() {
            "pwrite64" | "pwritev" => call.number(3),
            "pwritev2" => panic!("pwritev2 is not supported"),
            _ => {
                let offset = self.offsets.get_mut(&fd).expect("the file was opened in the trace");
                *offset += bytes.len() as u64;
                *offset - bytes.len() as u64
            }
        };
        Some(DiskCall::Change { created: Vec::new(), ops: vec![DiskOp::Write { ino, at, bytes }] })
    }

    fn file(&self, path: &str) -> Option<Ino> {
        let path = self.relative_path(path)?;
        Some(self.tree.find(&path).unwrap_or_else(|| {
            panic!("{path} is written, but the trace does not contain its creation")
        }))
    }

    fn resize(&mut self, call: &SystemCall) -> Option<DiskCall> {
        assert_ne!(call.name, "truncate", "files are only resized by descriptor");
        let ino = self.file(call.fd(0).1)?;
        let len = self.tree.file(ino).len();
        let op = if call.name == "ftruncate" {
            DiskOp::SetLen { ino, len: call.number(1) }
        } else {
            let (at, count) = (call.number(2), call.number(3));
            match call.flags(1) {
                "" => DiskOp::SetLen { ino, len: len.max(at + count) },
                "FALLOC_FL_KEEP_SIZE" => return None,
                "FALLOC_FL_KEEP_SIZE|FALLOC_FL_PUNCH_HOLE" => {
                    let count = count.min(len.saturating_sub(at)) as usize;
                    DiskOp::Write { ino, at, bytes: vec![0; count].into() }
                }
                other => panic!("fallocate with {other} is not supported"),
            }
        };
        Some(DiskCall::Change { created: Vec::new(), ops: vec![op] })
    }

    /// Handles all calls that create, move or remove a name.
    fn change_name(&mut self, call: &SystemCall) -> Option<DiskCall> {
        let (from, to) = match call.name.as_str() {
            "mkdir" => return self.relative_path(call.text(0)).map(|path| self.make(&path, true)),
            "mkdirat" => return self.at(call, 0, 1).map(|path| self.make(&path, true)),
            "unlink" | "rmdir" => return self.unlink(&self.relative_path(call.text(0))?),
            "unlinkat" => return self.unlink(&self.at(call, 0, 1)?),
            "rename" => (self.relative_path(call.text(0))?, self.relative_path(call.text(1))),
            "renameat" | "renameat2" => (self.at(call, 0, 1)?, self.at(call, 2, 3)),
            other => panic!("{other} is not supported"),
        };
        let ino = self.tree.find(&from).expect("the renamed file exists");
        let op = DiskOp::Rename {
            from: self.tree.parent_and_name(&from),
            to: self.tree.parent_and_name(&to.expect("the new name is in the watched directory")),
            ino,
        };
        Some(DiskCall::Change { created: Vec::new(), ops: vec![op] })
    }

    fn unlink(&self, path: &str) -> Option<DiskCall> {
        let (dir, name) = self.tree.parent_and_name(path);
        Some(DiskCall::Change { created: Vec::new(), ops: vec![DiskOp::Unlink { dir, name }] })
    }
}
