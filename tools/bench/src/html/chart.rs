//! Line charts as inline SVG.

use plotters::prelude::*;

pub(super) type Error = DrawingAreaErrorKind<std::io::Error>;

const SIZE: (u32, u32) = (520, 250);
/// These colors are placeholders. The style sheet selects elements by them, and applies a light or a dark palette.
const GRID: RGBColor = RGBColor(128, 128, 128);
const SERIES: [RGBColor; 4] = [RGBColor(0, 0, 1), RGBColor(0, 0, 2), RGBColor(0, 0, 3), RGBColor(0, 0, 4)];

/// The points of a line. `None` leaves a gap.
pub(super) type Line = Vec<Option<(f64, f64)>>;

/// The range of an axis, the maximum number of its labels, and their format.
pub(super) struct Axis {
    pub(super) range: std::ops::Range<f64>,
    pub(super) labels: usize,
    pub(super) format: fn(f64) -> String,
}

/// Draws up to four lines, the first on top.
pub(super) fn draw(x: Axis, y: Axis, lines: &[Line]) -> Result<String, Error> {
    let mut svg = String::new();
    {
        let area = SVGBackend::with_string(&mut svg, SIZE).into_drawing_area();
        let mut chart = ChartBuilder::on(&area)
            .margin_top(10)
            .margin_right(24)
            .x_label_area_size(26)
            .y_label_area_size(60)
            .build_cartesian_2d(x.range, y.range)?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .max_light_lines(0)
            .bold_line_style(GRID)
            .axis_style(GRID)
            .label_style(("sans-serif", 15))
            .x_labels(x.labels)
            .y_labels(y.labels)
            .x_label_formatter(&|value| (x.format)(*value))
            .y_label_formatter(&|value| (y.format)(*value))
            .draw()?;
        for (line, color) in lines.iter().zip(SERIES).rev() {
            for stretch in line.split(Option::is_none).filter(|stretch| !stretch.is_empty()) {
                // A line of one point would be invisible.
                let radius = if stretch.len() == 1 { 2 } else { 0 };
                let points = stretch.iter().flatten().copied();
                chart.draw_series(LineSeries::new(points, color.stroke_width(2)).point_size(radius))?;
            }
        }
        area.present()?;
    }
    Ok(svg)
}
