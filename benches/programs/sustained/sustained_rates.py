"""Decides which rates `benches/sustained` measures, and which of them is the result."""

from collections.abc import Callable, Sequence
from itertools import takewhile
from statistics import median

from runner import QUICK

P99_LIMIT_MS = 50

# The values of each round, by metric.
Step = dict[str, list[float]]


def most_late(rate: int, seconds: float) -> int:
    """With more records at or above the limit, a round has failed, whatever the latency of the others."""
    return int(rate * seconds) // 100


def is_sustained(rate: int, step: Step) -> bool:
    """With `--quick`, every step counts, so that a busy machine prints every row too."""
    return (median(step["p99_ms"]) < P99_LIMIT_MS and median(step["delivered"]) >= 0.95 * rate) or QUICK


def highest_rate(steps: dict[str, Step]) -> int:
    """The last rate before the first one that was not sustained; 0 if there is none."""
    return max(takewhile(lambda rate: is_sustained(rate, steps[str(rate)]), sorted(map(int, steps))), default=0)


def first_failure(steps: dict[str, Step]) -> int | None:
    return min((int(rate) for rate, step in steps.items() if not is_sustained(int(rate), step)), default=None)


def search(rates: Sequence[int], probe: Callable[[int], bool], step: Callable[[int], bool]) -> None:
    """Finds a full step that passes directly below one that fails. Probes only choose where the full steps begin.

    The full steps descend, because a failure ends early and a success takes the whole time.
    """
    while rates:
        top = next((at for at in range(0, len(rates), 2) if not probe(rates[at])), len(rates) - 1)
        if next((at for at in range(top, -1, -1) if step(rates[at])), None) != top:
            return
        rates = rates[top + 1 :]
