//! Draws a comparison as an SVG file, with a bar for each ratio. The file contains no scripts and
//! no fonts.

use std::fmt::Write;

const WIDTH: f64 = 900.0;
const RIGHT: f64 = 870.0;

/// The bars begin here, and the longest one has this length.
const BARS_LEFT: f64 = 320.0;
const BAR_LEN_MAX: f64 = 340.0;
const BAR_STEP: f64 = 24.0;

/// One row of a comparison. A ratio below 1 means that Sluice is slower.
pub(super) struct RatioBar {
    pub(super) group: &'static str,
    pub(super) label: String,
    pub(super) ratio: f64,
    pub(super) remark: String,
}

/// Returns the SVG text of a comparison. Its axis starts at zero, and has a line at 1.
pub(super) fn ratios_svg(title: &str, note: &str, bars: &[RatioBar]) -> String {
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

fn opening(height: f64) -> String {
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" \
         font-family=\"sans-serif\" \
         font-size=\"13\">\n<rect width=\"100%\" height=\"100%\" fill=\"#fff\"/>\n"
    )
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
