"""Repeats a measurement, and formats the values of its rounds."""

import argparse
from collections.abc import Iterable, Iterator, Mapping, Sequence
from statistics import median
from typing import NamedTuple

from runner import amount, number


class Row(NamedTuple):
    """A result, and its target if it has one."""

    title: str
    most: float | None = None
    least: float | None = None

    def target(self) -> str:
        return f"at most {self.most:g}" if self.most is not None else f"at least {self.least:g}" if self.least else ""

    def is_met(self, value: float) -> bool:
        return (self.most is None or value <= self.most) and (self.least is None or value >= self.least)


def add_rounds_option(parser: argparse.ArgumentParser) -> None:
    def count(text: str) -> int:
        if int(text) < 1:
            raise argparse.ArgumentTypeError(f"must be at least 1, not {text}")
        return int(text)

    default = amount(3, quick=1)
    parser.add_argument("--rounds", type=count, default=default, help="rounds, each with new brokers (default: 3)")


def by_row[K](rounds: Iterable[Mapping[K, float]]) -> dict[K, list[float]]:
    samples: dict[K, list[float]] = {}
    for results in rounds:
        for row, value in results.items():
            samples.setdefault(row, []).append(value)
    return samples


def medians[K](samples: Mapping[K, Sequence[float]]) -> dict[K, float]:
    return {row: median(values) for row, values in samples.items()}


def with_range(values: Sequence[float]) -> str:
    """The median, and the range unless all values print the same."""
    if not values:
        return "-"
    lowest, highest = number(min(values)), number(max(values))
    return number(median(values)) + (f" ({lowest} to {highest})" if lowest != highest else "")


def alternating[T](systems: Sequence[T], rounds: int) -> Iterator[T]:
    """Every system once in each round. Every second round is reversed, so that a drift of the host favors none."""
    for count in range(rounds):
        yield from reversed(systems) if count % 2 else systems


def ratio(ours: Sequence[float], theirs: Sequence[float]) -> str:
    """The ratio of the medians, or "no difference" unless their gap exceeds that of each system against itself.

    A single round shows nothing about that noise, so its ratio has a question mark.
    """
    if not ours or not theirs or not median(theirs):
        return "-"
    noise = max(max(values) - min(values) for values in (ours, theirs))
    if abs(median(ours) - median(theirs)) <= noise:
        return "no difference"
    return f"{median(ours) / median(theirs):.2f}" + "?" * (min(len(ours), len(theirs)) < 2)


def compared(ours: Sequence[float], theirs: Sequence[float]) -> str:
    """Three cells: both results, and their ratio."""
    return f"{with_range(ours)} | {with_range(theirs)} | {ratio(ours, theirs)}"


def counted(rounds: int) -> str:
    return "1 round" if rounds == 1 else f"the median and range of {rounds} rounds"
