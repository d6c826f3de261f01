// The page that shows the cluster, in a real browser: what a person sees while one node is down and another one takes its place.
// With KV_SCREENSHOTS=docs/images it also makes the pictures of the manual.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "jepsen-style-tests/process/harness/browser.h"
#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::browser_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

// Text whose contrast with what is behind it is below 4.5, the least that WCAG 2 asks for.
constexpr const char* kFaint = R"js((() => {
  const light = (color) => {
    const [r, g, b] = color.match(/[\d.]+/g).map((c) => c / 255)
        .map((c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const behind = (e) => {
    const color = getComputedStyle(e).backgroundColor;
    return color !== 'rgba(0, 0, 0, 0)' ? color : behind(e.parentElement);
  };
  const faint = [];
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const e = texts.currentNode.parentElement;
    if (!texts.currentNode.data.trim() || !e.checkVisibility() || e.closest('script, style, noscript')) continue;
    const [a, b] = [light(getComputedStyle(e).color), light(behind(e))].sort((x, y) => y - x);
    if ((a + 0.05) / (b + 0.05) < 4.5) faint.push(texts.currentNode.data);
  }
  return faint;
})())js";

// What reaches beyond the right edge. A phone shows a page that is too wide smaller, so its window may be wider than the page.
constexpr const char* kTooWide = R"js([...document.querySelectorAll('body *')]
  .filter((e) => e.getBoundingClientRect().right > document.documentElement.clientWidth + 0.5).map((e) => e.outerHTML.slice(0, 100)))js";

class Page {
 public:
  // Text of the row that begins with this name.
  std::string row(const std::string& section, const std::string& name) {
    return browser
        .value("([...document.querySelectorAll('#" + section +
               " tbody tr')].find((row) => row.cells[0].innerText"
               ".split(' ')[0] === '" +
               name + "') || {innerText: ''}).innerText")
        .get<std::string>();
  }
  bool comes(const std::string& section, const std::string& name, const std::string& text) {
    return eventually([&] { return row(section, name).find(text) != std::string::npos; });
  }

  void keep_screenshot(const std::string& name, int width, const std::string& scheme) {
    const char* const folder = std::getenv("KV_SCREENSHOTS");
    if (folder == nullptr) return;
    browser.show(width, 720, scheme);
    write_file(from_environment("KV_SOURCE_DIR") + "/" + folder + "/" + name + ".png",
               browser.screenshot());
  }

  Browser browser;
};

