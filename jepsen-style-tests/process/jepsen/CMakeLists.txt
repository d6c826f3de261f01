# jepsen: runs of real nodes under real faults. What it shares with the simulator lies beside it in folders of their own.
kv_library(kv_jepsen
  SRCS clients.cc client_pool.cc followers/followers.cc injector.cc layout.cc machine.cc nodes.cc planted_bugs.cc plot.cc proxy.cc
       recorder.cc redis_link.cc membership_nemesis.cc run.cc
       secure/changeover.cc secure/security.cc session.cc shared_clients.cc strict/holder.cc suite.cc upgrade.cc
  DEPS kv_checkers kv_faults kv_switch kv_workloads kv_client kv_cli_migrate kv_e2e_process
  PRIVATE_DEPS kv_storage nlohmann_json::nlohmann_json Threads::Threads)
target_compile_definitions(kv_jepsen PRIVATE KV_CERTIFICATES_SCRIPT="${PROJECT_SOURCE_DIR}/scripts/dunlin-certificates"
                                             KV_PROXY_SCRIPT="${PROJECT_SOURCE_DIR}/scripts/cluster_proxy.py")
kv_binary(jepsen SRCS main.cc DEPS kv_jepsen CLI11::CLI11)
add_dependencies(jepsen bad_disk)
kv_test(membership_nemesis_test SRCS membership_nemesis_test.cc DEPS kv_jepsen)
