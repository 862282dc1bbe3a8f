//! One Redis connection without its socket: bytes in, commands out; replies in, bytes out.
//!
//! A client may send many commands before it reads a reply. It expects that they take effect in
//! their order. But one sync of the log for each command would be slow. So the session collects
//! consecutive commands that do not depend on each other into a *batch*, which runs concurrently.
//! A command starts a new batch in these cases:
//!
//! - The batch has a command with the same id, or for the same cart.
//! - It takes units, and the batch has a cancel or an empty cart, which may free them.
//! - It or the batch concerns a return, or a whole product, drop or line.
//! - It is a join or a claim, and the batch has one of the same user.
//! - It is a join or a claim and the batch has orders, or the reverse.
//! - It is a `GET` or an `MGET` and the batch has other commands, or the reverse.

use std::net::SocketAddr;
use std::task::Poll;
use std::time::Duration;

use bytes::Buf;
use sluice_access::accounts::{Accounts, Login};
use sluice_protocol::report::ReportStatus;

use super::catalog::{self, CatalogEntry, RedisVerb};
use super::connection_commands::RedisClientState;
use super::encoder::{RespEncoder, quote};
use super::parser::{
    COMMAND_BYTES_MAX, RespEvent, RespParser, STREAM_BYTES_MAX, STREAM_WORDS_MAX, WORDS_MAX,
};
use super::refusals::advice;
use super::replies::ReplyForm;
use super::sentinel::SentinelConnection;
use super::streams::{StreamQueue, StreamRequest};
use super::{stock_keys, syntax};
use crate::command::{AdapterCommand, AdapterReply, BatchReply, CommandSubject, PortBatch};
use crate::context::{AdapterMetrics, AdapterNode};
use crate::link::PortLink;
use crate::session::{PortSession, SessionInput, SessionNeed};

/// The most commands in a batch.
pub const BATCH_COMMANDS_MAX: usize = 256;

/// The most commands that one call of [`RedisSession::receive`] answers itself. So a client cannot
/// cause much work or output between two checks of its limits.
const OWN_REPLIES_MAX: usize = 16;

/// This many figures count as one such reply.
const FIGURES_PER_REPLY: usize = 32;

/// What the session has done with the next command of its input.
enum CommandIntake {
    /// It waits in a batch, or this many known figures have answered it.
    Added {
        figures: usize,
    },
    Answered,
    /// The replies to earlier commands must come first. So it is parsed again later.
    Postponed,
}

/// The state of one connection. Call [`Self::receive`]. If [`Self::batch`] then has commands,
/// execute them and call [`Self::complete_batch`]. Send the bytes of [`Self::output`], and repeat.
pub struct RedisSession<'a> {
    client: RedisClientState<'a>,
    /// Only the fuzzer has a session without these three.
    node: Option<&'a AdapterNode>,
    sentinel: Option<SentinelConnection<'a>>,
    streams: Option<StreamQueue<'a>>,
    parser: RespParser,
    out: RespEncoder,
    commands: Vec<AdapterCommand>,
    /// The subject and the form of the reply for each of `commands`.
    batch_entries: Vec<(CommandSubject, ReplyForm)>,
    frees_units: bool,
    /// Whether the client has sent `MULTI`, and not `EXEC` or `DISCARD` yet.
    is_in_transaction: bool,
    /// Whether this transaction has a command that is no acknowledgement.
    is_transaction_refused: bool,
    /// Whether the input starts with a long command whose rest is missing.
    is_command_incomplete: bool,
    has_failed: bool,
}

impl<'a> RedisSession<'a> {
    /// Creates the session of a new connection.
    pub fn new(accounts: &'a Accounts, metrics: &'a AdapterMetrics) -> Self {
        Self {
            client: RedisClientState::new(accounts, metrics),
            node: None,
            sentinel: None,
            streams: None,
            parser: RespParser::default(),
            out: RespEncoder::default(),
            commands: Vec::new(),
            batch_entries: Vec::new(),
            frees_units: false,
            is_in_transaction: false,
            is_transaction_refused: false,
            is_command_incomplete: false,
            has_failed: false,
        }
    }

    /// Creates the session of the connection with this id and this local address.
    pub(crate) fn on_link(link: &'a PortLink, id: u64, address: Option<SocketAddr>) -> Self {
        let node = &link.node;
        Self {
            node: Some(node),
            streams: Some(StreamQueue::new(link, id)),
            sentinel: Some(SentinelConnection::new(&node.sentinel, address, link.waker(id))),
            ..Self::new(&node.access.accounts, &node.metrics)
        }
    }

