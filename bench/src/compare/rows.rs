//! The rows of the comparison: which trials each one compares, and by which figure.

use clap::ValueEnum;
use serde::Serialize;

use super::trial::{Contender, Trial};
use crate::protocol::sluice::CARTS_MAX;
use crate::workload::WorkloadKind::{Hot, Keys, SoldOut};

/// The connections of a front node. With fewer, its batches are smaller than in a large sale. With
/// many more, the usual limit of 1,024 open files is too low.
const FRONT_CONNECTIONS: usize = 500;

/// The values of `--rows`.
#[derive(Clone, Copy, Debug, Serialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub(super) enum RowName {
    /// Redis port ÷ Valkey, one call each
    Single,
    /// Redis port ÷ Valkey, pipeline of 16
    Pipeline,
    /// Redis port ÷ Valkey, sold out, one call each
    SoldOut,
    /// Native ÷ Valkey, best batch
    Batch,
    /// With two limited buyer keys ÷ without, native
    Keys,
    /// Leader's CPU for a refusal, through a front node ÷ direct
    FrontRefusal,
    /// Leader's CPU for a hold, through a front node ÷ direct
    FrontHold,
    /// Redis port ÷ PostgreSQL with UPDATE of one row
    PostgresUpdate,
    /// Redis port ÷ PostgreSQL with a row for each unit and SKIP LOCKED
    PostgresSkipLocked,
}

/// What a row compares.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum RowFigure {
    Rate,
    Cpu,
}

pub(super) struct RowPlan {
    pub(super) name: RowName,
    pub(super) figure: RowFigure,
    /// The numerator and the denominator. On each side, the trial with the best median rate counts.
    pub(super) sides: [Vec<Trial>; 2],
}

impl RowName {
    pub(super) fn plan(self) -> RowPlan {
        use Contender::{Front, Native, RedisPort, Valkey};
        use RowFigure::{Cpu, Rate};
        let load = |connections, pipeline| {
            move |server, workload, frame| {
                vec![Trial { server, workload, connections, pipeline, frame }]
            }
        };
        let (calls, crowd, peak) = (load(50, 1), load(FRONT_CONNECTIONS, 1), load(16, 2));
        let single = |server| calls(server, Hot, 1);
        let port = |kind, frame| [RedisPort, Valkey].map(|it| calls(it, kind, frame));
        let front = |kind| [Front, RedisPort].map(|it| crowd(it, kind, 1));
        let (figure, sides) = match self {
            Self::Single => (Rate, port(Hot, 1)),
            Self::Pipeline => (Rate, port(Hot, 16)),
            Self::SoldOut => (Rate, port(SoldOut, 1)),
            Self::Batch => {
                let native = [calls, peak].map(|load| load(Native, Hot, CARTS_MAX));
                let valkey = [16, 64].map(|frame| calls(Valkey, Hot, frame));
                (Rate, [native.concat(), valkey.concat()])
            }
            Self::Keys => (Rate, [Keys, Hot].map(|it| peak(Native, it, CARTS_MAX))),
            Self::FrontRefusal => (Cpu, front(SoldOut)),
            Self::FrontHold => (Cpu, front(Hot)),
            Self::PostgresUpdate => (Rate, [RedisPort, Contender::PostgresRow].map(single)),
            Self::PostgresSkipLocked => (Rate, [RedisPort, Contender::PostgresUnits].map(single)),
        };
        RowPlan { name: self, figure, sides }
    }
}
