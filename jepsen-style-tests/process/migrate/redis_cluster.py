"""A real Redis Cluster as the source of a migration, and a client that writes to it."""

import random
import re

from data import KINDS, OWN, WRITES, Writer
from redis.crc import key_slot
from servers import PORTS, Lab, Source, until

# The first master has two ranges.
RANGES = (0, 4999, 0), (5000, 9999, 1), (10000, 10999, 0), (11000, 16383, 2)


class RedisCluster:
    """Three masters."""

    def __init__(self, lab: Lab, kind: str) -> None:
        self.lab, self.kind = lab, kind
        self.nodes: list[Source] = []
        self.masters = [self.add_node() for _ in range(3)]
        self.url = self.masters[0].url
        for first, last, master in RANGES:
            self.masters[master]("CLUSTER ADDSLOTSRANGE", first, last)
        self.settle()

    def add_node(self) -> Source:
        bus = next(PORTS)
        node = Source(self.lab, self.kind, *f"--cluster-enabled yes --cluster-port {bus} --cluster-config-file {bus}.conf".split())
        node("CLUSTER SET-CONFIG-EPOCH", len(self.nodes) + 1)
        for other in self.nodes:
            other("CLUSTER MEET 127.0.0.1", node.port, bus)
        self.nodes.append(node)
        return node

    def add_replica(self, master: Source) -> Source:
        replica = self.add_node()
        self.settle()
        replica("CLUSTER REPLICATE", master("CLUSTER MYID"))

        def is_announced() -> bool:
            master("FUNCTION FLUSH")  # a replica is listed only after it has received a write
            return all(str(replica.port) in str(node("CLUSTER SLOTS")) for node in self.nodes)

        until(is_announced, "the replica")
        return replica

    def settle(self) -> None:
        until(lambda: all(b"cluster_state:ok" in node("CLUSTER INFO") for node in self.nodes), "the Redis Cluster")

    def master_of(self, key: str) -> Source:
        return next(self.masters[master] for first, last, master in RANGES if first <= key_slot(key.encode()) <= last)

    def holders(self, db: int) -> list[Source]:
        return self.masters if db == 0 else []


class TaggedWriter(Writer):
    """Sends the usual writes, in batches whose keys share a hash tag."""

    def __init__(self, source: RedisCluster, rate: int) -> None:
        super().__init__(source, 0, rate)

    def run(self) -> None:
        draw = random.Random(1)
        commands = (WRITES + OWN[self.source.kind]).replace("\n", ";").split(";")
        while not self.stop.wait(self.pause):
            tag = f"{{{draw.randrange(12)}}}"
            names = {kind: f"{kind}:{i}" for i, kind in enumerate(KINDS)}
            pipeline = self.source.master_of(tag).client().pipeline(transaction=draw.random() < 0.3)
            for command in *draw.choices(commands, k=48), "INCR once:1", f"APPEND once:2 {self.sent},":
                text = command.format(n=draw.randrange(1000), few=draw.randrange(1, 5), any=names[draw.choice(KINDS)], **names)
                pipeline.execute_command(*re.sub(r"\w+:\d+", rf"{tag}\g<0>", text).split())
            pipeline.execute(raise_on_error=False)
            self.sent += 50