    /// Removes commands from the start of `input`, and answers them or adds them to the batch.
    /// Returns `true` if it needs more bytes. Otherwise the caller must call it again.
    pub fn receive(&mut self, input: &mut &[u8]) -> bool {
        assert!(self.commands.is_empty(), "the previous batch is not complete");
        self.client.refresh_login();
        if let (Some(sentinel), Ok(_)) = (&mut self.sentinel, &self.client.login) {
            sentinel.announce(&mut self.out);
        }
        // A cart with four items fits.
        let mut words = Vec::with_capacity(16);
        let mut own_replies = 0;
        let mut all_figures = 0;
        while !self.is_closed() && own_replies + all_figures / FIGURES_PER_REPLY < OWN_REPLIES_MAX {
            self.parser.allows_long = self.streams.is_some() && self.is_logged_in();
            let input_before = *input;
            let parser_before = self.parser;
            let intake = match self.parser.next(input, &mut words) {
                Ok(RespEvent::NeedsInput) => return true,
                Ok(RespEvent::Command) => self.take_command(&words),
                Ok(RespEvent::Empty) if self.has_stream_commands() => CommandIntake::Postponed,
                Ok(RespEvent::Empty) => CommandIntake::Answered,
                Ok(RespEvent::Oversized) => self.answer_in_order(Self::refuse_oversized),
                Err(error) => self.answer_in_order(|session| {
                    session.out.error("ERR", error);
                    session.has_failed = true;
                }),
            };
            match intake {
                CommandIntake::Added { figures } => all_figures += figures,
                CommandIntake::Answered => own_replies += 1,
                CommandIntake::Postponed => {
                    *input = input_before;
                    self.parser = parser_before;
                    break;
                }
            }
        }
        false
    }

    /// The commands to execute, and the account that has sent them. `None` if there are none.
    pub fn batch(&self) -> Option<(&Login, &[AdapterCommand])> {
        if self.commands.is_empty() {
            return None;
        }
        let login = self.client.login.as_ref().ok()?;
        Some((login, &self.commands))
    }

    /// Takes one reply for each command of the batch.
    pub fn complete_batch(&mut self, mut replies: impl Iterator<Item = BatchReply>) {
        for (_, form) in self.batch_entries.drain(..) {
            self.out.batch_reply(&replies.next().expect("each command has a reply"), form);
        }
        self.commands.clear();
        self.frees_units = false;
    }

    /// The bytes to send. The caller removes those that it has sent.
    pub fn output(&mut self) -> &mut Vec<u8> {
        &mut self.out.bytes
    }

    /// Whether the caller must send the output and then close the connection.
    pub fn is_closed(&self) -> bool {
        self.has_failed
            || self.client.has_quit
            || self.sentinel.as_ref().is_some_and(SentinelConnection::is_dismissed)
    }

    #[inline]
    fn take_command(&mut self, words: &[&[u8]]) -> CommandIntake {
        let entry = catalog::find(words[0]);
        let arguments = &words[1..];
        if let Some(entry) = entry
            && entry.verb == RedisVerb::Stream
            && self.add_stream_command(entry, arguments)
        {
            return CommandIntake::Added { figures: 0 };
        }
        if self.has_stream_commands() {
            return CommandIntake::Postponed;
        }
        let Some(entry) = entry.filter(|entry| self.may_call_engine(entry)) else {
            return self.answer_in_order(|session| session.answer(entry, words));
        };
        let parsed = if entry.verb == RedisVerb::ForEngine {
            syntax::parse(&entry.rows, arguments)
        } else {
            stock_keys::parse(entry, arguments, self.node)
        };
        match parsed {
            Ok((command, _)) if !self.may_add(&command) => CommandIntake::Postponed,
            Ok((command, form)) => CommandIntake::Added { figures: self.add(command, form) },
            Err(why) => self.answer_in_order(|session| {
                let invalid = AdapterReply::error(ReportStatus::Invalid, why);
                session.out.reply(&invalid, ReplyForm::Array);
            }),
        }
    }

    /// Calls `answer`, unless earlier commands still lack their replies.
    fn answer_in_order(&mut self, answer: impl FnOnce(&mut Self)) -> CommandIntake {
        if self.has_stream_commands() || !self.commands.is_empty() {
            return CommandIntake::Postponed;
        }
        answer(self);
        CommandIntake::Answered
    }

