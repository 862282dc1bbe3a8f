//! The one rule for a change that may be a mistake: with an open doubt, nothing changes.
//!
//! Commands, files, the console and the ports show their changes to a [`StockReview`]. Each then
//! asks its person, or refuses and names the answer.
//!
//! - `review`: finds the doubts; `loss`: what counts write off; `spellings`: SKUs that exist

mod loss;
mod review;
mod spellings;

use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use self::loss::StockLoss;
pub(crate) use self::review::DoubtedProducts;
pub use self::review::{CountAge, CountClaim, KnownStock, StockReview};

/// What may be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DoubtKind {
    /// A count may be older than some sales.
    Undated,
    /// A count may include units that are sold.
    Sold,
    /// A count has the moment of the last one, and other numbers.
    Correction,
    /// Much of the stock is written off.
    Loss,
    /// A column may have another meaning, or is left out.
    Column,
    /// A row or a location may be the sum of others.
    Sum,
    /// A total includes sold units, which the writer may not know.
    Total,
    /// A new SKU may be an existing one.
    NewSku,
    /// A delivery could count twice.
    Repeat,
    /// Goods of a drop sell without its limits.
    OnSale,
    /// Nobody would hear of the offers to waiting carts.
    Offers,
}

/// A reason to think that a change is a mistake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Doubt {
    /// Its kind.
    pub code: DoubtKind,
    /// What may be wrong.
    pub text: String,
    /// What a person confirms to go on.
    pub consent: String,
    /// The units that a loss writes off. 0 for the other kinds.
    pub lost_units: u64,
}

/// How a change has arrived, which decides the names of its answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DoubtWay {
    /// A command without a drop.
    Command,
    /// `sluice apply`.
    File,
    /// The route for the file of a drop.
    FileRoute,
    /// The route for one count.
    CountRoute,
}

/// The doubts that the sender has answered in advance.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DoubtAnswers {
    /// A bit for each kind.
    kinds: u16,
    lost_units: u64,
}

impl DoubtKind {
    /// The kinds that a script answers by their code. The others need a fact, such as a moment.
    const ACCEPTED: [(&str, Self); 6] = [
        ("sold", Self::Sold),
        ("correction", Self::Correction),
        ("sum", Self::Sum),
        ("new_sku", Self::NewSku),
        ("on_sale", Self::OnSale),
        ("offers", Self::Offers),
    ];

    /// A doubt of this kind.
    pub fn doubt(self, text: impl Into<String>) -> Doubt {
        let consent = match self {
            Self::Undated => "These numbers are of now",
            Self::Sold => "These numbers include no sold unit",
            Self::Correction => "This corrects a mistake in the last count",
            Self::Loss => "These numbers are right",
            Self::Column => "The columns are read correctly",
            Self::Sum => "This is no sum",
            Self::Total => "The total includes the sold units",
            Self::NewSku => "These are other products",
            Self::Repeat => "These units are not in the stock yet",
            Self::OnSale => "They may sell without the drop's limits",
            Self::Offers => "The shop learns of the offers in another way",
        };
        Doubt { code: self, text: text.into(), consent: consent.to_owned(), lost_units: 0 }
    }

    fn bit(self) -> u16 {
        1 << self as u16
    }
}

impl Doubt {
    /// The text, and then what a program adds to answer it.
    pub fn with_answer(&self, way: DoubtWay) -> String {
        let is_route = matches!(way, DoubtWay::FileRoute | DoubtWay::CountRoute);
        let give = |name: &str, value: &str| match is_route {
            true => format!("set {} to {value}", name.replace("accept-", "accepted_")),
            false => format!("add --{name} {value}"),
        };
        let code = DoubtKind::ACCEPTED.iter().find(|(_, kind)| *kind == self.code);
        let accept = give("accept", code.map_or("", |(code, _)| code));
        let change_stock = if is_route { "set change_stock" } else { "add --change-stock" };
        let answer = match (self.code, way) {
            (DoubtKind::Undated, DoubtWay::Command) => {
                "Say when they were counted with --taken-at, which may be `now`".to_owned()
            }
            (DoubtKind::Undated, DoubtWay::CountRoute) => {
                "Say when they were counted with taken_ms, which is 0 for now".to_owned()
            }
            (DoubtKind::Undated, _) => format!(
                "Say when they were counted with `taken_at` in [stock_file], or {change_stock} if \
                 they are of now"
            ),
            (DoubtKind::Sold, _) => format!("If the numbers include no sold unit, {accept}"),
            (DoubtKind::Correction, _) => format!("To correct a mistake, {accept}"),
            (DoubtKind::Loss, _) => {
                format!("If that is right, {}", give("accept-loss", &self.lost_units.to_string()))
            }
            (DoubtKind::Column, _) => return self.text.clone(),
            (DoubtKind::Sum, _) => format!("If it is no sum, {accept}"),
            (DoubtKind::Total, _) => {
                format!(
                    "Write a `quota`, or enter a delivery. If the total is right, {change_stock}"
                )
            }
            (DoubtKind::NewSku, _) => format!("For a product of its own, {accept}"),
            (DoubtKind::Repeat, _) => {
                "Name it with --delivery, such as --delivery DN-17".to_owned()
            }
            (DoubtKind::OnSale, _) => format!("If they may sell so, {accept}"),
            (DoubtKind::Offers, _) => format!("If your shop asks for each cart instead, {accept}"),
        };
        format!("{} {answer}.", self.text)
    }
}

impl DoubtAnswers {
    /// A regular expression for the texts that can be parsed.
    pub fn pattern() -> String {
        let codes = DoubtKind::ACCEPTED.map(|(code, _)| code.replace('_', "[_-]")).join("|");
        format!("( *({codes}) *,)* *({codes}) *")
    }

    /// The answers of a person who has agreed to these doubts.
    pub fn agreeing_to(doubts: &[Doubt]) -> Self {
        let answers =
            doubts.iter().map(|it| Self { kinds: it.code.bit(), lost_units: it.lost_units });
        answers.fold(Self::default(), Self::and)
    }

    /// Also accepts a loss of up to these units.
    #[must_use]
    pub fn with_loss(self, units: Option<u64>) -> Self {
        Self { lost_units: units.unwrap_or(self.lost_units), ..self }
    }

    /// The answers of both.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self { kinds: self.kinds | other.kinds, lost_units: self.lost_units.max(other.lost_units) }
    }

    fn answers(self, doubt: &Doubt) -> bool {
        match doubt.code {
            DoubtKind::Loss => doubt.lost_units <= self.lost_units,
            kind => self.kinds & kind.bit() != 0,
        }
    }
}

/// Reads codes with commas between them.
impl FromStr for DoubtAnswers {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.split(',').try_fold(Self::default(), |answers, word| {
            let word = word.trim().replace('-', "_");
            let Some((_, kind)) = DoubtKind::ACCEPTED.iter().find(|(code, _)| *code == word) else {
                let codes = DoubtKind::ACCEPTED.map(|(code, _)| code);
                return Err(format!("expected the code of a doubt: {}", codes.join(", ")));
            };
            Ok(Self { kinds: answers.kinds | kind.bit(), ..answers })
        })
    }
}
