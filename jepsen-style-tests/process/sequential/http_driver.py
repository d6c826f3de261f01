"""Sends the requests of the drivers in process/clients to the HTTP API of one node."""

import http.client
import json
from contextlib import closing
from typing import Any
from urllib.parse import urlencode

from clients.drivers import Failed
from harness.nodes import PATIENCE

# The method and the kind of resource of some requests without a body. The bucket itself has no kind.
ROUTES = {
    "scan": ("GET", "keys"),
    "touch": ("PUT", "ttls"),
    "delete_if_exists": ("DELETE", "keys"),
    "set_has": ("GET", "sets"),
    "set_size": ("GET", "sizes"),
    "delete_bucket": ("DELETE", ""),
}


def route(op, request):
    """Returns the method, the kind of resource and the body."""
    collection = "maps" if request["bucket"] == "map" else "sets"
    if op in ("get", "put", "delete"):
        return op.upper(), "keys", request.get("value")
    if op in ROUTES:
        return *ROUTES[op], None
    if op in ("create_bucket", "set_bucket_ttl"):
        fields = {name: request[name] for name in ("policy", "ttl_ms", "separator") if name in request}
        return "PUT" if op == "create_bucket" else "PATCH", "", json.dumps(fields)
    if op == "leaves":
        return "GET", collection, None
    if op == "add":
        return "POST", "counters", json.dumps({"add": int(request["amount"])})
    if "policy" not in request and "element" not in request:
        return "DELETE", collection, None
    if collection == "sets":
        return "POST", "sets", json.dumps({op.removeprefix("set_"): [request["element"]]})
    change, field = {
        "map_put": ("put", "value"),
        "map_add": ("add", "amount"),
        "map_flag": ("flag", "on"),
        "map_remove": ("remove", "policy"),
        "set_add": ("add_element", "element"),
        "set_remove": ("remove_element", "element"),
    }[op]
    return "POST", "maps", json.dumps({"changes": [{"path": request["path"], change: request[field]}]})


def query_of(op: str, request: dict[str, Any], resource: str, body: str | None) -> str:
    names = ["timeout_ms"] + (["level", "ttl_ms", "prefix", "start", "limit"] if resource else []) + ([] if body else ["path", "element"])
    flags = {"reverse": "reverse" in request, "if_exists": op == "delete_if_exists", "delete_keys": op == "delete_bucket"}
    return urlencode({name: request[name] for name in names if name in request} | {name: "true" for name in flags if flags[name]}, doseq=True)


def headers_of(request):
    headers = {"Content-Type": "application/json"}
    if "session" in request:
        headers["Dunlin-Session"] = request["session"] or "new"
    if "token" in request:
        headers["If-Match" if "condition" in request else "Dunlin-Token"] = request["token"]
    elif "condition" in request:
        headers["If-None-Match"] = "*"
    return headers


def row_of(entry):
    return entry | {"policy": entry.get("type", ""), "values": [each["value"] for each in entry.get("values", [])]}


def result_of(op, request, response, text):
    if op == "get" and response.status == 200:
        return {"values": [text], "token": response.headers["ETag"]}
    body = json.loads(text)
    if op == "get" and body.get("code") == "key_not_found":
        return {}
    if op in ("touch", "delete_if_exists") and body.get("code") == "key_not_found":
        return {"existed": False}
    if response.status >= 400:
        raise Failed("http", op, {"code": body["code"].upper(), "unknown": body["outcome"] == "unknown", "message": body["message"]})
    if op == "get":
        return row_of(body)
    if op == "scan":
        return {"entries": [row_of(entry) for entry in body["entries"]]}
    if op == "set_has":
        return {"has": bool(body["elements"])}
    if op in ("set_size", "delete_bucket"):
        return body
    if op == "leaves":
        return {"leaves": [row_of(field) for field in body.get("fields", [])] + [{"element": each} for each in body.get("elements", [])]}
    # If-Match never holds for a key without a value, so the token of a delete is of no use here.
    has_value = op == "put" and request["value"] != "false"
    return {"token": body.get("token", "") if has_value else "", "sum": body.get("value")}


class HttpDriver:
    def __init__(self, address):
        self.address = address

    def call(self, op, **request):
        method, resource, body = route(op, request)
        path = "/".join(filter(None, (request["bucket"], resource, request.get("key"))))
        with closing(http.client.HTTPConnection(self.address, timeout=PATIENCE)) as connection:
            connection.request(method, f"/v1/buckets/{path}?{query_of(op, request, resource, body)}", body, headers_of(request))
            response = connection.getresponse()
            return result_of(op, request, response, response.read().decode()) | {"session": response.headers["Dunlin-Session"]}
