// Two servers of Socket.IO at two nodes, with a client each. 100 messages go from one server to all clients, again if one has not confirmed it.
// Speaks as jobs.js does.
const { createServer } = require("node:http");
const { Server } = require("socket.io");
const { io } = require("socket.io-client");
const { createAdapter } = require("@socket.io/redis-adapter");
const Redis = require("ioredis");

const addresses = process.argv.slice(2).map((address) => address.split(":")).map(([host, port]) => ({ host, port: Number(port) }));
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

const open = async (redis) => {
  const clients = [new Redis(redis), new Redis(redis)];
  for (const client of clients) client.on("error", () => {});
  const http = createServer();
  const server = new Server(http, { adapter: createAdapter(...clients) });
  await new Promise((resolve) => http.listen(0, "127.0.0.1", resolve));
  return { server, url: `http://127.0.0.1:${http.address().port}` };
};

(async () => {
  // The second one finds another node by itself when its own has gone.
  const servers = [await open(addresses[0]), await open({ sentinels: addresses, name: "any" })];
  const confirmed = new Set();
  const seen = new Map();  // how often
  await Promise.all(servers.map(({ url }, client) => new Promise((resolve) => {
    const socket = io(url, { transports: ["websocket"] });
    socket.on("connect", resolve);
    socket.on("message", (number, attempt, confirm) => {
      confirmed.add(`${client}:${number}`);
      const name = `${client}:${number}:${attempt}`;
      seen.set(name, (seen.get(name) ?? 0) + 1);
      confirm();
    });
  })));
  for (let number = 0; number < 100; ++number) {
    if (number === 50) {
      console.log("half");
      await new Promise((resolve) => process.stdin.once("data", resolve));
    }
    for (let attempt = 0; ; ++attempt)
      try {
        const answers = await servers[0].server.timeout(1000).emitWithAck("message", number, attempt);
        if (answers.length === 2) break;
      } catch {
        await pause(100);
      }
    await pause(20);
  }
  console.log(confirmed.size / 2, Math.max(...seen.values()));
  process.exit(0);
})();
