// Uses the HTTP API through types that are generated from the OpenAPI file. Usage: node client.js URL
import assert from "node:assert/strict";
import { EventSource } from "eventsource";
import createClient from "openapi-fetch";
import type { components, paths } from "./dunlin.js";

const baseUrl = process.argv[2];
const api = createClient<paths>({ baseUrl });
const KEY = "/v1/buckets/{bucket}/keys/{key}";
const query = { timeout_ms: 60000 };
const key = "eu/ada ü?";
const at = (bucket: string) => ({ path: { bucket, key }, query });
// A value is sent as it is. By default, openapi-fetch would make JSON of it.
const raw = (body: string) => ({ body, bodySerializer: () => body });

for (const policy of ["siblings", "counter", "set", "map", "strict"] as const) {
  const { data } = await api.PUT("/v1/buckets/{bucket}", { params: at(policy), body: { policy } });
  assert.equal(data?.policy, policy);
}

// Read, merge, write.
for (const item of ["milk", "eggs"]) await api.PUT(KEY, { params: at("siblings"), ...raw(item) });
const { response } = await api.GET(KEY, { params: at("siblings"), parseAs: "text" });
assert.equal(response.status, 300);
const scan = await api.GET("/v1/buckets/{bucket}/keys", { params: { ...at("siblings"), query: { ...query, prefix: key } } });
const merged = scan.data!.entries[0].values.map((each) => each.value).sort().join();
const write = { params: { ...at("siblings"), header: { "If-Match": response.headers.get("ETag")! } }, ...raw(merged) };
assert.equal((await api.PUT(KEY, write)).data?.outcome, "applied");
assert.equal((await api.PUT(KEY, write)).error?.outcome, "not_applied");
assert.equal((await api.GET(KEY, { params: at("siblings"), parseAs: "text" })).data, "eggs,milk");

// A retry counts once, and no digit is lost.
const COUNTER = "/v1/buckets/{bucket}/counters/{key}";
const add = String(2n ** 53n + 1n);
for (const _ of [1, 2]) await api.POST(COUNTER, { params: { ...at("counter"), header: { "Idempotency-Key": "a" } }, body: { add } });
assert.equal((await api.GET(COUNTER, { params: at("counter") })).data?.value, add);

const SET = "/v1/buckets/{bucket}/sets/{key}";
const elements = ["red", { base64: "/wA=" }];
await api.POST(SET, { params: at("set"), body: { add: elements } });
assert.deepEqual((await api.GET(SET, { params: at("set") })).data, { elements });
assert.equal((await api.GET("/v1/buckets/{bucket}/sizes/{key}", { params: at("set") })).data?.size, 2);
assert.equal((await api.DELETE(SET, { params: at("set") })).data?.removed, 2);

const MAP = "/v1/buckets/{bucket}/maps/{key}";
const path = ["address", "city"];
await api.POST(MAP, { params: at("map"), body: { changes: [{ path, put: "London" }, { path: ["logins"], add: 1 }] } });
const map = await api.GET(MAP, { params: { ...at("map"), query: { ...query, path } } });
assert.deepEqual(map.data?.fields, [{ path, type: "register", value: "London" }]);

// A lock with its fencing token.
const lock = () => api.PUT(KEY, { params: { ...at("strict"), header: { "If-None-Match": "*" } }, ...raw("me") });
const held = (await lock()).data!;
assert.equal((await lock()).response.status, 412);
await api.DELETE(KEY, { params: { ...at("strict"), header: { "If-Match": held.token } } });
assert(BigInt((await lock()).data!.fence!) > BigInt(held.fence!));

// A touch gives a value its bucket's TTL.
await api.PATCH("/v1/buckets/{bucket}", { params: at("strict"), body: { ttl_ms: 3_600_000 } });
await api.PUT("/v1/buckets/{bucket}/ttls/{key}", { params: at("strict") });
assert((await api.GET(KEY, { params: at("strict"), parseAs: "text" })).response.headers.has("Dunlin-Expires-Ms"));

// @ts-expect-error: the types know the levels, as the node does.
const rejected = await api.GET("/v1/buckets", { params: { query: { level: "most" } } });
assert.equal(rejected.error?.code, "invalid_argument");

const source = new EventSource(`${baseUrl}/v1/buckets/default/watch?prefix=eu/`);
const next = (name: string) => new Promise<MessageEvent>((resolve) => source.addEventListener(name, resolve));
await next("ready");
const [event] = await Promise.all([next("change"), api.PUT(KEY, { params: at("default"), ...raw("seen") })]);
const expected: components["schemas"]["Entry"] = { key, values: [{ value: "seen" }] };
assert.deepEqual(JSON.parse(event.data), expected);
source.close();
console.log("ok");
