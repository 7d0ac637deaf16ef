//! Schemas as people read them, and the differences between two of them.

use jackdaw_client::human::indent_json;
use jackdaw_client::registry::Definition;
use jackdaw_schemas::Format;

/// The unchanged lines that are shown around a change.
const CONTEXT: usize = 3;
/// A larger comparison reports everything between its first and last difference as replaced.
const MAX_TABLE_CELLS: usize = 4 << 20;

/// Adjacent changes with their context, as in a unified diff.
#[derive(Debug)]
pub struct Hunk {
    /// `@@ -1,4 +1,5 @@`.
    pub heading: String,
    /// Each begins with a space, `-` or `+`.
    pub lines: Vec<String>,
}

/// A schema on several lines, without tabs.
pub fn readable(format: Format, text: &str) -> String {
    if format == Format::Protobuf { text.trim_end().replace('\t', "  ") } else { indent_json(text) }
}

/// All that can differ between two versions.
pub fn comparable(schema: &Definition) -> String {
    let mut parts = vec![readable(schema.format, &schema.schema)];
    parts.extend(schema.references.iter().map(|reference| format!("reference: {reference}")));
    parts.extend(schema.metadata.iter().map(|metadata| format!("metadata: {metadata:#}")));
    parts.extend(schema.rule_set.iter().map(|rules| format!("rule set: {rules:#}")));
    parts.join("\n")
}

/// Empty if the texts have the same lines.
pub fn diff(old: &str, new: &str) -> Vec<Hunk> {
    let edits = edits(&old.lines().collect::<Vec<_>>(), &new.lines().collect::<Vec<_>>());
    let changes: Vec<usize> = (0..edits.len()).filter(|&at| edits[at].0 != ' ').collect();
    let (mut removed, mut added) = (0, 0);
    let hunk = |group: &[usize]| {
        let start = group[0].saturating_sub(CONTEXT);
        let lines = &edits[start..edits.len().min(group[group.len() - 1] + CONTEXT + 1)];
        let [minus, plus] = ['-', '+'].map(|sign| lines.iter().filter(|line| line.0 == sign).count());
        let (old_start, new_start) = (start + 1 - added, start + 1 - removed);
        (removed, added) = (removed + minus, added + plus);
        Hunk {
            heading: format!("@@ -{old_start},{} +{new_start},{} @@", lines.len() - plus, lines.len() - minus),
            lines: lines.iter().map(|(sign, text)| format!("{sign}{text}")).collect(),
        }
    };
    changes.chunk_by(|earlier, later| later - earlier <= 2 * CONTEXT + 1).map(hunk).collect()
}

/// Every line with its sign, by the longest common subsequence.
fn edits<'a>(old: &[&'a str], new: &[&'a str]) -> Vec<(char, &'a str)> {
    let head = old.iter().zip(new).take_while(|(old, new)| old == new).count();
    let tail = old[head..].iter().rev().zip(new[head..].iter().rev()).take_while(|(old, new)| old == new).count();
    let (left, right) = (&old[head..old.len() - tail], &new[head..new.len() - tail]);
    let mut edits: Vec<_> = old[..head].iter().map(|line| (' ', *line)).collect();
    let (mut row, mut column, width) = (0, 0, right.len() + 1);
    if (left.len() + 1).saturating_mul(width) <= MAX_TABLE_CELLS {
        // The number of common lines in `left[row..]` and `right[column..]`.
        let mut common = vec![0_u16; (left.len() + 1) * width];
        for (row, old) in left.iter().enumerate().rev() {
            for (column, new) in right.iter().enumerate().rev() {
                let at = row * width + column;
                common[at] =
                    if old == new { common[at + width + 1] + 1 } else { common[at + width].max(common[at + 1]) };
            }
        }
        while let (Some(&old), Some(&new)) = (left.get(row), right.get(column)) {
            let at = row * width + column;
            let edit = match old == new {
                true => (' ', old),
                false if common[at + width] >= common[at + 1] => ('-', old),
                false => ('+', new),
            };
            row += usize::from(edit.0 != '+');
            column += usize::from(edit.0 != '-');
            edits.push(edit);
        }
    }
    for (sign, lines) in [('-', &left[row..]), ('+', &right[column..]), (' ', &old[old.len() - tail..])] {
        edits.extend(lines.iter().map(|line| (sign, *line)));
    }
    edits
}
