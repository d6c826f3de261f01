// ioredis and gRPC for Node.js, by name and by address. The current folder has the certificates.
const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { promisify } = require("node:util");
const grpc = require("@grpc/grpc-js");
const loader = require("@grpc/proto-loader");
const Redis = require("ioredis");

const node = JSON.parse(process.env.NODE);
const port = (name) => Number(node[name].split(":")[1]);
const ca = readFileSync("ca.crt");
const definition = loader.loadSync("kv/v1/kv.proto", { includeDirs: [`${process.env.KV_SOURCE_DIR}/proto`] });
const { KeyValue } = grpc.loadPackageDefinition(definition).kv.v1;

async function main() {
  for (const host of ["localhost", "127.0.0.1"]) {
    const value = Buffer.from(host.repeat(20000));

    const redis = new Redis({ host, port: port("redis"), family: 4, tls: { ca }, retryStrategy: null });
    assert.equal(await redis.set("js", value), "OK");
    assert.ok(value.equals(await redis.getBuffer("js")));
    assert.equal(await redis.quit(), "OK");

    const store = new KeyValue(`${host}:${port("client")}`, grpc.credentials.createSsl(ca), { "grpc.enable_http_proxy": 0 });
    const key = Buffer.from("js");
    await promisify(store.put).call(store, { key, value });
    assert.ok(value.equals((await promisify(store.get).call(store, { key })).values[0]));
    store.close();
    console.log(host);
  }
}

main();
