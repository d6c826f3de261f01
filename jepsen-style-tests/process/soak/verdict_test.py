#!/usr/bin/python3 -B
"""The verdict of the soak test finds each kind of growth, and nothing else."""

import unittest
from collections.abc import Callable

from verdict import MIB, NodeSample, Sample, compare_quarters

Curve = Callable[[float], float]  # a factor, by progress


def flat(_: float) -> float:
    return 1


def rising(progress: float) -> float:
    return 0.2 + 2 * progress


def saw(progress: float) -> float:
    return 1 + progress * 13 % 1


def grown(tables: Curve = flat, other: Curve = flat, memory: Curve = flat, cpu: Curve = flat, client: Curve = flat) -> list[str]:
    samples, node_seconds, client_seconds = [], 0.0, 0.0
    for second in range(240):
        at = second / 240
        node_seconds += 0.1 * cpu(at)
        client_seconds += 0.05 * client(at)
        node = NodeSample(int(5 * MIB * tables(at)), int(10 * MIB * other(at)), int(50 * MIB * memory(at)), 0, node_seconds)
        samples.append(Sample(at, 1000 * second, client_seconds, {"n1": node}))
    return [row.what.split(",")[0] for row in compare_quarters(samples) if row.has_grown()]


class Verdict(unittest.TestCase):
    def test_each_growth_is_named(self) -> None:
        self.assertEqual(grown(tables=rising), ["n1 tables"])
        self.assertEqual(grown(other=rising), ["n1 other files"])
        self.assertEqual(grown(memory=rising), ["n1 memory"])
        self.assertEqual(grown(cpu=rising), ["CPU per request"])

    def test_a_leak_shows_under_saw_teeth(self) -> None:
        self.assertEqual(grown(tables=lambda at: saw(at) + rising(at)), ["n1 tables"])

    def test_saw_teeth_and_warming_up_are_no_growth(self) -> None:
        self.assertEqual(grown(tables=saw, other=saw, cpu=saw, memory=lambda at: min(at, 0.5)), [])

    def test_a_machine_that_slows_down_is_no_growth(self) -> None:
        self.assertEqual(grown(cpu=rising, client=rising), [])

    def test_too_few_samples_give_no_verdict(self) -> None:
        self.assertRaises(ValueError, compare_quarters, [])


if __name__ == "__main__":
    unittest.main()
