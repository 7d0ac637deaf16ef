"""The fixture and the marker `jackdaw`. Pytest loads this module through the wheel's entry point."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from . import Broker, start


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "jackdaw(topics=[], nodes=1, settings={}): use the fixture `jackdaw`")


@pytest.fixture(autouse=True)
def _jackdaw_marker(request: pytest.FixtureRequest) -> None:
    """Starts the broker of a marked test that does not name the fixture, and finds it in the environment."""
    if request.node.get_closest_marker("jackdaw"):
        request.getfixturevalue("jackdaw")


@pytest.fixture
def jackdaw(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Broker]:
    """A Kafka-compatible broker for this test alone, with `bootstrap_servers` and `schema_registry_url`.

    The closest marker `jackdaw` has the arguments of `jackdaw_broker.start`. The test gets the same environment
    variables as a command of `jackdaw dev`.
    """
    marker = request.node.get_closest_marker("jackdaw")
    with start(*marker.args, **marker.kwargs) if marker else start() as broker:
        monkeypatch.setenv("KAFKA_BOOTSTRAP_SERVERS", broker.bootstrap_servers)
        monkeypatch.setenv("JACKDAW_BOOTSTRAP_SERVER", broker.bootstrap_servers)
        monkeypatch.delenv("JACKDAW_COMMAND_CONFIG", raising=False)
        monkeypatch.delenv("JACKDAW_PROFILE", raising=False)
        if broker.schema_registry_url:
            monkeypatch.setenv("SCHEMA_REGISTRY_URL", broker.schema_registry_url)
        yield broker
