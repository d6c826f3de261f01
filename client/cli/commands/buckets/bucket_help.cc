#include "client/cli/commands/buckets/bucket_help.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <absl/strings/str_replace.h>

#include "proto/shared/policies.h"

namespace kv::cli {
namespace {

constexpr const char* kBucketExamples = R"help(
Examples
  kv bucket create carts --policy siblings
  kv --bucket carts put cart:1 apples
  kv bucket ls
  kv bucket drop carts
)help";

constexpr const char* kBucketCreateExamples = R"help(
Examples
  kv bucket create users --policy lww
  kv --bucket users put ada London
  kv bucket create sessions --policy lww --ttl 30m
  kv bucket create events --policy lww --separator /
  kv bucket create hits --policy counter --ttl 1m
  kv bucket create baskets --policy custom --merge client/examples/cart.lua
)help";

constexpr const char* kBucketCreateDetails = R"help(
--ttl: values expire so long after their write. Under the policies counter, max
and min, a key expires so long after its first write.

--separator S: keys that are equal up to their first S form a key group, such as
ada/1 and ada/2. A group is stored in one partition, so a scan within it asks
only that one. Groups are never split, so prefer many small ones. The separator
cannot be changed.

Creating a bucket needs a majority of all nodes. Creating the same bucket again
succeeds; if one with that name and another policy exists, the command is
rejected (8). Creation is also rejected (8) while another node is creating a
different bucket with that name. If that node died halfway, create the same
bucket that it was creating; this completes it.

--n N: how many nodes hold each key of the bucket. The cluster's configuration
lists the possible numbers under replicas and bucket_replicas.

A Redis database is in one partition, so any command may use any keys. For data
larger than a machine, --slots divides it among all partitions by the hash slots
of Redis Cluster. The keys of a transaction, a script or a command such as
RENAME must then share a hash tag. --sharded (or --spread) also uses all
partitions, but runs commands across them without isolation, and cluster clients
cannot find a key's node. If the database exists, create without either flag
accepts any layout.

--merge FILE defines function merge(a, b), up to 16 KiB. It returns the result
of two values that were put at the same time. A get shows all values merged. A
put without a token is merged with the current value; a put with a token
replaces what was read. The function can call: assert error ipairs pairs select
tonumber tostring type; json.decode(text [, "object"]) json.encode json.array
json.null; most of string (find looks for plain text), table and math. It may
use 10 million instructions and 32 MiB. Values have up to 256 KiB. If the
function raises an error for a value, putting that value is rejected (2).

The function must be commutative, associative and idempotent. Creation tries it
on sample values, and rejects it (2) with the values that show a violation. The
samples are those of --samples FILE (a line each; - for standard input) and of
--samples-from BUCKET, variations of them, and texts, numbers and JSON documents
of all kinds. JSON documents that mean the same count as the same value. Let the
function raise an error for what is not a valid value. If it violates a law
later, siblings are shown instead, and kv status reports it.
)help";

constexpr const char* kBucketLsExamples = R"help(
Examples
  kv bucket ls
  kv bucket ls -o table
)help";

constexpr const char* kBucketLsDetails = R"help(
Prints a line for each: name, policy and TTL, with tabs between them. A size
limit with its eviction policy follows, or separator=S, if the bucket has one.
With -o json: name, policy, ttl_ms, and each other setting that the bucket has.

Buckets whose deletion is under way are named on standard error.
)help";

constexpr const char* kBucketShowExamples = R"help(
Example
  kv bucket show carts -o json
)help";

constexpr const char* kBucketShowDetails = R"help(
Prints its line of kv bucket ls. Exit code 1: there is no such bucket.
)help";

constexpr const char* kBucketDropExamples = R"help(
Example
  kv bucket drop carts
)help";

