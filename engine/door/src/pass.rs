//! Makes the pass with which staff see the shop while its customers wait.

use std::time::Duration;

use sluice_client::{Client, SaleName};

use crate::bulletin::BulletinReader;
use crate::error::DoorError;
use crate::room::named_base;
use crate::staff::unknown_sale;
use crate::visitor::{DoorKeys, StaffPass, cookies};

/// A pass in its two forms.
#[derive(Clone, Debug)]
pub struct IssuedPass {
    /// The path that gives it to a browser.
    pub path: String,
    /// The value of the header `Cookie` for a program.
    pub cookie: String,
    /// Its end, in milliseconds since 1970.
    pub expires_ms: u64,
}

/// Makes a pass for the room of a sale.
///
/// # Errors
/// The time is longer than the life of the keys, or the sale has no waiting room.
pub async fn issue(client: &Client, sale: &str, time: Duration) -> Result<IssuedPass, DoorError> {
    if time.is_zero() || time > Duration::from_millis(DoorKeys::LIFE_MS) {
        return Err(DoorError::Setting("give --length a time of up to 24h".to_owned()));
    }
    // The role `issue` is enough for a pass, and may not read the drop.
    let name = SaleName::new(sale).ok_or_else(|| unknown_sale(sale))?;
    let exchanged = BulletinReader::new(client.clone(), name).exchange(&[]).await?;
    let reply = exchanged.ok_or_else(|| unknown_sale(sale))?.reply;
    let keys = DoorKeys::from_reply(&reply)
        .ok_or_else(|| DoorError::Refused(format!("the drop {sale} has no waiting room")))?;
    let expires_ms = reply.clock_ms.get() + time.as_millis() as u64;
    let sealed = StaffPass::new(expires_ms).seal(&keys);
    Ok(IssuedPass {
        path: format!("{}pass?{sealed}", named_base(sale)),
        cookie: format!("{}_{sale}={sealed}", cookies::PASS),
        expires_ms,
    })
}
