// `npm install DIRECTORY` only links to this directory, and installs none of its dependencies.
const { execSync } = require("node:child_process");
const { existsSync } = require("node:fs");

const isCopied = process.env.npm_command === "pack" || process.env.npm_config_install_links === "true";
if (!isCopied && !existsSync("node_modules/@grpc/grpc-js")) {
  execSync("npm ci --prefix . --no-global --omit=dev --ignore-scripts --no-audit --no-fund", { stdio: "inherit" });
}
