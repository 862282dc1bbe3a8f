//! A cache for the public state of lines. With it, the load on the servers does not depend on the
//! number of users who poll.

use std::sync::Arc;
use std::time::Duration;

use sluice_protocol::line::RoomStatus;

use crate::client::Client;
use crate::drop_calls::DropCalls;
use crate::error::Error;
use crate::read_cache::ReadCache;
use crate::sales::parse_sale_name;
use crate::view::Line;

/// Shares the state of lines between all tasks of a process. For each sale, it has at most one
/// request in flight, and reuses the result for a short time. It also reuses an error.
#[derive(Debug)]
pub struct LineCache {
    client: Client,
    lines: ReadCache<Option<Arc<Line>>>,
    draws: ReadCache<Arc<[Arc<Line>]>>,
    raffles: ReadCache<Arc<[Arc<Line>]>>,
    rooms: ReadCache<Option<Arc<RoomStatus>>>,
}

impl LineCache {
    /// Creates a cache that reuses a result for `age_max`. Choose a small part of the line's wave,
    /// for example 250 ms.
    pub fn new(client: Client, age_max: Duration) -> Self {
        Self {
            client,
            lines: ReadCache::new(age_max),
            draws: ReadCache::new(age_max),
            raffles: ReadCache::new(age_max),
            rooms: ReadCache::new(age_max),
        }
    }

    /// Returns a recent state of a line, or `None` if the sale had none.
    ///
    /// # Errors
    /// As [`Client::line`].
    pub async fn get(&self, sale: &str) -> Result<Option<Arc<Line>>, Error> {
        let read = async { Ok(self.client.line(sale).await?.map(Arc::new)) };
        self.lines.get(parse_sale_name(sale)?, |_| false, read).await
    }

    /// Returns a recent result of [`Client::room`].
    ///
    /// # Errors
    /// As [`Client::room`].
    pub async fn room(&self, sale: &str) -> Result<Option<Arc<RoomStatus>>, Error> {
        let read = async { Ok(self.client.room(sale).await?.map(Arc::new)) };
        self.rooms.get(parse_sale_name(sale)?, |_| false, read).await
    }

    /// Like [`Self::get`], for the line that a place names. In a drop, this can be the line of a
    /// later draw, which costs a second request. `None` if the line has ended.
    ///
    /// # Errors
    /// As [`Client::line`].
    pub async fn get_by_id(&self, sale: &str, line_id: u64) -> Result<Option<Arc<Line>>, Error> {
        let present = self.get(sale).await?;
        if present.as_ref().is_none_or(|line| line.state.id == line_id) {
            return Ok(present);
        }
        let name = parse_sale_name(sale)?;
        let read = async {
            let draws = DropCalls { client: &self.client, name }.draws().await?.draws;
            Ok(draws.iter().filter_map(|draw| Line::from_reply(&draw.line)).map(Arc::new).collect())
        };
        let lines = self.draws.get(name, |_| false, read).await?;
        Ok(lines.iter().find(|line| line.state.id == line_id).cloned())
    }

    /// Returns a recent state of the raffle with this id, or `None` if its list has ended.
    ///
    /// # Errors
    /// As [`Client::line`].
    pub async fn raffle(&self, drop: &str, id: u64) -> Result<Option<Arc<Line>>, Error> {
        let name = parse_sale_name(drop)?;
        let read = async {
            let lists = DropCalls { client: &self.client, name }.lists().await?;
            Ok(lists.iter().filter_map(|list| Line::from_reply(&list.draw)).map(Arc::new).collect())
        };
        let raffles = self.raffles.get(name, |_| false, read).await?;
        Ok(raffles.iter().find(|raffle| raffle.state.id == id).cloned())
    }
}
