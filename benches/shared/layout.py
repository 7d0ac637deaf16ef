"""The settings that make a cluster of nodes with any roles and addresses, for `launcher.Nodes`."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple


class Place(NamedTuple):
    """A node's log directories, and the HOST:PORT of each of its roles. Every controller is a voter."""

    log_dirs: Sequence[Path]
    broker: str | None
    controller: str | None


def node_settings(places: Mapping[int, Place], node: int) -> list[str]:
    place = places[node]
    listeners = {}
    if place.broker:
        listeners["broker"] = f"PLAINTEXT://{place.broker}"
    if place.controller:
        listeners["controller"] = f"CONTROLLER://{place.controller}"
    voters = [f"{voter}@{it.controller}" for voter, it in places.items() if it.controller]
    return [
        f"node.id={node}",
        f"process.roles={','.join(listeners)}",
        f"listeners={','.join(listeners.values())}",
        "controller.listener.names=CONTROLLER",
        f"controller.quorum.voters={','.join(voters)}",
        f"log.dirs={','.join(map(str, place.log_dirs))}",
    ]
