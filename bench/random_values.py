"""Usage: random_values.py fill|get|set KEYS BYTES REQUESTS PORT CLIENTS

A Redis client whose values do not compress: redis-benchmark sends the same value each time. `fill` stores the keys in order, pipelined.
`get` and `set` choose keys at random, with one request under way for each client. Any unexpected reply ends the run, a missing key too.
Prints requests per second, their number, and p50 and p99 in microseconds.
"""
import random
import select
import socket
import sys
import time

mode = sys.argv[1]
keys, size, requests, port, clients = map(int, sys.argv[2:])
depth = 16 if mode == "fill" else 1
head = b"$%d\r\n" % size if mode == "get" else b"+OK\r\n"
reply_bytes = len(head) + (size + 2 if mode == "get" else 0)
# Values are slices of it, which is cheaper than new random bytes. Two in one block of a table hardly ever overlap.
noise = random.randbytes(16 << 20)


def request(number):
    key = number if mode == "fill" else random.randrange(keys)
    if mode == "get":
        return b"*2\r\n$3\r\nGET\r\n$16\r\nkey:%012d\r\n" % key
    start = random.randrange(len(noise) - size)
    return b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$%d\r\n%b\r\n" % (key, size, noise[start : start + size])


class Client:
    def __init__(self):
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, batch):
        self.count, self.received, self.began = batch[0], b"", time.perf_counter()
        self.socket.sendall(batch[1])

    def is_answered(self):
        more = self.socket.recv(65536)
        self.received += more
        whole = len(self.received) >= self.count * reply_bytes
        if not more or not head.startswith(self.received[: len(head)]) or (depth > 1 and not (head * self.count).startswith(self.received)):
            sys.exit(f"{mode} at port {port}: unexpected reply {self.received[:200]!r}")
        return whole


def batch_from(first):
    numbers = range(first, min(first + depth, requests))
    return len(numbers), b"".join(map(request, numbers))


# Made beforehand: the client shares the machine with the servers.
batches = [batch_from(first) for first in range(0, requests, depth)]
unsent = iter(batches)
poll, by_descriptor, times = select.epoll(), {}, []
for client in [Client() for _ in batches[:clients]]:
    by_descriptor[client.socket.fileno()] = client
    poll.register(client.socket, select.EPOLLIN)

began = time.perf_counter()
for client in by_descriptor.values():
    client.send(next(unsent))
while len(times) < len(batches):
    for descriptor, _ in poll.poll(60) or sys.exit(f"{mode} at port {port}: no reply in 60 s"):
        client = by_descriptor[descriptor]
        if client.is_answered():
            times.append(time.perf_counter() - client.began)
            if batch := next(unsent, None):
                client.send(batch)
rate = requests / (time.perf_counter() - began)
times.sort()
print(round(rate), requests, *(round(times[int(len(times) * share)] * 1e6) for share in (0.5, 0.99)))
