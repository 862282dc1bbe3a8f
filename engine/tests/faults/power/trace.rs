//! Parses the output of `strace` into system calls with their arguments, and the lines at which
//! each call began and ended.
//!
//! `strace` prints all strings completely and in hexadecimal, and the path of each file descriptor.
//! The order of its lines is the order of events: the first line of a call is written before the
//! kernel starts it, and the last line after it has ended. The output for killed threads is
//! unreliable (see `mark_in_doubt`). Deliberately not here: the meaning of the calls (see
//! `record`).

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Command;

/// All system calls that change files, directories or connections. The list includes calls that the
/// server does not use. If one appears, the test must learn to handle it.
const CALLS: &str = "open,openat,?openat2,creat,close,read,lseek,write,pwrite64,writev,pwritev,?pwritev2,truncate,\
    ftruncate,fallocate,rename,renameat,renameat2,unlink,unlinkat,mkdir,mkdirat,rmdir,link,linkat,symlink,symlinkat,\
    fsync,fdatasync,sync,syncfs,msync,mmap,copy_file_range,sendfile,splice,?io_uring_setup,\
    sendto,sendmsg,sendmmsg,recvfrom,recvmsg,readv";

/// Builds a command that runs the program in its arguments under `strace` and writes the trace to a
/// file.
pub fn recorder(trace: &Path) -> Command {
    let mut command = Command::new("strace");
    command
        .args(["--follow-forks", "--seccomp-bpf", "--decode-fds=path", "-xx", "-s", "20000000"])
        .args(["-e", &format!("trace={CALLS}"), "-e", "signal=SIGTERM", "-o"])
        .arg(trace);
    command
}

/// A call that `strace` could not identify.
const UNKNOWN: &str = "???(";

/// A system call from the trace.
pub struct SystemCall {
    pub name: String,
    pub args: Vec<Arg>,
    /// The return value. Errors are negative. `None` if the call never returned, or its value is
    /// unknown.
    pub returned: Option<i64>,
    /// Whether the printed return value may belong to another call (see `mark_in_doubt`). Then the
    /// number of transferred bytes is unknown.
    pub is_doubtful: bool,
}

/// An argument.
#[derive(PartialEq, Eq)]
pub enum Arg {
    /// A file descriptor and its path.
    Fd(i64, String),
    /// Bytes of a buffer or a path. Several buffers of one call are joined.
    Bytes(Vec<u8>),
    Number(i64),
    /// Names of flags, and arguments that the test does not need.
    Other(String),
}

impl SystemCall {
    pub fn failed(&self) -> bool {
        self.returned.is_some_and(|returned| returned < 0)
    }

    pub fn fd(&self, at: usize) -> (i64, &str) {
        match &self.args[at] {
            Arg::Fd(fd, path) => (*fd, path),
            _ => panic!("{}: argument {at} is not a file descriptor", self.name),
        }
    }

    pub fn bytes(&self, at: usize) -> &[u8] {
        match &self.args[at] {
            Arg::Bytes(bytes) => bytes,
            _ => panic!("{}: argument {at} is not a buffer", self.name),
        }
    }

    pub fn text(&self, at: usize) -> &str {
        std::str::from_utf8(self.bytes(at)).unwrap()
    }

    pub fn number(&self, at: usize) -> u64 {
        match &self.args[at] {
            Arg::Number(number) => u64::try_from(*number).unwrap(),
            _ => panic!("{}: argument {at} is not a number", self.name),
        }
    }

    pub fn flags(&self, at: usize) -> &str {
        match &self.args[at] {
            Arg::Other(flags) => flags,
            Arg::Number(0) => "",
            _ => panic!("{}: argument {at} is not a set of flags", self.name),
        }
    }
}

/// The start or the end of a call, in the order of the trace.
pub enum CallMoment {
    Started(usize),
    Ended(usize),
    /// The process received SIGTERM.
    StopSignal,
}

/// Endings of a line whose call continues on a later line, or never returns.
const NEVER_ENDED: [&str; 2] = [" <unfinished ...>", " <detached ...>"];

/// The last line of a thread.
struct LatestLine {
    line: usize,
    call: usize,
    has_ended: bool,
}

/// Reads a trace file. Returns the calls, and their starts and ends in order.
pub fn read(trace: &Path) -> (Vec<SystemCall>, Vec<CallMoment>) {
    read_lines(BufReader::new(File::open(trace).unwrap()).lines().map(Result::unwrap))
}

