"""The small producer whose longest wait each row reports. It has its own process, so the benchmark cannot delay it."""

import multiprocessing
import time
from multiprocessing.connection import Connection as Pipe

import launcher
from messages import Connection, Failure, batch, produce_request

TOPIC = "bystander"
PAUSE_S = 0.002


def write(address: str, pipe: Pipe) -> None:
    connection = Connection(address)
    frame = connection.encode("Produce", produce_request({TOPIC: {0: batch([(None, b"x" * 100)])}}, acks=1))
    while pipe.recv():
        waits: list[float] = []
        error = ""
        pipe.send(None)
        while not pipe.poll(PAUSE_S if waits else 0) or not waits:
            began = time.perf_counter()
            try:
                response = connection.exchange(frame)
                waits.append(time.perf_counter() - began)
                connection.decode("Produce", response)
            except (Failure, OSError) as cause:
                error = str(cause)
                break
        pipe.recv()
        pipe.send((len(waits), max(waits, default=0), error))


class Bystander:
    def __init__(self, address: str) -> None:
        context = multiprocessing.get_context("fork")
        self.pipe, other_end = context.Pipe()
        self.process = context.Process(target=write, args=(address, other_end), daemon=True)
        self.process.start()
        other_end.close()
        assert self.process.pid
        launcher.RUNNING.add(self.process.pid)

    def resume(self) -> None:
        self.pipe.send(True)
        self.pipe.recv()

    def pause(self) -> tuple[int, float]:
        """The number of requests since `resume`, and the seconds of the slowest."""
        self.pipe.send(None)
        count, longest, error = self.pipe.recv()
        if error:
            raise Failure(f"the concurrent producer failed: {error}")
        return count, longest

    def close(self) -> None:
        launcher.RUNNING.discard(self.process.pid or 0)
        self.process.kill()
        self.process.join()
