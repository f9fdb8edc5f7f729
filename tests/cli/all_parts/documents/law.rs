//! The law of a result's formats: each figure and verdict of the text is also on the page and in the
//! summary, and agrees with the JSON.

use itertools::Itertools;
use serde_json::Value;

use crate::support::program::Lab;

const VERDICTS: [&str; 9] = [
    "clean",
    "flagged",
    "inconclusive",
    "passed",
    "drifted",
    "failed",
    "ok",
    "harm",
    "worse",
];

/// One result in each of its formats.
#[derive(Clone)]
pub struct ResultFormats {
    pub text: String,
    /// The words of the page, without its tags.
    pub page: String,
    pub summary: Option<String>,
    pub json: Value,
    /// The JSON of any run that the text explains beside its own result.
    pub explained_run: Value,
}

/// A number in a text, in nanoseconds if it has a unit of time.
struct Figure {
    value: f64,
    /// Half of its last digit.
    tolerance: f64,
    is_time: bool,
}

impl Figure {
    fn parse(word: &str) -> Option<Figure> {
        let end = word.rfind(|char: char| char.is_ascii_digit())? + 1;
        let (digits, unit) = word.split_at(end);
        let scale = match unit {
            "" | "ns" => 1.0,
            "us" => 1e3,
            "ms" => 1e6,
            "s" => 1e9,
            _ => return None,
        };
        let decimals = digits.split_once('.').map_or(0, |(_, after)| after.len());
        let is_number = |char: char| char.is_ascii_digit() || ",.".contains(char);
        let value: f64 = digits.replace(',', "").parse().ok()?;
        digits.chars().all(is_number).then(|| Figure {
            value: value * scale,
            tolerance: 0.501 * scale / 10_f64.powi(decimals as i32),
            is_time: !unit.is_empty(),
        })
    }

    fn agrees_with(&self, number: f64) -> bool {
        (self.value - number.abs()).abs() <= self.tolerance
    }
}

/// Returns the words of a text in lower case, without punctuation and markup.
fn words(text: &str) -> Vec<String> {
    let text = text
        .replace("&#35;", "#")
        .replace("<br>", " ")
        .replace('\\', "");
    let pieces = text.split(|char: char| char.is_whitespace() || "()[]`*|;=<>&".contains(char));
    let pieces = pieces.map(|piece| piece.trim_matches(|char| ".,:+-±\"".contains(char)));
    let pieces = pieces.filter(|piece| !piece.is_empty());
    pieces.map(str::to_lowercase).collect()
}

/// Returns the text of a page without its tags, so that no coordinate passes for a figure.
pub fn without_tags(page: &str) -> String {
    let (_, main) = page.split_once("<main").unwrap();
    let (main, _) = main.split_once("</main>").unwrap();
    let texts = main.split('<').filter_map(|piece| piece.split_once('>'));
    texts.map(|(_, text)| text).join(" ")
}

/// Collects the numbers of a JSON value, and the sizes, sums and durations that a text derives.
fn collect_numbers(json: &Value, numbers: &mut Vec<f64>) {
    let members: Vec<&Value> = match json {
        Value::Null | Value::Bool(_) => return,
        Value::Number(number) => return numbers.extend(number.as_f64()),
        Value::String(text) => {
            let figures = words(text)
                .into_iter()
                .filter_map(|word| Figure::parse(&word));
            return numbers.extend(figures.map(|figure| figure.value));
        }
        Value::Array(items) => items.iter().collect(),
        Value::Object(fields) => fields.values().collect(),
    };

    numbers.push(members.len() as f64);
    numbers.push(members.iter().filter_map(|member| member.as_f64()).sum());
    for [end, start] in [["until_ns", "since_ns"], ["high", "mean"], ["mean", "low"]] {
        let ends = json[end].as_f64().zip(json[start].as_f64());
        numbers.extend(ends.map(|(end, start)| end - start));
    }
    for phase in ["during", "hand-over", "after"] {
        let groups = members
            .iter()
            .map(|group| [&group["reads"], &group["writes"]]);
        numbers.push(groups.flatten().filter_map(|it| it[phase].as_f64()).sum());
    }
    for field in ["runs", "placements"] {
        numbers.push(members.iter().filter_map(|row| row[field].as_f64()).sum());
    }
    for field in ["owner", "why"] {
        let phases = members
            .iter()
            .filter_map(|phase| Some((phase[field].as_str()?, phase["length_ns"].as_f64()?)));
        numbers.extend(phases.into_grouping_map().sum().into_values());
    }
    if let (Some(all), Some(unsent)) = (
        json["write_commands"].as_f64(),
        json["unsent_commands"].as_array(),
    ) {
        numbers.push(all - unsent.len() as f64);
    }
    for member in members {
        collect_numbers(member, numbers);
    }
}

