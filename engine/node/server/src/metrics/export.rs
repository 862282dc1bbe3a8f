//! Exports our own types of metrics. The crate prometheus-client implements the OpenMetrics text
//! format, and exports its own types itself.
//!
//! Deliberately not here: the list of metrics.

use std::fmt::Result;

use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, EncodeLabelSet, EncodeMetric,
    MetricEncoder, NoLabelSet,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use sluice_protocol::Status;
use sluice_protocol::operation::Operation;

use super::cells::{AnswerCounts, HOLD_KINDS, RejectionCounts, RoleCell};
use super::histogram::{DurationHistogram, SizeHistogram};
use super::labels::{RejectionReason, Role};

/// The exponent of the highest power of two that has its own histogram bucket. 2²⁴ means 16.8 s for
/// a duration in microseconds, or 16.8 million items.
const EXPONENT_MAX: u32 = 24;
const MICROS_PER_SECOND: f64 = 1e6;

/// Writes one metric: help text, type and samples. A help text from a doc comment starts with a
/// space, which is removed.
pub(super) fn export(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    metric: &impl EncodeMetric,
) -> Result {
    metric.encode(encoder.encode_descriptor(name, help.trim(), None, metric.metric_type())?)
}

/// Writes a counter or a gauge with one time series for each pair of labels and value.
pub(super) fn export_series<V: EncodeCounterValue + EncodeGaugeValue>(
    encoder: &mut DescriptorEncoder<'_>,
    (name, metric_type, help): (&str, MetricType, &str),
    samples: impl Iterator<Item = (impl EncodeLabelSet, V)>,
) -> Result {
    let mut family = encoder.encode_descriptor(name, help.trim(), None, metric_type)?;
    for (labels, value) in samples {
        let mut series = family.encode_family(&labels)?;
        match metric_type {
            MetricType::Counter => series.encode_counter::<NoLabelSet, _, u64>(&value, None)?,
            _ => series.encode_gauge(&value)?,
        }
    }
    Ok(())
}

/// Writes metrics that have one time series for each row. The first line names the rows and their
/// labels. Each metric then has its help text, its name, its type and its value.
macro_rules! series {
    ($encoder:ident, for $row:pat in $rows:expr => $labels:expr;
     $($(#[doc = $help:literal])+ $name:literal: $type:ident = $value:expr;)*) => {$(
        $crate::metrics::export::export_series(
            $encoder,
            ($name, prometheus_client::metrics::MetricType::$type, concat!($($help),+)),
            $rows.map(|$row| ($labels, $value)),
        )?;
    )*};
}
pub(super) use series;

impl EncodeMetric for RoleCell {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> Result {
        let current = self.get();
        for role in Role::ALL {
            encoder.encode_family(role)?.encode_gauge(&u32::from(*role == current))?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Gauge
    }
}

impl EncodeMetric for AnswerCounts {
    /// Exports only the pairs of request kind and status that have occurred, because most pairs are
    /// impossible. The answers to holds are always exported, so that a monitoring system
    /// can compute their rates before the first sale.
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> Result {
        for &kind in Operation::ALL {
            for status in Status::ALL {
                let answers = self.get(kind, *status);
                if answers > 0 || HOLD_KINDS.contains(&kind) {
                    let labels = [("kind", kind.name()), ("status", status.name())];
                    ConstCounter::new(answers).encode(encoder.encode_family(&labels)?)?;
                }
            }
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Counter
    }
}

impl EncodeMetric for RejectionCounts {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> Result {
        for reason in RejectionReason::ALL {
            ConstCounter::new(self.get(*reason)).encode(encoder.encode_family(reason)?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Counter
    }
}

impl EncodeMetric for SizeHistogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> Result {
        let snapshot = self.snapshot();
        let buckets = snapshot.powers_of_two(EXPONENT_MAX);
        encoder.encode_histogram::<NoLabelSet>(
            snapshot.sum() as f64,
            snapshot.count(),
            &buckets,
            None,
        )
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}

impl EncodeMetric for DurationHistogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> Result {
        let snapshot = self.snapshot();
        let mut buckets = snapshot.powers_of_two(EXPONENT_MAX);
        for (bound, _) in &mut buckets {
            *bound /= MICROS_PER_SECOND;
        }
        let sum = snapshot.sum() as f64 / MICROS_PER_SECOND;
        encoder.encode_histogram::<NoLabelSet>(sum, snapshot.count(), &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Histogram
    }
}
