# The parts of scripts/bench: a function NAME_round for each. Those beside Kvrocks are in beside.sh. Sourced after lib.sh, measure.sh and peers.sh.
# shellcheck shell=bash disable=SC2154

speed_round() {
  dunlin_round 3
  dunlin_round 1
  floor_round
  if $peers; then
    redis_peer_round
    etcd_round
  fi
}

# The other parts begin each round without data, so they store few records.
few=(--records 10000)

fresh_cluster() {
  cluster up --fresh >/dev/null
  KV_ENDPOINTS=$(endpoints_of 3)
  watch_cluster 3
  kv_bench get 1 "${few[@]}" >/dev/null
  settle 2>/dev/null
}

# Two rows of speed. Storing the records takes longer than a round, so the clusters serve all rounds.
copies_round() {
  local nodes system
  for nodes in 3 1; do
    system="Dunlin, $nodes nodes"
    ((nodes > 1)) || system="Dunlin, 1 node"
    KV_ENDPOINTS=$(endpoints_of "$nodes")
    if ((round == 1)); then
      cluster_of "$nodes" up >/dev/null
      kv_bench get 0.1 >/dev/null
      settle 2>/dev/null
    fi
    watch_cluster "$nodes"
    loaded put "$system" one
    ((round < rounds)) || stop_cluster "$nodes"
  done
}

# start_others WHAT N: bench/other_clients.cc, until end_others, which sets `others_done` and `others_rate`.
start_others() {
  : >"$bench_folder/others"
  "$tools/other_clients" "$1" "$KV_ENDPOINTS" "$2" >>"$bench_folder/others" &
  others=$!
  await 60 grep -q ready "$bench_folder/others" || die "other_clients $1 does not begin"
}
end_others() {
  local us
  kill "$others"
  wait "$others" || die "other_clients has failed"
  read -r others_done us < <(tail -n 1 "$bench_folder/others")
  others_rate=$((others_done * 1000000 / us))
}

# --- TLS and logins -----------------------------------------------------------------------------------------------

certificates=$bench_folder/tls

# Nodes speak TLS with each other; clients choose. It has the user "bench".
tls_cluster() {
  if [[ ! -d $certificates ]]; then
    "$KV_ROOT/scripts/dunlin-certificates" --dir "$certificates" authority >/dev/null
    "$KV_ROOT/scripts/dunlin-certificates" --dir "$certificates" node all 127.0.0.1 >/dev/null
    openssl rand -hex 16 >"$certificates/password"
  fi
  bench_settings="[tls]
certificate = \"$certificates/all.crt\"
key = \"$certificates/all.key\"
authority = \"$certificates/ca.crt\"
required = \"nodes\"" fresh_cluster
  "$kv" --level all user add bench --admin --new-password-file "$certificates/password" &>"$bench_folder/user" || die "$(<"$bench_folder/user")"
  logged_in kv_bench get 1 "${few[@]}" >/dev/null # each node checks a password slowly once
}

# Each runs a command, or a function.
over_tls() { KV_TLS_AUTHORITY=$certificates/ca.crt "$@"; }
logged_in() { KV_USER=bench KV_PASSWORD_FILE=$certificates/password over_tls "$@"; }

