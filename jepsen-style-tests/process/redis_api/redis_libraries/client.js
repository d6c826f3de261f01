// Usage: node client.js LIBRARY PORT... Answers each line, a key, with "ok" once it has set that key.
const [library, ...ports] = process.argv.slice(2);
const nodes = ports.map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const quiet = (client) => client.on("error", () => {});
const connected = async (client) => (await quiet(client).connect(), client);

const libraries = {
  ioredis: () => quiet(new (require("ioredis"))({ sentinels: nodes, name: "dunlin" })),
  "ioredis-cluster": () => quiet(new (require("ioredis").Cluster)(nodes)),
  iovalkey: () => quiet(new (require("iovalkey"))({ sentinels: nodes, name: "dunlin" })),
  "iovalkey-cluster": () => quiet(new (require("iovalkey").Cluster)(nodes)),
  "node-redis": () => connected(require("redis").createSentinel({ name: "dunlin", sentinelRootNodes: nodes })),
  "node-redis-cluster": () => connected(require("redis").createCluster({ rootNodes: nodes.map((socket) => ({ socket })) })),
  glide: () => require("@valkey/valkey-glide").GlideClient.createClient({ addresses: nodes }),
  "glide-cluster": () => require("@valkey/valkey-glide").GlideClusterClient.createClient({ addresses: nodes }),
};

(async () => {
  if (library.startsWith("glide")) require("@valkey/valkey-glide").Logger.init("off");
  const client = await libraries[library]();
  for await (const key of require("readline").createInterface({ input: process.stdin }))
    console.log(await client.set(key, "1").then(() => "ok", (error) => JSON.stringify(String(error))));
})();
