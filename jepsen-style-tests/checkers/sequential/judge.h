// Compares the answers that one sequential client gets with those of a plain server. After an
// unknown outcome, or close to an expiry, that server can be in several states. The judge follows
// all of them.
#pragma once

#include <map>

#include "jepsen-style-tests/checkers/sequential/plain_server.h"

namespace kv::sequential {

class Judge {
 public:
  explicit Judge(Tolerance tolerance) : tolerance_(tolerance) {}

  // Returns what is wrong with the answer, or an empty string. A write with an unknown outcome may
  // take effect at any later time, so the client must not write that key again.
  std::string check(const Operation& operation, const Answer& answer);

 private:
  struct Possible {
    std::set<Cell> cells{Cell{}};
  };

  std::string check_values(const Operation& read, const Address& address, Values values,
                           const Answer& answer);
  std::string check_rows(const Operation& read, const Answer& answer);
  std::string check_size(const Operation& read, const Answer& answer);
  std::string check_write(const Operation& write, const Answer& answer);
  void clear(const Operation& operation, const Answer& answer);
  Expiry expiry_of(const Cell& before, const Operation& write, const Answer& answer) const;

  Tolerance tolerance_;
  std::map<std::string, std::map<Address, Possible>> buckets_;
};

}  // namespace kv::sequential
