#include "jepsen-style-tests/process/harness/browser.h"

#include <unistd.h>

#include <stdexcept>

#include "absl/strings/escaping.h"
#include "node/api/http/testing/http_client.h"

namespace kv::e2e {

using Json = nlohmann::json;

namespace {

int port_of(const std::string& address) {
  return std::stoi(address.substr(address.rfind(':') + 1));
}

Json arguments(const std::string& profile) {
  Json all = {"--headless",
              "--disable-gpu",
              "--disable-quic",
              "--no-first-run",
              "--disable-background-networking",
              "--disable-component-update",
              "--disable-sync",
              "--hide-scrollbars",
              "--user-data-dir=" + profile};
  if (geteuid() == 0) all.push_back("--no-sandbox");  // root has none
  return all;
}

}  // namespace

bool Browser::is_installed() {
  return run({.argv = {"/bin/sh", "-c", "command -v chromium && command -v chromedriver"}}).code ==
         0;
}

Browser::Browser()
    : address_(reserve_address()),
      driver_({.argv = {"chromedriver", "--port=" + std::to_string(port_of(address_))}}) {
  const bool is_ready =
      eventually([&] { return driver_.out().find("started successfully") != std::string::npos; });
  if (!is_ready) throw std::runtime_error("chromedriver: " + driver_.out() + driver_.err());
  const Json options = {{"goog:chromeOptions", {{"args", arguments(profile_.path())}}}};
  session_ = ask("POST", "", {{"capabilities", {{"alwaysMatch", options}}}})["sessionId"];
}

Browser::~Browser() {
  try {
    ask("DELETE", "", nullptr);
  } catch (const std::exception&) {  // it has ended, or ends with its driver
  }
}

// The protocol is WebDriver, a standard of the W3C.
Json Browser::ask(const std::string& method, const std::string& path, const Json& what) {
  const std::string body = what.is_null() ? "" : what.dump();
  HttpClient client(port_of(address_));
  client.send(method + " /session" + (session_.empty() ? "" : "/" + session_) + path +
              " HTTP/1.1\r\nHost: localhost\r\nContent-Length: " + std::to_string(body.size()) +
              "\r\n\r\n" + body);
  const HttpClient::Answer answer = client.read();
  if (answer.status != 200) throw std::runtime_error("the browser: " + answer.body);
  return Json::parse(answer.body)["value"];
}

Json Browser::command(const std::string& name, const Json& parameters) {
  return ask("POST", "/goog/cdp/execute", {{"cmd", name}, {"params", parameters}});
}

void Browser::show(int width, int height, const std::string& scheme) {
  command(
      "Emulation.setDeviceMetricsOverride",
      {{"width", width}, {"height", height}, {"deviceScaleFactor", 1}, {"mobile", width < 600}});
  const Json dark = {{"name", "prefers-color-scheme"}, {"value", scheme}};
  command("Emulation.setEmulatedMedia", {{"features", Json::array({dark})}});
}

Json Browser::value(const std::string& expression) {
  return ask("POST", "/execute/sync",
             {{"script", "return " + expression}, {"args", Json::array()}});
}

std::string Browser::text(const std::string& selector) {
  return value("(document.querySelector(" + Json(selector).dump() +
               ") || {innerText: ''}).innerText");
}

void Browser::press(const std::string& key) {
  const Json strokes = {{{"type", "keyDown"}, {"value", key}}, {{"type", "keyUp"}, {"value", key}}};
  const Json keyboard = {{"type", "key"}, {"id", "keyboard"}, {"actions", strokes}};
  ask("POST", "/actions", {{"actions", Json::array({keyboard})}});
}

std::string Browser::screenshot() {
  std::string png;
  if (!absl::Base64Unescape(ask("GET", "/screenshot", nullptr).get<std::string>(), &png))
    throw std::runtime_error("the browser: no picture");
  return png;
}

}  // namespace kv::e2e
