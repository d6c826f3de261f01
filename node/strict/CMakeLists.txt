kv_library(kv_strict SRCS draft.cc follow_ups.cc majority_time.cc acceptor_recovery.cc rounds.cc strict_keys.cc task.cc voter.cc DEPS kv_coordinator)
