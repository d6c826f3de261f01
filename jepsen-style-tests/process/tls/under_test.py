"""The node that tls_test.cc has started, and how to talk to each of its ports. The current folder has the certificates."""
import json
import os
import re
import signal
import socket
import ssl
import time
import urllib.request
from pathlib import Path

NODE = json.loads(os.environ["NODE"])
PATIENCE = 30

# What is said at each port, and a part of the answer. At the peer port it is the greeting of a node that wants to join.
TALK = {
    "client": (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0" + b"\0\0\x08\6\0\0\0\0\0anybody?", b"anybody?"),
    "peer": (b"\2\0\0\x80\x0a\0", b"let in nowhere"),
    "redis": (b"PING\r\n", b"+PONG"),
    "metrics": (b"GET /alive HTTP/1.1\r\n\r\n", b"alive\n"),
}
PORTS = list(TALK)


def number(port):
    return int(NODE[port].split(":")[1])


def tls(shows=None, trusts="ca"):
    context = ssl.create_default_context(cafile=trusts + ".crt")
    context.set_alpn_protocols(["http/1.1"])
    if shows:
        context.load_cert_chain(shows + ".crt", shows + ".key")
    return context


def connect(port, context=None, session=None, source="127.0.0.1"):
    plain = socket.create_connection(("127.0.0.1", number(port)), PATIENCE, (source, 0))
    if context is None:
        return plain
    if port == "client":
        context.set_alpn_protocols(["h2"])
    return context.wrap_socket(plain, server_hostname="127.0.0.1", session=session)


def hear(connection, until=None):
    """All that comes up to these bytes, or to the end. Silence is an error."""
    heard = b""
    try:
        while (until is None or until not in heard) and (more := connection.recv(65536)):
            heard += more
    except (ssl.SSLError, ConnectionError):
        pass
    return heard


def answers(connection, port):
    question, answer = TALK[port]
    connection.sendall(question)
    return answer in hear(connection, answer)


def is_served(port, context=None):
    try:
        with connect(port, context) as connection:
            return answers(connection, port)
    except (ssl.SSLError, ConnectionError):
        return False


def page(path, context=None, headers=None):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context or tls()))
    with opener.open(urllib.request.Request(f"https://{NODE['metrics']}{path}", headers=headers or {}), timeout=PATIENCE) as answer:
        return answer.read().decode()


def metric(name):
    return float(re.search(f"^{re.escape(name)} (.*)", page("/metrics"), re.M)[1])


def eventually(condition, what):
    end = time.monotonic() + PATIENCE
    while not (found := condition()):
        assert time.monotonic() < end, f"waited in vain for: {what}"
        time.sleep(0.002)
    return found


def log():
    return Path(NODE["log"]).read_text()


def await_log(pattern, since=0):
    return eventually(lambda: re.search(pattern, log()[since:]), pattern)[0]


def reload():
    """Returns what the node says to it."""
    since = len(log())
    os.kill(NODE["pid"], signal.SIGHUP)
    return await_log(r"(TLS is required for|\[tls\] stays).*\n", since)


def require(what):
    config = Path(NODE["config"])
    config.write_text(re.sub("required = .*", f'required = "{what}"', config.read_text()))
    return reload()
