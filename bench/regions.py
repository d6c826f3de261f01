"""The part `regions` of scripts/bench: six nodes in two regions, behind a slow link. Prints its results as Markdown.

Arguments: a directory, the first port, the seconds of overload, and the number of writes that a region misses. The numbers of
other requests are in proportion to the last. KV_BUILD_DIR names the build.
Exits 1 if the run is incomplete, 3 if a result misses its target, and 4 if this machine cannot slow a link down.
"""

import base64
import json
import os
import re
import shutil
import signal
import sys
import textwrap
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median

import redis

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "jepsen-style-tests/process"))
from harness.nodes import SOURCE, Failure, ScriptNodes, eventually

MIB = 1 << 20
REGIONS = {"eu": ["eu1", "eu2", "eu3"], "us": ["us1", "us2", "us3"]}
NODES = [node for nodes in REGIONS.values() for node in nodes]
ROUND_TRIP_MS = 150
MEMORY_BYTES = 256 * MIB  # less than what five minutes of overload leave waiting
MOST_COPIES = 1.5  # of a write on the link, with all headers


def ms_of(call: Callable[..., object], *arguments: object) -> float:
    began = time.monotonic()
    call(*arguments)
    return 1000 * (time.monotonic() - began)


def p99(values: list[float]) -> float:
    return sorted(values)[int(0.99 * len(values))]


class TwoRegions(ScriptNodes):
    """The cluster of cluster-configs/two-regions.toml, and the figures of its link."""

    def __init__(self, directory: Path, port: int) -> None:
        layout = (SOURCE / "cluster-configs/two-regions.toml").read_text()
        layout = re.sub(r":7([1-5])0([1-6])", lambda found: f":{port + 10 * int(found[1]) + int(found[2])}", layout)
        super().__init__(directory, f"{layout}\n[limits]\nmemory_bytes = {MEMORY_BYTES}\n", f"--delay={ROUND_TRIP_MS}ms")

    def link(self, mbit: int = 0) -> None:
        """Sets the bandwidth of the link. 0 means no limit."""
        said = self.up(*([f"--bandwidth={mbit}mbit"] if mbit else []))
        if not (self.directory / ".link/pid").exists():
            print(said, end="", file=sys.stderr)
            sys.exit(4)
        eventually(self.is_connected, "the nodes to connect")
        self.converge()

    def client(self, node: str, level: str = "local") -> redis.Redis:
        return self.redis(node, decode_responses=False, client_name=f"bench@{level}")

    def status(self) -> dict:
        return json.loads(self.kv("status", "-o", "json", at=REGIONS["eu"]).stdout)

    def is_connected(self, status: dict | None = None) -> bool:
        nodes = (status or self.status())["nodes"]
        return sum(peer["alive"] for node in nodes for peer in node.get("peers", [])) == len(NODES) * (len(NODES) - 1)

    def eu_to_us(self, status: dict | None = None) -> dict:
        return (status or self.status())["regions"][0]["links"][0]

    def converge(self, seconds: float = 120) -> None:
        end = time.monotonic() + seconds
        while True:
            try:
                self.kv("converged", "--wait", "--timeout", "60s", at=REGIONS["eu"])  # the longest that kv takes
                return
            except Failure:
                if time.monotonic() > end:
                    raise
                time.sleep(0.1)

    def wire_bytes(self) -> int:
        """Of all frames that have crossed the link, in both directions, as the kernel counts them."""
        return int(re.search(r"link0:\s*(\d+)", (self.proc(".link") / "net/dev").read_text())[1])

    def peak_bytes(self) -> int:
        return max(1024 * int(re.search(r"VmHWM:\s*(\d+)", (self.proc(node) / "status").read_text())[1]) for node in NODES)

    def connections_made(self) -> int:
        return sum(self.log(node).count("connected to ") for node in NODES)