constexpr const char* kBucketDropDetails = R"help(
On a terminal it says how many keys there are, and asks first. The bucket is
gone for clients at once, and the command waits until its name is free. The
nodes finish the work by themselves, also after Ctrl-C or a restart. With
-o json: name, keys_deleted, name_is_free and, if it is not, waiting. Exit code
1: there is no such bucket.

It needs a majority of all nodes. If a node is disconnected, drop succeeds and
says so; creating a bucket of that name is rejected (5) until the node is back.

Before disk format 4 (kv cluster status), kv itself deletes the keys, and then
the definition. Stop writing to the bucket first in that case: a key that is
written meanwhile may come back with a bucket of the same name and policy.
)help";

constexpr const char* kBucketSetExamples = R"help(
Examples
  kv bucket set sessions --ttl 2h
  kv bucket set sessions --ttl none
)help";

constexpr const char* kBucketSetDetails = R"help(
The TTL applies to later writes. Existing values and counters keep their expiry,
or their lack of one. A bucket of policy counter, max or min cannot lose its TTL.
It needs a majority of all nodes, and disk format 4 (kv cluster status).
)help";

constexpr const char* kBucketLimitExamples = R"help(
Example
  kv bucket limit redis0 --max-size 2gb --eviction allkeys-lru
)help";

constexpr const char* kBucketLimitDetails = R"help(
limit gives a Redis database (redis0 to redis15) a size, like maxmemory of
Redis. When it is full, it deletes the least recently used keys (allkeys-lru),
the least recently used of those with a TTL (volatile-lru), or those that expire
first (volatile-ttl). With noeviction, the default, or with nothing left to
delete, it rejects commands that add data. A flag that is not given changes
nothing. ls and show print both after the TTL.
)help";

// A policy a line, or several.
std::string help_of_policies() {
  std::string help =
      "\nA bucket's policy says how concurrent writes to one key are resolved. It never "
      "changes:\n\n";
  for (const PolicyEntry& policy : kPolicies)
    absl::StrAppend(&help, absl::StrFormat("  %-8s  ", std::string(policy.name)),
                    absl::StrReplaceAll(std::string(policy.help), {{"\n", "\n            "}}),
                    "\n");
  return help;
}

}  // namespace

std::string bucket_overview() {
  std::string actions = "\nkv bucket ACTION --help explains each action:\n";
  for (const ActionHelp& action : bucket_actions())
    absl::StrAppendFormat(&actions, "  %-8s  %s\n", action.name, action.summary);
  return absl::StrCat(actions, kBucketExamples, help_of_policies());
}

std::vector<ActionHelp> bucket_actions() {
  return {{.name = "create",
           .summary = "Create a bucket",
           .arguments = "NAME --policy POLICY",
           .examples = kBucketCreateExamples,
           .flags = {"--policy", "--ttl", "--separator", "--n", "--slots", "--sharded",
                     "--lasting-counters", "--merge", "--samples", "--samples-from"},
           .details = help_of_policies() + kBucketCreateDetails},
          {.name = "ls",
           .summary = "List the buckets",
           .examples = kBucketLsExamples,
           .details = kBucketLsDetails},
          {.name = "show",
           .summary = "Print one bucket",
           .arguments = "NAME",
           .examples = kBucketShowExamples,
           .details = kBucketShowDetails},
          {.name = "drop",
           .summary = "Delete a bucket with all its keys",
           .arguments = "NAME",
           .examples = kBucketDropExamples,
           .flags = {"--yes"},
           .details = kBucketDropDetails},
          {.name = "set",
           .summary = "Change a bucket's TTL",
           .arguments = "NAME --ttl DURATION|none",
           .examples = kBucketSetExamples,
           .flags = {"--ttl"},
           .details = kBucketSetDetails},
          {.name = "limit",
           .summary = "Limit the size of a Redis database",
           .arguments = "NAME",
           .examples = kBucketLimitExamples,
           .flags = {"--max-size", "--eviction"},
           .details = kBucketLimitDetails}};
}

}  // namespace kv::cli