# both_protocols HOW OPTION...: the options are for redis-benchmark.
both_protocols() {
  local grpc="Dunlin, gRPC, $1" redis="Dunlin, Redis clients, $1" port before
  shift
  port=$(redis_port_of 3)
  loaded put "$grpc" one "${few[@]}"
  loaded get "$grpc" one "${few[@]}"
  before=$(used_ms)
  start_others connect 8
  sleep 1
  end_others
  note connect "$grpc" "$others_rate" "$others_done" $(($(used_ms) - before)) null null
  redis_run "$redis" "$port" put $((seconds * 8000)) -t set -r 10000 "$@"
  redis_run "$redis" "$port" get $((seconds * 16000)) -t get -r 10000 "$@"
  redis_run "$redis" "$port" connect $((seconds * ($# > 0 ? 300 : 3000))) -t get -c 8 -k 0 "$@"
}

tls_round() {
  local tls=(--tls --cacert "$certificates/ca.crt")
  fresh_cluster
  both_protocols plain
  stop_cluster 3
  tls_cluster
  over_tls both_protocols TLS "${tls[@]}"
  logged_in both_protocols "TLS and password" "${tls[@]}" --user bench -a "$(<"$certificates/password")"
  stop_cluster 3
}

# At a fixed rate: in a cluster that is fully loaded, times show the length of the queue and little else.
logins_round() {
  tls_cluster
  logged_in loaded mixed "Dunlin, undisturbed" quorum "${few[@]}" --rate 1000
  logged_in start_others guess 1000
  logged_in loaded mixed "Dunlin, when wrong logins begin" quorum "${few[@]}" --rate 1000
  # A node hashes one guess a second until there were 64, and then one in ten seconds.
  seconds=50 logged_in loaded mixed "Dunlin, in their first minute" quorum "${few[@]}" --rate 1000
  seconds=20 logged_in loaded mixed "Dunlin, 1,000 wrong logins a second" quorum "${few[@]}" --rate 1000
  note_figure "MiB of memory of a node meanwhile" $(($(memory_of_first) / 1024))
  end_others
  note_figure "wrong logins rejected per second" "$others_rate"
  stop_cluster 3
}

# --- Strict keys --------------------------------------------------------------------------------------------------

# note_syncs SYSTEM COMMAND...: the command makes one measurement of puts. With one caller, so that they share no syncs, and it does not
# matter how much strace slows the servers down.
note_syncs() {
  local system=$1 tracer puts
  shift
  command -v strace >/dev/null || {
    say "Syncs are not counted: strace is not installed"
    return
  }
  : >"$bench_folder/traced"
  strace -f -e trace=fsync,fdatasync -o "$bench_folder/syncs" "${servers[@]/#/-p}" 2>>"$bench_folder/traced" &
  tracer=$!
  await 5 grep -q "${servers[-1]} attached" "$bench_folder/traced" || {
    say "Syncs are not counted: $(head -n 1 "$bench_folder/traced")"
    return
  }
  callers=1 results=$bench_folder/lone "$@"
  kill "$tracer"
  wait "$tracer" || true
  puts=$(jq -s 'last.operations' "$bench_folder/lone")
  note_figure "syncs of all three servers for a put of a single caller: $system" "$(jq -n "$(grep -c 'sync(' "$bench_folder/syncs") / $puts")"
}

# All puts here are on the disks of a majority before they are answered. The load for etcd has one key.
strict_round() {
  local strict=(--policy strict "${few[@]}") one_key=(--policy strict --records 1)
  fresh_cluster
  loaded put "Dunlin, lww, QUORUM, on disk" quorum "${few[@]}" --durability disk
  loaded get "Dunlin, lww, QUORUM" quorum "${few[@]}"
  kv_bench get 1 "${one_key[@]}" >/dev/null
  loaded put "Dunlin, strict, one key" quorum "${one_key[@]}"
  loaded get "Dunlin, strict, one key" quorum "${one_key[@]}"
  kv_bench get 1 "${strict[@]}" >/dev/null
  loaded put "Dunlin, strict" quorum "${strict[@]}"
  loaded get "Dunlin, strict" quorum "${strict[@]}"
  ((round > 1)) || note_syncs "Dunlin, strict" loaded put "" quorum "${strict[@]}"
  stop_cluster 3
  $peers || return 0
  start_etcd
  etcd_put
  etcd_get
  ((round > 1)) || note_syncs etcd etcd_put
  end_servers
}

# Two rows of strict, also with one cluster for all rounds.
strict-puts_round() {
  KV_ENDPOINTS=$(endpoints_of 3)
  if ((round == 1)); then
    cluster up >/dev/null
    kv_bench get 0.1 --policy strict "${few[@]}" >/dev/null
  fi
  watch_cluster 3
  loaded put "Dunlin, strict" quorum --policy strict "${few[@]}"
  ((round < rounds)) || stop_cluster 3
  $peers || return 0
  start_etcd
  etcd_put
  end_servers
}

other_keys() {
  loaded mixed "Dunlin, lww, $1" quorum "${few[@]}"
  loaded mixed "Dunlin, strict, $1" quorum "${few[@]}" --policy strict
}

waiters_round() {
  fresh_cluster
  "$kv" bucket create locks --policy strict &>"$bench_folder/bucket" || die "$(<"$bench_folder/bucket")"
  kv_bench get 1 "${few[@]}" --policy strict >/dev/null
  other_keys undisturbed
  start_others wait 100
  sleep 1 # at first they ask more often
  other_keys "100 wait for a lock"
  end_others
  stop_cluster 3
}