/// Returns the phrases that state particular fields. A word with a leading `/` is a JSON pointer.
fn claims(json: &Value) -> Vec<String> {
    let mut claims = [
        "seed /seed /verdict",
        "/commands/issued issued /commands/served served",
        "/hops/total hops up to /hops/max_chain",
        "/clients/flagged of /clients/total bounced",
        "writes /writes/lost lost",
        "/verdicts/clean clean /verdicts/flagged flagged",
        "/totals/passed passed /totals/drifted drifted /totals/failed failed",
        "/run/commands/issued issued /run/commands/served served",
        "equal in /comparisons/0/cases/0/measured_seeds seeds",
        "over /seeds/done seeds",
        "found /risks risk",
        "found /risks risks",
        "runs /coverage/runs on each build",
        "/coverage/compared_replies compared after",
    ]
    .map(str::to_owned)
    .to_vec();

    let mut claim_rows = |rows: &str, name: &str, cells: &[&str]| {
        let all = json.pointer(rows).and_then(Value::as_array);
        for (index, row) in all.into_iter().flatten().enumerate() {
            let name = words(row[name].as_str().unwrap()).join(" ");
            let mut cells = cells.iter().map(|cell| format!("{rows}/{index}/{cell}"));
            claims.push(format!("{name} {}", cells.join(" ")));
        }
    };
    let harms = [
        "flagged",
        "groups/0/bounced_clients",
        "groups/0/read_wait_ns",
        "groups/0/write_wait_ns",
        "groups/0/lost_writes",
    ];
    claim_rows("/tables/0/rows", "label", &harms);
    // A wait without an end has no figure.
    claim_rows("/tables/0/rows", "label", &harms[..2]);
    claim_rows("/drills", "drill", &["figures/measured/outage_ns"]);
    claim_rows("/programs/0/failovers", "failover", &["worst/outage_ns"]);
    claim_rows("/failovers", "failover", &["figures/outage_ns"]);
    claims
}

/// Returns whether `phrase` agrees with the JSON, or `None` if it does not have the form of `claim`.
fn judge_claim(claim: &[&str], phrase: &[String], json: &Value) -> Option<bool> {
    let mut agrees = true;
    for (part, word) in claim.iter().zip(phrase) {
        if !part.starts_with('/') {
            (part == word).then_some(())?;
        } else if *part == "/verdict" {
            VERDICTS.contains(&word.as_str()).then_some(())?;
            agrees &= json.pointer(part)? == word;
        } else {
            let field = json.pointer(part)?;
            let number = field
                .as_f64()
                .or_else(|| field.as_str()?.parse().ok())
                .or_else(|| Some(field.as_array()?.len() as f64))?;
            let figure = Figure::parse(word)?;
            let has_form = if part.ends_with("_ns") {
                figure.is_time || word == "0"
            } else {
                // A count has no fraction, unlike the means on a chart with the same label.
                !figure.is_time && !word.contains('.')
            };
            has_form.then_some(())?;
            agrees &= figure.agrees_with(number);
        }
    }
    Some(agrees)
}

impl ResultFormats {
    /// Runs `rebound COMMAND` once for its text, its page and its summary, and once for its JSON.
    pub fn of(lab: &Lab, command: &str) -> ResultFormats {
        let mut formats = ResultFormats::without_json(lab, command);
        let ended = lab.shell(&format!("rebound --json {command}"));
        formats.json = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
        formats
    }

    pub fn without_json(lab: &Lab, command: &str) -> ResultFormats {
        let (name, rest) = command.split_once(' ').unwrap();
        let has_summary = name != "run";
        let summary = if has_summary { "--summary s.md" } else { "" };
        let ended = lab.shell(&format!(
            "rm -f p.html s.md; rebound {name} --html p.html {summary} {rest}"
        ));
        assert!(
            matches!(ended.code, 0 | 1 | 3),
            "{command}: {}",
            ended.stderr
        );
        ResultFormats {
            text: ended.stdout,
            page: without_tags(&lab.read("p.html")),
            summary: has_summary.then(|| lab.read("s.md")),
            json: Value::Null,
            explained_run: Value::Null,
        }
    }

