# The network between the nodes of scripts/cluster. Sourced by it.
# shellcheck shell=bash disable=SC2154  # dir, nodes and peer_address are set by the others
#
# As root each node lives in a network namespace of its own. All are plugged into a bridge in one more namespace, the switch:
#
#     node 1: peer0 10.77.0.1 --- p1 \     / p3 --- peer0 10.77.0.3: node 3
#     node 2: peer0 10.77.0.2 --- p2 - br0 - link0 --- slow_link (cluster_regions.sh)
#
# Each node is told the hardware address of every other. In a partition it is told one that nobody has: packets between
# groups vanish, as in a real one, and nobody is told. Peers talk over 10.77.0.x; a node's client address stays in the
# namespace that scripts/cluster runs in, which kvnode enters for that one socket.
#
# Without root or without namespaces, the nodes reach each other through a proxy (cluster_proxy.sh). In a plain network they are
# connected directly, and nothing can be cut.
#
# $dir/network says which it is: netns, proxy or plain; $dir/partition holds one line "NODE GROUP" for each node while it is cut.

readonly link_address=02:00:0a:4d:00:ff nobodys_address=02:00:0a:4d:00:00

network_mode() {
  if [[ -f $dir/network ]]; then cat "$dir/network"; else echo plain; fi
}

# Unique to the cluster's folder, so that several run side by side.
network_prefix() {
  local digest
  digest=$(printf '%s' "$dir" | sha256sum)
  printf 'kv-%s' "${digest:0:8}"
}

# network_namespace NODE|switch|host: its path. "host" is the one that scripts/cluster runs in.
network_namespace() { printf '/run/netns/%s-%s' "$(network_prefix)" "$1"; }

# In the switch's namespace: in_switch link set p1 master br0
in_switch() { ip -n "$(network_prefix)-switch" "$@"; }

# --- Up and down --------------------------------------------------------------------------------------------------

network_up() {
  network_down
  network_choose
  [[ ! -f $dir/link ]] || network_relink
}

