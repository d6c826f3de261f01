"""The run of scripts/soak. Arguments: a directory, the first port, minutes."""

import itertools
import json
import os
import shutil
import signal
import sys
import time
from dataclasses import asdict
from pathlib import Path

import redis
from verdict import MIB, NodeSample, Sample, compare_quarters, peak_bytes, table
from workloads import Cache, ListJobs, Sessions, StalledSubscriber, StreamJobs, Subscribers, Violation, Workload, require

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from harness.nodes import Failure, ScriptNodes, make_config

MEMORY_BYTES = 256 * MIB
STEP_S = 0.1
# When n3 is killed and started again. It has until the middle of the run to catch up.
FAULTS = [(0.15, ScriptNodes.kill), (0.3, ScriptNodes.start)]
FAILOVER_S = 15  # so long after a fault, requests may fail
MOST_FAILED_STEPS = 0.01  # of each workload at other times: a busy machine can stall a node

# Buffers, caches and logs are small, so that they are full early in the first half.
SETTINGS = f"""
[storage]
write_buffer_bytes = "1MiB"
block_cache_bytes = "8MiB"
change_log_bytes = "4MiB"
expiry_grace_ms = 5000
[limits]
memory_bytes = {MEMORY_BYTES}
"""


def size_of(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:  # compacted or trimmed meanwhile
        return 0


def measure(cluster: ScriptNodes, name: str) -> NodeSample:
    try:
        process = cluster.proc(name)
        status = dict(line.split(":", 1) for line in (process / "status").read_text().splitlines())
        memory, peak = (1024 * int(status[field].split()[0]) for field in ("RssAnon", "VmHWM"))
        user, system = (process / "stat").read_text().rpartition(")")[2].split()[11:13]
    except (OSError, KeyError):
        raise Violation(f"{name} has ended: see {cluster.directory / name / 'log'}") from None
    files = [Path(folder, file) for folder, _, names in os.walk(cluster.directory / name / "data") for file in names]
    tables = sum(size_of(file) for file in files if file.suffix == ".sst")
    other = sum(size_of(file) for file in files if file.suffix != ".sst")
    return NodeSample(tables, other, memory, peak, (int(user) + int(system)) / os.sysconf("SC_CLK_TCK"))


def make_workloads(ports: list[int]) -> dict[str, Workload]:
    """None is connected to the node that is killed, but its primary may be there."""
    return {
        "sessions": Sessions(ports[0], 0),
        "cache": Cache(ports[1], 1),
        "jobs in lists": ListJobs(ports[0], 2),
        "jobs in a stream": StreamJobs(ports[1], 3),
        "subscribers": Subscribers(ports[:2]),
        "stalled subscriber": StalledSubscriber(ports[1], MEMORY_BYTES),
    }


def run(cluster: ScriptNodes, workloads: dict[str, Workload], seconds: float, record: Path) -> list[Sample]:
    samples: list[Sample] = []
    faults, failed, steps = list(FAULTS), dict.fromkeys(workloads, 0), 0
    began = step_at = sample_at = excused_until = time.monotonic()
    with record.open("w", buffering=1) as lines:
        while (progress := (time.monotonic() - began) / seconds) < 1:
            if faults and progress >= faults[0][0]:
                _, inject = faults.pop(0)
                inject(cluster, "n3")
                excused_until = time.monotonic() + FAILOVER_S
            for name, workload in workloads.items():
                is_excused = time.monotonic() < excused_until
                try:
                    workload.step(progress)
                except redis.RedisError as error:
                    failed[name] += not is_excused
                    if 0 < failed[name] <= 3 and not is_excused:
                        print(f"after {progress * seconds:.0f} s, {name}: {str(error)[-200:]}", flush=True)
            steps += 1
            if time.monotonic() >= sample_at:
                sample_at = time.monotonic() + 1
                requests = sum(workload.requests for workload in workloads.values())
                nodes = {name: measure(cluster, name) for name in cluster.running()}
                samples.append(Sample(progress, requests, time.process_time(), nodes))
                print(json.dumps(asdict(samples[-1])), file=lines)
            # A step that is late does not hurry the next ones.
            step_at = max(step_at + STEP_S, time.monotonic())
            time.sleep(max(0.0, step_at - time.monotonic()))
    for name, count in failed.items():
        require(count <= MOST_FAILED_STEPS * steps, f"{name}: {count} of {steps} steps failed")
    return samples


def judge(workloads: dict[str, Workload], samples: list[Sample]) -> list[str]:
    """Prints the results, and returns what is wrong."""
    wrong = []
    for name, workload in workloads.items():
        try:
            print(f"{name:<24}{workload.finish()}")
        except (Violation, redis.RedisError) as error:
            wrong.append(f"{name}: {error}")
    peak = peak_bytes(samples)
    print(f"{'peak memory':<24}{peak / MIB:.0f} of {MEMORY_BYTES // MIB} MiB")
    if peak > MEMORY_BYTES:
        wrong.append(f"a node took {peak / MIB:.0f} MiB, which is above its limit")
    rows = compare_quarters(samples)
    print(f"{'requests':<24}{samples[-1].requests}\n\n{table(rows)}")
    return wrong + [f"{row.what}: grew from {row.third:.1f} to {row.fourth:.1f}" for row in rows if row.has_grown()]


def main() -> None:
    directory, port, minutes = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("soak: terminated"))
    os.environ["KV_CLUSTER_NETWORK"] = "plain"
    cluster = ScriptNodes(directory, make_config(3, SETTINGS, ports=itertools.count(port), kinds=("client", "peer", "redis")))
    try:
        with cluster:
            workloads = make_workloads([ports["redis"] for ports in cluster.ports.values()])
            for workload in workloads.values():
                workload.prepare()
            wrong = judge(workloads, run(cluster, workloads, 60 * minutes, directory / "samples.jsonl"))
    except (Failure, Violation, redis.RedisError) as error:
        wrong = [str(error)]
    if wrong:
        sys.exit("".join(f"soak: {each}\n" for each in wrong) + f"The samples, and the nodes' logs and data, are in {directory}")
    shutil.rmtree(cluster.directory)
    print("soak: passed")


if __name__ == "__main__":
    main()
