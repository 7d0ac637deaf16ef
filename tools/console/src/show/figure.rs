//! The one rendering of a number that may be a bound, stale or unknown.

use askama::Template;
use jackdaw_admin::figure::Figure;

use super::{Number, UNKNOWN};

/// The text of a figure whose number has this format.
pub(super) fn text(figure: Figure<f64>, format: impl Fn(f64) -> String) -> String {
    match figure {
        Figure::Exact(value) => format(value),
        Figure::AtLeast(value) => format!("≥\u{a0}{}", format(value)),
        Figure::Between(_, value) => format!("≤\u{a0}{}", format(value)),
        Figure::Stale(value) => format!("{} (stale)", format(value)),
        Figure::Unknown => UNKNOWN.to_owned(),
    }
}

/// A figure and its name. Its methods have the formats of [`Number`], and return markup.
pub(crate) struct Named {
    pub(super) name: &'static str,
    pub(super) figure: Figure<f64>,
}

/// A figure as an element, which explains itself in its title. Tests find it by its name.
#[derive(Template)]
#[template(path = "figure.html")]
pub(crate) struct Element {
    name: &'static str,
    certainty: &'static str,
    value: Option<f64>,
    explanation: Option<String>,
    text: String,
}

impl askama::filters::HtmlSafe for Element {}

impl Named {
    pub(crate) fn grouped(&self) -> Element {
        self.element(Number::grouped)
    }

    pub(crate) fn plain(&self) -> Element {
        self.element(Number::plain)
    }

    pub(crate) fn size(&self) -> Element {
        self.element(Number::size)
    }

    pub(crate) fn seconds(&self) -> Element {
        self.element(Number::seconds)
    }

    /// `1 topic`, `2 topics`.
    pub(crate) fn counted(&self, noun: &str) -> Element {
        self.element(|figure| figure.counted(noun))
    }

    /// With any other format.
    pub(crate) fn element(&self, format: impl Fn(&Figure<f64>) -> String) -> Element {
        let (certainty, explanation) = match self.figure {
            Figure::Exact(_) => ("exact", None),
            Figure::AtLeast(_) => ("at-least", Some("A lower bound: some parts are unknown".to_owned())),
            Figure::Between(low, high) => {
                let [low, high] = [low, high].map(|bound| format(&Figure::Exact(bound)));
                ("at-most", Some(format!("Between {low} and {high}")))
            }
            Figure::Stale(_) => ("stale", Some("The last known value; it is not being updated".to_owned())),
            Figure::Unknown => ("unknown", Some("Unknown".to_owned())),
        };
        Element { name: self.name, certainty, value: self.figure.value(), explanation, text: format(&self.figure) }
    }
}
