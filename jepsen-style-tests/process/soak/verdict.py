"""Whether disk, memory and CPU are flat in the second half of a soak test."""

from collections.abc import Callable
from dataclasses import dataclass
from statistics import median

MIB = 1 << 20
CPU_WINDOWS = 8  # in each quarter
CPU_TOLERANCE = 0.25


@dataclass
class NodeSample:
    table_bytes: int
    other_bytes: int  # the rest of its directory: mostly the write-ahead log and the change log
    memory_bytes: int  # resident, without mapped files
    peak_bytes: int  # resident, since its start
    cpu_seconds: float


@dataclass
class Sample:
    progress: float  # from 0 to 1
    requests: int
    client_cpu_seconds: float
    nodes: dict[str, NodeSample]  # those that run


@dataclass
class Row:
    what: str
    third: float
    fourth: float
    allowed: float

    def has_grown(self) -> bool:
        return self.fourth > self.allowed


# What is measured, and by which share plus how many bytes it may grow. Compaction and the trimming
# of logs make saw teeth, so medians are compared, and the bytes allow for where the teeth fall.
SIZES: list[tuple[str, Callable[[NodeSample], int], float, int]] = [
    ("tables", lambda node: node.table_bytes, 0.10, MIB // 2),
    ("other files", lambda node: node.other_bytes, 0.10, 2 * MIB),
    ("memory", lambda node: node.memory_bytes, 0.10, 2 * MIB),
]


def microseconds_per_request(samples: list[Sample], cpu: Callable[[Sample], float]) -> float:
    ends = samples[:: max(1, (len(samples) - 1) // CPU_WINDOWS)]
    return median(1e6 * (cpu(b) - cpu(a)) / max(1, b.requests - a.requests) for a, b in zip(ends, ends[1:]))


def cpu_row(third: list[Sample], fourth: list[Sample]) -> Row:
    """Of all nodes together, since a primary may move."""
    nodes, client = (
        [microseconds_per_request(quarter, cpu) for quarter in (third, fourth)]
        for cpu in (lambda each: sum(node.cpu_seconds for node in each.nodes.values()), lambda each: each.client_cpu_seconds)
    )
    # The client always does the same work. If that takes more CPU time, the machine has slowed down.
    slowdown = max(1.0, client[1] / client[0])
    return Row("CPU per request, µs", nodes[0], nodes[1], nodes[0] * slowdown * (1 + CPU_TOLERANCE))


def compare_quarters(samples: list[Sample]) -> list[Row]:
    third = [each for each in samples if 0.5 <= each.progress < 0.75]
    fourth = [each for each in samples if each.progress >= 0.75]
    if min(len(third), len(fourth)) <= CPU_WINDOWS:
        raise ValueError(f"the last two quarters have only {len(third)} and {len(fourth)} samples")
    rows = []
    for what, size, share, slack in SIZES:
        for name in third[0].nodes:
            before, after = (median(size(each.nodes[name]) for each in quarter) for quarter in (third, fourth))
            rows.append(Row(f"{name} {what}, MiB", before / MIB, after / MIB, (before * (1 + share) + slack) / MIB))
    return [*rows, cpu_row(third, fourth)]


def peak_bytes(samples: list[Sample]) -> int:
    return max(node.peak_bytes for each in samples for node in each.nodes.values())


def table(rows: list[Row]) -> str:
    lines = [f"{'median':<24}{'3rd quarter':>12}{'4th quarter':>12}{'allowed':>10}"]
    for row in rows:
        lines.append(f"{row.what:<24}{row.third:>12.1f}{row.fourth:>12.1f}{row.allowed:>10.1f}{'  GREW' if row.has_grown() else ''}")
    return "\n".join(lines)
