"""The Kafka APIs that change topics, settings and permissions. Each step removes most of what it has created."""

from collections.abc import Callable
from contextlib import closing

from api_reads import acl_filter, entries
from dataset import LITERAL, SMALL, TIMEOUT_MS, TOPIC, acl, create_request, quota_request, scram_request
from messages import Connection, batch, produce_request
from stage import PASSWORD, Stage, Step, expect, wait_for

SET, CLIENT_METRICS = 0, 16


def api_step(run: Callable[[Stage], object], *names: str) -> Step:
    return Step([f"api {name}" for name in names], run, on_kafka=True)


def topics(case: str, count: Callable[[Stage], int]) -> Step:
    def run(stage: Stage) -> None:
        data, timeout = stage.data, {"timeout_ms": TIMEOUT_MS}
        new = dict.fromkeys(data.names("new", count(stage)), 1)
        stage.request(f"api CreateTopics: {case}", create_request(new))
        grown = [{"name": name, "count": 2, "assignments": None} for name in new]
        stage.request(f"api CreatePartitions: {case}", {"topics": grown, **timeout})
        data.fill(stage.connection, dict.fromkeys(new, 2))
        resources = [{"resource_type": TOPIC, "resource_name": name} for name in new]
        for api, more in (("AlterConfigs", {}), ("IncrementalAlterConfigs", {"config_operation": SET})):
            configs = [{"name": "retention.ms", "value": str(10**9 + len(more)), **more}]
            stage.request(f"api {api}: {case}", {"resources": [{**it, "configs": configs} for it in resources]})
        trimmed = entries(new, "name", "partition_index", offset=5)
        stage.request(f"api DeleteRecords: {case}", {"topics": trimmed, **timeout})
        stage.request(f"api DeleteTopics: {case}", {"topics": [{"name": name} for name in new], **timeout})

    apis = "CreateTopics CreatePartitions AlterConfigs IncrementalAlterConfigs DeleteRecords DeleteTopics"
    return api_step(run, *(f"{api}: {case}" for api in apis.split()))


def acls(case: str, count: Callable[[Stage], int]) -> Step:
    def run(stage: Stage) -> None:
        names = stage.data.names("new", count(stage))
        stage.request(f"api CreateAcls: {case}", {"creations": [acl(TOPIC, name, "reader") for name in names]})
        response = stage.request(
            f"api DeleteAcls: {case}", {"filters": [acl_filter(TOPIC, it, LITERAL) for it in names]}
        )
        expect(all(it.matching_acls for it in response.filter_results), "a deleted ACL for each filter")

    return api_step(run, f"CreateAcls: {case}", f"DeleteAcls: {case}")


def produce(stage: Stage) -> None:
    records = batch(stage.data.records())
    for case, written in (("one partition", {SMALL: 1}), ("all partitions", stage.data.topics)):
        batches = {name: dict.fromkeys(range(count), records) for name, count in written.items()}
        stage.request(f"api Produce: {case}", produce_request(batches))


def users(stage: Stage) -> None:
    stage.request(
        "api AlterClientQuotas: all users", quota_request(stage.data.users, stage.data.rng.randrange(10**6, 10**7))
    )
    stage.request("api AlterUserScramCredentials: all users", scram_request(stage.data.users))


def reassignments(stage: Stage) -> None:
    same = entries(stage.data.wide, "name", "partition_index", replicas=[1])
    stage.request("api AlterPartitionReassignments: to the same broker", {"topics": same, "timeout_ms": TIMEOUT_MS})


def features(stage: Stage) -> None:
    updates = [{"feature": "transaction.version", "max_version_level": 2, "upgrade_type": 1}]
    stage.request("api UpdateFeatures: to the same level", {"feature_updates": updates})


def tokens(stage: Stage) -> None:
    connection = Connection(stage.broker.addresses["SASL_PLAINTEXT"])
    with closing(connection):
        stage.request("api SaslHandshake", {"mechanism": "PLAIN"}, over=connection)
        stage.request("api SaslAuthenticate", {"auth_bytes": f"\0admin\0{PASSWORD}".encode()}, over=connection)
        owner = {"owner_principal_type": None, "owner_principal_name": None, "max_lifetime_ms": -1}
        hmac = stage.request("api CreateDelegationToken", owner, over=connection).hmac
        wait_for(
            "the token",
            lambda: hmac in [it.hmac for it in connection.call("DescribeDelegationToken", {"owners": None}).tokens],
        )
        stage.request("api DescribeDelegationToken", {"owners": None}, over=connection)
        stage.request("api RenewDelegationToken", {"hmac": hmac, "renew_period_ms": 60_000}, over=connection)
        stage.request("api ExpireDelegationToken", {"hmac": hmac, "expiry_time_period_ms": -1}, over=connection)


def telemetry(stage: Stage) -> None:
    configs = [{"name": "metrics", "value": "org.apache.kafka.", "config_operation": SET}]
    resource = {"resource_type": CLIENT_METRICS, "resource_name": "all", "configs": configs}
    stage.connection.call("IncrementalAlterConfigs", {"resources": [resource]})
    # The broker offers these APIs only while a subscription exists.
    stage.connection = Connection(stage.broker.address)
    response = stage.request("api GetTelemetrySubscriptions", {})
    client = {"client_instance_id": response.client_instance_id, "subscription_id": response.subscription_id}
    stage.request("api PushTelemetry: no metrics", {**client, "metrics": b""})


TOKEN_APIS = [f"{verb}DelegationToken" for verb in ("Create", "Describe", "Renew", "Expire")]
STEPS = [
    api_step(produce, "Produce: one partition", "Produce: all partitions"),
    topics("one topic", lambda _: 1),
    topics("many topics", lambda stage: stage.data.bulk),
    acls("one", lambda _: 1),
    acls("many", lambda stage: stage.data.bulk),
    api_step(users, "AlterClientQuotas: all users", "AlterUserScramCredentials: all users"),
    api_step(reassignments, "AlterPartitionReassignments: to the same broker"),
    api_step(features, "UpdateFeatures: to the same level"),
    api_step(tokens, "SaslHandshake", "SaslAuthenticate", *TOKEN_APIS),
    # Kafka offers these only with a plugin.
    Step(["api GetTelemetrySubscriptions", "api PushTelemetry: no metrics"], telemetry),
]
