"""Tests the installed wheel. ../release runs this file in a new virtual environment."""

import json
import os
import subprocess
import sys
import urllib.request

import jackdaw_broker
import pytest
from waiting import wait_for


def run(*arguments):
    return subprocess.check_output([jackdaw_broker.binary(), *arguments], text=True)


@pytest.mark.parametrize("topic", ["first", "second"])
def test_each_test_has_its_own_broker(jackdaw, topic):
    assert json.loads(run("topic", "list", "--json")) == []
    run("topic", "create", topic)
    assert os.environ["KAFKA_BOOTSTRAP_SERVERS"] == jackdaw.bootstrap_servers


@pytest.mark.jackdaw(topics="orders:2", nodes=3, settings={"num.partitions": 7, "auto.create.topics.enable": False})
def test_the_marker_configures_the_cluster(jackdaw):
    assert run("topic", "list").split()[-3:] == ["orders", "2", "3"]
    assert "7 partitions" in run("topic", "create", "payments")


@pytest.mark.jackdaw(topics="marked")
def test_the_marker_alone_starts_a_broker():
    assert "JACKDAW_BOOTSTRAP_SERVER" in os.environ
    assert "marked" in run("topic", "list")


def test_only_a_misspelled_setting_causes_a_warning():
    settings = {"num.partitons": 3, "num.partitions": 3}
    with pytest.warns(jackdaw_broker.SettingWarning) as caught, jackdaw_broker.start(nodes=3, settings=settings):
        pass
    assert ["did you mean num.partitions?" in str(warning.message) for warning in caught] == [True]


def test_the_schema_registry_responds(jackdaw):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert json.load(opener.open(f"{jackdaw.schema_registry_url}/subjects")) == []
    assert os.environ["SCHEMA_REGISTRY_URL"] == jackdaw.schema_registry_url


@pytest.mark.parametrize("options", [{"topics": ["orders:many"]}, {"settings": {"num.partitions": "many"}}])
def test_a_failed_startup_reports_the_value(options):
    with pytest.raises(jackdaw_broker.StartupError, match="many"), jackdaw_broker.start(**options):
        pass


def test_a_dictionary_of_topics_is_rejected():
    with pytest.raises(TypeError, match="pass a list"), jackdaw_broker.start(topics={"orders": 3}):
        pass


def test_the_data_is_deleted_after_an_exception(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with pytest.raises(KeyError), jackdaw_broker.start():
        assert os.listdir(tmp_path)
        raise KeyError
    assert not os.listdir(tmp_path)


def test_the_broker_stops_when_the_test_run_is_killed(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    program = "import jackdaw_broker, os\nwith jackdaw_broker.start(): os.kill(os.getpid(), 9)"
    assert subprocess.run([sys.executable, "-c", program]).returncode == -9  # noqa: PLW1510
    wait_for("the deletion of the data", lambda: not os.listdir(tmp_path))
