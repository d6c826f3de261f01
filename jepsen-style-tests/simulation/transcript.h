// Small scenarios in text that read like an explanation of the protocol: commands, each with the output expected of it.
//
// A line that starts with "> " is a command, the lines up to the next command or empty line are its output, and lines that
// start with "#" are prose. A line "> cluster ..." starts a new cluster; everything is as deterministic as a simulation is.
//
//   cluster nodes=3 n=3 partitions=1 page=BYTES skew=MS (the limit) kept=COMMITS log=ENTRIES groups=0 (a message for each write)
//   put NODE KEY VALUE [one|quorum|all] [disk] [token] [session] [id=REQUEST]     del NODE KEY ...     get NODE KEY [LEVEL] [session]
//   touch NODE KEY ttl=MS ... (it takes format=4)
//   isolate NODE   cut NODE NODE   block NODE NODE   heal   lose NODE NODE PERMILLE   delay NODE NODE MS
//   crash NODE [power|wiped]   stop NODE   start NODE [claimed|recovered: how far it gets]   backup NODE   restore NODE [unseen]   swap NODE NODE
//   rot NODE KEY (its object can no longer be read there)
//   watch NODE [again: with the token of the last watcher]   events NODE (since the last time)
//   follow NODE [without NODE...] (the cluster-wide watcher resumes there, and reads to the end)
//   strict keys: cluster strict=1 window=MS upkeep=MS   put NODE strict:KEY VALUE [absent] [adds] [patient] [&: `answers` shows it]
//     hold NODE NODE asks|takes|answers|pages|others... (such messages wait)   release NODE NODE   link NODE NODE (ends a cut)
//   request ids: cluster filters=BYTES archive=IDS (RequestLimits)   upgrade NODE (to the latest format; it takes members=N)
//   Redis: cluster whole=1 large=LEAVES format=2 grace=MS   redis NODE COMMAND ARGUMENT... [&]   hold NODE NODE replies
//     pin NODE REGION (the database; it takes members=N)   resign NODE (it hands over, as before an orderly stop)
//   regions: cluster regions=eu,eu,us,us (one for each node) delay=MS (the round trip between them)   the level `local`
//     cut REGION REGION   link REGION REGION   isolate REGION   narrow BYTES_PER_S   across (messages' bytes since the last time)
//     cluster placed=0 (the topology has no regions yet)   plan NODE [place NODE]... [add NODE]... [replicas N]
//     recover NODE without REGION   hold NODE NODE news (of topologies)
//     timed COMMAND... (also says how many round trips between regions it took)
//   fill NODE KEYS (puts so many keys at ONE)   work NODE (per key, what anti-entropy has cost it since it was last asked)
//   clock NODE OFFSET_MS   run MS   show KEY   converge   warnings   clocks   logs   conflicts
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace kv::sim {

// What the text would be if the output were as it is now.
std::string replay_transcript(const std::string& text);

// Replays every *.txt in the folder. Prints what differs, or rewrites the files. 0 if nothing differed.
int run_transcripts(const std::string& folder, bool rewrite);

std::vector<std::filesystem::path> transcripts_in(const std::string& folder);  // by name

// In a process of its own.
bool transcript_differs(const std::filesystem::path& file);

}  // namespace kv::sim
