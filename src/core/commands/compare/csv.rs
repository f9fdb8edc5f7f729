//! A comparison as CSV.

use rebound_batch::compare::{CompareReport, Metric, VariantComparison};

/// Returns one CSV line for each figure. Times are in nanoseconds.
pub fn of_versions(report: &CompareReport) -> String {
    let mut text = "scenario,behaviour,figure,statistic,value\n".to_owned();
    for scenario in &report.scenarios {
        for column in &scenario.versions {
            let mut line = |figure: &str, statistic: &str, value: String| {
                let cells = [&scenario.scenario, &column.version, figure, statistic];
                let cells = cells.map(csv_field).join(",");
                text.push_str(&format!("{cells},{value}\n"));
            };

            let outages = [
                ("client-read-outage", column.client_read_outages),
                ("client-write-outage", column.client_write_outages),
            ];
            let figures = Metric::ALL.into_iter().filter_map(|metric| {
                let spread = column.figures.get(metric.name())?;
                Some((metric.name(), *spread))
            });
            for (name, spread) in figures.chain(outages) {
                line(name, "mean", spread.mean.to_string());
                line(name, "p50", spread.p50.to_string());
                line(name, "p99", spread.p99.to_string());
                line(name, "max", spread.max.to_string());
            }

            for (code, count) in &column.errors {
                line(&format!("errors {code}"), "sum", count.to_string());
            }
            for (name, difference) in column.against_first.iter().flatten() {
                line(name, "difference", difference.mean.to_string());
                line(name, "difference low", difference.low.to_string());
                line(name, "difference high", difference.high.to_string());
            }
        }
    }
    text
}

/// Returns one CSV line for each statistic. Times are in nanoseconds.
pub fn of_variants(report: &CompareReport, variants: &VariantComparison) -> String {
    let mut text = "variant,figure,statistic,value\n".to_owned();
    for row in &variants.rows {
        for (name, figure) in &row.figures {
            let mut values = vec![
                ("mean", figure.mean),
                ("mean low", figure.low),
                ("mean high", figure.high),
            ];
            if let Some(difference) = figure.against_first {
                values.extend([
                    ("difference", difference.mean),
                    ("difference low", difference.low),
                    ("difference high", difference.high),
                ]);
            }
            for (statistic, value) in values {
                text += &format!("{},{name},{statistic},{value}\n", csv_field(&row.label));
            }
        }
    }

    for row in report.tables.iter().flat_map(|table| &table.rows) {
        if let Some(standing) = &row.standing {
            let better = standing.beaten_by.len();
            text += &format!("{},beaten-by,count,{better}\n", csv_field(&row.label));
        }
    }
    text
}

/// Quotes a field if RFC 4180 requires it.
fn csv_field(cell: &str) -> String {
    // A spreadsheet would evaluate the cell as a formula.
    if cell.trim_start().starts_with(['=', '+', '-', '@']) {
        return csv_field(&format!("'{cell}"));
    }
    if cell.contains([',', '"', '\n', '\r']) {
        format!("\"{}\"", cell.replace('"', "\"\""))
    } else {
        cell.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_are_quoted_where_they_must_be() {
        assert_eq!(csv_field("plain"), "plain");
        assert_eq!(csv_field("a,\"b\""), "\"a,\"\"b\"\"\"");
    }
}
