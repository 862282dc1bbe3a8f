//! The baselines of Kafka and RocketMQ: the producers of their makers, with the relay's messages.

use std::io::{BufWriter, Write};
use std::time::Duration;

use async_nats::Error;
use serde_json::{Map, Value as Json, json};
use sluice_relay::{Message, PayloadFormat};
use sluice_testkit::{KafkaCluster, RocketmqCluster};
use tempfile::NamedTempFile;

use super::destination::{SOURCE, TOPIC};

/// Runs `kafka-producer-perf-test` with `acks=all` and large batches. It cannot send keys or
/// headers, so their bytes follow each value. Its first pass, in which Java compiles it, does not
/// count.
pub(super) fn to_kafka(cluster: &KafkaCluster, messages: &[Message]) -> Result<Duration, Error> {
    let file = write_lines(messages, |message| {
        let headers = message.headers(SOURCE).into_iter().map(|(name, value)| value + name);
        body(message) + &product(message) + &headers.collect::<String>()
    })?;
    let topic = format!("plain-{}", fastrand::u32(..));
    cluster.run(&format!("create {topic} 3"));
    let count = messages.len();
    let flags = format!(
        "--topic {topic} --payload-file {} --num-records {} --warmup-records {count} --throughput -1 \
         --command-property acks=all batch.size=1000000 linger.ms=5",
        file.path().display(),
        2 * count,
    );
    let output = cluster.run_producer_test(&flags.split(' ').collect::<Vec<_>>());
    let last = output.lines().rfind(|line| line.contains("steady state records sent"));
    let rate =
        last.and_then(|line| line.split(", ").nth(1)?.split(' ').next()?.parse::<f64>().ok());
    Ok(Duration::from_secs_f64(count as f64 / rate.ok_or(output)?))
}

/// Runs the producer of `RocketmqTool.java`, which keeps the order of each product too.
pub(super) fn to_rocketmq(
    cluster: &RocketmqCluster,
    messages: &[Message],
) -> Result<Duration, Error> {
    let file = write_lines(messages, |message| {
        let headers = message.headers(SOURCE).into_iter();
        let headers: Map<_, _> = headers.map(|(name, it)| (name.into(), Json::from(it))).collect();
        let fields = json!({
            "product": product(message),
            "tag": message.kind_name(),
            "key": message.id(SOURCE),
            "headers": headers,
            "body": body(message),
        });
        fields.to_string()
    })?;
    let output = cluster.run(&format!("produce {TOPIC} {}", file.path().display()));
    Ok(Duration::from_secs_f64(output.lines().last().unwrap_or_default().parse()?))
}

fn write_lines(
    messages: &[Message],
    line: impl Fn(&Message) -> String,
) -> Result<NamedTempFile, Error> {
    let mut file = BufWriter::new(NamedTempFile::new()?);
    messages.iter().try_for_each(|message| writeln!(file, "{}", line(message)))?;
    Ok(file.into_inner()?)
}

fn body(message: &Message) -> String {
    String::from_utf8_lossy(&PayloadFormat::Json.encode(message)).into_owned()
}

pub(super) fn product(message: &Message) -> String {
    message.event().map(|(event, _)| event.product.to_string()).unwrap_or_default()
}
