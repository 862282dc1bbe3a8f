//! Draws a measurement as an SVG file: latency by percentile at the top, and the rate over time at
//! the bottom. A comparison is drawn as a bar for each ratio.
//!
//! The file contains no scripts and no fonts. Deliberately not here: the measurement itself.

use std::fmt::Write;

use crate::measure::{Measurement, SERIES_STEP};

const WIDTH: f64 = 900.0;
const HEIGHT: f64 = 620.0;
const LEFT: f64 = 90.0;
const RIGHT: f64 = 870.0;

/// The upper and lower edge of a panel. The chart has two panels.
#[derive(Clone, Copy)]
struct Panel {
    top: f64,
    bottom: f64,
}

const LATENCY: Panel = Panel { top: 70.0, bottom: 320.0 };
const RATE: Panel = Panel { top: 390.0, bottom: 570.0 };

/// The percentile axis has the unit "nines": 90 % is 1, 99 % is 2, and 99.9 % is 3. It ends at this
/// value, which is 99.999 %.
const NINES_MAX: f64 = 5.0;

/// Number of points of the latency curve for each nine.
const POINTS_PER_NINE: usize = 20;

/// The bars begin here, and the longest one has this length.
const BARS_LEFT: f64 = 320.0;
const BAR_LEN_MAX: f64 = 340.0;
const BAR_STEP: f64 = 24.0;

/// One row of a comparison. A ratio below 1 means that Sluice is slower.
pub(crate) struct RatioBar {
    pub(crate) group: &'static str,
    pub(crate) label: String,
    pub(crate) ratio: f64,
    pub(crate) remark: String,
}

/// Returns the SVG text of a comparison. Its axis starts at zero, and has a line at 1.
pub(crate) fn ratios_svg(title: &str, note: &str, bars: &[RatioBar]) -> String {
    let unit = BAR_LEN_MAX / bars.iter().map(|bar| bar.ratio).fold(1.0, f64::max);
    let mut out = String::new();
    let mut y = 84.0;
    for group in bars.chunk_by(|one, next| one.group == next.group) {
        text(&mut out, WIDTH - RIGHT, y, "start", 14, group[0].group);
        for bar in group {
            let colour = if bar.ratio < 1.0 { "#e07b00" } else { "#1565c0" };
            let _ = writeln!(
                out,
                "<path d=\"M{BARS_LEFT} {}h{:.1}\" stroke=\"{colour}\" stroke-width=\"16\"/>",
                y - 4.0,
                bar.ratio * unit
            );
            let after = BARS_LEFT + bar.ratio.max(1.0) * unit + 6.0;
            text(&mut out, BARS_LEFT - 8.0, y, "end", 13, &bar.label);
            text(&mut out, after, y, "start", 13, &format!("{:.2} ×", bar.ratio));
            text(&mut out, RIGHT, y, "end", 12, &bar.remark);
            y += BAR_STEP;
        }
        y += BAR_STEP / 2.0;
    }
    let x = BARS_LEFT + unit;
    let _ = writeln!(out, "<path d=\"M{x:.1} 64V{y}\" stroke=\"#222\"/>");
    text(&mut out, x - 6.0, y - 4.0, "end", 12, "Sluice is slower");
    text(&mut out, x + 6.0, y - 4.0, "start", 12, "Sluice is faster");
    text(&mut out, WIDTH - RIGHT, 28.0, "start", 16, &escape(title));
    text(&mut out, WIDTH - RIGHT, 48.0, "start", 12, &escape(note));
    opening(y + BAR_STEP / 2.0) + &out + "</svg>\n"
}

/// Returns the SVG text of a measurement with this title.
pub fn svg(title: &str, measured: &Measurement) -> String {
    let mut out = opening(HEIGHT);
    text(&mut out, LEFT, 28.0, "start", 16, &escape(title));
    latency(&mut out, measured);
    rate(&mut out, measured);
    out.push_str("</svg>\n");
    out
}

fn opening(height: f64) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" \
         font-family=\"sans-serif\" \
         font-size=\"13\">\n<rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n"
    )
}

