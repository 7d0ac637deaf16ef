"""The console, as a separate process. A change is previewed and then confirmed, as in a browser."""

import html
import re
import signal
from collections.abc import Sequence
from urllib.parse import urlencode

from dataset import DEEP, LONG, SMALL, SMALL_GROUP, WIDE, WIDE_GROUP, schema
from stage import PASSWORD, Stage, Step, expect, fetch, send

FORM = "application/x-www-form-urlencoded"
TOKEN, SEE_OTHER = 2 * PASSWORD, 303


def start(stage: Stage, broker: str = "") -> None:
    if not stage.console_process.pid:
        command = [
            stage.binary,
            "console",
            "--listen",
            stage.console,
            "-b",
            broker or stage.broker.address,
            "--profile",
            "",
        ]
        (token := stage.directory / "token").write_text(TOKEN)
        options = ["--schema-registry", stage.registry_url, "--token-file", str(token)]
        stage.console_process.launch([*command, *options], "")
        stage.console_headers = {"Content_Type": FORM, "Origin": f"http://{stage.console}"}
        stage.console_headers["Cookie"] = post_for_cookie(stage, "/sign-in")


def post_for_cookie(stage: Stage, path: str) -> str:
    response, _ = send(stage.console, "POST", path, urlencode({"token": TOKEN}), **stage.console_headers)
    cookie = response.getheader("Set-Cookie", "")
    expect(response.status == SEE_OTHER and cookie, f"a redirect with a cookie instead of status {response.status}")
    return cookie.split(";")[0]


def sessions(stage: Stage) -> None:
    start(stage)
    with stage.measure("console POST /sign-out"):
        post_for_cookie(stage, "/sign-out")
    get(stage, "/sign-in")
    with stage.measure("console POST /sign-in"):
        stage.console_headers["Cookie"] = post_for_cookie(stage, "/sign-in")


def stop(stage: Stage) -> None:
    """An open console polls the broker, which would count in other rows."""
    if stage.console_process.pid:
        stage.console_process.stop(signal.SIGKILL)
        stage.console_process.pid = 0


def get(stage: Stage, name: str, *values: object, query: str = "") -> str:
    start(stage)
    path = name.split(":")[0].replace("*", "{}").format(*values) + query
    content = stage.http(f"console GET {name}", stage.console, "GET", path, **stage.console_headers)
    # A page reports a request that failed in a notice, and still has the status 200.
    problem = re.search(r'<details class="notice warn".*?</details>', content, re.DOTALL)
    expect(not problem, f"a complete page: {problem and text_of(problem[0])}")
    return content


def text_of(page: str) -> str:
    return re.sub(r"(<[^>]*>|\s)+", " ", page.split("<main")[-1])[:300]


def page(name: str, *values: object, query: str = "") -> Step:
    return Step([f"console GET {name}"], lambda stage: get(stage, name, *values, query=query))


def submit(stage: Stage, route: str, path: str, fields: dict[str, str]) -> None:
    start(stage)
    headers = stage.console_headers
    content = fetch(stage.console, "GET", path, **headers).decode()
    for case in ("preview", "confirmation"):
        inputs = re.findall(r'<(?:input type="hidden"|button class="[^"]*") name="(\w+)" value="([^"]*)"', content)
        kept = {name: html.unescape(value) for name, value in inputs if case != "preview" or name == "once"}
        body = urlencode({**kept, **fields})
        with stage.measure(f"console POST {route}: {case}") as sample:
            response, data = send(stage.console, "POST", path, body, **headers)
            expect(response.status in (200, SEE_OTHER), f"success instead of {text_of(data.decode())}")
            if response.status == SEE_OTHER:
                data = fetch(stage.console, "GET", response.getheader("Location", ""), **headers)
        content, sample.payload = data.decode(), len(data)
    expect('class="notice good"' in content, f"a confirmation: {text_of(content)}")