network_choose() {
  local mode=proxy problem
  if [[ ${KV_CLUSTER_NETWORK:-} == plain ]] || ((${#nodes[@]} > 254)); then
    mode=plain
  elif ((EUID == 0)) && [[ ${KV_CLUSTER_NETWORK:-} != proxy ]]; then
    if problem=$(set -e && network_make 2>&1); then
      mode=netns
    else
      say "Network namespaces are not available, so a proxy connects the nodes (${problem##*$'\n'})."
      network_delete 2>/dev/null || true
    fi
  fi
  # With listen_peer, the peer addresses may already belong to a proxy of the user's.
  if [[ $mode == proxy ]] && grep -q '^[^#]*listen_peer' "$dir/config.toml"; then mode=plain; fi
  echo "$mode" >"$dir/network"
}

# Whether a partition is in force. Namespaces do not survive a restart of the machine.
network_is_cut() { [[ -f $dir/partition && ($(network_mode) == proxy || -e $(network_namespace switch)) ]]; }

network_make() {
  local prefix i
  prefix=$(network_prefix)
  # `ip netns add` leaves the namespace of whoever calls it; `attach` gives ours a name that kvnode can open.
  ip netns attach "$prefix-host" "$BASHPID" || return
  ip netns add "$prefix-switch" || return
  in_switch link add br0 up type bridge || return
  for ((i = 1; i <= ${#nodes[@]}; i++)); do
    local namespace=$prefix-${nodes[i - 1]}
    ip netns add "$namespace" || return
    in_switch link add "p$i" type veth peer name peer0 address "$(hardware_address "$i")" netns "$namespace" || return
    in_switch link set "p$i" master br0 up || return
    ip -n "$namespace" link set lo up || return
    ip -n "$namespace" address add "10.77.0.$i/24" dev peer0 || return
    ip -n "$namespace" link set peer0 up || return
  done
  network_wire
}

hardware_address() { printf '02:00:0a:4d:00:%02x' "$1"; }

# Tells each node where its frames for each other node go, by $dir/partition and the regions. Neighbours are written down, because
# asking for one that is cut off would fail loudly after some seconds. All cuts come first, so that groups never meet on the way.
network_wire() {
  local prefix step i j node address batch groups=() is_slow=false
  prefix=$(network_prefix)
  if is_running "$link_process"; then is_slow=true; fi
  for node in "${nodes[@]}"; do groups+=("$(group_of "$node")"); done
  for step in cut connect; do
    for i in "${!nodes[@]}"; do
      batch=''
      for j in "${!nodes[@]}"; do
        if [[ ${groups[i]} != "${groups[j]}" ]]; then
          address=$nobodys_address
        elif [[ $step == cut || $i == "$j" ]]; then
          continue
        elif $is_slow && [[ ${region[${nodes[i]}]} != "${region[${nodes[j]}]}" ]]; then
          address=$link_address
        else
          address=$(hardware_address $((j + 1)))
        fi
        batch+="neighbour replace 10.77.0.$((j + 1)) lladdr $address dev peer0"$'\n'
      done
      [[ -z $batch ]] || ip -n "$prefix-${nodes[i]}" -batch - <<<"$batch" || return
    done
  done
}

# Brings the link between the regions in line with $dir/link.
network_relink() {
  link_up
  [[ $(network_mode) != netns ]] || network_wire
}

# Removes whatever of this cluster's network there is. Its nodes must have stopped.
network_down() {
  proxy_down
  rm -f "$dir/partition" "$dir/cuts"
  if [[ $(network_mode) == netns ]]; then
    ((EUID == 0)) || die "this cluster's network was made by root; removing it needs root too"
    link_down
    network_delete
  fi
  rm -f "$dir/network"
}

network_delete() {
  local prefix name
  prefix=$(network_prefix)
  for name in /run/netns/"$prefix"-*; do
    [[ ! -e $name ]] || ip netns delete "${name##*/}"
  done
}

# The arguments that tell kvnode about this network, one a line.
network_arguments() {
  local i
  printf '%s\n' --client-netns "$(network_namespace host)"
  for i in "${!nodes[@]}"; do
    printf '%s\n' --peer-address "${nodes[i]}=10.77.0.$((i + 1)):${peer_address[${nodes[i]}]##*:}"
  done
}

# --- Partitions ---------------------------------------------------------------------------------------------------

need_partitions() {
  [[ -f $dir/network ]] || die "this cluster is down; start it first: scripts/cluster up"
  if [[ $(network_mode) == netns ]] && ((EUID != 0)); then
    say "cluster: root started this cluster in network namespaces, so only root can change its links"
    exit "$KV_EXIT_NOT_ALLOWED"
  fi
  if [[ $(network_mode) == plain ]]; then
    say "cluster: the nodes of this cluster are connected directly, so their links cannot be cut. Run scripts/cluster down, then up
without KV_CLUSTER_NETWORK=plain, with at most 254 nodes, and without listen_peer in the configuration."
    exit "$KV_EXIT_NOT_ALLOWED"
  fi
}

apply_partition() {
  if [[ $(network_mode) == proxy ]]; then proxy_wire; else network_wire; fi
}

# network_partition A,B/C
network_partition() {
  need_partitions
  local groups group number=0 name node named members
  local -A group_of_node=()
  [[ $1 == */* && $1 != /* && $1 != */ && $1 != *//* ]] ||
    die_usage "'$1' is not a partition: name two groups or more, as in n1,n2/n3 or eu/us"
  IFS=/ read -ra groups <<<"$1"
  for group in "${groups[@]}"; do
    IFS=, read -ra named <<<"$group,"
    for name in "${named[@]}"; do
      [[ -n $name ]] || die_usage "group '$group' names an empty node"
      mapfile -t members < <(nodes_of_region "$name")
      if [[ -n ${client_address[$name]:-} ]] || ((${#members[@]} == 0)); then members=("$name"); fi
      for node in "${members[@]}"; do
        need_node "$node"
        [[ -z ${group_of_node[$node]:-} ]] || die_usage "node $node is named twice in '$1'"
        group_of_node[$node]=$number
      done
    done
    number=$((number + 1))
  done
  [[ $(network_mode) != proxy ]] || need_all_members_behind_proxy
  local lines=()
  for node in "${nodes[@]}"; do
    lines+=("$node ${group_of_node[$node]:-0}")
  done
  printf '%s\n' "${lines[@]}" >"$dir/partition"
  apply_partition
  describe_groups
}

network_isolate() {
  local node others=()
  need_partitions
  ((${#nodes[@]} > 1)) || die "$1 is the only node: there is nobody to cut it off from"
  for node in "${nodes[@]}"; do
    [[ $node == "$1" ]] || others+=("$node")
  done
  network_partition "$(IFS=, && echo "${others[*]}")/$1"
}

network_heal() {
  need_partitions
  rm -f "$dir/partition"
  apply_partition
  say "Every node reaches every other node."
}

# group_of NODE: "-" while the network is whole, else its group, from 1.
group_of() {
  local group
  group=$(awk -v node="$1" '$1 == node { print $2 + 1 }' "$dir/partition" 2>/dev/null) || true
  echo "${group:--}"
}

describe_groups() {
  awk '{ members[$2] = members[$2] (members[$2] == "" ? "" : ",") $1; if ($2 > last) last = $2 }
       END { for (i = 0; i <= last; i++) line = line (i ? " | " : "") members[i]; print "Cut: " line }' "$dir/partition" >&2
}
