// KeyValueClients sends the puts, deletes, gets and scans of a plan, with their tokens, sessions and request ids.
//
// It tells the oracle and the history what it sends, and hands each answer to AnswerJudge.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulation/judges/answer_judge.h"
#include "jepsen-style-tests/simulation/judges/client_history.h"
#include "jepsen-style-tests/simulation/judges/client_operation.h"
#include "jepsen-style-tests/simulation/judges/client_session.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "jepsen-style-tests/simulation/watch/watchers.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class KeyValueClients {
 public:
  struct Key {
    std::string name;
    Place place;
  };

  // `history` is null unless the plan asks for one.
  KeyValueClients(const Plan& plan, Cluster& cluster, Oracle& oracle, Watchers& watchers,
                  ClientHistory* history, AnswerJudge& judge, RunLog& log);

  // The action's node must be up.
  void start(const Action& action);
  // Returns false if somebody else has sent the request.
  bool on_reply(const ClientReply& reply);
  // Tells the oracle of the requests of which every attempt was refused. Call it when no more will be sent.
  void report_refused_requests();

  // Makes the value for a put, and tells the oracle that it is about to be sent.
  std::string announce(const std::string& key, std::uint64_t number, const Clock* token);
  // Tells the judges that the value is about to be put with this TTL, unless that is 0.
  void announce_ttl(const std::string& key, const std::string& value, std::int64_t ttl_ms);
  // Returns the TTL that a put gets, or 0 for none.
  std::int64_t ttl_for(const Action& action, const std::string& key) const;

  const std::vector<Key>& keys() const { return keys_; }
  // The operations without an answer, by the id of their request.
  const std::map<std::uint64_t, ClientOperation>& pending() const { return pending_; }
  const std::map<std::uint32_t, ClientSession>& sessions() const { return sessions_; }

 private:
  struct LastRead {
    std::string key;
    Token token;
    std::vector<Dot> dots;  // of what it showed
  };
  struct Request {  // with an id, and perhaps sent several times
    std::string value;
    std::optional<Token> token;
    std::uint64_t attempts = 0;
    std::uint64_t refused = 0;
    bool acknowledged = false;
    Instant began{};  // of the first attempt
  };

  std::uint64_t write(const Action& action, const Place& place, ClientOperation& operation);
  const LastRead* read_for(const Action& action, const std::string& key) const;
  void note_sent(std::uint64_t id, const std::string& name, const ClientOperation& operation);
  void on_write(const ClientOperation& operation, const ClientWriteReply& reply);
  void on_read(const ClientOperation& operation, const ClientReadReply& reply);

  const Plan& plan_;
  Cluster& cluster_;
  Oracle& oracle_;
  Watchers& watchers_;
  ClientHistory* const history_;
  AnswerJudge& judge_;
  RunLog& log_;
  std::vector<Key> keys_;
  std::map<std::uint64_t, ClientOperation> pending_;
  std::map<std::uint64_t, Request> requests_;         // by Action::request
  std::map<std::uint32_t, ClientSession> sessions_;   // by client, if the plan has them
  std::map<std::uint32_t, LastRead> last_read_;       // by client
  std::map<std::string, LastRead> last_read_of_key_;  // of causal policies, whoever read it
};

}  // namespace kv::sim
