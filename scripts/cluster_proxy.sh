# Runs cluster_proxy.py for scripts/cluster, where network namespaces are not available. Sourced by it.
# shellcheck shell=bash disable=SC2154  # dir, bin, nodes and the addresses are set by the others
#
# The proxy takes the peer addresses of the configuration. Node number i listens behind it on the same port of 127.77.0.i, which is a
# loopback address too, so the cluster needs no further ports. The process has its files in $dir/.proxy, as if it were a node.

readonly proxy_process=.proxy

# address_behind_proxy NODE
address_behind_proxy() {
  local i
  for i in "${!nodes[@]}"; do
    if [[ ${nodes[i]} == "$1" ]]; then echo "127.77.0.$((i + 1)):${peer_address[$1]##*:}"; fi
  done
}

proxy_is_missing() { [[ $(network_mode) == proxy ]] && is_stopped "$proxy_process"; }
proxy_is_ready() { grep -qx ready "$dir/$proxy_process/log"; }
proxy_is_ready_or_died() { is_stopped "$proxy_process" || proxy_is_ready; }

# Starts the proxy if the cluster needs it and it does not run. A partition stays in force, because it is kept in a file.
proxy_up() {
  proxy_is_missing || return 0
  local folder=$dir/$proxy_process node routes=()
  for node in "${nodes[@]}"; do routes+=("$node=${peer_address[$node]}=$(address_behind_proxy "$node")"); done
  mkdir -p "$folder"
  : >"$folder/log"
  start_process "$proxy_process" "$KV_ROOT/scripts/cluster_proxy.py" "$dir" "${routes[@]}"
  if wait_until 60 proxy_is_ready_or_died && proxy_is_ready; then return; fi
  proxy_down
  say "cluster: the proxy between the nodes did not start: $(tail -n 1 "$folder/log")"
  return 1
}

proxy_down() { stop_nodes "$proxy_process"; }

# Writes the directions that $dir/partition cuts into the file that the proxy reads.
proxy_wire() {
  if [[ -f $dir/partition ]]; then
    awk '{ group[$1] = $2 } END { for (from in group) for (to in group) if (group[from] != group[to]) print from, to }' \
      "$dir/partition" >"$dir/cuts.new"
    mv "$dir/cuts.new" "$dir/cuts"
  else
    rm -f "$dir/cuts"
  fi
  proxy_up
}

# A member that was started by hand has no proxy before its port, so both sides of a partition would still reach it.
need_all_members_behind_proxy() {
  local others
  others=$("$bin/kv" --endpoints "$(IFS=, && echo "${client_address[*]}")" --timeout 2s -o json status </dev/null 2>/dev/null |
    jq -r '[.nodes[].peers[]?.id] - $ARGS.positional | unique | join(", ")' --args "${nodes[@]}") || true
  [[ -z $others ]] || die "nothing was cut: this script did not start $others, and cannot cut the links to such a member.
Remove it first (kv cluster plan --remove), or start a cluster whose configuration names all nodes."
}
