// ioredis logs in. Arguments: a node's port for Redis clients, and its address for kv. Runs in the folder of the certificates.
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { Redis } = require("ioredis");

async function main() {
  const login = { host: "127.0.0.1", port: Number(process.argv[2]), username: "ada" };
  const ada = new Redis({ ...login, password: "of-ada" });
  assert.equal(await ada.acl("WHOAMI"), "ada");
  assert.equal(await ada.set("ada:io", "1"), "OK");
  await assert.rejects(ada.get("bo:1"), /NOPERM/);

  const setPassword = (input) =>
    execFileSync(`${process.env.KV_BIN_DIR}/kv`, ["user", "set", "ada", "--new-password-file", "-", "--level", "all", "--timeout", "30s"], {
      input,
      env: { KV_ENDPOINTS: process.argv[3], KV_USER: "root", KV_PASSWORD: "of-root" },
    });
  setPassword("of-ada");
  assert.equal(await ada.get("ada:io"), "1");

  // A change ends the login, and the library makes a new one.
  setPassword("another");
  setPassword("of-ada");
  await assert.rejects(ada.get("ada:io"), /NOAUTH/);
  assert.equal(await ada.get("ada:io"), "1");
  ada.disconnect();

  const tls = { ca: readFileSync("ca.crt") };
  const found = new Redis({
    sentinels: [{ host: login.host, port: login.port }], name: "dunlin",
    username: "ada", password: "of-ada", tls, enableTLSForSentinelMode: true,
    sentinelUsername: "ada", sentinelPassword: "of-ada", sentinelTLS: tls,
  });
  assert.equal(await found.acl("WHOAMI"), "ada");
  assert.ok(found.stream.encrypted);
  found.disconnect();

  const wrong = new Redis({ ...login, password: "wrong" });
  const [error] = await once(wrong, "error");
  assert.match(error.message, /WRONGPASS/);
  wrong.disconnect();
}

main();
