//! A small order system. It reads the stream of events and prints each sale. After a restart, it
//! continues with the first event that it has not acknowledged.
//!
//! Start a server with `cargo run --release -- serve`. Then run this example in one or more
//! terminals: `cargo run -p sluice-client --example consumer [sluice://host:7400] [group]`
//!
//! All processes with the same group name share the events of the stream: each event goes to one of
//! them. Use a group name that no other program uses.

use sluice_client::{Client, ConsumerMessage, Delivery, EventKind, Start};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let url = arguments.next().unwrap_or_else(|| "sluice://127.0.0.1:7400".to_owned());
    let group = arguments.next().unwrap_or_else(|| "consumer-example".to_owned());
    let client = Client::builder().name("consumer").connect(&url).await?;
    let mut consumer = client.consume(&group).start(Start::Beginning).open().await?;
    loop {
        let message = tokio::select! {
            message = consumer.next() => message,
            _ = tokio::signal::ctrl_c() => break,
        };
        match message {
            None => return Ok(()),
            Some(Ok(ConsumerMessage::Event(delivery))) => process_delivery(delivery),
            Some(Ok(ConsumerMessage::Gap { from, to })) => {
                println!("events {from} to {to} were deleted");
            }
            Some(Ok(other)) => println!("{other:?}"),
            Some(Err(error)) if error.is_transient() => println!("{error}; the consumer continues"),
            Some(Err(error)) => return Err(error.into()),
        }
    }
    // Sends the last acknowledgements and leaves the group. The other members get the partitions at
    // once.
    consumer.close().await?;
    Ok(())
}

/// Processes one event.
///
/// An event can be delivered more than once. A real order system therefore stores the event's
/// sequence and its own changes in one transaction, and ignores an event whose sequence is already
/// stored. Then each event takes effect exactly once.
fn process_delivery(delivery: Delivery) {
    let (event, texts) = (delivery.event(), delivery.texts());
    if event.kind == EventKind::Confirmed {
        // A key is the shop's text, or else the number. A text can contain any character.
        let (product, user) = (texts.product_key(event.product), texts.user_key(event.user));
        let sale = format!("{} of product {product} to user {user}", event.quantity);
        println!("#{} sold: {}", event.sequence, sale.escape_debug());
        if let Some(note) = texts.note() {
            let order = texts.id_key(event.id).to_string();
            println!("  order {} has the note {}", order.escape_debug(), note.escape_ascii());
        }
    }
    if delivery.ack().is_err() {
        println!("not acknowledged: the event now belongs to another member");
    }
}
