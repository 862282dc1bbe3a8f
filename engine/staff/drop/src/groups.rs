//! The consumer groups that a file names. They belong to the cluster, and not to one drop.

use futures_util::future::try_join_all;
use sluice_client::binding::StoredBinding;
use sluice_client::pool::PoolError;
use sluice_client::{
    Client, Error, EventKind, Group, GroupSettings, GroupSettingsChange, ProductId, Start,
};
use sluice_protocol::binding::{MYSQL_LABEL, POSTGRES_LABEL};
use sluice_protocol::limits::GROUPS_MAX;

use crate::error::{DropError, done};
use crate::remarks::{PlanRemark, PlanSubject, SettingWords, differences, limit, words};

/// Connectors and other drops share a group, so only the settings that the file names change.
#[derive(Clone, Debug)]
pub(crate) struct WantedGroup {
    pub(crate) name: String,
    pub(crate) is_pool: bool,
    pub(crate) change: GroupSettingsChange,
    pub(crate) accepts_exchanges: Option<bool>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListedGroup {
    pub(crate) name: String,
    pub(crate) settings: GroupSettings,
    pub(crate) is_pool: bool,
    pub(crate) lag: u64,
    /// Whether a consumer reads it now, or could as a worker of a pool.
    is_read: bool,
    /// Whether it fills an order table, which tells no customer.
    is_sink: bool,
    pub(crate) accepts_exchanges: bool,
}

impl ListedGroup {
    async fn read(client: &Client, group: &Group) -> Result<Self, Error> {
        let binding = StoredBinding::read(client, group.name.as_str()).await?;
        let label = binding.as_ref().map(|it| it.destination.label()).unwrap_or_default();
        let is_sink = [POSTGRES_LABEL, MYSQL_LABEL].iter().any(|it| label.starts_with(it));
        let accepts_exchanges = binding.is_some_and(|it| it.accepts_replacements);
        Ok(Self { is_sink, accepts_exchanges, ..group.into() })
    }

    /// A group with all kinds that nobody reads yet may become that of an order table.
    pub(crate) fn tells_of_offers(&self) -> bool {
        let kinds = self.settings.kinds;
        !self.is_sink
            && if kinds == 0 { self.is_read } else { kinds & EventKind::Joined.bit() != 0 }
    }

    pub(crate) fn stops_reserves(&self) -> bool {
        (1..=self.lag).contains(&self.settings.admission_lag_max)
    }

    pub(crate) fn has_all_products(&self) -> bool {
        self.settings.products.iter().all(|id| id.0 == 0)
    }

    pub(crate) fn receives(&self, product: Option<ProductId>) -> bool {
        self.has_all_products() || product.is_some_and(|id| self.settings.products.contains(&id))
    }
}

impl From<&Group> for ListedGroup {
    fn from(group: &Group) -> Self {
        Self {
            name: group.name.to_string(),
            settings: group.settings,
            is_pool: group.is_pool,
            is_read: group.members > 0 || group.is_pool,
            is_sink: false,
            accepts_exchanges: false,
            lag: group.last.saturating_sub(group.cursor).saturating_sub(group.acked_after_cursor),
        }
    }
}

/// Each group after a plan, with what it was before.
pub(crate) struct GroupChanges<'a>(Vec<(Option<&'a ListedGroup>, &'a ListedGroup)>);

impl<'a> GroupChanges<'a> {
    pub(crate) fn new(before: Option<&'a [ListedGroup]>, after: Option<&'a [ListedGroup]>) -> Self {
        let find = |name: &str| before?.iter().find(|group| group.name == name);
        Self(after.into_iter().flatten().map(|group| (find(&group.name), group)).collect())
    }

    pub(crate) fn changes(&self) -> Vec<PlanRemark> {
        let mut all = Vec::new();
        for (before, group) in &self.0 {
            let old = group_words(
                &before.map(|it| it.settings).unwrap_or_default(),
                before.is_some_and(|it| it.accepts_exchanges),
            );
            let new = group_words(&group.settings, group.accepts_exchanges);
            let subject = PlanSubject::Group(group.name.clone());
            all.extend(
                differences(&old, new, before.is_none()).iter().map(|it| subject.remark(it)),
            );
        }
        all
    }

