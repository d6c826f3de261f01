"""Nodes with the HTTP API, and curl. Each answer is checked against the OpenAPI file."""

import contextlib
import json
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import contract

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness import nodes

PATIENCE, eventually, SOURCE = nodes.PATIENCE, nodes.eventually, contract.FILE.parents[1]
CURL = ["curl", "-q", "--silent", "--show-error", "--globoff", "--noproxy", "*", "--max-time", str(2 * PATIENCE)]


@dataclass
class Answer:
    status: int
    headers: dict
    body: bytes = b""

    @property
    def json(self):
        return json.loads(self.body)


def read_head(stream):
    status = int(stream.readline().split()[1])
    return Answer(status, dict(line.decode().rstrip("\r\n").split(": ", 1) for line in iter(stream.readline, b"\r\n")))


def events_of(stream):
    event = {}
    for line in stream:
        name, _, value = line.decode().rstrip("\n").partition(": ")
        if name:
            event[name] = value
            continue
        if shape := {"change": "Entry", "failure": "Error"}.get(event["event"]):
            event["data"] = contract.check_json(event["data"], contract.schema(shape))
        yield event
        event = {}


class HttpNodes(nodes.Nodes):
    scheme, options = "http", []

    def __init__(self, *arguments):
        super().__init__(*arguments)
        config = self.folder / "config.toml"
        for node, ports in self.ports.items():
            ports["http"] = int(next(nodes.PORTS))
            config.write_text(config.read_text().replace(f'id = "{node}"', f'id = "{node}"\nhttp = "127.0.0.1:{ports["http"]}"'))

    def url(self, at="n1", port="http"):
        return f"{self.scheme}://127.0.0.1:{self.ports[at][port]}"

    @contextlib.contextmanager
    def curl(self, method, target, body=None, headers={}, options=(), at="n1"):
        """A relative target is under /v1/buckets. Gives the answer, and what is left of the output."""
        target = target if target.startswith("/") else f"/v1/buckets/{target}"
        if target.startswith("/v1/buckets") and "/watch" not in target and "timeout_ms" not in target:
            target += f"{'&' if '?' in target else '?'}timeout_ms={PATIENCE}000"
        if isinstance(body, dict):
            body, headers = json.dumps(body), {"Content-Type": "application/json"} | headers
        command = [*CURL, "-iN", "-X", method, *self.options, *options, *(f"-H{name}: {value}" for name, value in headers.items())]
        command += [self.url(at) + target, *([] if body is None else ["--data-binary", "@-"])]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            try:
                process.stdin.write(body.encode() if isinstance(body, str) else body or b"")
                process.stdin.close()
                while (answer := read_head(process.stdout)).status == 100:
                    pass
                answer.body = process.stdout.read(int(answer.headers.get("Content-Length", 0)))
                contract.check(method, target, headers, body, answer)
                yield answer, process.stdout
            finally:
                process.kill()

    def ask(self, *request, status=200, **options):
        """Without `status`, any will do."""
        with self.curl(*request, **options) as (answer, _):
            assert status in (None, answer.status), f"{request!r:.500}: {answer!r:.2000}"
            return answer

    @contextlib.contextmanager
    def watch(self, target, **options):
        """Gives the first id, and the events after it other than progress."""
        with self.curl("GET", target, **options) as (answer, stream):
            assert answer.status == 200, answer
            events = events_of(stream)
            first = next(events)
            assert first["event"] == "ready", first
            yield first["id"], (each for each in events if each["event"] != "progress")

    def metric(self, name):
        page = subprocess.check_output([*CURL, *self.options, self.url(port="metrics") + "/metrics"], text=True)
        return next(float(line.split()[-1]) for line in page.splitlines() if line.startswith(f"dunlin_{name} "))

    def stop(self, node):
        self.processes[node].terminate()
        assert self.processes[node].wait(PATIENCE) == 0, self.log(node)
        del self.processes[node]
