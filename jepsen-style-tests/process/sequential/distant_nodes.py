"""Three nodes with unequal delays between them. Relays on loopback add the delays, so no root is needed."""

import time

from clients.network import Relay, free_port
from harness.nodes import Nodes

# In seconds, one way. n1 and n2 form a quorum long before n3 hears of a write.
DELAYS = {("n1", "n3"): 0.012, ("n2", "n3"): 0.005}


class SlowRelay(Relay):
    def __init__(self, target, delay):
        self.delay = delay
        super().__init__(target)

    def forwards(self, connection, data, is_answer):
        """Data that arrives meanwhile waits up to twice as long, so the delay also varies."""
        time.sleep(self.delay)
        return True


class DistantNodes(Nodes):
    def __init__(self):
        super().__init__(3, "partitions = 4")
        self.relays = []
        for node in self.ids:
            self.ports[node]["http"] = free_port()
            self.flags[node] += ["--http-address", self.address(node, "http")]
        for pair, delay in DELAYS.items():
            for node, peer in (pair, reversed(pair)):
                self.relays.append(SlowRelay(self.ports[peer]["peer"], delay))
                self.flags[node] += ["--peer-address", f"{peer}={self.relays[-1].address}"]

    def __exit__(self, *_):
        for relay in self.relays:
            relay.close()
        super().__exit__()