class Report:
    def __init__(self) -> None:
        self.wrong: list[str] = []
        self.separator = ""

    def paragraph(self, text: str) -> None:
        print(self.separator + textwrap.fill(text, 150))
        self.separator = "\n"

    def table(self, *header: str) -> None:
        print()
        self.row(*header)
        print("|---" * len(header) + "|")

    def row(self, *cells: str) -> None:
        print("| " + " | ".join(cells) + " |", flush=True)

    def judge(self, holds: bool, otherwise: str) -> None:
        if not holds:
            self.wrong.append(otherwise)


def set_keys(client: redis.Redis, prefix: str, numbers: range, value_bytes: int) -> int:
    """With values that cannot be compressed. Returns the bytes of keys and values."""
    for first in range(0, len(numbers), 16):
        pipeline = client.pipeline(transaction=False)
        for number in numbers[first : first + 16]:
            pipeline.set(f"{prefix}:{number:08}", os.urandom(value_bytes))
        pipeline.execute()
    return len(numbers) * (len(prefix) + 9 + value_bytes)


def require_keys(client: redis.Redis, prefix: str, count: int) -> None:
    sample = [f"{prefix}:{number:08}" for number in range(count - 1, -1, -max(1, count // 500))]
    if client.exists(*sample) != len(sample):
        raise Failure(f"the replicas have converged, and the other region lacks keys {prefix}:*")


def bench_puts(cluster: TwoRegions, region: str, seconds: float, *more: object) -> tuple[float, float]:
    """p50 and p99 in ms."""
    options = ["--level", "local", "--callers", 1, "--records", 100, "--keep", "--warmup", 1, "--seconds", seconds, "-o", "json"]
    latency = json.loads(cluster.kv("bench", "put", *options, *more, at=REGIONS[region]).stdout)["latency_us"]
    return latency["p50"] / 1000, latency["p99"] / 1000


def measure_latency(cluster: TwoRegions, report: Report, keys: int) -> None:
    value = os.urandom(100)
    commands = [
        ("`SET` at ONE", "one", ("SET", "string", value)),
        ("`SET`", "local", ("SET", "string", value)),
        ("`GET`", "local", ("GET", "string")),
        ("`INCR`", "local", ("INCR", "number")),
        ("`RPUSH`", "local", ("RPUSH", "list", value)),
        ("`EVAL`", "local", ("EVAL", "return redis.call('INCR', KEYS[1])", 1, "scripted")),
    ]

    def at_slowest_node(region: str, level: str, command: tuple) -> tuple[float, float]:
        clients = [cluster.client(node, level) for node in REGIONS[region]]
        times = [[ms_of(client.execute_command, *command) for _ in range(1 + keys // 100)][1:] for client in clients]
        return max(map(median, times)), max(map(p99, times))

    def add(name: str, by_region: list[tuple[float, float]], most_ms: float = 5) -> None:
        report.row(name, *(f"{ms:.2f} ms" for both in by_region for ms in both))
        for region, (p50, _) in zip(REGIONS, by_region):
            report.judge(p50 < most_ms, f"{name}: p50 is {p50:.1f} ms in {region}, not under {most_ms} ms")

    def lag(region: str) -> tuple[float, float]:
        here, there = cluster.client(REGIONS[region][0]), cluster.client(REGIONS["us" if region == "eu" else "eu"][0])
        times = []
        for _ in range(keys // 500):
            mark = os.urandom(8)
            here.set(f"mark:{region}", mark)
            times.append(ms_of(eventually, lambda: there.get(f"mark:{region}") == mark, "a write to arrive", 60, 0.002))
        return median(times), p99(times)

    report.paragraph(
        f"**Latency.** One client sends each command {keys // 100:,} times to each node, with values of 100 bytes. The table shows the "
        "slowest node of each region. The puts are those of `kv bench put --callers 1`. The lag is the time from the reply to a `SET` "
        f"until a client in the other region reads the value, in {keys // 500:,} trials."
    )
    report.table("request", *(f"{quantile} in {region}" for region in REGIONS for quantile in ("p50", "p99")))
    for name, level, command in commands:
        add(name, [at_slowest_node(region, level, command) for region in REGIONS])
    add("gRPC put", [bench_puts(cluster, region, max(1, keys // 20_000)) for region in REGIONS])
    cluster.converge()
    add("lag: until the other region reads a `SET`", [lag(region) for region in REGIONS], ROUND_TRIP_MS)


def measure_bytes(cluster: TwoRegions, report: Report, keys: int) -> None:
    count, client = keys // 5, cluster.client("eu1")

    def import_keys() -> int:
        lines = "".join(f"put:{number:08}\t{base64.b64encode(os.urandom(750)).decode()}\n" for number in range(count))
        cluster.kv("import", "-", "--level", "local", at=REGIONS["eu"], text=lines)
        return len(lines) - 2 * count

    cluster.converge()
    before = cluster.wire_bytes()
    time.sleep(5)
    idle = (cluster.wire_bytes() - before) / 5
    report.paragraph(
        "**Traffic.** The kernel counts the bytes on the link, in both directions and with all headers. Each result for a write is the "
        f"mean of {count:,} pipelined writes, after subtracting the idle traffic. The gRPC puts are those of `kv import`, "
        "which have no request ids."
    )
    report.table("on the link", "bytes", "copies of key and value")
    report.row("each second without writes", f"{idle:,.0f}", "")
    for name, write, is_judged in [
        ("a `SET` of 100 bytes", lambda: set_keys(client, "small", range(count), 100), False),
        ("a `SET` of 1,000 bytes", lambda: set_keys(client, "large", range(count), 1000), True),
        ("a gRPC put of 1,000 bytes", import_keys, True),
    ]:
        told, before, began = cluster.eu_to_us()["bytes_sent"], cluster.wire_bytes(), time.monotonic()
        written = write()
        cluster.converge()
        wire = cluster.wire_bytes() - before
        crossed = wire - idle * (time.monotonic() - began)
        told = cluster.eu_to_us()["bytes_sent"] - told
        report.row(name, f"{crossed / count:,.0f}", f"{crossed / written:.2f}")
        if is_judged:
            report.judge(crossed <= MOST_COPIES * written, f"{name} crosses the link {crossed / written:.2f} times")
            report.judge(0.95 * written <= told <= wire, f"{name}: kv status counts {told} bytes sent, the link {wire}")


def time_convergence(cluster: TwoRegions) -> tuple[float, float]:
    """Waits for equal replicas. Returns the seconds until the transfer on the link has ended, and those of the whole wait."""
    began, before = time.monotonic(), cluster.wire_bytes()
    samples: list[tuple[float, int]] = []
    with ThreadPoolExecutor() as pool:
        converging = pool.submit(cluster.converge, 600)
        while not samples or not converging.done():
            time.sleep(0.1)
            samples.append((time.monotonic() - began, cluster.wire_bytes() - before))
        converging.result()
    seconds, crossed = samples[-1]
    # Heartbeats continue after the transfer, so the last bytes do not count.
    return next(at for at, so_far in samples if so_far >= 0.98 * crossed), seconds


def measure_catching_up(cluster: TwoRegions, report: Report, keys: int) -> None:
    count, mbit = keys, min(40, keys // 2500)
    cluster.link(mbit)
    cluster.script("partition", "eu/us")
    eventually(lambda: cluster.eu_to_us()["nodes_alive"] == 0, "eu to lose contact with us")
    written = set_keys(cluster.client("eu1"), "missed", range(count), 500)
    before = cluster.wire_bytes()
    cluster.script("heal")
    reconnecting = ms_of(eventually, lambda: cluster.eu_to_us()["nodes_alive"] > 0, "eu to reach us", 60, 0.1) / 1000
    transfer, seconds = time_convergence(cluster)
    crossed = cluster.wire_bytes() - before
    require_keys(cluster.client("us1"), "missed", count)
    used = crossed / transfer / (mbit * 125_000)
    report.paragraph(
        "**Catching up.** The link is cut, eu writes into one Redis database, and then the link is restored. The replicas in us install "
        "the repair only after all of it has arrived, so that no client sees half a transaction. The link is idle meanwhile."
    )
    report.table(f"{count:,} missed writes of 500 bytes, {mbit} Mbit/s", "result")
    report.row("until the regions are connected", f"{reconnecting:.1f} s")
    report.row("from then until all replicas are equal", f"{seconds:.1f} s")
    report.row("of that, the transfer of 98% of the bytes", f"{transfer:.1f} s")
    report.row("share of the bandwidth used by the transfer", f"{used:.0%}")
    report.row("copies of key and value on the link", f"{crossed / written:.2f}")
    report.judge(used >= 0.6, f"the transfer of missed writes uses {used:.0%} of the bandwidth")
    report.judge(seconds <= 3 * transfer, f"catching up takes {seconds:.0f} s, but its transfer only {transfer:.0f} s")
    report.judge(crossed <= MOST_COPIES * written, f"missed writes cross the link {crossed / written:.2f} times")


@dataclass
class Load:
    writes: int = 0
    seconds: float = 0
    ms: dict[str, float] = field(default_factory=dict)  # p50, by client
    lags: list[float] = field(default_factory=list)  # seconds, evenly over the time
    was_connected: bool = True


LOAD_MBIT, LOAD_VALUE_BYTES = 20, 4000


def run_load(cluster: TwoRegions, prefix: str, seconds: int) -> Load:
    """One client in eu writes LOAD_MBIT. Three others measure how long small writes take."""
    load, writer = Load(), cluster.client("eu1")
    probes = {f"`INCR` in {region}": (cluster.client(nodes[1]), []) for region, nodes in REGIONS.items()}

    def watch() -> None:
        while time.monotonic() < began + seconds:
            status = cluster.status()
            load.lags.append(cluster.eu_to_us(status)["lag_ms"] / 1000)
            load.was_connected &= cluster.is_connected(status)
            time.sleep(1)

    with ThreadPoolExecutor() as pool:
        puts = pool.submit(bench_puts, cluster, "eu", seconds - 1, "--rate", 20)
        time.sleep(1.5)  # kv bench first waits for equal replicas, which the load would prevent
        began = time.monotonic()
        watching = pool.submit(watch)
        while (elapsed := time.monotonic() - began) < seconds:
            due = min(int(elapsed * LOAD_MBIT * 125_000 / LOAD_VALUE_BYTES), load.writes + 160)
            set_keys(writer, prefix, range(load.writes, due), LOAD_VALUE_BYTES)
            load.writes = due
            time.sleep(0.02)
            for client, times in probes.values():
                times.append(ms_of(client.incr, "probe"))
        load.seconds = elapsed
        watching.result()
        load.ms = {name: median(times) for name, (_, times) in probes.items()} | {"gRPC put in eu": puts.result()[0]}
    return load


def warm_up(cluster: TwoRegions) -> None:
    """Runs the load until TCP has raised its rate enough. That can take seconds, and the lag meanwhile is not that of a steady load."""
    for _ in range(4):
        lags = run_load(cluster, "warm", 5).lags
        cluster.converge()
        if max(lags) < 1:
            return


def measure_overload(cluster: TwoRegions, report: Report, seconds: int) -> None:
    mbit = LOAD_MBIT // 2
    warm_up(cluster)
    wide = run_load(cluster, "wide", min(seconds, 20))
    cluster.converge()
    cluster.link(mbit)
    connections = cluster.connections_made()
    narrow = run_load(cluster, "narrow", seconds)
    # The link needs as long again for the other half.
    draining = ms_of(cluster.converge, 3 * seconds + 60) / 1000
    eventually(lambda: cluster.eu_to_us()["lag_ms"] < 2000, "kv status to show no lag between equal replicas")
    require_keys(cluster.client("us1"), "narrow", narrow.writes)

    rates = [load.writes / load.seconds for load in (wide, narrow)]
    halfway, last, peak = narrow.lags[len(narrow.lags) // 2], narrow.lags[-1], cluster.peak_bytes()
    lost = cluster.connections_made() - connections
    report.paragraph(
        f"**Overload.** One client writes values of {LOAD_VALUE_BYTES:,} bytes at a fixed rate, while three others measure the latency "
        "of small writes. At first the link has no bandwidth limit, and then it carries only half of what is written. "
        "A warm-up precedes the measurement, because the lag can reach several seconds while TCP is still raising its rate."
    )
    report.table(f"{LOAD_MBIT} Mbit/s of writes in eu", f"no limit, for {wide.seconds:.0f} s", f"{mbit} Mbit/s for {seconds} s")
    report.row("writes per second", *(f"{rate:,.0f}" for rate in rates))
    for name, ms in narrow.ms.items():
        report.row(f"p50 of {name}", f"{wide.ms[name]:.2f} ms", f"{ms:.2f} ms")
        report.judge(ms <= 2 * wide.ms[name] + 1, f"the narrow link slows {name} from {wide.ms[name]:.1f} to {ms:.1f} ms")
    report.row("lag in `kv status` halfway", f"{wide.lags[len(wide.lags) // 2]:.1f} s", f"{halfway:.1f} s")
    report.row("lag at the end", f"{wide.lags[-1]:.1f} s", f"{last:.1f} s")
    report.row("from then until all replicas are equal", "", f"{draining:.0f} s")
    report.row("connections between nodes lost", "", str(lost))
    report.row(f"peak memory of a node, of {MEMORY_BYTES // MIB} MiB", "", f"{peak / MIB:.0f} MiB")
    report.judge(rates[1] * LOAD_VALUE_BYTES > 1.5 * mbit * 125_000, "the writes were too few to overload the link")
    report.judge(rates[1] >= 0.9 * rates[0], f"the narrow link slows the writer from {rates[0]:.0f} to {rates[1]:.0f} per second")
    report.judge(narrow.was_connected and lost == 0, "a node was declared dead behind the narrow link")
    report.judge(last >= 0.2 * seconds and last > 1.3 * halfway, f"the lag does not grow: {halfway:.1f} s halfway, then {last:.1f} s")
    report.judge(peak <= MEMORY_BYTES, f"a node took {peak / MIB:.0f} MiB, which is above its limit")


def main() -> None:
    directory, (port, seconds, keys) = Path(sys.argv[1]), map(int, sys.argv[2:])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("regions: terminated"))
    directory.mkdir(parents=True, exist_ok=True)
    cluster, report = TwoRegions(directory, port), Report()
    failure: str | None = None
    try:
        with cluster:
            cluster.link()
            eventually(lambda: all(map(cluster.has_voted, NODES)), "the vote on the disk format")
            cluster.client("eu1").set("first", "creates the database")
            cluster.converge()
            measure_latency(cluster, report, keys)
            measure_bytes(cluster, report, keys)
            measure_overload(cluster, report, seconds)  # begins without a bandwidth limit, so no narrow link may precede it
            measure_catching_up(cluster, report, keys)
    except (Failure, redis.RedisError, FileNotFoundError) as error:
        failure = str(error)
    for node in NODES:
        shutil.rmtree(cluster.directory / node / "data", ignore_errors=True)
    logs = f"The nodes' logs are in {cluster.directory}"
    if failure is not None:
        sys.exit(f"regions: {failure}\n{logs}")
    if report.wrong:
        report.paragraph(f"**Targets that this run missed:** {'; '.join(report.wrong)}.")
        print("".join(f"regions: {each}\n" for each in report.wrong) + logs, file=sys.stderr)
        sys.exit(3)
    shutil.rmtree(cluster.directory)
    print("regions: passed", file=sys.stderr)


if __name__ == "__main__":
    main()
