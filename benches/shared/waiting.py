"""The one way in which the Python tests and benchmarks wait for a condition. It also runs on Python 3.11."""

import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


class TimedOut(RuntimeError):
    """A condition did not become true in time."""


def wait_for(
    what: str,
    condition: Callable[[], T | None],
    *,
    seconds: float = 60,
    pause: float = 0.02,
    ignoring: type[Exception] | tuple[()] = (),
    details: Callable[[], object] | None = None,
) -> T:
    """Polls until `condition` returns a true value, and returns that value.

    An exception of the type `ignoring` counts as false. The message of a timeout includes the result of `details`.
    """
    deadline = time.monotonic() + seconds
    while True:
        notes = []
        try:
            if value := condition():
                return value
        except ignoring as error:
            notes.append(f"the last attempt failed: {error}")
        if time.monotonic() > deadline:
            if details:
                notes.append(str(details()))
            raise TimedOut("; ".join([f"timed out after {seconds:g} s waiting for {what}", *notes]))
        time.sleep(pause)