    /// Adds a command to the batch, or answers it with known figures and returns their number.
    #[inline]
    fn add(&mut self, command: AdapterCommand, form: ReplyForm) -> usize {
        if self.commands.is_empty()
            && let Some(figures) =
                stock_keys::known_figures(&command, self.node, self.client.login.as_ref().ok())
        {
            self.out.figures(&figures, form);
            return figures.len();
        }
        self.frees_units |= match &command {
            AdapterCommand::Cancel(_) => true,
            AdapterCommand::HoldCart(input) => input.cart.item_count() == 0,
            _ => false,
        };
        self.batch_entries.push((command.subject(), form));
        self.commands.push(command);
        0
    }

    /// Returns `false` if the command must wait for earlier ones, or must get an error.
    fn add_stream_command(&mut self, entry: &CatalogEntry, words: &[&[u8]]) -> bool {
        let may_add = self.commands.is_empty() && self.is_logged_in();
        let Some(streams) = self.streams.as_mut() else { return false };
        if !may_add {
            return false;
        }
        let is_added = StreamRequest::parse(&entry.name, words)
            .is_ok_and(|request| streams.push(request, self.is_in_transaction));
        if is_added && self.is_in_transaction {
            self.out.simple("QUEUED");
        }
        is_added
    }

    /// Whether stream commands must run before any other command.
    #[inline]
    fn has_stream_commands(&self) -> bool {
        self.streams.as_ref().is_some_and(|it| it.len() > 0) && !self.is_in_transaction
    }

    /// Waits for the running stream commands. Returns `true` if there are none any longer.
    fn poll_streams(&mut self, has_input_ended: bool) -> bool {
        let Some(streams) = &mut self.streams else { return true };
        let stays_open = streams.poll(has_input_ended, &mut self.out);
        self.has_failed |= stays_open == Poll::Ready(false);
        stays_open.is_ready()
    }

    /// Returns the number of the commands that now run.
    fn end_transaction(&mut self, is_executed: bool) -> usize {
        self.is_in_transaction = false;
        let Some(streams) = &mut self.streams else { return 0 };
        if !is_executed || self.is_transaction_refused {
            streams.take();
        }
        streams.len()
    }

    fn refuse_oversized(&mut self) {
        self.is_transaction_refused = true;
        self.out.error(
            "ERR",
            format_args!(
                "a command may have at most {COMMAND_BYTES_MAX} bytes and {WORDS_MAX} words, and \
                 a stream command {STREAM_BYTES_MAX} and {STREAM_WORDS_MAX}"
            ),
        );
    }

    fn is_logged_in(&self) -> bool {
        self.client.login.is_ok()
    }

    fn may_call_engine(&self, entry: &CatalogEntry) -> bool {
        entry.is_for_engine() && self.is_logged_in() && !self.is_in_transaction
    }

    /// Whether the batch has space for a command, and none on which it may depend.
    fn may_add(&self, command: &AdapterCommand) -> bool {
        use AdapterCommand::{AnnouncePayment, HoldCart, Settle};
        use CommandSubject::{Figures, Reservation, WaitingUser, Whole};
        let takes_units = match command {
            HoldCart(input) => input.cart.item_count() > 0,
            // A late payment needs free units, and its refund would be final.
            Settle(_) | AnnouncePayment(_) => true,
            _ => false,
        };
        if self.frees_units && takes_units {
            return false;
        }
        let subject = command.subject();
        let conflicts = |(other, _): &(CommandSubject, _)| match (subject, *other) {
            (Reservation(id), Reservation(other)) => id == other,
            (WaitingUser(user), WaitingUser(other)) => user == other,
            (Figures, Figures) => false,
            (Reservation(_) | WaitingUser(_) | Figures | Whole, _) => true,
        };
        self.commands.len() < BATCH_COMMANDS_MAX && !self.batch_entries.iter().any(conflicts)
    }