    pub(crate) fn obstacles(&self) -> Vec<PlanRemark> {
        let mut all = Vec::new();
        for (nth, (before, group)) in self.0.iter().enumerate() {
            let subject = PlanSubject::Group(group.name.clone());
            if before.is_some_and(|it| it.is_pool != group.is_pool) {
                all.push(subject.remark("exists, and cannot become a pool. Choose another name"));
            }
            if nth >= GROUPS_MAX {
                all.push(subject.remark(format!("is one too many: a cluster has {GROUPS_MAX}")));
            }
        }
        all
    }

    pub(crate) async fn apply(&self, client: &Client) -> Result<(), DropError> {
        for (before, group) in &self.0 {
            put_group(client, *before, group).await?;
            put_consent(client, *before, group).await?;
        }
        Ok(())
    }
}

/// `None` if the account may not list them.
pub(crate) async fn read_groups(client: &Client) -> Result<Option<Vec<ListedGroup>>, Error> {
    match client.groups().await {
        Err(Error::Forbidden { .. }) => Ok(None),
        groups => {
            try_join_all(groups?.iter().map(|it| ListedGroup::read(client, it))).await.map(Some)
        }
    }
}

pub(crate) fn plan_groups(groups: &mut Vec<ListedGroup>, wanted: &[WantedGroup]) {
    for group in wanted {
        match groups.iter_mut().find(|it| it.name == group.name) {
            Some(known) => {
                known.settings = group.change.settings(&known.settings);
                known.is_pool |= group.is_pool;
                known.accepts_exchanges =
                    group.accepts_exchanges.unwrap_or(known.accepts_exchanges);
            }
            None => groups.push(ListedGroup {
                name: group.name.clone(),
                settings: group.change.settings(&GroupSettings::default()),
                is_pool: group.is_pool,
                lag: 0,
                is_read: group.is_pool,
                is_sink: false,
                accepts_exchanges: group.accepts_exchanges.unwrap_or(false),
            }),
        }
    }
}

async fn put_group(
    client: &Client,
    before: Option<&ListedGroup>,
    group: &ListedGroup,
) -> Result<(), DropError> {
    let ListedGroup { name, settings, .. } = group;
    let subject = format!("the group {name}");
    match before {
        Some(before) if before.settings == *settings => Ok(()),
        Some(_) => {
            let change = GroupSettingsChange {
                kinds: Some(settings.kinds),
                attempts_max: (!group.is_pool).then_some(settings.attempts_max),
                admission_lag_max: Some(settings.admission_lag_max),
                ..GroupSettingsChange::default()
            };
            done(&subject, client.change_group(name, &change).await)
        }
        None if group.is_pool => {
            match client.pool(name)?.create(Start::Beginning, settings).await {
                Err(PoolError::Client(error)) => Err(error.into()),
                Err(PoolError::Invalid(why)) => {
                    Err(DropError::Refused(format!("{subject}: {}", why.report().explanation())))
                }
                // After a lost reply, it exists already.
                _ => Ok(()),
            }
        }
        None => done(&subject, client.create_group(name, Start::Beginning, settings).await),
    }
}

async fn put_consent(
    client: &Client,
    before: Option<&ListedGroup>,
    group: &ListedGroup,
) -> Result<(), DropError> {
    let ListedGroup { name, accepts_exchanges, .. } = group;
    if before.is_some_and(|it| it.accepts_exchanges) == *accepts_exchanges {
        return Ok(());
    }
    let subject = format!("the group {name}");
    done(&subject, client.accept_replacements(name, *accepts_exchanges).await)
}

fn group_words(group: &GroupSettings, accepts_exchanges: bool) -> SettingWords {
    let kinds = EventKind::ALL.iter().filter(|kind| group.kinds & kind.bit() != 0);
    let kinds: Vec<_> = kinds.map(|kind| kind.name()).collect();
    words([
        ("events", if kinds.is_empty() { "all".to_owned() } else { kinds.join(", ") }),
        ("attempts for each event", limit(group.attempts_max.into())),
        ("lag at which buyers wait", limit(group.admission_lag_max)),
        ("exchanges and transfers", if accepts_exchanges { "accepted" } else { "refused" }.into()),
    ])
}
