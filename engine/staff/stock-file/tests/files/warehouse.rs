//! Sheets of a known warehouse, in the forms that people save. A person who knows what her numbers
//! are takes each piece of advice. Each way must end in the truth or in a question.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use sluice_stock_file::ColumnMeaning::{self, Count, Delivery, Quota};
use sluice_stock_file::{StockFile, StockFileError};

use crate::try_read;

struct Sheet {
    bytes: Vec<u8>,
    meaning: ColumnMeaning,
    key: &'static str,
    column: &'static str,
    truth: BTreeMap<String, u32>,
}

fn sheet(random: &mut Rng) -> Sheet {
    let meaning = random.choice([Count, Delivery, Quota]).unwrap();
    let telling = match meaning {
        Count => ["Stock", "Available"],
        Delivery => ["Delivered", "Liefermenge"],
        _ => ["Quota", "Kontingent"],
    };
    let column = random.choice([telling[0], telling[1], "Quantity", "Qty", "Stück"]).unwrap();
    let key = random.choice(["SKU", "Item code", "Artikel"]).unwrap();
    // Each is a habit of some export.
    let [has_parts, has_sums, has_total, has_title, has_rival] =
        [3, 2, 4, 4, 4].map(|n| random.u8(..n) == 0);
    let separator = random.choice([",", ";", "\t"]).unwrap();
    let groups = random.bool();
    let number = |units: u32| match units {
        1000.. if groups && separator == "," => format!("\"{},{:03}\"", units / 1000, units % 1000),
        1000.. if groups => format!("{}.{:03}", units / 1000, units % 1000),
        _ => units.to_string(),
    };
    let rival = if meaning == Count { "Quota" } else { "Stock" };
    let mut rows = Vec::from_iter(has_title.then(|| "Black Friday".to_owned()));
    let mut add = |cells: [&str; 4]| rows.push(cells[..3 + usize::from(has_rival)].join(separator));
    add([key, "Variation", column, rival]);
    let mut truth = BTreeMap::new();
    for nth in 0..random.u32(1..6) {
        let sku = format!("GRÜN-{nth}");
        let len = if has_parts { random.usize(1..4) } else { 1 };
        let most = random.choice([5, 40, 3000]).unwrap();
        let parts = Vec::from_iter((0..len).map(|_| random.u32(1..most)));
        truth.insert(sku.clone(), parts.iter().sum());
        if has_parts && has_sums {
            add([&sku, "", &number(parts.iter().sum()), "77777"]);
        }
        for (size, units) in ["S", "M", "L"].into_iter().zip(parts) {
            add([&sku, size, &number(units), "77777"]);
        }
    }
    if has_total {
        add(["Total", "", &number(truth.values().sum()), "77777"]);
    }
    let text = rows.join(random.choice(["\n", "\r\n"]).unwrap());
    let bytes = match random.u8(..4) {
        0 => text.chars().map(|letter| letter as u8).collect(),
        1 => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        2 => format!("\u{feff}{text}").into_bytes(),
        _ => text.into_bytes(),
    };
    Sheet { bytes, meaning, key, column, truth }
}

impl Sheet {
    /// What she adds after this advice. She names a column only as what it is.
    fn steps(&self, advice: &str) -> Vec<String> {
        let Self { key, column, .. } = self;
        let naming = match self.meaning {
            Count => ("--count-column", format!("count={column}")),
            Delivery => ("--delivery-column", format!("delivery={column}")),
            _ => ("`quota_column`", format!("quota={column}")),
        };
        let steps = [
            naming,
            ("--key-column", format!("key={key}")),
            ("--add-rows", "rows=add".to_owned()),
            ("--skip-unclear", "unclear=skip".to_owned()),
            ("--decimal-mark", "mark=,".to_owned()),
        ];
        steps.into_iter().filter(|(flag, _)| advice.contains(flag)).map(|(_, step)| step).collect()
    }

    fn assert_true(&self, file: &StockFile, flags: &str) {
        let text = String::from_utf8_lossy(&self.bytes);
        assert_eq!(file.meaning, self.meaning, "{flags}\n{text}");
        for row in &file.products {
            let truth = self.truth.get(&row.product.to_string()).copied();
            assert_eq!(row.supply.units(), truth, "{flags}\n{text}");
        }
        let is_whole = file.products.len() == self.truth.len();
        assert!(is_whole || file.unclear_rows.count() > 0, "{flags}\n{text}");
    }

    /// Returns whether a way leads to all products.
    fn take_advice(&self, taken: &BTreeSet<String>) -> bool {
        let flags = Vec::from_iter(taken.iter().cloned()).join(";");
        let advice = match try_read(&self.bytes, &flags) {
            Ok(file) if file.is_meaning_assumed => file.assumption().unwrap(),
            Ok(file) => {
                // The stock beside other numbers is a true count, which she has not asked about.
                if file.count_columns != ["Stock"] || self.column == "Stock" {
                    self.assert_true(&file, &flags);
                    return file.products.len() == self.truth.len();
                }
                return false;
            }
            Err(StockFileError::File(cause)) => cause,
            Err(StockFileError::Rows(unclear)) => format!("{unclear:?}"),
        };
        let steps = self.steps(&advice).into_iter().filter(|step| !taken.contains(step));
        let ends =
            steps.map(|step| self.take_advice(&taken.iter().cloned().chain([step]).collect()));
        ends.filter(|is_whole| *is_whole).count() > 0
    }
}

#[test]
fn each_piece_of_advice_leads_to_the_truth_or_to_a_question() {
    let sheets = (0..1000).map(|seed| sheet(&mut Rng::with_seed(seed)));
    let solved = sheets.filter(|sheet| sheet.take_advice(&BTreeSet::new())).count();
    assert!(solved > 600, "only {solved} sheets were read");
}
