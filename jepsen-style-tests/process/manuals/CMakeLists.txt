# The pages on security and strict keys: their own commands, then the clients on the cluster that those have set up.
kv_test(e2e_manuals_test E2E TIMEOUT 240 SRCS reader.cc security_test.cc strict_test.cc DEPS kv_e2e_harness kv_client)
add_dependencies(e2e_manuals_test example_fenced example_shop)

# Scripts: the commands of the pages in the order in which a reader meets them, the list of Redis commands, the reference pages,
# the code in the guide to clients, and the ways to install the Node.js package.
set(arg_TIMEOUT 480)
foreach(script IN ITEMS pages_test redis_commands_test references_test guide_test node_package_test)
  add_test(NAME e2e_${script} COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${script}.py")
  kv_register_test(e2e_${script})
  set_property(TEST e2e_${script} APPEND PROPERTY LABELS e2e)
endforeach()
