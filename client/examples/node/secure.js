// TLS and a login, in the cluster of docs/security.md. Usage: node secure.js HOST:PORT...
import { readFileSync } from "node:fs";
import { Code, Store } from "./dunlin.js";

const fileIn = (variable) => (process.env[variable] ? readFileSync(process.env[variable]) : undefined);

const store = new Store(process.argv.slice(2), {
  authority: fileIn("KV_TLS_AUTHORITY"),
  // Either these two,
  user: process.env.KV_USER,
  password: fileIn("KV_PASSWORD_FILE")?.toString().split("\n")[0].replace(/^\uFEFF|\r+$/g, "") ?? process.env.KV_PASSWORD,
  // or these.
  certificate: fileIn("KV_TLS_CERTIFICATE"),
  key: fileIn("KV_TLS_KEY"),
});

const me = await store.call("WhoAmI", {}, { service: "admin" });
await store.call("Put", { bucket: "carts", key: Buffer.from("cy"), value: Buffer.from("plums") });
const hello = await store.call("Get", { key: Buffer.from("hello") }).then(
  (read) => read.values[0],
  (error) => Code[error.code],
);
console.log(`${me.name} has put plums; hello: ${hello}`);

store.close();
