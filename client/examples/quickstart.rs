//! A complete sale in one small program: it creates a product, holds a cart, settles its
//! payment, and reads the stock.
//!
//! Start a server with `cargo run --release -- serve`, then run
//! `cargo run -p sluice-client --example quickstart [sluice://host:7400]`.

use sluice_client::shop::{HoldResult, Settlement};
use sluice_client::{Cart, Client, Error, ProductTerms, Reference, Shop};

const PRODUCT: &str = "SNK-AIR-42";

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let url = std::env::args().nth(1).unwrap_or_else(|| "sluice://127.0.0.1:7400".to_owned());
    let client = Client::connect(&url).await?;

    // Staff usually do this with the file of a drop: 100 units, one for each user, and 15 minutes
    // in which to pay.
    let terms = ProductTerms { per_user_limit: 1, hold_ms: 900_000, ..ProductTerms::default() };
    println!("product created: {:?}", client.put_product(PRODUCT, 100, terms).await?);

    let shop = Shop::new(client.clone());
    println!("the page shows: {:?}", shop.offer(PRODUCT).await?);

    // The name of a cart is one purchase. So a second run of this program sells nothing.
    match shop.hold(Cart::new("cart-1", "ada").item(PRODUCT, 1)).await? {
        HoldResult::Held { reference, .. } => {
            println!("ask the provider to authorise a payment for {reference}");
            webhook(&shop, reference, "pay-1").await?;
        }
        HoldResult::Paid { message, .. } => println!("{message}"),
        HoldResult::Refused(refusal) => println!("{}", refusal.message),
        other => println!("nothing is held: {other:?}"),
    }

    if let Some(product) = client.product(PRODUCT).await? {
        println!(
            "{} free, {} held, {} sold of {}",
            product.free, product.held, product.sold, product.stock
        );
    }
    Ok(())
}

/// The provider says that a payment is authorised. It may say so late, and more than once.
async fn webhook(shop: &Shop, reference: Reference, payment: &str) -> Result<(), Error> {
    match shop.settle(reference, payment).await? {
        // If the capture fails for good, call `take_back` with `TakeBack::failed_payment`.
        Settlement::Sold { order, .. } => println!("capture {payment}, and then ship {order}"),
        Settlement::Refund { message, .. } => println!("void {payment}: {message}"),
        Settlement::Returned { message, .. } => println!("{message}"),
        other => println!("staff must decide: {other:?}"),
    }
    Ok(())
}