    /// Returns the lines of the text that the law covers.
    fn lines(&self) -> impl Iterator<Item = &str> {
        // The speed depends on the machine, and a chart's rows have other bins than its picture.
        // A brief text counts or sums the items that a page lists. A command has only inputs.
        let exempt = ["seeds/s", "  max ", "shorter phase", "  rebound "];
        let is_abridged = |line: &str| line.contains(" and ") && line.ends_with(" more");
        let lines = self.text.lines();
        lines.filter(move |line| {
            !is_abridged(line) && !exempt.iter().any(|part| line.contains(part))
        })
    }

    fn others(&self) -> impl Iterator<Item = (&str, Vec<String>)> {
        let summary = self.summary.iter().map(|text| ("summary", words(text)));
        summary.chain([("page", words(&self.page))])
    }

    /// Returns each figure and verdict of the text that another format lacks.
    pub fn omissions(&self) -> Vec<String> {
        let mut omissions = Vec::new();
        for (name, shown) in self.others() {
            for line in self.lines() {
                for word in words(line) {
                    let is_figure = Figure::parse(word.trim_end_matches('%')).is_some();
                    if (is_figure || VERDICTS.contains(&word.as_str())) && !shown.contains(&word) {
                        omissions.push(format!("the {name} lacks {word} of: {line}"));
                    }
                }
            }
        }
        omissions
    }

    /// Returns each figure of the text that is nowhere in the JSON.
    fn inventions(&self) -> Vec<String> {
        let mut numbers = Vec::new();
        collect_numbers(&self.json, &mut numbers);
        collect_numbers(&self.explained_run, &mut numbers);

        let words = words(
            &self
                .lines()
                .filter(|line| !line.starts_with("rebound "))
                .join(" "),
        );
        let words = words.iter().map(String::as_str).collect_vec();
        let mut inventions = Vec::new();
        for (index, word) in words.iter().enumerate() {
            // The JSON has no period of a finding, and no upper bound of a client's part of an outage.
            let is_exempt = matches!(
                words[..index],
                [.., "between"]
                    | [.., "between", _, "and"]
                    | [.., "from", _, "for"]
                    | [.., "including", "up", "to"]
            ) || words.get(index + 1) == Some(&"for");

            if let Some(figure) = Figure::parse(word)
                && !is_exempt
                && !numbers.iter().any(|number| figure.agrees_with(*number))
            {
                let phrase = &words[index.saturating_sub(6)..=index];
                inventions.push(format!("the JSON lacks the end of: {}", phrase.join(" ")));
            }
        }
        inventions
    }

    /// Returns each phrase, in any format, that contradicts the field that it states.
    pub fn contradictions(&self) -> Vec<String> {
        let mut contradictions = Vec::new();
        let mut judged = 0;
        for (name, shown) in self.others().chain([("text", words(&self.text))]) {
            for claim in claims(&self.json) {
                let parts = claim.split(' ').collect_vec();
                for phrase in shown.windows(parts.len()) {
                    let verdict = judge_claim(&parts, phrase, &self.json);
                    judged += usize::from(verdict.is_some());
                    if verdict == Some(false) {
                        contradictions.push(format!("the {name} has {phrase:?} for {claim}"));
                    }
                }
            }
        }
        if judged == 0 {
            contradictions.push("no phrase states a field of the JSON".to_owned());
        }
        contradictions
    }

    pub fn violations(&self) -> Vec<String> {
        [self.omissions(), self.inventions(), self.contradictions()].concat()
    }

    #[track_caller]
    pub fn assert_lawful(&self, input: &str) {
        let violations = self.violations();
        assert!(
            violations.is_empty(),
            "{violations:#?}\n{input}\n{}",
            self.text
        );
    }

    /// Asserts that the page begins, below its title, with this line of the text.
    #[track_caller]
    pub fn assert_page_opens_with(&self, line: usize) {
        let opening = words(self.text.lines().nth(line).unwrap());
        let top = words(&self.page).into_iter().take(30).join(" ");
        assert!(
            top.contains(&opening.iter().take(5).join(" ")),
            "{top}\n{}",
            self.text
        );
    }
}
