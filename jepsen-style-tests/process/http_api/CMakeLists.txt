# The HTTP API: from curl, against proto/openapi.yaml, and from a client that is generated from that file.
set(arg_TIMEOUT 120)
foreach(name IN ITEMS curl connections generated proxies)
  add_test(NAME e2e_http_${name}_test COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py")
  kv_register_test(e2e_http_${name}_test)
  set_property(TEST e2e_http_${name}_test APPEND PROPERTY LABELS e2e)
endforeach()