/// Reads the lines of a trace.
pub fn read_lines(lines: impl Iterator<Item = String>) -> (Vec<SystemCall>, Vec<CallMoment>) {
    let mut calls = Vec::new();
    let mut moments = Vec::new();
    let mut unfinished: BTreeMap<String, (usize, String)> = BTreeMap::new();
    let mut latest: BTreeMap<String, LatestLine> = BTreeMap::new();
    let mut lines_of_calls = 0;
    for line in lines {
        let (thread, text) = line.split_once(' ').unwrap();
        let text = text.trim_start();
        if text.starts_with("+++") || text.starts_with("---") {
            moments.extend(text.starts_with("--- SIGTERM").then_some(CallMoment::StopSignal));
            continue;
        }
        let call = if let Some(rest) = text.strip_prefix("<... ") {
            let (_, rest) = rest.split_once(" resumed>").unwrap();
            let Some((number, start_text)) = unfinished.remove(thread) else { continue };
            calls[number] = parse(&format!("{start_text}{rest}"));
            number
        } else {
            let start_text = NEVER_ENDED.iter().find_map(|end| text.strip_suffix(end));
            if let Some(start_text) = start_text {
                unfinished.insert(thread.to_owned(), (calls.len(), start_text.to_owned()));
            }
            moments.push(CallMoment::Started(calls.len()));
            calls.push(parse(start_text.unwrap_or(text)));
            calls.len() - 1
        };
        // A call during which the thread was killed has no return value. It may have taken effect
        // or not.
        let has_ended = calls[call].returned.is_some();
        moments.extend(has_ended.then_some(CallMoment::Ended(call)));
        latest.insert(thread.to_owned(), LatestLine { line: lines_of_calls, call, has_ended });
        lines_of_calls += 1;
    }
    mark_in_doubt(&mut calls, latest.into_values().collect(), lines_of_calls);
    (calls, moments)
}

/// Corrects the lines that `strace` printed for killed threads.
///
/// At each stop of a thread, `strace` asks the kernel for the current system call
/// (`PTRACE_GET_SYSCALL_INFO`). If the thread is killed between the stop and this request, it has
/// already reached its exit. The kernel then reports no call and leaves the buffer of `strace`
/// unchanged. `strace` (6.1; 7.2 does the same) prints the old content of the buffer: the call of
/// the thread that was asked before, or its return value. Only the information whether the thread
/// was at the start or at the end of a call is still correct. Therefore:
///
/// - If the line reports the end of a call, the call did end, and a sync took effect. Only the
///   return value is unknown.
/// - If the line reports the start of a call, the call was not executed. If it belongs to another
///   thread, it is removed. Otherwise it stays without an end.
///
/// This affects only the last lines of threads, and no lines of other calls follow them.
fn mark_in_doubt(calls: &mut [SystemCall], mut latest: Vec<LatestLine>, lines_of_calls: usize) {
    latest.sort_by_key(|latest| latest.line);
    for (line, latest) in (0..lines_of_calls).rev().zip(latest.into_iter().rev()) {
        if latest.line != line {
            break;
        }
        if latest.has_ended {
            calls[latest.call].returned = None;
            calls[latest.call].is_doubtful = true;
        } else if belongs_to_another_thread(calls, latest.call) {
            calls[latest.call] = parse(UNKNOWN);
        }
    }
}

/// Whether the call in the last line of a killed thread belongs to another thread.
///
/// Such a line has one of two forms. Either it repeats the call that `strace` read before. Or
/// `strace` has misread the result of that call as a new call: the return value appears as the
/// number of the system call, and the error flag as its first argument. This argument is then 0 or
/// 1, and the descriptors 0 and 1 are never a data file or a connection of the server.
fn belongs_to_another_thread(calls: &[SystemCall], number: usize) -> bool {
    let call = &calls[number];
    let before = number.checked_sub(1).map(|number| &calls[number]);
    let is_mixture = matches!(call.args.first(), Some(Arg::Fd(0 | 1, _) | Arg::Number(0 | 1)));
    is_mixture || before.is_some_and(|before| before.name == call.name && before.args == call.args)
}

fn parse(text: &str) -> SystemCall {
    let (name, rest) =
        text.split_once('(').unwrap_or_else(|| panic!("{text:?} is not a system call"));
    let (args, returned) = match rest.rsplit_once(" = ") {
        Some((args, returned)) if args.trim_end().ends_with(')') => {
            (args.trim_end().strip_suffix(')').unwrap(), leading_number(returned))
        }
        _ => (rest, None),
    };
    SystemCall { name: name.to_owned(), args: arguments(args), returned, is_doubtful: false }
}

fn leading_number(text: &str) -> Option<i64> {
    let end = text
        .char_indices()
        .skip(1)
        .find(|(_, c)| !c.is_ascii_digit())
        .map_or(text.len(), |(at, _)| at);
    text[..end].parse().ok()
}

/// Splits the arguments at commas. Strings are hexadecimal, so commas, brackets and quotes never
/// occur inside them.
fn arguments(text: &str) -> Vec<Arg> {
    let mut found = Vec::new();
    let mut depth = 0;
    let mut start = 0;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            b',' if depth == 0 => {
                found.push(argument(text[start..at].trim()));
                start = at + 1;
            }
            _ => {}
        }
    }
    if !text[start..].trim().is_empty() {
        found.push(argument(text[start..].trim()));
    }
    found
}

fn argument(text: &str) -> Arg {
    if let Some((fd, path)) = text.split_once('<') {
        let (path, after) = path.rsplit_once('>').unwrap();
        let path = String::from_utf8(decode(path)).unwrap();
        return Arg::Fd(leading_number(fd).unwrap_or(-1), format!("{path}{after}"));
    }
    if text.contains('"') {
        return Arg::Bytes(text.split('"').skip(1).step_by(2).flat_map(decode).collect());
    }
    text.parse().map_or_else(|_| Arg::Other(text.to_owned()), Arg::Number)
}

