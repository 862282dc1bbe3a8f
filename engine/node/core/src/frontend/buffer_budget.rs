//! The buffer memory of all connections of a net thread, and the share that each connection may
//! use.
//!
//! There are separate budgets for input and for replies. A connection that waits for reply memory
//! still holds its input. With one budget for both, the input of the waiting connections could fill
//! the budget. Then there would never be memory for their replies.
//!
//! The shares follow the dynamic thresholds of Choudhury and Hahne (1998): a connection may use up
//! to one eighth of the free memory. While little is used, this is far more than any connection
//! needs. As the memory fills up, the connections that use most are stopped first, and the rest
//! remains available to the others. Deliberately not here: which connections are closed to free
//! memory.

/// A connection may use the free memory divided by this number.
const SHARE_DIVISOR: usize = 8;

/// The budget for input or for replies of one net thread. Report every change with
/// [`Self::update`], and compare each connection's usage with [`Self::connection_max`].
#[derive(Debug)]
pub struct BufferBudget {
    max: usize,
    used: usize,
}

impl BufferBudget {
    /// A budget of `max` bytes.
    pub fn new(max: usize) -> Self {
        Self { max, used: 0 }
    }

    /// Records that the usage of a connection changed from `old_bytes` to `new_bytes`.
    pub fn update(&mut self, old_bytes: usize, new_bytes: usize) {
        self.used = (self.used + new_bytes)
            .checked_sub(old_bytes)
            .expect("a connection frees only what it uses");
    }

    /// The bytes that all connections use together.
    pub fn used(&self) -> usize {
        self.used
    }

    /// Whether `bytes` more fit into the budget. While no connection uses memory, any size fits.
    pub fn fits(&self, bytes: usize) -> bool {
        self.used == 0 || self.used + bytes <= self.max
    }

    /// The number of bytes that one connection may use before it is stopped.
    pub fn connection_max(&self) -> usize {
        self.max.saturating_sub(self.used) / SHARE_DIVISOR
    }

    /// The number of bytes that the caller must free by closing connections, while a request waits
    /// for `bytes`. The request fits afterwards, and half of the rest of the budget is free, so the
    /// other connections can continue.
    pub fn excess_for(&self, bytes: usize) -> usize {
        self.used.saturating_sub(self.max.saturating_sub(bytes) / 2)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heavy_connections_leave_memory_for_idle_ones() {
        const MAX: usize = 1 << 20;
        let mut budget = BufferBudget::new(MAX);
        let mut usage = [0; 1000];
        // Connections take 1 KiB each in turn, until all have reached the limit.
        while let Some(connection_usage) =
            usage.iter_mut().find(|bytes| **bytes + 1024 <= budget.connection_max())
        {
            *connection_usage += 1024;
            budget.update(0, 1024);
        }
        assert!(budget.fits(4096), "{} of {MAX} bytes are used", budget.used());
        assert!(usage.iter().all(|bytes| *bytes <= MAX / SHARE_DIVISOR));
        assert!(budget.excess_for(0) > 0);
        usage.iter().for_each(|bytes| budget.update(*bytes, 0));
        assert_eq!(
            (budget.used(), budget.excess_for(0), budget.connection_max()),
            (0, 0, MAX / SHARE_DIVISOR)
        );
    }

    #[test]
    fn an_unused_budget_accepts_any_size() {
        assert!(BufferBudget::new(10).fits(1000));
    }
}
