"""Holds proto/openapi.yaml and the server together: each answer must be in the file, and all that the file names must occur."""

import json
import re
from pathlib import Path
from urllib.parse import parse_qs

import jsonschema
import yaml

FILE = Path(__file__).resolve().parents[3] / "proto/openapi.yaml"
WRITTEN = yaml.safe_load(FILE.read_text())
# These depend on the state of the node, and not on the operation.
SHARED = {"429", "5XX"}
seen = set()


def resolved(part):
    """Also closes the objects, so that a field which the file lacks is an error."""
    if isinstance(part, list):
        return [resolved(each) for each in part]
    if not isinstance(part, dict):
        return part
    if "$ref" in part:
        kind, name = part["$ref"].split("/")[2:]
        target = resolved(WRITTEN["components"][kind][name])
        return target | {"title": name, "additionalProperties": False} if "properties" in target else target
    return {key: resolved(each) for key, each in part.items()}


OPERATIONS = {
    (method.upper(), path): operation | {"parameters": item.get("parameters", []) + operation.get("parameters", [])}
    for path, item in resolved(WRITTEN["paths"]).items()
    for method, operation in item.items()
    if method != "parameters"
}


def schema(name):
    return resolved({"$ref": f"#/components/schemas/{name}"})


def note_fields(value, shape):
    if isinstance(value, list):
        for each in value:
            note_fields(each, shape["items"])
    elif isinstance(value, dict):
        shape = next(each for each in shape.get("oneOf", [shape]) if "properties" in each)
        for name, each in value.items():
            seen.add((shape["title"], name))
            note_fields(each, shape["properties"][name])


def check_json(text, shape):
    value = json.loads(text)
    jsonschema.Draft4Validator(shape).validate(value)
    note_fields(value, shape)
    return value


def check(method, target, headers, body, answer):
    path, _, query = target.partition("?")
    matches = lambda template: re.fullmatch(template.format(bucket="[^/]+", key=".+"), path)
    operation = next((each for (verb, template), each in OPERATIONS.items() if verb == method and matches(template)), None)
    if operation is None:
        assert answer.status in (403, 404, 405), answer
        return check_json(answer.body, schema("Error"))
    status = "5XX" if answer.status >= 500 else str(answer.status)
    assert status in operation["responses"], (method, target, answer)
    seen.update({status, (operation["operationId"], status)})
    response = operation["responses"][status]
    for name in filter(re.compile("ETag|Retry-After|Dunlin-").match, answer.headers):
        # Every failure hands the session back.
        assert name in response.get("headers", {}) or (answer.status >= 400 and name == "Dunlin-Session"), (name, answer)
        seen.add(("header", name))
    assert answer.headers.get("Content-Type") in response.get("content", [None]), answer
    if content := response.get("content", {}).get("application/json"):
        check_json(answer.body, content["schema"])
    if answer.status < 400:
        seen.update(("parameter", name) for name in [*parse_qs(query), *headers])
        if content := operation.get("requestBody", {}).get("content", {}).get("application/json"):
            check_json(body, content["schema"])


def never_seen():
    named = SHARED | {("header", name) for name in WRITTEN["components"]["headers"]}
    for operation in OPERATIONS.values():
        named |= {(operation["operationId"], status) for status in operation["responses"].keys() - SHARED}
        named |= {("parameter", each["name"]) for each in operation["parameters"] if each["in"] != "path"}
    for name, shape in WRITTEN["components"]["schemas"].items():
        named |= {(name, field) for field in shape.get("properties", ())}
    return named - seen