/// Decodes `\x61\x62…`. Other text is returned unchanged.
fn decode(hex: &str) -> Vec<u8> {
    if !hex.starts_with("\\x") {
        return hex.as_bytes().to_vec();
    }
    let digit = |byte: u8| char::from(byte).to_digit(16).unwrap() as u8;
    hex.as_bytes()
        .as_chunks::<4>()
        .0
        .iter()
        .map(|code| digit(code[2]) << 4 | digit(code[3]))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::power::disk::DiskCall;
    use crate::power::record::{TraceEvent, TraceResult, events};
    use crate::power::tree::Tree;

    fn interpret(lines: &[&str]) -> TraceResult {
        let (calls, moments) = read_lines(lines.iter().map(|line| (*line).to_owned()));
        events(&calls, &moments, Path::new("/dir"), &Tree::empty())
    }

    fn synced(result: &TraceResult) -> usize {
        let is_sync =
            |event: &&TraceEvent| matches!(event, TraceEvent::Ended(_, DiskCall::Sync { .. }));
        result.events.iter().filter(is_sync).count()
    }

    /// The first line of each trace in these tests. The traces have two threads and one file.
    const OPENED: &str = r#"7 openat(AT_FDCWD</>, "\x2f\x64\x69\x72\x2f\x6c\x6f\x67", O_RDWR|O_CREAT, 0666) = 3</dir/log>"#;

    #[test]
    fn the_return_value_of_a_killed_thread_is_ignored() {
        let result = interpret(&[
            OPENED,
            r#"7 pwrite64(3</dir/log>, "\x61\x62\x63\x64", 4, 0 <unfinished ...>"#,
            r#"8 recvfrom(9<socket:[1]>, "\x53\x4c", 65568, 0, NULL, NULL) = 2"#,
            r#"8 sendto(9<socket:[1]>, "\x53\x4c\x43\x31", 4, MSG_NOSIGNAL, NULL, 0 <unfinished ...>"#,
            r"7 <... pwrite64 resumed>) = 2",
            r"8 <... sendto resumed>) = 2",
            "7 +++ killed by SIGKILL +++",
        ]);
        assert!(result.is_certain);
        assert_eq!(
            result.final_tree.file(result.final_tree.find("log").unwrap()).read(0, 4),
            b"abcd"
        );
    }

    #[test]
    fn a_sync_of_a_killed_thread_has_ended_whatever_it_returned() {
        let lines = [
            OPENED,
            r"7 fdatasync(3</dir/log> <unfinished ...>",
            r"8 recvfrom(9<socket:[1]>, 0x1234, 65568, 0, NULL, NULL) = -1 EAGAIN (Try again)",
            r"7 <... fdatasync resumed>) = -1 EAGAIN (Try again)",
        ];
        assert_eq!(synced(&interpret(&lines)), 1);
        assert!(interpret(&lines).is_certain);
        assert_eq!(synced(&interpret(&lines[..3])), 0);
        assert!(!interpret(&lines[..3]).is_certain);
    }

    #[test]
    fn a_trace_may_attribute_a_call_to_a_killed_thread() {
        let result = interpret(&[
            OPENED,
            r#"7 mkdir("\x2f\x64\x69\x72\x2f\x61", 0777 <unfinished ...>"#,
            r#"8 mkdir("\x2f\x64\x69\x72\x2f\x61", 0777 <unfinished ...>"#,
            r"7 <... mkdir resumed>) = 83",
            r#"9 sendfile(0</dev/null>, 3</dir/log>, NULL, 65568 <detached ...>"#,
        ]);
        assert!(result.is_certain);
        let is_change =
            |event: &&TraceEvent| matches!(event, TraceEvent::Started(_, DiskCall::Change { .. }));
        assert_eq!(result.events.iter().filter(is_change).count(), 2, "the file and one directory");
    }

    #[test]
    fn a_call_of_a_killed_thread_may_have_had_an_effect() {
        let result = interpret(&[OPENED, r#"7 pwrite64(3</dir/log>, "\x61", 1, 0 <detached ...>"#]);
        assert!(!result.is_certain);
        assert_eq!(result.final_tree.file(result.final_tree.find("log").unwrap()).len(), 1);
    }

    #[test]
    #[should_panic(expected = "a reply is sent completely")]
    fn an_incomplete_reply_of_a_running_thread_is_an_error() {
        interpret(&[
            r#"8 sendto(9<socket:[1]>, "\x53\x4c\x43\x31", 4, MSG_NOSIGNAL, NULL, 0) = 2"#,
            r#"8 recvfrom(9<socket:[1]>, 0x1234, 65568, 0, NULL, NULL) = -1 EAGAIN (Try again)"#,
        ]);
    }

    #[test]
    fn an_incomplete_request_is_ignored() {
        let result = interpret(&[
            r#"8 recvfrom(9<socket:[1]>, "\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61\x61", 65568, 0, NULL, NULL) = 34"#,
        ]);
        assert!(result.events.is_empty());
    }
}
