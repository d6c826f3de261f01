// Usage: npm run generate [-- --check]
//
// Writes what follows from the .proto files and from package.json. With --check, fails if a committed file differs.
const { execFileSync } = require("node:child_process");
const { readFileSync, writeFileSync } = require("node:fs");
const protobuf = require("protobufjs");

const PROTO_DIRECTORY = "../../proto/";
const PROTOS = ["kv/v1/kv.proto", "kv/v1/admin.proto", "kv/v1/status.proto"];

// It is committed, so that installing needs neither proto/ nor a build. One line for each message.
function schema() {
  const root = new protobuf.Root();
  root.resolvePath = (_, file) => (file.startsWith("kv/") ? PROTO_DIRECTORY + file : file);
  const json = JSON.stringify(root.loadSync(PROTOS, { keepCase: true }));
  return `${json.replace(/,(?="[A-Z]\w*":\{)/g, ",\n")}\n`;
}

// npm installs a git URL from the repository's root.
function rootManifest() {
  const { scripts, devDependencies, ...manifest } = JSON.parse(readFileSync("package.json", "utf8"));
  const note = "Lets npm install client/node from a git URL. Generated there by: npm run generate";
  return `${JSON.stringify({ "//": note, ...manifest }, null, 2).replace(/"(\.\/)?src/g, '"$1client/node/src')}\n`;
}

for (const [file, text] of Object.entries({ "src/schema.json": schema(), "../../package.json": rootManifest() })) {
  if (!process.argv.includes("--check")) writeFileSync(file, text);
  else if (readFileSync(file, "utf8") !== text) throw new Error(`${file} is out of date: npm run generate`);
}

// Only tsc reads these. The options are those of src/wire.js.
const options = ["--keepCase", "--longs=String", "--enums=String", "--defaults", "--grpcLib=@grpc/grpc-js"];
execFileSync("proto-loader-gen-types", [...options, "-I", PROTO_DIRECTORY, "--outDir=generated", ...PROTOS]);
