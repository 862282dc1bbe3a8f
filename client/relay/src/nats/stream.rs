//! Creates the stream if it is missing, checks its configuration, and finds the last message from
//! this relay's *source*. The source is the name of the Sluice cluster whose events the relay
//! copies: see [`HEADER_SOURCE`].
//!
//! NATS can replicate a stream on several of its servers. The relay asks only their leader, because
//! the others can lag. A server that has just lost the leadership can still return an old answer.
//! Then NATS refuses the next message that the relay publishes, and the relay starts again.
//! Deliberately not here: publishing.

use async_nats::jetstream::context::{Context, CreateStreamErrorKind, GetStreamErrorKind};
use async_nats::jetstream::stream::{Config, Info, RetentionPolicy, StorageType, Stream};
use async_nats::jetstream::{self, ErrorCode};

use super::error::{NatsError, StreamMismatch};
use super::settings::StreamSettings;

/// The header with the source: the cluster id, or the configured name.
pub const HEADER_SOURCE: &str = "Sluice-Source";
/// The header with the event's sequence. For a gap it is the last missing sequence.
pub const HEADER_SEQUENCE: &str = "Sluice-Sequence";
/// The header with the event's log index.
pub const HEADER_INDEX: &str = "Sluice-Index";
/// The header with the event's ledger time, in milliseconds since 1970.
pub const HEADER_TIME: &str = "Sluice-Time";

/// The relay searches backwards from the end of the stream for the last message of this source.
/// This is the maximum number of positions that it checks. The search skips deleted messages and a
/// few that were published by hand. If it finds no message of this source, the relay refuses the
/// stream. There is one exception: if the search has covered the whole stream and found no message
/// of any relay, the relay treats the stream as empty.
const SEARCH_MAX: u64 = 1_000;

/// The end of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StreamEnd {
    /// The position of the last message, whichever publisher sent it.
    pub(super) last_position: u64,
    /// The stream contains all events of this source up to this sequence. `None` if it contains
    /// none.
    pub(super) stored_upto: Option<u64>,
}

/// Opens or creates the stream and returns its end.
///
/// # Errors
/// NATS does not answer, the stream has an unsuitable configuration, or its last messages come from
/// other publishers.
pub(super) async fn find_end(
    context: &Context,
    settings: &StreamSettings,
) -> Result<StreamEnd, NatsError> {
    let stream = open_or_create(context, settings).await?;
    let info = stream.cached_info();
    check_config(info, settings)?;
    let (first, last) = (info.state.first_sequence, info.state.last_sequence);
    if info.state.messages == 0 {
        return Ok(StreamEnd { last_position: last, stored_upto: None });
    }
    let lowest_searched = first.max(last.saturating_sub(SEARCH_MAX - 1)).max(1);
    let mut other_source = None;
    for position in (lowest_searched..=last).rev() {
        let message = match stream.get_raw_message(position).await {
            Ok(message) => message,
            Err(error) => match error.kind() {
                jetstream::stream::RawMessageErrorKind::NoMessageFound => continue,
                _ => return Err(NatsError::Query(error.into())),
            },
        };
        let header = |name: &str| message.headers.get(name).map(|value| value.as_str());
        let source = header(HEADER_SOURCE);
        if source == Some(settings.source.as_str()) {
            let sequence = header(HEADER_SEQUENCE).and_then(|text| text.parse().ok());
            return Ok(StreamEnd {
                last_position: last,
                stored_upto: Some(sequence.ok_or(NatsError::MissingSequence { position })?),
            });
        }
        other_source = other_source.or_else(|| source.map(str::to_owned));
    }
    if other_source.is_none() && lowest_searched <= first.max(1) {
        // The search has covered the whole stream, and no relay has published to it.
        return Ok(StreamEnd { last_position: last, stored_upto: None });
    }
    Err(NatsError::ForeignMessages {
        stream: settings.stream.clone(),
        source_wanted: settings.source.clone(),
        other: other_source,
    })
}

async fn open_or_create(context: &Context, settings: &StreamSettings) -> Result<Stream, NatsError> {
    match context.get_stream(&settings.stream).await {
        Ok(stream) => return Ok(stream),
        Err(error) => match error.kind() {
            GetStreamErrorKind::JetStream(answer)
                if answer.error_code() == ErrorCode::STREAM_NOT_FOUND => {}
            _ => return Err(NatsError::Query(error.into())),
        },
    }
    let config = Config {
        name: settings.stream.clone(),
        subjects: vec![settings.subjects()],
        storage: StorageType::File,
        retention: RetentionPolicy::Limits,
        duplicate_window: settings.duplicate_window,
        num_replicas: settings.replicas,
        description: Some("Sluice events, in the order of their sequences".to_owned()),
        ..Config::default()
    };
    context.create_stream(config).await.map_err(|error| match error.kind() {
        // Another relay is creating the same stream, or the stream has no leader yet. The caller
        // retries.
        CreateStreamErrorKind::TimedOut | CreateStreamErrorKind::Response => {
            NatsError::Query(error.into())
        }
        _ => NatsError::CreateStream { stream: settings.stream.clone(), source: error.into() },
    })
}

/// Returns an error if the stream's configuration does not suit the relay.
fn check_config(info: &Info, settings: &StreamSettings) -> Result<(), NatsError> {
    let config = &info.config;
    let subjects = settings.subjects();
    let mismatch = if config.subjects != [subjects.as_str()] {
        StreamMismatch::Subjects { got: config.subjects.join(", "), wanted: subjects }
    } else if config.retention != RetentionPolicy::Limits {
        StreamMismatch::Retention
    } else if config.no_ack {
        StreamMismatch::NoAck
    } else if config.sealed
        || config.mirror.is_some()
        || config.sources.as_ref().is_some_and(|list| !list.is_empty())
    {
        StreamMismatch::NotWritable
    } else {
        return Ok(());
    };
    Err(NatsError::Mismatch { stream: settings.stream.clone(), mismatch })
}
