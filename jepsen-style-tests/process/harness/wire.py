"""A Redis connection that shows replies and pushes as they come, in RESP2 and RESP3."""

import socket

from harness.nodes import PATIENCE, eventually


class Error(str):
    pass


class Push(list):
    pass


def encoded(*command):
    words = [str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


class Wire:
    def __init__(self, nodes, node):
        self.socket = socket.create_connection(("127.0.0.1", nodes.ports[node]["redis"]), PATIENCE)
        self.file = self.socket.makefile("rb")
        self.pushes = []  # that came before a reply

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def __call__(self, line, *more):
        self.send(line, *more)
        while isinstance(reply := self.read(), Push):
            self.pushes.append(reply)
        return reply

    def send(self, line, *more):
        self.socket.sendall(encoded(*line.split(), *more))

    def push(self):
        return self.pushes.pop(0) if self.pushes else self.read()

    def read(self):
        line = self.file.readline().decode()
        if not line:
            raise EOFError
        kind, rest = line[0], line[1:-2]
        if kind in "+-:":
            return {"+": str, "-": Error, ":": int}[kind](rest)
        if kind == "_" or rest == "-1":
            return None
        if kind in "$=":
            return self.file.read(int(rest) + 2)[:-2].decode()
        if kind == "%":
            return {self.read(): self.read() for _ in range(int(rest))}
        return (Push if kind == ">" else list)(self.read() for _ in range(int(rest)))


def agreed_primary(nodes, among):
    """Waits until these nodes name the same one of them."""

    def named():
        ports = {int(nodes.redis(node).execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1]) for node in among}
        return next((node for node in among if {nodes.ports[node]["redis"]} == ports), None)

    return eventually(named, f"one primary among {among}")
