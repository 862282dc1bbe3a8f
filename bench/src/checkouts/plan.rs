//! The rows of the comparison: who calls, what for, against which peers, and the goal.

use clap::ValueEnum;

use self::CheckoutJob::{Buy, Rush, SoldOut};
use self::CheckoutRuntime::{Asyncio, Go, Java, Node, Python};

pub(super) const ROWS: [CheckoutPlan; 15] = [
    row(Rush, Node, 500, Some(2.0)),
    row(Buy, Node, 500, Some(4.0)),
    row(Buy, Node, 50, Some(3.0)),
    row(Buy, Java, 500, Some(4.0)),
    row(Buy, Go, 500, Some(3.0)),
    row(Buy, Asyncio, 500, Some(2.0)),
    row(Buy, Python, 16, None),
    row(Buy, Node, 1, None),
    row(SoldOut, Node, 500, Some(2.5)),
    row(SoldOut, Node, 50, Some(1.5)),
    row(SoldOut, Java, 500, Some(2.0)),
    row(SoldOut, Go, 500, Some(2.0)),
    row(SoldOut, Asyncio, 500, Some(1.5)),
    row(SoldOut, Python, 16, None),
    row(SoldOut, Node, 1, None),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckoutJob {
    Buy,
    SoldOut,
    /// A fixed number of buyers for few units. Every third winner gives up.
    Rush,
}

/// How a shop runs its Valkey, which always has two replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum CheckoutPeer {
    /// Batches, and each answer waits until two servers have synced, as with Sluice
    Durable,
    /// Batches, and one sync a second
    Tuned,
    /// One script call for each buyer, and one sync a second
    Usual,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CheckoutRuntime {
    Node,
    Java,
    Go,
    /// Python with tasks in one process.
    Asyncio,
    /// A process for each caller.
    Python,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct CheckoutPlan {
    pub(super) job: CheckoutJob,
    runtime: CheckoutRuntime,
    pub(super) callers: u16,
    /// The least ratio to the durable peer.
    pub(super) goal: Option<f64>,
}

const fn row(
    job: CheckoutJob,
    runtime: CheckoutRuntime,
    callers: u16,
    goal: Option<f64>,
) -> CheckoutPlan {
    CheckoutPlan { job, runtime, callers, goal }
}

impl CheckoutPeer {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Durable => "durable",
            Self::Tuned => "tuned",
            Self::Usual => "usual",
        }
    }
}

impl CheckoutPlan {
    pub(super) fn parse(name: &str) -> Result<Self, String> {
        let found = ROWS.into_iter().find(|plan| plan.name() == name);
        found.ok_or_else(|| format!("the rows are {}", ROWS.map(Self::name).join(", ")))
    }

    pub(super) fn name(self) -> String {
        let ending = match self.job {
            Buy => "",
            SoldOut => "-sold-out",
            Rush => "-rush",
        };
        format!("{}-{}{ending}", self.runtime_name().to_lowercase(), self.callers)
    }

    /// Describes the shop for a chart.
    pub(super) fn label(self) -> String {
        let callers = match self.callers {
            1 => "caller",
            _ if self.runtime == Python => "processes",
            _ => "callers",
        };
        format!("{}, {} {callers}", self.runtime_name(), self.callers)
    }

    /// Separate processes cannot share a batch.
    pub(super) fn peers(self) -> &'static [CheckoutPeer] {
        match self.runtime {
            Node => &[CheckoutPeer::Durable, CheckoutPeer::Tuned, CheckoutPeer::Usual],
            Java => &[CheckoutPeer::Durable, CheckoutPeer::Usual],
            Go | Asyncio => &[CheckoutPeer::Durable],
            Python => &[CheckoutPeer::Usual],
        }
    }

    pub(super) fn program(self) -> String {
        format!("checkouts-{}", self.runtime_name().to_lowercase())
    }

    pub(super) fn processes(self) -> u16 {
        if self.runtime == Python { self.callers } else { 1 }
    }

    /// What the callers of the program can be.
    pub(super) fn forms(self) -> &'static [&'static str] {
        match self.runtime {
            Node | Asyncio => &["tasks"],
            Go => &["goroutines"],
            Java => &["threads", "futures"],
            Python => &["processes"],
        }
    }

    /// How often each form is warmed up. The compiler of a JVM needs many seconds.
    pub(super) fn warm_ups(self) -> usize {
        if self.runtime == Java { 4 } else { 1 }
    }

    fn runtime_name(self) -> &'static str {
        match self.runtime {
            Node => "Node",
            Java => "Java",
            Go => "Go",
            Asyncio => "asyncio",
            Python => "Python",
        }
    }
}
