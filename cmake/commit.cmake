# A script: defines KV_COMMIT in the file OUT as the commit of the tree SOURCE. An unchanged file is not touched.

# `git archive` puts the commit here (.gitattributes).
set(commit "$Format:%H$")
set(changes "")
# Not the repository of a parent directory, in which an archive may have been unpacked.
if(EXISTS "${SOURCE}/.git")
  execute_process(COMMAND git -C "${SOURCE}" rev-parse HEAD OUTPUT_VARIABLE commit ERROR_QUIET)
  execute_process(COMMAND git -C "${SOURCE}" --no-optional-locks status --porcelain --untracked-files=no OUTPUT_VARIABLE changes ERROR_QUIET)
endif()

if(commit MATCHES "^[0-9a-f]+\n?$")
  string(SUBSTRING "${commit}" 0 7 commit)
  if(NOT changes STREQUAL "")
    string(APPEND commit "-dirty")
  endif()
else()
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT "${OUT}" CONTENT "#define KV_COMMIT \"${commit}\"\n" @ONLY)
