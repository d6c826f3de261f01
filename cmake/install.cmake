# What `cmake --install` installs, in three components: server, client and library. Each is a Debian package (scripts/package).

include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

install(TARGETS kvnode COMPONENT server)
install(PROGRAMS scripts/dunlin-certificates TYPE BIN COMPONENT server)
install(TARGETS kv COMPONENT client)

# Manual, completions and service are made when they are installed: the first two are what the programs print, and the prefix may
# be known only then.
find_program(KV_HELP2MAN help2man REQUIRED)
foreach(component server client)
  install(CODE "set(KV_SOURCE \"${PROJECT_SOURCE_DIR}\")
set(KV_MADE \"${PROJECT_BINARY_DIR}/install/${component}\")
set(KV_PROGRAMS \"${PROJECT_BINARY_DIR}/bin\")" COMPONENT ${component})
  install(SCRIPT "${PROJECT_SOURCE_DIR}/packaging/install_${component}.cmake" COMPONENT ${component})
endforeach()

# --- The client library: find_package(Dunlin), target Dunlin::client ------------------------------------------------

set_target_properties(kv_client PROPERTIES EXPORT_NAME client OUTPUT_NAME dunlin_client)
set_target_properties(kv_proto_api PROPERTIES EXPORT_NAME messages OUTPUT_NAME dunlin_messages)
set_target_properties(kv_proto_services PROPERTIES EXPORT_NAME services OUTPUT_NAME dunlin_services)
install(TARGETS kv_client kv_proto_api kv_proto_services EXPORT Dunlin
        ARCHIVE COMPONENT library
        INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/dunlin")
install(DIRECTORY client/include/ DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/dunlin" COMPONENT library)

set(package "${CMAKE_INSTALL_LIBDIR}/cmake/Dunlin")
install(EXPORT Dunlin NAMESPACE Dunlin:: FILE DunlinTargets.cmake DESTINATION "${package}" COMPONENT library)
write_basic_package_version_file("${PROJECT_BINARY_DIR}/install/DunlinConfigVersion.cmake" COMPATIBILITY SameMinorVersion)
install(FILES packaging/DunlinConfig.cmake "${PROJECT_BINARY_DIR}/install/DunlinConfigVersion.cmake"
        DESTINATION "${package}" COMPONENT library)