/// Draws the latency on a logarithmic axis over the percentile. The percentile axis is described at
/// [`NINES_MAX`].
fn latency(out: &mut String, measured: &Measurement) {
    text(out, LEFT, LATENCY.top - 12.0, "start", 13, "latency by percentile");
    let histogram = &measured.histogram;
    let min_power = (histogram.min().max(1) as f64).log10().floor();
    let max_power = (histogram.max().max(10) as f64).log10().ceil().max(min_power + 1.0);
    let y = |ns: f64| {
        LATENCY.bottom
            - (ns.max(1.0).log10() - min_power) / (max_power - min_power)
                * (LATENCY.bottom - LATENCY.top)
    };
    let x = |nines: f64| LEFT + nines / NINES_MAX * (RIGHT - LEFT);
    for power in min_power as i32..=max_power as i32 {
        let ns = 10_f64.powi(power);
        grid_line(out, y(ns), &duration(ns));
    }
    for (nines, name) in
        [(0.0, "0"), (0.301, "50"), (1.0, "90"), (2.0, "99"), (3.0, "99.9"), (4.0, "99.99")]
    {
        text(out, x(nines), LATENCY.bottom + 18.0, "middle", 12, &format!("{name} %"));
    }
    let points = (0..=NINES_MAX as usize * POINTS_PER_NINE).map(|step| {
        let nines = step as f64 / POINTS_PER_NINE as f64;
        let value = histogram.value_at_quantile(1.0 - 10_f64.powf(-nines));
        (x(nines), y(value as f64))
    });
    curve(out, points);
}

/// Draws the rate over time. The axis starts at zero.
fn rate(out: &mut String, measured: &Measurement) {
    text(out, LEFT, RATE.top - 12.0, "start", 13, "outcomes a second, over time");
    let per_second = |count: u64| count as f64 / SERIES_STEP.as_secs_f64();
    let max_rate = measured.series.iter().map(|count| per_second(*count)).fold(1.0, f64::max);
    let seconds = measured.series.len() as f64 * SERIES_STEP.as_secs_f64();
    let y = |rate: f64| RATE.bottom - rate / max_rate * (RATE.bottom - RATE.top);
    let x = |second: f64| LEFT + second / seconds.max(1.0) * (RIGHT - LEFT);
    for fraction in [0.0, 0.5, 1.0] {
        grid_line(out, y(max_rate * fraction), &format!("{:.0}", max_rate * fraction));
    }
    for second in 0..=seconds as u32 {
        text(out, x(f64::from(second)), RATE.bottom + 18.0, "middle", 12, &format!("{second} s"));
    }
    let steps = measured.series.iter().enumerate();
    curve(
        out,
        steps.map(|(index, count)| {
            (x(index as f64 * SERIES_STEP.as_secs_f64()), y(per_second(*count)))
        }),
    );
}

fn grid_line(out: &mut String, y: f64, name: &str) {
    let _ = writeln!(out, "<path d=\"M{LEFT} {y:.1}H{RIGHT}\" stroke=\"#ddd\"/>");
    text(out, LEFT - 8.0, y + 4.0, "end", 12, name);
}

fn curve(out: &mut String, points: impl Iterator<Item = (f64, f64)>) {
    let points: Vec<String> = points.map(|(x, y)| format!("{x:.1},{y:.1}")).collect();
    let points = points.join(" ");
    let _ = writeln!(
        out,
        "<polyline points=\"{points}\" fill=\"none\" stroke=\"#1565c0\" stroke-width=\"2\"/>"
    );
}

fn text(out: &mut String, x: f64, y: f64, anchor: &str, size: u32, text: &str) {
    let _ = writeln!(
        out,
        "<text x=\"{x:.1}\" y=\"{y:.1}\" text-anchor=\"{anchor}\" font-size=\"{size}\">{text}</text>"
    );
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

/// Formats a power of ten of nanoseconds, for example `10 ms`.
fn duration(ns: f64) -> String {
    match ns {
        ns if ns >= 1e9 => format!("{} s", ns / 1e9),
        ns if ns >= 1e6 => format!("{} ms", ns / 1e6),
        ns if ns >= 1e3 => format!("{} µs", ns / 1e3),
        ns => format!("{ns} ns"),
    }
}
