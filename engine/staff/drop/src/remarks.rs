//! What plans say.

use std::collections::HashMap;

use sluice_client::ProductKey;

pub(crate) const NOT_IN_FILE: &str = "is not in the file, and stays. --prune removes it";

/// What a remark is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlanSubject {
    /// The drop itself.
    Drop,
    /// Its waiting room.
    WaitingRoom,
    /// Its list of waiting carts.
    WaitingList,
    /// The stock file.
    StockFile,
    /// A product.
    Product(ProductKey),
    /// A consumer group.
    Group(String),
}

impl PlanSubject {
    /// The name of its kind in JSON.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Drop => "drop",
            Self::WaitingRoom => "waiting_room",
            Self::WaitingList => "waiting_list",
            Self::StockFile => "stock_file",
            Self::Product(_) => "product",
            Self::Group(_) => "group",
        }
    }

    pub(crate) fn remark(&self, text: impl Into<String>) -> PlanRemark {
        PlanRemark { subject: self.clone(), text: text.into() }
    }
}

/// One change, note or obstacle. Its text follows the name of its subject.
#[derive(Clone, Debug)]
pub struct PlanRemark {
    /// What it is about.
    pub subject: PlanSubject,
    /// What it says.
    pub text: String,
}

/// Texts that apply to each of some subjects.
#[derive(Clone, Debug)]
pub struct RemarkBlock<'a> {
    /// Several only if they are products.
    pub subjects: Vec<&'a PlanSubject>,
    /// The texts.
    pub texts: Vec<&'a str>,
}

impl<'a> RemarkBlock<'a> {
    /// Groups remarks, so that products with the same text share it.
    pub fn group(remarks: &'a [PlanRemark]) -> Vec<Self> {
        let mut shared: Vec<(&str, Vec<&PlanSubject>)> = Vec::new();
        let mut positions = HashMap::new();
        for PlanRemark { subject, text } in remarks {
            let at = match subject {
                PlanSubject::Product(_) => *positions.entry(text).or_insert(shared.len()),
                _ => shared.len(),
            };
            if at == shared.len() {
                shared.push((text, Vec::new()));
            }
            shared[at].1.push(subject);
        }
        let block = |run: &[(&'a str, Vec<&'a PlanSubject>)]| Self {
            subjects: run[0].1.clone(),
            texts: run.iter().map(|(text, _)| *text).collect(),
        };
        shared.chunk_by(|a, b| a.1 == b.1).map(block).collect()
    }
}

/// Each setting with its name and its value.
pub(crate) type SettingWords = Vec<(String, String)>;

/// For a new subject, the first text says so, and the others have no old values.
pub(crate) fn differences(old: &SettingWords, new: SettingWords, is_new: bool) -> Vec<String> {
    let mut texts = Vec::from_iter(is_new.then(|| "new".to_owned()));
    for (at, (name, value)) in new.into_iter().enumerate() {
        match old.get(at).map(|(_, old)| old) {
            Some(old) if *old == value => {}
            Some(old) if !is_new => texts.push(format!("{name}: {old} → {value}")),
            _ => texts.push(format!("{name}: {value}")),
        }
    }
    texts
}

pub(crate) fn words<const N: usize>(settings: [(&str, String); N]) -> SettingWords {
    settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

pub(crate) fn limit(limit: u64) -> String {
    if limit == 0 { "none".to_owned() } else { limit.to_string() }
}

pub(crate) fn yes_or_no(is_so: bool) -> String {
    if is_so { "yes" } else { "no" }.to_owned()
}

pub(crate) fn units(count: u64) -> String {
    format!("{count} unit{}", if count == 1 { "" } else { "s" })
}

/// A number with commas between its thousands.
pub(crate) fn grouped(number: u64) -> String {
    match number {
        ..1000 => number.to_string(),
        _ => format!("{},{:03}", grouped(number / 1000), number % 1000),
    }
}

pub(crate) fn count_of(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(count), if count == 1 { "" } else { "s" })
}
