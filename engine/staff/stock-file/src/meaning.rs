//! What the numbers of a column mean.
//!
//! The same sheet of SKUs and numbers can be a count, a delivery note, or a list of quotas. Only a
//! count is ever assumed, and the result says so.

use sluice_input::quote;

use crate::words::{find_term_flags, fold_name, is_among, is_for_sale, is_on_hand};

const QUOTA_WORDS: &str = "quota kontingent contingent cupo 配额 配額 活动库存";

const DELIVERY_WORDS: &str = "deliver received receipt arrived liefer wareneingang livré 到货 入库";

const COUNT_NAMES: &str = "stock count counted inventory stockquantity stockqty bestand \
    lagerbestand 库存 库存数量 庫存 在庫 在庫数";

/// A message has advice for at most this many columns.
const ADVISED_MAX: usize = 4;

/// What the numbers of a column are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ColumnMeaning {
    /// All unsold units at some moment.
    #[default]
    Count,
    /// Units that have arrived.
    Delivery,
    /// The most units that a drop sells.
    Quota,
    /// The most units for one customer.
    Limit,
}

impl ColumnMeaning {
    /// What a header says by itself. A word such as `Quantity` says nothing.
    pub fn of_header(header: &str) -> Option<Self> {
        let name = &fold_name(header);
        let contains = |words: &str| words.split(' ').any(|word| name.contains(word));
        if contains("date time note cost price lieferant") {
            None
        } else if contains(QUOTA_WORDS) {
            Some(Self::Quota)
        } else if contains(DELIVERY_WORDS) {
            Some(Self::Delivery)
        } else if find_term_flags(header, name) == Some("--per-user-limit") {
            Some(Self::Limit)
        } else {
            let is_count = is_among(name, COUNT_NAMES) || is_for_sale(name) || is_on_hand(name);
            is_count.then_some(Self::Count)
        }
    }

    /// What such a column has.
    pub(crate) fn plural(self) -> &'static str {
        match self {
            Self::Count => "counts",
            Self::Delivery => "delivered units",
            Self::Quota => "quotas",
            Self::Limit => "limits",
        }
    }

    /// How a person names such a column.
    pub(crate) fn naming(self) -> &'static str {
        match self {
            Self::Count => "--count-column",
            Self::Delivery => "--delivery-column",
            Self::Quota => "`quota_column` in the file of a drop",
            Self::Limit => "`limit_column` in the file of a drop",
        }
    }

    /// A sentence with the way out for a header that has this meaning.
    pub(crate) fn advice_for(self, header: &str) -> String {
        format!("If {} has {}, name it with {}", quote(header), self.plural(), self.naming())
    }
}

/// The question for a column whose header does not say what it has.
pub(crate) const MEANING_QUESTION: &str = "Say what the numbers are: name their column with \
    --count-column for all unsold units, with --delivery-column for units that have arrived, or \
    with `quota_column` in the file of a drop for the most that it sells";

/// The way out for each of these headers that names other numbers than counts.
pub(crate) fn advise_meanings<'a>(headers: impl Iterator<Item = &'a str>) -> Vec<String> {
    let advice = headers.filter_map(|header| {
        let meaning = ColumnMeaning::of_header(header).filter(|it| *it != ColumnMeaning::Count)?;
        Some(meaning.advice_for(header))
    });
    advice.take(ADVISED_MAX).collect()
}

/// The advice for a table whose counts may be something else. `unread` are its other headers.
pub(crate) fn doubt_counts(counts: &[String], unread: &[String]) -> Vec<String> {
    let names_units = |header: &&String| {
        matches!(
            ColumnMeaning::of_header(header),
            Some(ColumnMeaning::Quota | ColumnMeaning::Delivery)
        )
    };
    let rivals = unread.iter().filter(names_units);
    let advice = advise_meanings(counts.iter().chain(rivals).map(String::as_str));
    let Some(first) = counts.first() else { return Vec::new() };
    let read = format!("The column {} is read as all unsold units", quote(first));
    advice.into_iter().map(|advice| format!("{read}. {advice}.")).collect()
}
