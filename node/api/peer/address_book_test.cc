#include "node/api/peer/address_book.h"

#include <gtest/gtest.h>

#include <set>

#include "node/ring/testing/changes.h"

namespace kv::address_book_test {
namespace {

PeerIdentity saying(const std::string& client, const std::string& peer) {
  PeerIdentity said;
  said.node = "n2";
  said.client_address = client;
  said.peer_address = peer;
  return said;
}

std::set<std::string> tried_twice(AddressBook& book) {
  return {book.peer_to_try("n2"), book.peer_to_try("n2")};
}

TEST(AddressBook, WhoComesBackElsewhereIsFoundThere) {
  Ring ring(Ring::make({{"n1", ""}, {"n2", ""}}, 8, 2)->topology());
  AddressBook book({{"n2", {"old:1", "old:2"}}}, ring);
  EXPECT_EQ(book.peer_to_try("n2"), "old:2");
  book.note(saying("old:1", "old:2"));

  ring.take(changed(ring.topology(), {.removes = {"n2"}}));
  ring.take(changed(ring.topology(), {.adds = {{"n2", "", "new:1", "new:2"}}}));
  const std::set<std::string> tried = tried_twice(book);
  EXPECT_EQ(tried, (std::set<std::string>{"old:2", "new:2"}));

  book.note(saying("new:1", "new:2"));
  EXPECT_EQ(book.of("n2").client, "new:1");
  EXPECT_EQ(tried_twice(book), tried) << "the configured one may be another way to the same node";
}

// The configuration may lead there by another way than the node knows.
TEST(AddressBook, TheConfigurationCountsForWhoHasNotLeft) {
  const Ring ring(Ring::make({{"n1", ""}, {"n2", ""}}, 8, 2)->topology());
  AddressBook book({{"n2", {"way:1", "way:2"}}}, ring);
  book.note(saying("n2:1", "n2:2"));
  EXPECT_EQ(book.of("n2").client, "way:1");
  EXPECT_EQ(book.peer_to_try("n2"), "way:2");
}

}  // namespace
}  // namespace kv::address_book_test
