//! A number together with how well it is known, so that no total of known parts passes for the whole. Pure.

use std::fmt;

/// A number that is exact, a bound, stale or unknown. The commands' JSON has only exact numbers, so it is not serialized.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Figure<T> {
    Exact(T),
    /// Some parts are unknown, and may be of any size.
    AtLeast(T),
    /// The lower and the upper bound. The upper one is shown.
    Between(T, T),
    /// The last known value of something that is no longer updated.
    Stale(T),
    #[default]
    Unknown,
}

impl<T> From<Option<T>> for Figure<T> {
    fn from(value: Option<T>) -> Figure<T> {
        value.map_or(Figure::Unknown, Figure::Exact)
    }
}

impl<T: Copy + Default + PartialOrd> Figure<T> {
    /// The number, if it is exact.
    pub fn exact(self) -> Option<T> {
        if let Figure::Exact(value) = self { Some(value) } else { None }
    }

    /// The number that is shown, and by which rows are sorted.
    pub fn value(self) -> Option<T> {
        match self {
            Figure::Exact(value) | Figure::AtLeast(value) | Figure::Between(_, value) | Figure::Stale(value) => {
                Some(value)
            }
            Figure::Unknown => None,
        }
    }

    /// The number that the true one does not exceed.
    pub fn upper_bound(self) -> Option<T> {
        if let Figure::Exact(value) | Figure::Between(_, value) = self { Some(value) } else { None }
    }

    fn lower_bound(self) -> T {
        match self {
            Figure::Exact(value) | Figure::AtLeast(value) | Figure::Between(value, _) => value,
            Figure::Stale(_) | Figure::Unknown => T::default(),
        }
    }

    /// Converts the number with a function that keeps the order.
    pub fn map<U>(self, convert: impl Fn(T) -> U) -> Figure<U> {
        match self {
            Figure::Exact(value) => Figure::Exact(convert(value)),
            Figure::AtLeast(value) => Figure::AtLeast(convert(value)),
            Figure::Between(low, high) => Figure::Between(convert(low), convert(high)),
            Figure::Stale(value) => Figure::Stale(convert(value)),
            Figure::Unknown => Figure::Unknown,
        }
    }

    /// Only a lower bound, unless the number covers all parts. A lower bound of zero is unknown.
    pub fn at_least_unless(self, is_complete: bool) -> Figure<T> {
        match self.lower_bound() {
            _ if is_complete => self,
            low if low > T::default() => Figure::AtLeast(low),
            _ => Figure::Unknown,
        }
    }

    /// Marks the number as no longer updated. A stale zero would read as "all is well", so it is unknown.
    pub fn stale_if(self, is_stale: bool) -> Figure<T> {
        match self.value() {
            _ if !is_stale => self,
            Some(value) if value > T::default() => Figure::Stale(value),
            _ => Figure::Unknown,
        }
    }

    /// Combines numbers that are not negative. A stale part counts as unknown.
    fn combine(parts: impl IntoIterator<Item = Figure<T>>, add: fn(T, T) -> T) -> Figure<T> {
        let (mut low, mut high) = (T::default(), Some(T::default()));
        for part in parts {
            low = add(low, part.lower_bound());
            high = high.zip(part.upper_bound()).map(|(high, part)| add(high, part));
        }
        match high {
            Some(high) if high > low => Figure::Between(low, high),
            _ => Figure::Exact(low).at_least_unless(high.is_some()),
        }
    }
}

impl Figure<i64> {
    /// The sum of the parts; exactly zero if there are none.
    pub fn sum(parts: impl IntoIterator<Item = Figure<i64>>) -> Figure<i64> {
        Figure::combine(parts, i64::saturating_add)
    }
}

impl Figure<f64> {
    /// The largest of the parts; exactly zero if there are none.
    pub fn largest(parts: impl IntoIterator<Item = Figure<f64>>) -> Figure<f64> {
        Figure::combine(parts, f64::max)
    }
}

/// One word for a table in a terminal: `5000`, `>=2988`, `<=5000`, `~6` if it is stale, or `-`.
impl<T: fmt::Display> fmt::Display for Figure<T> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Figure::Exact(value) => write!(out, "{value}"),
            Figure::AtLeast(value) => write!(out, ">={value}"),
            Figure::Between(_, value) => write!(out, "<={value}"),
            Figure::Stale(value) => write!(out, "~{value}"),
            Figure::Unknown => out.write_str("-"),
        }
    }
}

#[cfg(test)]
mod tests;