def change(route: str, path: str = "", before: Sequence[str] = (), link: str = "", **fields: str) -> Step:
    """NEW stands for an unused name. With `link`, the path is that of the route's link on that page."""

    def run(stage: Stage) -> None:
        (new,) = stage.data.names("new", 1)
        (stage.directory / "record").write_text("value\n")
        for line in before:
            stage.command("", line.replace("NEW", new))
        target = (path or route).replace("*", "NEW").replace("NEW", new)
        if link:
            start(stage)
            listing = fetch(stage.console, "GET", link.replace("NEW", new), **stage.console_headers).decode()
            links = re.findall(
                f'href="({route.replace("*", "[^/]+")}[^"]*)"', listing.partition(f">{new}<")[2] or listing
            )
            expect(links, f"a link to {route}")
            target = html.unescape(links[0])
        submit(stage, route, target, {name: value.replace("NEW", new) for name, value in fields.items()})

    return Step([f"console POST {route}: {case}" for case in ("preview", "confirmation")], run)


CREATE = ["topic create NEW -p 1", "produce NEW --file record"]
DELETED = [*CREATE, "topic delete NEW --yes"]
LISTS = "/ /history /brokers /topics /topics/@deleted /schemas /groups /clients /mirrors /doctor /balance /security"
READS = [
    *map(page, [*LISTS.split(), "/security/users", "/security/quotas"]),
    page("/brokers/*", 1),
    page("/topics: by rate", query="?sort=rate"),
    page("/groups: by lag", query="?sort=lag"),
    page("/topics/*: one partition", SMALL),
    page("/topics/*: a wide topic", WIDE),
    page("/topics/*: many segments", LONG),
    page("/topics/*/settings", SMALL),
    page("/topics/*/messages: a wide topic", WIDE),
    page("/topics/*/messages: many segments", LONG),
    page("/topics/*/messages.jsonl", LONG),
    page("/topics/*/messages/download-step", WIDE),
    page("/topics/*/messages/*/*", LONG, 0, 5),
    page("/topics/*/messages/*/*/value", LONG, 0, 5),
    page("/topics/*/produce", SMALL),
    page("/schemas/detail", query=f"?name={DEEP}"),
    page("/groups/detail: one partition", query=f"?name={SMALL_GROUP}"),
    page("/groups/detail: a wide topic", query=f"?name={WIDE_GROUP}"),
    page("/groups/reset", query=f"?name={WIDE_GROUP}"),
    page("/assets/*", "console.css"),
    Step(["console POST /sign-out", "console GET /sign-in", "console POST /sign-in"], sessions),
]
JOIN = ["group reset NEW small --offset beginning --yes"]
WRITES = [
    change("/topics/@new", name="NEW", partitions="1"),
    change("/topics/*/alter", before=CREATE, configs="retention.ms=864000000"),
    change("/topics/*/trim", before=CREATE, offset="1", confirm="NEW"),
    change("/topics/*/delete", before=CREATE, confirm="NEW"),
    change("/topics/*/produce", before=CREATE, topic="NEW", value="value"),
    change("/topics/@deleted/*/undelete", before=DELETED, link="/topics/@deleted?q=NEW", name="NEW"),
    change("/topics/@deleted/*/purge", before=DELETED, link="/topics/@deleted?q=NEW", confirm="NEW"),
    change("/groups/reset", "/groups/reset?name=NEW", JOIN, to="end"),
    change("/groups/delete", "/groups/delete?name=NEW", JOIN, confirm="NEW"),
    change("/schemas/register", subject="NEW", type="AVRO", schema=schema("Deep")),
    change("/balance/pause", before=["cluster balancer resume"]),
    change("/balance/resume", before=["cluster balancer pause"]),
    change(
        "/security/acls/add",
        type="TOPIC",
        name="NEW",
        pattern="LITERAL",
        permission="ALLOW",
        operation="READ",
        principal="User:NEW",
    ),
    change(
        "/security/acls/delete",
        before=["acl add --topic NEW --allow-principal User:NEW --operation read"],
        link="/security?q=NEW",
        confirm="NEW",
    ),
    change("/security/users/set", name="NEW", mechanism="SCRAM-SHA-256", password="password", repeated="password"),
    change(
        "/security/users/delete",
        "/security/users/delete?name=NEW",
        ["user add NEW --password-file record"],
        confirm="NEW",
    ),
    change("/security/quotas/set", user="NEW", key="producer_byte_rate", limit="1000000"),
    change(
        "/security/quotas/delete",
        before=["quota set --user NEW producer_byte_rate=1000000"],
        link="/security/quotas?q=NEW",
        confirm="NEW",
    ),
]
