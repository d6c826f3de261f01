// ioredis logs in. Argument: the port.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { Redis } = require("ioredis");

async function main() {
  const login = { host: "127.0.0.1", port: Number(process.argv[2]), username: "ada" };
  const ada = new Redis({ ...login, password: "of-ada" });
  assert.equal(await ada.acl("WHOAMI"), "ada");
  assert.equal(await ada.set("ada:io", "1"), "OK");
  await assert.rejects(ada.get("bo:1"), /NOPERM/);
  ada.disconnect();

  const wrong = new Redis({ ...login, password: "wrong" });
  const [error] = await once(wrong, "error");
  assert.match(error.message, /WRONGPASS/);
  wrong.disconnect();
}

main();
