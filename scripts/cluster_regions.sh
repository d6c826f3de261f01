# The regions of scripts/cluster, and the slow links between them. Sourced by it.
# shellcheck shell=bash disable=SC2154  # dir, bin, nodes and region are set by the others
#
# Not every kernel has netem. So frames between regions take a detour through slow_link, a process that is plugged into the
# bridge like a node. $dir/link holds what was asked for: the round trip in ms and the bytes per second, each 0 for none.
# The process has its files in $dir/.link, as if it were a node of that name.

readonly link_process=.link link_interface=link0

# delay_ms_of 150ms
delay_ms_of() {
  [[ $1 =~ ^(0|[1-9][0-9]{0,3})ms$ || $1 =~ ^([0-9])s$ ]] ||
    die_usage "--delay needs a round trip below 10 s, as in 150ms or 1s; found '$1'"
  if [[ $1 == *ms ]]; then echo "${BASH_REMATCH[1]}"; else echo $((BASH_REMATCH[1] * 1000)); fi
}

# bytes_per_second_of 10mbit
bytes_per_second_of() {
  local -A unit=([k]=125 [m]=125000 [g]=125000000)
  [[ ${1,,} =~ ^([1-9][0-9]{0,5})([kmg])bit$ ]] || die_usage "--bandwidth needs a rate, as in 500kbit, 10mbit or 1gbit; found '$1'"
  echo $((BASH_REMATCH[1] * ${unit[${BASH_REMATCH[2]}]}))
}

check_region_names() {
  local name='[a-z][a-z0-9-]{0,15}'
  [[ $1 =~ ^$name(,$name){1,2}$ ]] ||
    die_usage "--regions needs two or three names of up to 16 lower-case letters, digits and '-', as in eu,us; found '$1'.
For another layout, give the nodes regions in a file, and use --config."
  [[ -z $(tr , '\n' <<<"$1" | sort | uniq -d) ]] || die_usage "--regions names a region twice: '$1'"
}

# config_of_regions A,B[,C]: the layout of cluster-configs/ for so many regions, with these names.
config_of_regions() {
  local names layout=two
  IFS=, read -ra names <<<"$1"
  ((${#names[@]} == 2)) || layout=three
  echo "# cluster-configs/$layout-regions.toml with the regions $1."
  sed -E "/^#/d; s/^cluster = .*/cluster = \"${1//,/-}\"/; t
    s/\"eu/\"${names[0]}/; t
    s/\"us/\"${names[1]}/; t
    s/\"ap/\"${names[2]:-}/" "$KV_ROOT/cluster-configs/$layout-regions.toml" | cat -s
}

nodes_of_region() {
  local node
  for node in "${nodes[@]}"; do
    if [[ ${region[$node]} == "$1" ]]; then printf '%s\n' "$node"; fi
  done
}

has_link_interface() { in_switch link show "$link_interface" >/dev/null 2>&1; }
link_is_ready_or_died() { is_stopped "$link_process" || has_link_interface; }

# Starts the process anew if a slow link is asked for. Where it cannot run, the cluster works without, and says so.
link_up() {
  link_down
  [[ -f $dir/link ]] || return 0
  local folder=$dir/$link_process delay_ms bytes_per_second node regions=()
  if [[ $(network_mode) != netns ]]; then
    say "cluster: the link between the regions is NOT slowed down: that needs network namespaces, and so root."
    return
  fi
  [[ -x $bin/slow_link ]] || die "no slow_link in $bin; build that target, or unset KV_BUILD_DIR"
  read -r delay_ms bytes_per_second <"$dir/link"
  for node in "${nodes[@]}"; do regions+=("${region[$node]}"); done
  mkdir -p "$folder"
  : >"$folder/log"
  start_process "$link_process" nsenter --net="$(network_namespace switch)" -- \
    "$bin/slow_link" "$link_interface" "$delay_ms" "$bytes_per_second" "${regions[@]}"
  if ! wait_until 30 link_is_ready_or_died || is_stopped "$link_process"; then
    say "cluster: the link between the regions is NOT slowed down: $(tail -n 1 "$folder/log")"
    link_down
    return
  fi
  in_switch link set "$link_interface" master br0 txqueuelen 10000
  # All nodes seem to be behind it, and it must not get the frames that a partition sends to nobody.
  in_switch link set "$link_interface" type bridge_slave learning off flood off
  in_switch link set "$link_interface" up
  bridge -n "$(network_prefix)-switch" fdb add "$link_address" dev "$link_interface" master static
}

link_down() { stop_nodes "$link_process"; }

describe_link() {
  [[ -f $dir/link ]] || return 0
  local delay_ms bytes_per_second rate='no limit on bandwidth'
  read -r delay_ms bytes_per_second <"$dir/link"
  ((bytes_per_second == 0)) || rate="$(numfmt --to=si $((8 * bytes_per_second)))bit/s in each direction"
  if is_running "$link_process"; then
    echo "Between regions: a round trip of $delay_ms ms, $rate."
  elif [[ -f $dir/$link_process/pid ]]; then
    say "The link between the regions ended by itself; scripts/cluster up starts it again."
  fi
}
