//! The browser of each member of the line. From the draw on, it sends the requests of the waiting
//! page at the page's times (`engine/door/web/room.js`), and none while its phone is locked.

use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::{self, ScopedJoinHandle, sleep};
use std::time::Duration;

use sluice_door::{VisitorState, WaitingPlace};
use sluice_protocol::line::order::EARLY_END;

use super::http::{DoorConnection, PIPELINE};
use super::members::LineMember;
use super::progress::{CachedRoom, CrowdProgress, PAUSE};
use crate::error::BenchError;

/// The interval of the page's timer.
const BEAT: Duration = Duration::from_millis(250);

/// The page's longest pause if the public state shows that its place is called, and otherwise.
const CALLED_PAUSE: Duration = Duration::from_millis(500);
const IDLE_PAUSE: Duration = Duration::from_secs(15);

/// The pause after an answer that has neither a place nor a way into the shop.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// How many lost places a case describes on standard error.
const SHOWN_LOSSES_MAX: u64 = 5;

enum BrowserStage {
    /// It asks for its state after this pause.
    Asking(Duration),
    Waiting(WaitingPlace),
    Buying,
    Gone,
}

struct MemberBrowser {
    member: LineMember,
    stage: BrowserStage,
    /// The time of its last answer, counted from the opening of the sale.
    asked: Duration,
    knows_position: bool,
    was_called_while_locked: bool,
}

/// Lets some members join, wait and buy, until the run ends.
pub(super) fn wait_in_line(
    members: Vec<LineMember>,
    door: SocketAddr,
    progress: &CrowdProgress,
) -> Result<(), BenchError> {
    let mut connection = DoorConnection::open(door)?;
    let members = members.into_iter().take_while(|_| !progress.has_ended());
    let joined = members.map(|member| MemberBrowser::join(member, &mut connection, progress));
    let mut browsers = joined.filter_map(Result::transpose).collect::<Result<Vec<_>, _>>()?;
    while !progress.cache().is_drawn && !progress.has_ended() {
        sleep(PAUSE);
    }
    let mut room = CachedRoom::default();
    let mut polled = Duration::ZERO;
    thread::scope(|scope| {
        let mut purchases: Vec<ScopedJoinHandle<'_, Result<_, BenchError>>> = Vec::new();
        while !progress.has_ended() {
            if progress.since_opening() >= polled + room.poll_interval {
                room = *progress.cache();
                polled = progress.since_opening();
            }
            ask_door(&mut browsers, room, &mut connection, progress)?;
            for buyer in browsers.extract_if(.., |it| matches!(it.stage, BrowserStage::Buying)) {
                purchases.push(scope.spawn(move || buyer.buy(door, progress)));
            }
            for purchase in purchases.extract_if(.., |it| it.is_finished()) {
                browsers.push(purchase.join().expect("no buyer panics")?);
            }
            sleep(BEAT);
        }
        Ok(())
    })
}

/// Sends the request of each page whose pause is over.
fn ask_door(
    browsers: &mut [MemberBrowser],
    room: CachedRoom,
    connection: &mut DoorConnection,
    progress: &CrowdProgress,
) -> Result<(), BenchError> {
    let now = progress.since_opening();
    let mut unlocked = 0;
    let mut due = Vec::new();
    for browser in browsers {
        if browser.member.is_locked(now) {
            continue;
        }
        let has_returned = browser.member.lock.take_if(|lock| lock.end <= now).is_some();
        unlocked += u64::from(has_returned);
        if browser.pause(room).is_some_and(|pause| has_returned || now >= browser.asked + pause) {
            due.push((browser, has_returned));
        }
    }
    for chunk in due.chunks_mut(PIPELINE) {
        let states = connection.ask_all(chunk.iter_mut().map(|(it, _)| &mut it.member.identity))?;
        for ((browser, has_returned), state) in chunk.iter_mut().zip(states) {
            let is_uncalled = matches!(&state, Some(VisitorState::Waiting(place)) if !place.called);
            if *has_returned && state.is_some() && !is_uncalled {
                browser.note_locked_turn(progress);
            }
            browser.take_state(state, progress);
        }
    }
    progress.locks_left.fetch_sub(unlocked, Relaxed);
    Ok(())
}

