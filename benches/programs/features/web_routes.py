"""The metrics listener and the Schema Registry."""

import base64
import json
from typing import Any

from dataset import DEEP, SMALL, schema
from stage import PASSWORD, Stage, Step, expect, fetch

HEADERS = {
    "Content_Type": "application/json",
    "Authorization": f"Basic {base64.b64encode(f'admin:{PASSWORD}'.encode()).decode()}",
}
SUBJECT = f"{SMALL}-value"


def metrics(path: str) -> Step:
    row = f"metrics {path}"
    return Step([row], lambda stage: stage.http(row, stage.metrics, "GET", path))


def call(stage: Stage, route: str, *values: object, body: object = None, query: str = "") -> Any:
    """`route` is a row's name without its kind. The values replace the stars in its path."""
    method, path = route.split(":")[0].split()
    path = path.replace("*", "{}").format(*values) + query
    content = json.dumps(body) if body else None
    return json.loads(stage.http(f"registry {route}", stage.registry, method, path, content, **HEADERS) or "0")


def read(route: str, *values: object, body: object = None, query: str = "") -> Step:
    return Step([f"registry {route}"], lambda stage: call(stage, route, *values, body=body, query=query))


def list_subjects(stage: Stage) -> None:
    expect(len(call(stage, "GET /subjects")) >= stage.data.sizes.schemas - stage.data.versions, "all subjects")


def by_guid(stage: Stage) -> None:
    guid = json.loads(fetch(stage.registry, "GET", f"/subjects/{SUBJECT}/versions/1", **HEADERS))["guid"]
    call(stage, "GET /schemas/guids/*", guid)
    call(stage, "GET /schemas/guids/*/ids", guid)


def subject_life_cycle(stage: Stage) -> None:
    (name,) = stage.data.names("new", 1)
    for version, case in ((1, "a new subject"), (2, "a second version")):
        body = {"schema": schema(name.replace("-", "_"), version), "metadata": {"properties": {"owner": "sales"}}}
        call(stage, f"POST /subjects/*/versions: {case}", name, body=body)
    call(stage, "GET /subjects/*/metadata", name, query="?key=owner&value=sales")
    call(stage, "DELETE /subjects/*/versions/*", name, 1)
    call(stage, "DELETE /subjects/*", name)
    call(stage, "DELETE /subjects/*: permanently", name, query="?permanent=true")
    call(stage, "DELETE /contexts/*", ".unused")


def setting(name: str, body: dict[str, str], *subject: str) -> Step:
    routes = [f"{method} /{name}{'/*' * len(subject)}" for method in ("PUT", "GET", "DELETE")]

    def run(stage: Stage) -> None:
        for route in routes:
            call(stage, route, *subject, body=body if route.startswith("PUT") else None)

    return Step([f"registry {route}" for route in routes], run)


NEXT = {"schema": schema("Deep", 0)}
LIFE_CYCLE = [
    "POST /subjects/*/versions: a new subject",
    "POST /subjects/*/versions: a second version",
    "GET /subjects/*/metadata",
    "DELETE /subjects/*/versions/*",
    "DELETE /subjects/*",
    "DELETE /subjects/*: permanently",
    "DELETE /contexts/*",
]
STEPS = [
    *map(metrics, ("/metrics", "/livez", "/readyz", "/readyz/isr")),
    *map(read, ("GET /", "POST /", "GET /v1/metadata/id", "GET /v1/metadata/version", "GET /contexts")),
    *map(read, ("GET /schemas", "GET /schemas/types")),
    *(read(f"GET /schemas/ids/*{view}", 1) for view in ("", "/schema", "/subjects", "/versions")),
    read("GET /schemas: one prefix", query=f"?subjectPrefix={SUBJECT}"),
    read("GET /subjects: one prefix", query=f"?subjectPrefix={SUBJECT}"),
    Step(["registry GET /subjects"], list_subjects),
    Step(["registry GET /schemas/guids/*", "registry GET /schemas/guids/*/ids"], by_guid),
    read("POST /subjects/*", DEEP, body={"schema": schema("Deep", 1)}),
    read("POST /subjects/*/versions: an existing schema", DEEP, body={"schema": schema("Deep", 1)}),
    read("GET /subjects/*/versions", DEEP),
    *(read(f"GET /subjects/*/versions/*{view}", DEEP, "latest") for view in ("", "/schema", "/referencedby")),
    read("POST /compatibility/subjects/*/versions", DEEP, body=NEXT),
    read("POST /compatibility/subjects/*/versions/*", DEEP, "latest", body=NEXT),
    Step([f"registry {route}" for route in LIFE_CYCLE], subject_life_cycle),
    setting("config", {"compatibility": "FULL"}),
    setting("config", {"compatibility": "FULL"}, SUBJECT),
    setting("mode", {"mode": "READWRITE"}),
    setting("mode", {"mode": "READWRITE"}, SUBJECT),
]
