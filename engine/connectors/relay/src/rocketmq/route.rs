//! Asks a name server where a topic is.
//!
//! A *broker group* is a master with its replicas. A name server lists only the groups that are
//! alive. If the relay spread the products over them, a failure would move products to other
//! queues, and their events would lose their order. So it uses one group.

use serde_json::Value as Json;

use super::error::{RemotingError, SUCCESS, TOPIC_NOT_EXIST};
use super::remoting::{RemotingConnection, RequestFields};
use crate::socket::DestinationHost;

const GET_ROUTEINFO_BY_TOPIC: u16 = 105;
const GET_BROKER_CLUSTER_INFO: u16 = 106;

/// The id of the master in its group.
const MASTER: &str = "0";

/// The bit of `perm` that allows sending.
const MAY_WRITE: u64 = 2;

/// RocketMQ sets no limit, and has 8 by default.
const QUEUES_MAX: u64 = 1024;

#[derive(Clone, Debug)]
pub(super) struct TopicRoute {
    pub(super) cluster: String,
    pub(super) broker_group: String,
    pub(super) master: DestinationHost,
    pub(super) queues: usize,
}

impl TopicRoute {
    /// Without a chosen group, the topic must have only one.
    pub(super) async fn find(
        name_server: &mut RemotingConnection,
        topic: &str,
        chosen: Option<&str>,
    ) -> Result<Self, RemotingError> {
        let fields = RequestFields::from([("topic", topic.to_owned())]);
        let answer = name_server.call(GET_ROUTEINFO_BY_TOPIC, fields).await?;
        let route = match answer.code {
            TOPIC_NOT_EXIST => Json::Null,
            _ => json_of(&answer.check()?.body)?,
        };
        let groups = route["brokerDatas"].as_array().map_or(&[][..], Vec::as_slice);
        let group = match (chosen, groups) {
            (Some(name), _) => groups.iter().find(|group| group["brokerName"] == name),
            (None, [] | [_]) => groups.first(),
            (None, _) => return Err(several_groups(topic, groups)),
        };
        match group {
            Some(group) => Self::of_group(&route, group).ok_or_else(|| no_master(topic)),
            None => Err(explain_missing(name_server, topic, chosen).await?),
        }
    }

    fn of_group(route: &Json, group: &Json) -> Option<Self> {
        let name = group["brokerName"].as_str()?;
        let queues = route["queueDatas"].as_array()?.iter().find(|it| it["brokerName"] == name)?;
        // Consumers read only the first `readQueueNums`.
        let count = queues["writeQueueNums"].as_u64()?.min(queues["readQueueNums"].as_u64()?);
        let is_writable = queues["perm"].as_u64()? & MAY_WRITE != 0 && count > 0;
        is_writable.then_some(Self {
            cluster: group["cluster"].as_str().unwrap_or_default().to_owned(),
            broker_group: name.to_owned(),
            master: DestinationHost::parse(group["brokerAddrs"][MASTER].as_str()?, 0).ok()?,
            queues: count.min(QUEUES_MAX) as usize,
        })
    }
}

/// A topic is also missing while its brokers are down, and then the relay must wait.
async fn explain_missing(
    name_server: &mut RemotingConnection,
    topic: &str,
    chosen: Option<&str>,
) -> Result<RemotingError, RemotingError> {
    let answer = name_server.call(GET_BROKER_CLUSTER_INFO, RequestFields::new()).await?;
    // The table of addresses has keys without quotes, so this reads the text.
    let text = String::from_utf8_lossy(&answer.body);
    let entry =
        chosen.map_or(r#""brokerName":"#.to_owned(), |it| format!(r#""brokerName":"{it}""#));
    // A proxy does not list its brokers.
    if answer.code == SUCCESS && !text.contains(&entry) {
        return Ok(no_master(topic));
    }
    Ok(RemotingError::Topic(format!(
        "no running broker has the topic {topic}. Create it with `mqadmin updateTopic -n \
         NAME_SERVER -b BROKER:10911 -t {topic} -a +message.type=FIFO`"
    )))
}

fn several_groups(topic: &str, groups: &[Json]) -> RemotingError {
    let mut names: Vec<_> = groups.iter().filter_map(|it| it["brokerName"].as_str()).collect();
    names.sort_unstable();
    RemotingError::Topic(format!(
        "the topic {topic} is on several broker groups, and the relay uses one, so that events keep \
         their order. Choose it with --rocketmq-broker: {}",
        names.join(", ")
    ))
}

fn no_master(topic: &str) -> RemotingError {
    RemotingError::NoMaster(topic.to_owned())
}

fn json_of(body: &[u8]) -> Result<Json, RemotingError> {
    serde_json::from_slice(body).map_err(|_| RemotingError::Protocol)
}
