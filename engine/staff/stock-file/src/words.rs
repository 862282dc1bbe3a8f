//! The words by which people and programs name sums, units that are not for sale, and terms. A word
//! that is missing here makes its column one that the result names as not read.

use sluice_input::{is_sum, read_flag};

/// These only mean a sum in place of a location.
const ALL_LOCATIONS: &str = "all alllocations allwarehouses allstores allsources allsites overall \
    combined consolidated tot alle allelager allestandorte tous toutes todos todas tutti \
    soma somme išviso все 全部";

/// Units on the shelf that are not for sale.
const WITHHELD: &str = "reserved reserve reservation reservations committed allocated unavailable \
    notavailable damaged defective quarantine quarantined blocked onhold qualitycontrol safety \
    buffer unshipped unfulfilled outgoing unsellable unfulfillable soldnotshipped reserviert \
    reservierter reservierte gesperrt sperr sicherheits beschädigt réservé réservée réservés \
    engagé indisponible reservado reservada reservados reservadas comprometido \
    nodisponible riservato riservata impegnato gereserveerd zarezerwowane резерв врезерве \
    зарезервировано 预留 預留 预占 锁定 鎖定 占用 佔用 占有 冻结 凍結 待发 待发货 \
    未发货 安全 不可用 不可售 不可销 残次 残次品 残品 次品 不良 不良品 待检 引当 引当済 引当済み \
    할당 불량";

/// A location with one of these words in its name has no units for sale.
const DAMAGE_WORDS: &str = "damaged defective quarantine quarantined unsellable sperrlager \
    sperrbestand quarantäne ausschuss défectueux quarantaine dañados defectuosos cuarentena брак";

/// The same for languages without blanks between words.
const JOINED_DAMAGE_WORDS: &str = "残次 殘次 残品 次品 不良 报废 報廢 破损 破損 待检 在途 불량";

/// A shop stops selling when this many units are left.
const THRESHOLDS: &str = "minqty outofstockqty outofstockthreshold threshold stockthreshold";

const INCOMING: &str = "incoming inbound intransit transit onorder ordered expected unterwegs 在途";

/// A count from which the withheld units are subtracted already.
const FOR_SALE: &str = "available avail availableforsale availabletosell availabletopromise atp \
    sellable salable saleable free unsold verfügbar verfügbarer verfügbare disponible disponibles \
    disponibile disponível beschikbaar доступно 可用 可售 可销 可销售 可卖 可銷 可銷售 \
    販売可能 引当可能 フリー 가용 판매가능";

/// What a header may have before and after the word that matters.
const FILLERS: &str = "noteditable current quantity qty stock units inventory total menge bestand \
    库存 庫存 在庫 件数 数 數 量 订单 訂單 活动 当前 实际 已 总 仓库 仓 倉庫 倉 재고 수량";

/// The form in which the names of columns are compared: their letters and digits, in lower case.
pub(crate) fn fold_name(name: &str) -> String {
    let folded: String = name.to_lowercase().chars().filter(|c| c.is_alphanumeric()).collect();
    if folded.is_empty() { name.to_owned() } else { folded }
}

/// Whether a list, which has blanks between its words, has this word.
pub(crate) fn is_among(word: &str, list: &str) -> bool {
    list.split(' ').any(|it| it == word)
}

/// Whether the name of a location stands for several others.
pub(crate) fn is_sum_of_locations(name: &str) -> bool {
    name.split(|c: char| c.is_ascii_punctuation() || c.is_whitespace()).any(is_sum)
        || is_sum(name)
        || is_among(&fold_name(name), ALL_LOCATIONS)
}

/// Whether a folded name means units on the shelf that are not for sale.
pub(crate) fn is_withheld(name: &str) -> bool {
    is_among(without_fillers(name), WITHHELD)
}

pub(crate) fn is_threshold(name: &str) -> bool {
    is_among(name, THRESHOLDS)
}

/// Whether a folded name means units that are withheld, or have not arrived.
pub(crate) fn is_not_for_sale(name: &str) -> bool {
    is_withheld(name) || is_threshold(name) || is_among(without_fillers(name), INCOMING)
}

/// Whether the name of a location says that its units are not for sale, as `Leeds (damaged)` does.
pub(crate) fn is_unsellable_location(name: &str) -> bool {
    is_not_for_sale(&fold_name(name))
        || split_words(name).split(' ').any(|word| is_among(word, DAMAGE_WORDS))
        || JOINED_DAMAGE_WORDS.split(' ').any(|word| name.contains(word))
}

pub(crate) fn is_for_sale(name: &str) -> bool {
    is_among(without_fillers(name), FOR_SALE)
}

pub(crate) fn is_on_hand(name: &str) -> bool {
    without_fillers(name) == "onhand"
}

/// Whether a status says yes or no. `None` for other words.
pub(crate) fn read_status(cell: &str) -> Option<bool> {
    let word = fold_name(cell.strip_suffix(".0").unwrap_or(cell));
    let no = "n outofstock soldout notinstock disabled inactive falsch faux falso nein non nee";
    if cell.starts_with('-') {
        None
    } else if is_among(&word, "y instock enabled active wahr vrai verdadero ja oui") {
        Some(true)
    } else if is_among(&word, no) || is_not_for_sale(&word) {
        Some(false)
    } else {
        read_flag(&word).ok()
    }
}

/// The flags of the import that set what a header seems to mean.
pub(crate) fn find_term_flags(header: &str, name: &str) -> Option<&'static str> {
    let contains = |parts: &str| parts.split(' ').any(|part| name.contains(part));
    if contains("useconfig opengraph download charlimit unlimited limited delimit") {
        return None;
    }
    let words = split_words(header);
    let has = |list: &str| words.split(' ').any(|word| is_among(word, list));
    if contains("limit peruser percustomer perperson perbuyer perorder soldindividually 限购")
        || has("max maximum") && contains("qty quantity units cart order purchase")
    {
        Some("--per-user-limit")
    } else if has("hold holds ttl timeout") {
        Some("--hold")
    } else if has("open opens opening close closes closing start starts end ends launch")
        || contains("availablefrom availableuntil availableto validfrom validuntil releasedate")
    {
        Some("--opens and --closes")
    } else {
        None
    }
}

fn without_fillers(mut name: &str) -> &str {
    loop {
        let strip = |filler| name.strip_prefix(filler).or_else(|| name.strip_suffix(filler));
        match FILLERS.split(' ').find_map(strip) {
            Some(rest) => name = rest,
            None => return name,
        }
    }
}

/// Turns `opens_at` and `opensAt` into `opens at`.
fn split_words(header: &str) -> String {
    let mut words = String::new();
    let mut is_after_small = false;
    for c in header.chars() {
        if !c.is_alphabetic() || is_after_small && c.is_uppercase() {
            words.push(' ');
        }
        words.extend(c.to_lowercase().filter(|c| c.is_alphabetic()));
        is_after_small = c.is_lowercase();
    }
    words
}
