# Run by `cmake --install`, component server: manual page, services, user and configuration of kvnode. See cmake/install.cmake.

# As the GNU coding standards and systemd have it.
set(KV_CONFIGURATION "${CMAKE_INSTALL_PREFIX}/etc")
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr")
  set(KV_CONFIGURATION "/etc")
endif()

execute_process(COMMAND "${KV_SOURCE}/packaging/make_manual" "${KV_PROGRAMS}/kvnode" "${KV_MADE}" COMMAND_ERROR_IS_FATAL ANY)
file(INSTALL DESTINATION "${CMAKE_INSTALL_PREFIX}" TYPE DIRECTORY FILES "${KV_MADE}/share")

foreach(unit dunlin.service dunlin-backup.service)
  configure_file("${KV_SOURCE}/packaging/${unit}.in" "${KV_MADE}/${unit}" @ONLY)
endforeach()
file(INSTALL DESTINATION "${CMAKE_INSTALL_PREFIX}/lib/systemd/system" TYPE FILE
     FILES "${KV_MADE}/dunlin.service" "${KV_MADE}/dunlin-backup.service" "${KV_SOURCE}/packaging/dunlin-backup.timer")
file(INSTALL DESTINATION "${CMAKE_INSTALL_PREFIX}/lib/sysusers.d" TYPE FILE FILES "${KV_SOURCE}/packaging/sysusers/dunlin.conf")

# Files that people edit stay as they are.
foreach(file dunlin/dunlin.toml default/dunlin default/dunlin-backup)
  if(NOT EXISTS "$ENV{DESTDIR}${KV_CONFIGURATION}/${file}")
    get_filename_component(folder "${file}" DIRECTORY)
    file(INSTALL DESTINATION "${KV_CONFIGURATION}/${folder}" TYPE FILE FILES "${KV_SOURCE}/packaging/etc/${file}")
  endif()
endforeach()