impl MemberBrowser {
    /// `None` if the member has got no place.
    fn join(
        mut member: LineMember,
        connection: &mut DoorConnection,
        progress: &CrowdProgress,
    ) -> Result<Option<Self>, BenchError> {
        let counts = &progress.counts;
        let identity = &mut member.identity;
        let is_honest = member.group.is_honest();
        if is_honest {
            connection.send(identity, "GET /checkout", "Accept: text/html\r\n", "")?;
            // The page asks twice before it joins, because another tab may join meanwhile.
            connection.ask(identity)?;
        }
        let Some(cost) = connection.try_join(identity, member.passes_captcha)? else {
            counts.add_requests(member.group, std::mem::take(&mut connection.requests));
            counts.script_joins_refused.fetch_add(1, Relaxed);
            return Ok(None);
        };
        if is_honest {
            connection.ask(identity)?;
            counts.honest_joins_repeated.fetch_add(cost.refusals, Relaxed);
        }
        counts.add_requests(member.group, std::mem::take(&mut connection.requests));
        counts.of(member.group).work.fetch_add(cost.work, Relaxed);
        counts.of(member.group).captchas.fetch_add(cost.has_captcha.into(), Relaxed);
        counts.of(member.group).joins.fetch_add(1, Relaxed);
        Ok(Some(Self {
            member,
            stage: BrowserStage::Asking(Duration::ZERO),
            asked: Duration::ZERO,
            knows_position: false,
            was_called_while_locked: false,
        }))
    }

    fn is_called(&self, room: CachedRoom) -> bool {
        let BrowserStage::Waiting(place) = &self.stage else { return false };
        place.position.is_some_and(|position| position < room.called_below)
    }

    /// `None` if the waiting page is not open.
    fn pause(&self, room: CachedRoom) -> Option<Duration> {
        match &self.stage {
            BrowserStage::Asking(pause) => Some(*pause),
            BrowserStage::Waiting(place) => {
                let is_news = !place.called && (place.position.is_none() || self.is_called(room));
                let longest = if is_news { CALLED_PAUSE } else { IDLE_PAUSE };
                Some(Duration::from_millis(place.retry_after_ms).clamp(BEAT, longest))
            }
            BrowserStage::Buying | BrowserStage::Gone => None,
        }
    }

    fn take_state(&mut self, state: Option<VisitorState>, progress: &CrowdProgress) {
        let counts = &progress.counts;
        let group = self.member.group;
        counts.add_requests(group, 1);
        self.asked = progress.since_opening();
        self.stage = match state {
            Some(VisitorState::Waiting(place)) => {
                if let Some(position) = place.position.filter(|_| !self.knows_position) {
                    self.knows_position = true;
                    let is_in_front = position < EARLY_END / 10;
                    counts.of(group).in_first_tenth.fetch_add(is_in_front.into(), Relaxed);
                }
                BrowserStage::Waiting(place)
            }
            Some(VisitorState::Admitted { is_new: true, .. }) => {
                self.member.identity.is_sent_back = false;
                BrowserStage::Asking(Duration::ZERO)
            }
            Some(VisitorState::Admitted { paused: false, .. }) => BrowserStage::Buying,
            Some(VisitorState::Admitted { .. } | VisitorState::NotReady) | None => {
                BrowserStage::Asking(RETRY_PAUSE)
            }
            Some(_) if !group.is_honest() => BrowserStage::Gone,
            Some(state) => {
                if counts.honest_missed.fetch_add(1, Relaxed) < SHOWN_LOSSES_MAX {
                    let account = &self.member.account;
                    eprintln!("{account} has lost the place after {:.0?}: {state:?}", self.asked);
                }
                BrowserStage::Gone
            }
        };
    }

    fn note_locked_turn(&mut self, progress: &CrowdProgress) {
        if !std::mem::replace(&mut self.was_called_while_locked, true) {
            progress.counts.called_while_locked.fetch_add(1, Relaxed);
        }
    }

    /// Opens the checkout, and orders. A script orders at once, and many times.
    fn buy(mut self, door: SocketAddr, progress: &CrowdProgress) -> Result<Self, BenchError> {
        const ORDER: &str = "POST /checkout";
        let counts = &progress.counts;
        let group = self.member.group;
        let mut connection = DoorConnection::open(door)?;
        let header = format!("Account: {}\r\n", self.member.account);
        let lines = if group.is_honest() { &["GET /checkout", ORDER][..] } else { &[ORDER; 5] };
        // Whoever gets no unit returns to the waiting page.
        self.stage = BrowserStage::Asking(RETRY_PAUSE);
        for line in lines {
            while self.member.is_locked(progress.since_opening()) && !progress.has_ended() {
                self.note_locked_turn(progress);
                sleep(BEAT);
            }
            match connection.send(&mut self.member.identity, line, &header, "")? {
                200 if *line == ORDER => self.stage = BrowserStage::Gone,
                200 => {}
                201 => {
                    counts.of(group).bought.fetch_add(1, Relaxed);
                    counts
                        .bought_after_lock
                        .fetch_add(self.was_called_while_locked.into(), Relaxed);
                    self.stage = BrowserStage::Gone;
                }
                303 => self.member.identity.is_sent_back = true,
                _ => _ = counts.honest_refused.fetch_add(group.is_honest().into(), Relaxed),
            }
        }
        counts.add_requests(group, connection.requests);
        Ok(self)
    }
}
