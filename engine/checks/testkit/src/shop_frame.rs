//! Writes a shop's frame and reads its answers, as `docs/reference/shop-frame.md` describes them.

use serde_json::{Value, json};

/// The `Content-Type` of a frame.
pub const MEDIA_TYPE: &str = "application/vnd.sluice.shop";

/// A request that grows by one call at a time.
#[derive(Default)]
pub struct ShopFrame {
    pub bytes: Vec<u8>,
    products: Vec<String>,
    /// The number of items of each call.
    item_counts: Vec<usize>,
}

/// The names and the values of a call's options.
type Options<'a> = &'a [(&'a str, &'a str)];

impl ShopFrame {
    pub fn hold(&mut self, cart: &str, user: &str, items: &[(&str, u32)], options: Options<'_>) {
        self.start(1, &[cart, user], items.len());
        self.number(items.len());
        for (product, quantity) in items {
            let known = self.products.iter().position(|name| name == product);
            self.number(known.unwrap_or(self.products.len()));
            if known.is_none() {
                self.products.push((*product).to_owned());
                self.text(product);
            }
            self.text(&quantity.to_string());
        }
        self.options(options);
    }

    pub fn paying(&mut self, reference: &str, options: Options<'_>) {
        self.start(2, &[reference], 0);
        self.options(options);
    }

    pub fn settle(&mut self, reference: &str, payment: &str, options: Options<'_>) {
        self.start(3, &[reference, payment], 0);
        self.options(options);
    }

    /// Each answer as a document. A compact one has only some of the usual fields.
    ///
    /// # Panics
    /// Unless the bytes are exactly one answer for each call.
    pub fn read_answers(&self, response: &[u8]) -> Vec<Value> {
        let mut reader = AnswerReader { rest: response, shared: Vec::new() };
        let answers = self.item_counts.iter().map(|items| reader.answer(*items)).collect();
        assert!(reader.rest.is_empty());
        answers
    }

    fn start(&mut self, kind: u8, texts: &[&str], item_count: usize) {
        self.bytes.push(kind);
        texts.iter().for_each(|text| self.text(text));
        self.item_counts.push(item_count);
    }

    fn options(&mut self, options: Options<'_>) {
        self.number(options.len());
        options.iter().flat_map(|(name, value)| [name, value]).for_each(|text| self.text(text));
    }

    fn text(&mut self, text: &str) {
        self.number(text.len());
        self.bytes.extend_from_slice(text.as_bytes());
    }

    fn number(&mut self, number: usize) {
        if number < 0x80 {
            return self.bytes.push(number as u8);
        }
        self.bytes.push(number as u8 | 0x80);
        self.number(number >> 7);
    }
}

struct AnswerReader<'a> {
    rest: &'a [u8],
    shared: Vec<&'a str>,
}

impl<'a> AnswerReader<'a> {
    fn answer(&mut self, item_count: usize) -> Value {
        match self.number() {
            0 => json!({
                "status": "reserved",
                "reference": self.text(),
                "order_number": self.number(),
                "deadline_ms": self.number(),
                "turn_ends_ms": self.number(),
                "items": (0..item_count).map(|_| self.item()).collect::<Value>(),
            }),
            1 => json!({
                "status": "sold",
                "order": self.text(),
                "repeated": self.number() == 1,
                "message": self.shared_text(None),
            }),
            kind => self.shared_text(Some(kind - 2)).parse().unwrap(),
        }
    }

    fn item(&mut self) -> Value {
        json!({ "drop": self.shared_text(None), "slot_ms": self.number() })
    }

    /// Reads its index first, unless the caller has it.
    fn shared_text(&mut self, index: Option<usize>) -> &'a str {
        let index = index.unwrap_or_else(|| self.number());
        if index == self.shared.len() {
            let text = self.text();
            self.shared.push(text);
        }
        self.shared[index]
    }

    fn text(&mut self) -> &'a str {
        let len = self.number();
        str::from_utf8(self.rest.split_off(..len).unwrap()).unwrap()
    }

    fn number(&mut self) -> usize {
        match usize::from(*self.rest.split_off_first().unwrap()) {
            byte @ ..0x80 => byte,
            byte => byte - 0x80 + (self.number() << 7),
        }
    }
}
