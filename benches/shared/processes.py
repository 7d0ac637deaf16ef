"""The clients and helper programs of a scenario. `launcher.py` starts its brokers."""

import subprocess
from contextlib import ExitStack
from pathlib import Path


class Processes(ExitStack):
    """Starts processes with their output in `directory`, and kills them when the context ends."""

    def __init__(self, directory: Path) -> None:
        super().__init__()
        self.directory = directory

    def spawn(self, name: str, *command: object, is_piped: bool = False) -> subprocess.Popen[str]:
        """Standard error goes to NAME.log. Standard output goes to NAME.out, unless it and the input are pipes."""
        with ExitStack() as files:
            process = subprocess.Popen(
                list(map(str, command)),
                stdin=subprocess.PIPE if is_piped else subprocess.DEVNULL,
                stdout=subprocess.PIPE if is_piped else files.enter_context(open(self.directory / f"{name}.out", "a")),
                stderr=files.enter_context(open(self.directory / f"{name}.log", "a")),
                text=True,
            )
        self.callback(process.wait)
        self.callback(process.kill)
        return process
