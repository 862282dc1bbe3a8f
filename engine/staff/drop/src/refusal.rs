//! Says in a shop's words why the ledger has refused a change of a drop.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, ProductId, SaleName};
use sluice_protocol::drops::{DropFault, DropRefusal};

use crate::values::ShopZone;

/// The cause in sentences. It leaves out the names that it cannot read from the cluster.
pub async fn explain_refusal(client: &Client, refusal: DropRefusal, zone: &ShopZone) -> String {
    let text = refusal.fault.text();
    let time = zone.format_seconds(refusal.time_ms);
    match refusal.fault {
        DropFault::Overlap => {
            let other = DropCalls { client, name: SaleName::NONE }.name_of_sale(refusal.other_sale);
            let product = client.product(ProductId(refusal.subject));
            let (Ok(Some(other)), Ok(Some(product))) = (other.await, product.await) else {
                return format!("{text} This begins at {time}.");
            };
            format!(
                "At {time}, {} is also in {other}. A product can be in one drop at a time, \
                 so one of them must close before the other begins. Set `closes` in its file, or \
                 use `sluice drop end`. A drop with slots can also `skip` a date.",
                product.key()
            )
        }
        DropFault::SlotsOverlap => format!("{text} It is the slot of {time}."),
        DropFault::TrialTooLate => format!("{text} That is at {time}."),
        DropFault::Outdated | DropFault::StockChanged => format!("{text} Make the plan again."),
        DropFault::NotADrop => {
            "A stored sale with buyers has this name. Give the drop another one.".into()
        }
        DropFault::Ended => "All times of the drop have passed.".to_owned(),
        _ => text.to_owned(),
    }
}