    /// Answers a command that is not sent to the engine.
    fn answer(&mut self, entry: Option<&CatalogEntry>, words: &[&[u8]]) {
        use RedisVerb::{Auth, Hello, Quit, Reset};
        let verb = entry.map(|entry| entry.verb);
        if verb == Some(Reset) {
            self.end_transaction(false);
        }
        let name = words[0].to_ascii_uppercase();
        let out = &mut self.out;
        self.is_transaction_refused |= name != b"EXEC";
        let stream_key = self.node.and_then(|node| node.stream_key.as_ref());
        let names_stream = stream_key.is_some_and(|key| words[1..] == [key.as_bytes()]);
        if let Err(error) = &self.client.login
            && !matches!(verb, Some(Auth | Hello | Quit | Reset))
        {
            return out.error("NOAUTH", format_args!("Authentication required: {error}"));
        }
        // `MULTI` succeeds and all commands after it fail. If `MULTI` failed instead, the commands
        // that the client has already sent would take units, although it reports an error.
        // Acknowledgements are the exception, because they need no atomicity.
        let no_transactions = "Sluice has no transactions, so nothing was done: use a pipeline \
                               without MULTI";
        match (&name[..], entry) {
            (b"MULTI", _) => {
                self.is_transaction_refused = std::mem::replace(&mut self.is_in_transaction, true);
                out.simple("OK");
            }
            (b"EXEC" | b"DISCARD", _) if self.is_in_transaction => {
                match self.end_transaction(name == b"EXEC") {
                    0 if name == b"EXEC" => self.out.error("EXECABORT", no_transactions),
                    0 => self.out.simple("OK"),
                    count => self.out.array(count),
                }
            }
            // For the code `ERR`, phpredis would return `false` instead of throwing the text.
            _ if self.is_in_transaction && verb != Some(Quit) => {
                out.error("EXECABORT", no_transactions);
            }
            (b"EXISTS", _) if names_stream => out.integer(1),
            (b"TYPE", _) if names_stream => out.simple("stream"),
            (_, Some(entry)) => {
                self.client.execute(entry, &words[1..], self.sentinel.as_mut(), out);
            }
            (_, None) => {
                out.error(
                    "ERR",
                    format_args!("unknown command {}: {}", quote(words[0]), advice(&name)),
                );
            }
        }
    }
}

impl PortSession for RedisSession<'_> {
    fn step(&mut self, input: SessionInput<'_>) -> SessionNeed {
        if !self.poll_streams(input.has_ended) {
            return SessionNeed::Worker;
        }
        let mut rest = &input.bytes[..];
        let needs_input = self.receive(&mut rest);
        let consumed = input.bytes.len() - rest.len();
        input.bytes.advance(consumed);
        self.is_command_incomplete = needs_input && input.bytes.len() > COMMAND_BYTES_MAX;
        if self.has_stream_commands()
            && let (Some(streams), Ok(login)) = (&mut self.streams, &self.client.login)
        {
            let is_guided = self.sentinel.as_ref().is_some_and(SentinelConnection::is_guided);
            streams.start(login, self.out.is_resp3, is_guided);
            let is_done = self.poll_streams(input.has_ended);
            return if is_done { SessionNeed::Step } else { SessionNeed::Worker };
        }
        match needs_input {
            _ if self.is_closed() => SessionNeed::Close,
            false => SessionNeed::Step,
            true if input.bytes.is_empty() && !self.parser.is_skipping() => {
                SessionNeed::NextRequest
            }
            true => SessionNeed::RestOfRequest,
        }
    }

    fn batch(&self) -> Option<(&Login, PortBatch<'_>)> {
        self.batch().map(|(login, commands)| (login, PortBatch::Commands(commands)))
    }

    fn complete(&mut self, replies: &mut dyn Iterator<Item = BatchReply>) -> bool {
        self.complete_batch(replies);
        true
    }

    fn outgoing(&self) -> &[u8] {
        &self.out.bytes
    }

    fn output(&mut self) -> &mut Vec<u8> {
        self.output()
    }

    fn mark_all_sent(&mut self) {
        self.streams.iter_mut().for_each(StreamQueue::confirm_sent);
    }

    fn long_request_bytes_max(&self) -> usize {
        if self.is_command_incomplete { STREAM_BYTES_MAX + 16 } else { 0 }
    }

    fn shrink(&mut self) {
        self.commands.shrink_to(1);
        self.batch_entries.shrink_to(1);
        self.out.bytes.shrink_to(0);
    }

    fn needs_login(&self) -> bool {
        !self.is_logged_in()
    }

    fn may_buffer_replies(&self) -> bool {
        self.is_logged_in()
    }

    fn idle_max(&self) -> Option<Duration> {
        None
    }
}