TEST(ClusterPage, ShowsANodeThatIsDownAndAPlanUnderWay) {
  if (!Browser::is_installed()) {
    EXPECT_NE(std::getenv("KV_NO_BROWSER"), nullptr)
        << "chromium and chromedriver are not here: run scripts/setup, or set KV_NO_BROWSER=1 to "
           "leave this out";
    return;
  }
  Page page;
  Browser& browser = page.browser;
  DirectCluster cluster({.name = "shop", .with_metrics = true, .with_redis = true});
  const Kv kv = cluster.kv();
  ASSERT_EQ(kv({"import", "-"}, to_tsv(make_records("user-", 500))).code, 0);
  ASSERT_EQ(kv({"bucket", "create", "carts", "--policy", "set", "--ttl", "2h"}).code, 0);
  const std::string redis = cluster.node("n1").redis;
  const std::string redis_port = redis.substr(redis.rfind(':') + 1);
  ASSERT_EQ(run({.argv = {"redis-cli", "-p", redis_port, "INCR", "visits"}}).code, 0);
  browser.show(1120, 900, "light");
  browser.open("http://" + cluster.node("n1").metrics);
  EXPECT_TRUE(page.comes("nodes", "n3", "alive"));
  EXPECT_TRUE(page.comes("buckets", "default", "500"));
  EXPECT_TRUE(page.comes("buckets", "redis0", "1"));
  EXPECT_TRUE(page.comes("buckets", "carts", "TTL 2 h"));
  EXPECT_THAT(browser.text("#nodes thead"), HasSubstr("Lag"));
  EXPECT_THAT(browser.text("#requests thead"), AllOf(HasSubstr("p50"), HasSubstr("p99")));
  EXPECT_THAT(browser.text("header"), HasSubstr("Dunlin shop"));
  EXPECT_THAT(browser.value("document.title").get<std::string>(), HasSubstr("Dunlin"));
  EXPECT_THAT(browser.text("#requests thead"),
              AllOf(HasSubstr("Rate over 5 minutes"), HasSubstr("p99 over 5 minutes")));
  EXPECT_THAT(page.row("requests", "Writes"), HasSubstr("peak"));
  EXPECT_EQ(browser.value("document.querySelectorAll('svg[aria-label]').length").get<int>(), 6);

  cluster.kill("n3");
  cluster.join("n4", "n1");
  const Result planned =
      cluster.at("n1")({"cluster", "plan", "--add", "n4=" + cluster.node("n4").client, "--remove",
                        "n2", "-o", "json"});
  ASSERT_EQ(planned.code, 0) << planned;
  ASSERT_EQ(
      cluster
          .at("n1")({"cluster", "commit", "--version", Json::parse(planned.out)["version"].dump()})
          .code,
      0);
  EXPECT_TRUE(page.comes("nodes", "n3", "down for ")) << page.row("nodes", "n3");
  EXPECT_THAT(page.row("nodes", "n3"), AllOf(HasSubstr("as of"), HasSubstr("MiB")))
      << "its last state";
  EXPECT_TRUE(page.comes("nodes", "n2", "leaves"));
  EXPECT_TRUE(eventually([&] {
    return page.row("requests", "Writes").find("ms") != std::string::npos;
  })) << page.row("requests", "Writes");
  EXPECT_TRUE(eventually([&] {
    return page.row("requests", "Redis").find("ms") != std::string::npos;
  })) << page.row("requests", "Redis");
  EXPECT_TRUE(eventually(
      [&] { return browser.text("#change").find("n4 joins, n2 leaves") != std::string::npos; }));

  for (const char* scheme : {"light", "dark"}) {
    for (const int width : {360, 1120}) {
      SCOPED_TRACE(scheme + std::to_string(width));
      browser.show(width, 900, scheme);
      EXPECT_EQ(browser.value(kTooWide), Json::array());
      EXPECT_EQ(browser.value(kFaint), Json::array());
    }
  }
  if (std::getenv("KV_SCREENSHOTS") != nullptr) {  // with something to see
    const Process counting(
        {.argv = {"redis-cli", "-p", redis_port, "-r", "100000", "-i", "0.01", "INCR", "visits"}});
    const Result load = run({.argv = {kv_binary(), "bench", "mixed", "--rate", "400", "--records",
                                      "2000", "--seconds", "90"},
                             .env = {{"KV_ENDPOINTS", cluster.node("n1").client}}},
                            std::chrono::minutes(3));
    EXPECT_EQ(load.code, 0) << load;
  }
  page.keep_screenshot("cluster", 960, "light");
  page.keep_screenshot("cluster-phone", 360, "dark");

  browser.press(Browser::kTab);
  browser.press(Browser::kEnter);
  EXPECT_EQ(browser.value("document.activeElement.textContent"), "Copied");
  EXPECT_THAT(browser.value("getSelection().toString()").get<std::string>(),
              HasSubstr(cluster.node("n1").client));

  cluster.kill("n1");
  EXPECT_TRUE(
      eventually([&] { return browser.text("#lost-touch").find("n1 does not answer") == 0; }));
}

TEST(ClusterPage, ShowsRegionsAndTheLinksBetweenThem) {
  if (!Browser::is_installed()) return;  // the test above complains
  Page page;
  DirectCluster cluster(
      {.regions = {"us", "eu", "eu"}, .default_level = "local", .with_metrics = true});
  page.browser.show(1120, 900, "light");
  page.browser.open("http://" + cluster.node("n2").metrics);
  EXPECT_TRUE(page.comes("regions", "us", "reaches 2 of 2 nodes"));
  EXPECT_THAT(page.browser.text("#nodes tbody"), testing::ContainsRegex("n2 eu.*n3 eu.*n1 us"));
  cluster.kill("n1");
  EXPECT_TRUE(page.comes("regions", "eu", "reaches 0 of 1 node"));
  EXPECT_THAT(page.browser.text("#health"), HasSubstr("region us is unreachable"));
  EXPECT_EQ(page.browser.value(kFaint), Json::array());
  page.browser.show(360, 720, "dark");
  EXPECT_EQ(page.browser.value(kTooWide), Json::array());
}

}  // namespace
}  // namespace kv::e2e::browser_test
