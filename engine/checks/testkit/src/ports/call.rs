//! A request in words that belong to no port, and a function for each kind.

use serde_json::{Map, Value, json};

/// What a call asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    HoldCart,
    ShowCart,
    ShowTurn,
    AnnouncePayment,
    Settle,
    ReturnPurchase,
    Cancel,
    Extend,
    ShowOrder,
    Return,
    Exchange,
    Transfer,
    Join,
    Claim,
    Leave,
    Bind,
    MovePlace,
    ShowLine,
    PutBeaconValue,
    Forget,
    PutProduct,
    ChangeTerms,
    ReuseName,
    ShowProduct,
    ShowAvailable,
    Restock,
    WriteOff,
    Count,
    SetStock,
    Seal,
    Retire,
    SetDraws,
    ListDraws,
    SetReturnTerms,
    ShowReturnTerms,
}

/// A verb with its fields, which have their names in JSON.
#[derive(Clone, Debug)]
pub struct Call {
    pub(super) verb: Verb,
    pub(super) fields: Map<String, Value>,
    pub(super) is_malformed: bool,
}

impl Call {
    fn new(verb: Verb) -> Self {
        Self { verb, fields: Map::new(), is_malformed: false }
    }

    pub fn is_hold(&self) -> bool {
        self.verb == Verb::HoldCart
    }

    /// Sets a field.
    pub fn with(&self, name: &str, value: impl Into<Value>) -> Self {
        let mut call = self.clone();
        call.fields.insert(name.to_owned(), value.into());
        call
    }

    pub fn with_items(&self, items: &[(&str, u32)]) -> Self {
        self.with("items", item_list(items))
    }

    /// Lets the item at this index ask for the deal.
    pub fn with_deal(&self, index: usize) -> Self {
        let mut call = self.clone();
        call.fields["items"][index]["deal"] = true.into();
        call
    }

    /// Says that the call is invalid whatever the state is. HTTP has its own status for this.
    pub fn malformed(self) -> Self {
        Self { is_malformed: true, ..self }
    }
}

pub fn hold_cart(cart: &str, user: &str, items: &[(&str, u32)]) -> Call {
    Call::new(Verb::HoldCart).with("cart", cart).with("user", user).with_items(items)
}

pub fn show_cart(cart: &str) -> Call {
    Call::new(Verb::ShowCart).with("cart", cart)
}

pub fn show_turn(drop: &str, user: &str) -> Call {
    Call::new(Verb::ShowTurn).with("drop", drop).with("user", user)
}

pub fn announce_payment(reference: &str) -> Call {
    Call::new(Verb::AnnouncePayment).with("reference", reference)
}

pub fn settle(reference: &str, payment: &str) -> Call {
    Call::new(Verb::Settle).with("reference", reference).with("payment", payment)
}

pub fn return_purchase(id: &str, reference: &str) -> Call {
    Call::new(Verb::ReturnPurchase).with("id", id).with("reference", reference)
}

pub fn cancel(id: &str) -> Call {
    Call::new(Verb::Cancel).with("id", id)
}

pub fn extend(id: &str, deadline_ms: u64) -> Call {
    Call::new(Verb::Extend).with("id", id).with("deadline_ms", deadline_ms)
}

pub fn show_order(id: &str) -> Call {
    Call::new(Verb::ShowOrder).with("id", id)
}

pub fn take_back(id: &str, order: &str) -> Call {
    Call::new(Verb::Return).with("id", id).with("order", order)
}

pub fn exchange(id: &str, order: &str, new_items: &[(&str, u32)]) -> Call {
    let call = Call::new(Verb::Exchange).with("id", id).with("order", order);
    call.with("new_items", item_list(new_items))
}

pub fn transfer(id: &str, order: &str, to: &str) -> Call {
    Call::new(Verb::Transfer).with("id", id).with("order", order).with("to", to)
}

pub fn join(sale: &str, user: &str) -> Call {
    Call::new(Verb::Join).with("sale", sale).with("user", user)
}

pub fn claim(sale: &str, user: &str, place: &str) -> Call {
    Call::new(Verb::Claim).with("sale", sale).with("user", user).with("place", place)
}

pub fn leave(sale: &str, user: &str, place: &str) -> Call {
    Call::new(Verb::Leave).with("sale", sale).with("user", user).with("place", place)
}

pub fn bind(ticket: &str, user: &str) -> Call {
    Call::new(Verb::Bind).with("ticket", ticket).with("user", user)
}

pub fn move_place(sale: &str, user: &str, place: &str, to: &str) -> Call {
    let call = Call::new(Verb::MovePlace).with("sale", sale).with("user", user);
    call.with("place", place).with("to", to)
}

pub fn show_line(sale: &str) -> Call {
    Call::new(Verb::ShowLine).with("sale", sale)
}

pub fn put_beacon_value(sale: &str, value: &str) -> Call {
    Call::new(Verb::PutBeaconValue).with("sale", sale).with("value", value)
}

pub fn forget(user: &str) -> Call {
    Call::new(Verb::Forget).with("user", user)
}

pub fn put_product(product: &str, stock: u64) -> Call {
    Call::new(Verb::PutProduct).with("product", product).with("stock", stock)
}

pub fn change_terms(product: &str) -> Call {
    Call::new(Verb::ChangeTerms).with("product", product)
}

pub fn reuse_name(product: &str, stock: u64) -> Call {
    Call::new(Verb::ReuseName).with("product", product).with("stock", stock)
}

pub fn show_product(product: &str) -> Call {
    Call::new(Verb::ShowProduct).with("product", product)
}

pub fn show_available(product: &str) -> Call {
    Call::new(Verb::ShowAvailable).with("product", product)
}

pub fn restock(id: &str, product: &str, quantity: u32) -> Call {
    Call::new(Verb::Restock).with("id", id).with("product", product).with("quantity", quantity)
}

pub fn write_off(id: &str, product: &str, quantity: u32) -> Call {
    Call::new(Verb::WriteOff).with("id", id).with("product", product).with("quantity", quantity)
}

pub fn count(id: &str, product: &str, units: u32) -> Call {
    Call::new(Verb::Count).with("id", id).with("product", product).with("units", units)
}

pub fn set_stock(id: &str, product: &str, stock: u64) -> Call {
    Call::new(Verb::SetStock).with("id", id).with("product", product).with("stock", stock)
}

pub fn seal(product: &str) -> Call {
    Call::new(Verb::Seal).with("product", product)
}

pub fn retire(product: &str) -> Call {
    Call::new(Verb::Retire).with("product", product)
}

pub fn set_draws(product: &str, draws: &[(&str, u32)]) -> Call {
    Call::new(Verb::SetDraws).with("product", product).with("draws", item_list(draws))
}

pub fn list_draws(product: &str) -> Call {
    Call::new(Verb::ListDraws).with("product", product)
}

pub fn set_return_terms(product: &str) -> Call {
    Call::new(Verb::SetReturnTerms).with("product", product)
}

pub fn show_return_terms(product: &str) -> Call {
    Call::new(Verb::ShowReturnTerms).with("product", product)
}

fn item_list(items: &[(&str, u32)]) -> Value {
    let item = |(product, units): &(&str, u32)| json!({ "product": product, "quantity": units });
    items.iter().map(item).collect()
}
