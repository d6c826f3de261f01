// The marks and the planted bugs that node/base/simulation.h tells of: one line each, with what it means.
#pragma once

#define KV_MARKS(X)                                                                              \
  X(kFreshActorAfterLoss, "a replica took a new actor, for what it issued may be lost")          \
  X(kActorGuarded, "a peer knew more of this replica's writes than itself: new actor")           \
  X(kWriteCopied, "a replica in step stored a write without reading")                            \
  X(kGroupJoined, "a write of a group was joined, for the replica was not in step")              \
  X(kCommandAwaitedPredecessors, "a pushed command had to wait for its predecessors")            \
  X(kLogGrouped, "dots shared a value of the log")                                               \
  X(kJournalReplayed, "a replica that started took dots from the journal")                       \
  X(kJournalCheckpoint, "a journal was full")                                                    \
  X(kReadSame, "a replica answered a get by saying that it is in the same state")                \
  X(kLogGroupSplit, "some dots of a value of the log were forgotten")                            \
  X(kKeysFiltered, "the filter of the keys of a partition was filled")                           \
  X(kStoredIndexUsed, "a command reads the stored index of a collection")                        \
  X(kIndexPageSplit, "a page of a stored index is split")                                        \
  X(kResidentSplit, "a resident key grew by a page")                                             \
  X(kResidentEvicted, "resident keys had outgrown their budget")                                 \
  X(kDeltaRepeated, "a delta arrived that had been processed")                                   \
  X(kDeltaLost, "a delta lost against a version that was here")                                  \
  X(kDeltaRacedSession, "a delta arrived during a full transfer of its key's partition")         \
  X(kContextOutlivedPage, "an object kept a context, ahead of its replica clock")                \
  X(kPushPaused, "pushing paused: the window to a peer was full")                                \
  X(kPushResumed, "pushing resumed after a pause")                                               \
  X(kPushGivenUp, "deltas under way were given up as lost")                                      \
  X(kGroupPassedOn, "a relay passed a group on to its region")                                   \
  X(kRelayQueued, "writes waited for the link to another region")                                \
  X(kFetchedFromAfar, "a replica asked another region for writes that its own lacks")            \
  X(kPageCut, "a page of the dot log was cut by its limits")                                     \
  X(kPageUnexpected, "a page arrived that nobody asked for any more")                            \
  X(kPageTimedOut, "a page did not come in time, and was asked for again")                       \
  X(kFullTransferAsked, "the log no longer named what was missing: full transfer")               \
  X(kSnapshotStaged, "a repair from a snapshot took more than one page")                         \
  X(kSnapshotResumed, "the transfer of a snapshot went on after a reconnect")                    \
  X(kSnapshotDropped, "staged pages were dropped without being installed")                       \
  X(kInstalledInBatches, "the installation of a snapshot took several batches")                  \
  X(kSessionStoodBy, "a session waited while another fetched the same dots")                     \
  X(kTransferContinued, "a full transfer went on where another session had come to")             \
  X(kPageShortened, "a page was joined in part, for the local objects were large")               \
  X(kFullTransferPages, "a full transfer took more than one page")                               \
  X(kLogPruned, "log entries were pruned")                                                       \
  X(kLogCut, "a log outgrew its bound and was cut")                                              \
  X(kLogCutUnderPresent, "a log outgrew twice its bound, and a connected replica was given up")  \
  X(kLogCutAroundMarker, "a log was cut, and an entry that names a marker stayed")               \
  X(kPeerClockShrank, "a peer stated less than it was known to have")                            \
  X(kProbeEqual, "a probe found both replicas equal")                                            \
  X(kForwarded, "a write was forwarded by a node that is no replica")                            \
  X(kWriteTooLate, "a write was refused, for its client's time was over")                        \
  X(kOrderedAgain, "a write was outdone by an earlier one, and ordered again after it")          \
  X(kOrderWaits, "what replaced a write that was outdone may have to be ordered again first")    \
  X(kForwardRepeated, "a forwarded write arrived twice and was written once")                    \
  X(kForwardBroken, "the connection broke under a forwarded write")                              \
  X(kWriteExpired, "a write reached its deadline unconfirmed")                                   \
  X(kWriteConfirmedByExchange, "anti-entropy confirmed a write whose acknowledgement was lost")  \
  X(kWriteRefused, "a write was refused: too few replicas reachable")                            \
  X(kOverloaded, "a request was refused: too many under way")                                    \
  X(kReadSpare, "a read asked a spare replica")                                                  \
  X(kReadAskedAgain, "a read asked replicas again that had not answered")                        \
  X(kReadDiffered, "a read joined answers that differed")                                        \
  X(kReadFailedOver, "a read went on with another replica after a connection broke")             \
  X(kDiskReadFailed, "a replica could not read its disk")                                        \
  X(kTimeAhead, "a time beyond the skew limit was not adopted")                                  \
  X(kTimeTied, "two versions had the same time")                                                 \
  X(kSyncShared, "a write waited for a sync that was already under way")                         \
  X(kDurableAckRepeated, "a repeated delta was acknowledged as durable at once")                 \
  X(kMarkerDropped, "a marker became stable and was dropped")                                    \
  X(kMarkerAhead, "a stable marker was from the future and waited for its time")                 \
  X(kForwardedCatchingUp, "a write was forwarded by a replica that is catching up")              \
  X(kFloorAsked, "a replica that was catching up asked what its write must be after")            \
  X(kContextStripped, "a context was stripped after the clock had come to cover it")             \
  X(kAheadAnnounced, "an object was written again that named a write which nobody has any more") \
  X(kSiblingsJoined, "a join left more than one version")                                        \
  X(kSiblingsRefused, "a put was refused, for the key had too many siblings")                    \
  X(kTransferRaced, "a version arrived that a full transfer had shown to be gone")               \
  X(kCoordinatorBehind, "a pre-write query found a version that the coordinator lacked")         \
  X(kConditionNotMet, "a put was refused, for it was to be the first and the key had a value")   \
  X(kRenewed, "a touch copied a value with a new TTL")                                           \
  X(kWindowJoined, "a new sum of a counter took the expiry of another")                          \
  X(kExistsAlready, "a put was refused, for the first write had won")                            \
  X(kExpiredEmptied, "an expired version that a replica lacked lost its bytes")                  \
  X(kExpiredByMajority, "a majority deleted an expired key after the grace")                     \
  X(kExpiredDropped, "an expired version became stable and was dropped")                         \
  X(kForwardedSkewed, "a replica whose clock was off forwarded a write")                         \
  X(kForwardedOn, "a forwarded write that one replica refused was taken to the next")            \
  X(kSkewRefused, "a write was refused, for the clock was off")                                  \
  X(kSkewRemembered, "a clock was known to be off although nobody could tell any more")          \
  X(kTimeCorrected, "a node used its peers' time instead of its own clock")                      \
  X(kTimeInDoubt, "a node knew only two clocks, and they disagreed")                             \
  X(kExpiryUnconfirmed, "an expired value was kept, because no peer confirmed the time")         \
  X(kWriteAwaitsClocks, "a write that depends on a TTL met an unchecked clock")                  \
  X(kTimeSetBack, "a time of before the wall clock was set back was forgotten")                  \
  X(kSessionAskedAnother, "a replica lacked what a session had seen, and others were asked")     \
  X(kSessionWaited, "a read waited for replicas to get what its session had seen")               \
  X(kSessionStale, "no replica got what a session had seen by the deadline")                     \
  X(kSessionLost, "no replica held any more what a session had seen")                            \
  X(kDamageFound, "a replica found that its part of the disk is damaged")                        \
  X(kDamageSkipped, "a page of the log left out what could not be read")                         \
  X(kDamagedKept, "a damaged replica was kept, for nobody was known to have what it has")        \
  X(kDiscarded, "a damaged replica was discarded")                                               \
  X(kRebuilt, "a replica that had been discarded caught up with another one")                    \
  X(kUnfitAsked, "a replica that is damaged or being rebuilt did not answer a read")             \
  X(kForwardedDamaged, "a node whose replica is damaged forwarded a write")                      \
  X(kReadRepaired, "a read sent the version that won to a replica that was behind")              \
  X(kRepairTaken, "a replica took a version from a read")                                        \
  X(kRepairSkipped, "a read did not repair a replica, for the budget was used up")               \
  X(kReadExchanged, "a read that found replicas differing started their exchange")               \
  X(kRequestKnown, "a request came again, and was answered for what it had written")             \
  X(kRequestAsked, "other replicas were asked whether they know a request")                      \
  X(kRequestElsewhere, "a request was known to another replica, which answered it")              \
  X(kRequestUnanswered, "a replica did not say in time whether it knows a request")              \
  X(kRetryOrderAsked, "a retry asked whether an earlier attempt is in order")                    \
  X(kRetryOrderedAgain, "a retry was written again, because its attempt had lost by time")       \
  X(kRequestsFull, "a write was refused, for too many requests were remembered")                 \
  X(kRequestDropped, "a request was forgotten, for its window had passed")                       \
  X(kRequestKept, "a request was kept longer, for a replica lacked its write")                   \
  X(kRequestAhead, "a request of a clock that was far ahead was given a time of here")           \
  X(kRequestCopied, "a write with a request id was copied")                                      \
  X(kRequestFilterShrunk, "a filter of request ids got less memory than it wanted")              \
  X(kRequestFilterRebuilt, "a filter of request ids was rebuilt after a restart")                \
  X(kRequestFormatsMixed, "a replica held request ids of two disk formats")                      \
  X(kDuplicateTakenBack, "what a request had added twice was taken back by an actor")            \
  X(kReadHedged, "a read asked a spare replica sooner than after the fixed time")                \
  X(kHedgeRefused, "a read did not ask a spare sooner, for the budget was used up")              \
  X(kAnnouncedWithoutDot, "a version went without a dot of its own, and watchers were told")     \
  X(kAnnouncedUnchanged, "a write lost against what was here, and watchers were told of it")     \
  X(kScrubCompared, "a range was compared with another replica's")                               \
  X(kScrubSkipped, "a range was left to the next pass: no clock was equal")                      \
  X(kScrubFound, "replicas with equal clocks held different objects")                            \
  X(kScrubFoundErased, "a replica lacked a value whose expiry is far away")                      \
  X(kScrubMended, "a replica took what the others hold")                                         \
  X(kWatchFromLog, "a watcher that was behind read the log of changes by itself")                \
  X(kWatchCaughtUp, "a watcher that was behind caught up with the others")                       \
  X(kWatchTooOld, "a watcher's token was of another feed, or older than what is kept")           \
  X(kWatchTakenOver, "a replica took over a cluster-wide watch from another")                    \
  X(kWatchFellOut, "a watcher was so far behind that the log did not reach back to it")          \
  X(kConflictNoted, "a version that lost unseen was noted")                                      \
  X(kConflictTakenBack, "a note was taken back, for an earlier write had seen the loser")        \
  X(kConflictRetracted, "a journal entry was retracted as an ordinary overwrite")                \
  X(kConflictTrimmed, "a note was dropped, for its age or because there were too many")          \
  X(kCommandForwarded, "a command was sent on to another replica")                               \
  X(kCommandTakenOn, "a command that one replica refused was taken to the next")                 \
  X(kCommandLate, "a command waited for what its client had seen")                               \
  X(kLargeRead, "a command waited until its large key had been read")                            \
  X(kLargeWritten, "a command that changes very much did so in parts")                           \
  X(kLargeEnded, "a large key was deleted by one write")                                         \
  X(kSegmentWritten, "a part of a large string was changed in place")                            \
  X(kOrphanDeleted, "a segment of a string that had been replaced was deleted")                  \
  X(kDatabaseFlushed, "a database was flushed by one write")                                     \
  X(kCommandFetched, "what a command waited for was fetched from another replica")               \
  X(kReadAfterClock, "a replica served reads in the state that the primary had named")           \
  X(kReadSentToPrimary, "a replica that was not in that state left reads to the primary")        \
  X(kCommandConfirmed, "a command waited for other replicas to have its writes")                 \
  X(kPrimaryBegins, "a node became the primary of a partition")                                  \
  X(kEpochOpened, "a majority promised an epoch, and its primary had their writes")              \
  X(kCommandFenced, "a command was not acknowledged, because its epoch had ended")               \
  X(kPrimaryReturns, "a primary handed a sharded partition back to its owner")                   \
  X(kPrimaryHandsOver, "a primary handed over")                                                  \
  X(kTimelineOpened, "a replica opened a timeline")                                              \
  X(kOtherTimelineRefused, "writes from another timeline were dropped")                          \
  X(kTailRolledBack, "a former primary rolled back its tail")                                    \
  X(kTailMergedInDoubt, "a former primary kept its tail, in doubt")                              \
  X(kPrimariesMet, "of two primaries one gave way")                                              \
  X(kMessageEarly, "a message waited for the version of the topology that its sender knew")      \
  X(kMoveAdvanced, "partitions went on to the next phase of their move")                         \
  X(kReplicaAdded, "a partition came to a node that is a member already")                        \
  X(kReplicaLeft, "a partition left a node")                                                     \
  X(kReadBeganAnew, "a read began anew, for others answer for its key")                          \
  X(kForwardedPast, "a write was forwarded to a node that its key had left")                     \
  X(kDecisionHandedOver, "a condition waited for the old replicas to decide no more")            \
  X(kStrictLooked, "a strict key was answered without a write")                                  \
  X(kStrictRetried, "a round of a strict key was begun again")                                   \
  X(kStrictProposedAgain, "a strict version was proposed again as it was")                       \
  X(kStrictShared, "several writes of a strict key shared a proposal")                           \
  X(kStrictFollowedUp, "a strict version was proposed without a prepare")                        \
  X(kStrictFoundMade, "a coordinator found that its earlier proposal had won")                   \
  X(kStrictRepeated, "a request for a strict key was known")                                     \
  X(kStrictFoundArchived, "a request for a strict key was found in an archive")                  \
  X(kStrictArchiveRepaired, "a page carried several archived requests of one dot")               \
  X(kStrictExpired, "a strict value was found to have expired")                                  \
  X(kStrictRecalled, "a replica with a new disk votes about strict keys again")                  \
  X(kVoterRemembers, "a voter with a new disk found out what it may have said")                  \
  X(kVoteContinued, "a vote went on with what an earlier one may have decided")

#define KV_PLANTED_BUGS(X)                                                                      \
  X(kCounterRestarts, "dots are counted from what is durable, not from what was issued")        \
  X(kReadErrorIsAbsence, "an error of the disk is taken for \"not found\"")                     \
  X(kActorKeptAfterLoss, "the actor is kept although its last writes may be lost")              \
  X(kActorNotGuarded, "a disk that went back in time goes on with its old actor")               \
  X(kAckBeforeCommit, "messages and replies leave before the commit")                           \
  X(kCommitInHalves, "a large commit is two batches: first the clock, then the objects")        \
  X(kDeathLosesTail, "the death of a process loses what was not synced")                        \
  X(kQuorumOffByOne, "QUORUM needs one replica too few")                                        \
  X(kReplicaCountedTwice, "a replica that acknowledges twice counts as two")                    \
  X(kVersionUnnamed, "a version that came along with another's dot stays out of the clock")     \
  X(kDotWithoutObject, "a delta's dot enters the clock without its object")                     \
  X(kPagedMarkerIgnored, "a marker that comes in a page leaves the value where it is")          \
  X(kRepairedPageByPage, "a database is repaired page by page, without a snapshot")             \
  X(kTransferJoinedEarly, "the sender's clock is joined after the first page of a transfer")    \
  X(kPruneOnApplied, "the log is pruned on what peers applied, durable or not")                 \
  X(kPruneWithoutAbsent, "the log is pruned although a peer that is away lacks the entry")      \
  X(kPruneNever, "the log is never pruned")                                                     \
  X(kPrunedThoughUnread, "log entries go although a marker that they name could not be read")   \
  X(kScrubOnlyTells, "scrub tells of a difference and mends nothing")                           \
  X(kScrubBelievesOther, "scrub takes what another replica holds, whatever most of them do")    \
  X(kScrubSkipsTtls, "scrub compares no value that has a TTL")                                  \
  X(kLogOwnOnly, "only a replica's own writes are logged")                                      \
  X(kLogUnbounded, "a log that outgrows its bound is not cut")                                  \
  X(kCutForgetsPerishable, "an entry that is cut forgets that its version is a marker")         \
  X(kCutCountsAsPruned, "an entry that is cut counts as one that every replica has")            \
  X(kCutNotTold, "who asks for what was cut is not told that the log no longer names it")       \
  X(kTieReversed, "of two versions with the same time the one with the smaller dot stays")      \
  X(kTieByArrival, "of two versions with the same time the first to arrive stays")              \
  X(kTimeIgnoresObject, "a write's time may be before that of the version it replaces")         \
  X(kTimeIgnoresToken, "a write's time may be before that of the token")                        \
  X(kDeleteLeavesNothing, "a delete removes the version and leaves no marker")                  \
  X(kTokenOfAnyKey, "a token of another key is accepted")                                       \
  X(kOkAtDeadline, "an unconfirmed write is answered with ok at its deadline")                  \
  X(kNotAppliedAtDeadline, "an unconfirmed write is answered with \"not applied\"")             \
  X(kDurableAtOnce, "a write that asks for disk is acknowledged before the sync")               \
  X(kForwardTwice, "a repeated forwarded write is written again")                               \
  X(kWritesTooLate, "a write is made although its client's time is over")                       \
  X(kOutdoneByClock, "of two writes the one with the later clock wins, not the later one")      \
  X(kFirstAnswerWins, "a read without a session answers with the first replica's object only")  \
  X(kDeadlineForgotten, "a write that is never confirmed is never answered")                    \
  X(kReadsNotSpared, "a read that waits for a silent replica asks no other")                    \
  X(kDebtNeverSynced, "writes at durability os are not synced in the background")               \
  X(kPendingUnbounded, "the limit of requests under way is not looked at")                      \
  X(kKeysMiscounted, "a delete does not reduce the count of keys")                              \
  X(kNeverFetched, "what a region lacks is not fetched from another")                           \
  X(kProbesStop, "a replica that is up to date stops probing")                                  \
  X(kForeignDisk, "a node starts on another node's disk")                                       \
  X(kClockReplaced, "a full transfer replaces the clock instead of joining it")                 \
  X(kReadMangled, "a read returns some values with a wrong last byte")                          \
  X(kSpins, "the core asks to be woken at once, again and again")                               \
  X(kPruneOnAcknowledgements,                                                                   \
    "a marker is dropped once all have acknowledged it, though older writes may be under way")  \
  X(kTimeIgnoresFloor, "a write's time may be before that of a marker that was dropped")        \
  X(kFloorNotAsked, "a replica that is catching up asks nobody what a write must be after")     \
  X(kFloorNotTaken, "a page does not bring the time of the markers that its sender dropped")    \
  X(kMarkersKept, "stable markers are never dropped")                                           \
  X(kContextsStrippedEagerly, "objects are rewritten whenever the clock covers more")           \
  X(kEverySourceSends, "a replica fetches the same objects from every peer")                    \
  X(kTransferStartsOver, "an interrupted full transfer begins again at the first key")          \
  X(kStableDotsLogged, "a full transfer adds each version's dot to the clock and the log")      \
  X(kDeferredDotsForgotten, "versions of an unfinished full transfer never enter the clock")    \
  X(kClockGapsUnbounded, "a full transfer adds a gap to the clock for each unstable version")   \
  X(kDeferredDotsStable, "the dots that a full transfer adds at its end all count as stable")   \
  X(kDeferredTombstoneStays, "a deferred tombstone that is not stable yet is never dropped")    \
  X(kContextsKept, "contexts that the clock covers are never stripped")                         \
  X(kAheadUnannounced, "what names a write that nobody has any more is left to differ")         \
  X(kJoinForgetsTheirClock, "a join takes no notice of what the sender knows to be gone")       \
  X(kTransferIgnoresAbsent, "a full transfer leaves the keys that the sender does not hold")    \
  X(kPushedTimeOff, "a delta is pushed with a time that is one tick off")                       \
  X(kPushedExpiryOff, "a causal delta is pushed with an expiry that is a millisecond off")      \
  X(kForgetsSuperseded, "a lone replica forgets the dots of an old actor that it supersedes")   \
  X(kWatchShowsFirst, "a watcher is shown one of several siblings")                             \
  X(kCheckpointOmitsReplica, "rows of the journal are erased while a replica depends on them")  \
  X(kReplayOmitsLog, "a start takes the clock from the journal, but not the log entries")       \
  X(kJournalOmitsCounts, "a start takes the clock from the journal, but not the counts")        \
  X(kSameUncompared, "a replica answers a get with \"same\" whatever its state is")             \
  X(kRecordForgetsSome, "now and then the record of a replica lacks an old dot")                \
  X(kReplyTellsOldTime, "the answer to a write gives the time of its token, not its own")       \
  X(kTransferForgetsGone,                                                                       \
    "what a full transfer has shown to be gone may come back before it ends")                   \
  X(kConditionIgnored, "a write is made although its condition is not met")                     \
  X(kBlindPutSupersedes, "a put without a token supersedes the siblings that are there")        \
  X(kSiblingDropped, "of many siblings one is dropped")                                         \
  X(kMergedPutTakesAll,                                                                         \
    "in a bucket of policy custom a put supersedes what it was not merged with")                \
  X(kCausalDeleteStays, "a delete leaves a marker where none belongs")                          \
  X(kExtremeForgets, "a smaller number that is put replaces the greatest")                      \
  X(kRenewalTakesNewTime, "a touch is ordered like a put of the value that it has found")       \
  X(kRenewalUnasked, "a touch goes by what its own replica holds")                              \
  X(kWindowExtended, "each write of a counter, max or min begins its TTL again")                \
  X(kWindowUnasked, "an increment does not ask other replicas for the key's window")            \
  X(kEmptyRangeKept, "scans skip a range that was empty, although a key was stored there")      \
  X(kCounterTakesAll, "an addition takes over the sums of other actors")                        \
  X(kRegisterKeepsSeen, "a put to a register leaves the values that its replica has seen")      \
  X(kCounterLeavesGaps, "an addition supersedes only the version before it")                    \
  X(kFractionsAssigned, "a fractional increment assigns its result")                            \
  X(kResetDropsFraction, "a delete of a counter takes only the whole part of a sum")            \
  X(kLatestScoreWins, "the later of two concurrent ZADD GT or LT wins")                         \
  X(kPushIgnoresTime, "the position of a pushed element depends only on its neighbour")         \
  X(kResetForgotten, "a delete of a counter does not say what it has taken")                    \
  X(kExpiredShown, "a read returns what has expired")                                           \
  X(kExpiredDroppedUnstable, "what has expired is dropped though older writes may arrive")      \
  X(kExpiredLeavesNoFloor, "a write's time may be before that of a dropped expired version")    \
  X(kEmptiedByOwnClock, "one clock decides that a value has expired and loses its bytes")       \
  X(kGraceWithoutMajority, "an expired key is deleted after the grace, whoever has heard")      \
  X(kLatestTtlWins, "the later of two concurrent TTLs wins, not the longer")                    \
  X(kDeleteDropsTtl, "a write that is concurrent with a delete loses its TTL")                  \
  X(kRecreationDropsTtl, "a write beside a delete loses its TTL if the key is created again")   \
  X(kOldBarrierDropsTtl, "TTL records are collected as of a time that has long passed")         \
  X(kExpiredDataReturns, "a TTL revives what had expired before its key was created")           \
  X(kLateWriteExpires, "a write expires by a deadline that had passed before it")               \
  X(kExpiredUnheard, "a key that has expired is deleted though others may have given it time")  \
  X(kHalfOfACommand, "what one command has written is taken elsewhere one after the other")     \
  X(kLowDiskSplitsCommand, "a low disk takes the deletes of a command without its values")      \
  X(kPredecessorsIgnored, "a pushed command is applied without its predecessors")               \
  X(kOwnPredecessorsOnly, "a command names only its own writer's earlier commands")             \
  X(kTimeOfAnyValue, "a time counts for a value that was set without knowledge of it")          \
  X(kFieldTimeOfAnyValue, "the TTL of a hash field also ends a value that it had not seen")     \
  X(kSetTimeNotOverridden, "the time that a string was set with counts despite EXPIRE")         \
  X(kSegmentsOfAnySet, "a segment of a string is shown with a value that another SET wrote")    \
  X(kOrphansKept, "the segments of a string that was replaced are never deleted")               \
  X(kExpiryForgotten, "a delta does not say when its version expires")                          \
  X(kConditionSeesExpired, "what has expired still stands in the way of a conditional write")   \
  X(kSkewUnguarded, "a node orders writes whatever its clock shows")                            \
  X(kSkewOfHalf, "a clock is off when half of those that are heard say so")                     \
  X(kSkewForgotten, "who cannot be told any more that its clock is off goes on")                \
  X(kSkewKeptForGood, "a clock that was off once counts as off until it comes back by itself")  \
  X(kSkewIgnoresRoundTrip, "a peer's clock counts as read when the answer arrived")             \
  X(kSkewedNotForwarded, "a node whose clock is off refuses instead of forwarding")             \
  X(kTimeUncorrected, "a node acts on its own clock although it is outvoted")                   \
  X(kLostClocksForgotten, "the clocks of lost peers outvote no jump")                           \
  X(kDoubtIgnored, "of two clocks that disagree, a node believes its own")                      \
  X(kUncheckedClockTrusted, "a node that has heard no clock yet acts on its own")               \
  X(kErasedByOwnClock, "garbage collection erases by the machine's clock alone")                \
  X(kTimeKeptAhead, "a clock that was set back leaves the time of its writes ahead")            \
  X(kTimeNotMerged, "a write's time may be before that of other keys' writes that have come")   \
  X(kTimeAdopted, "another node's time is taken over however far ahead it is")                  \
  X(kSessionIgnored, "a read takes no notice of what its session has seen")                     \
  X(kSessionForgetsWrites, "a session does not need what it has written")                       \
  X(kSessionForgetsReads, "a session does not need what it has read")                           \
  X(kSessionForgetsAbsence, "a session does not need what made a version go")                   \
  X(kSessionRoundedUp, "a session needs dots that nobody may hold")                             \
  X(kTimeIgnoresSession, "a write's time may be before what its session has seen")              \
  X(kRepairOverwrites, "a version from a read replaces what is there")                          \
  X(kRepairMarksBelow, "a version from a read marks earlier writes as processed, too")          \
  X(kRepairOfOne, "a read sends to replicas what one of them answered, not what won")           \
  X(kDamageStopsPage, "one damaged object keeps all others from being handed over")             \
  X(kDiscardsOnlyCopy, "a damaged replica is discarded though it may be the only one")          \
  X(kUnfitServes, "a replica answers reads while it is damaged or being rebuilt")               \
  X(kNewReplicaServes, "a replica that began empty serves before it has heard of any other")    \
  X(kCaughtUpWithAnyone, "a replica counts as caught up with one that is itself being rebuilt") \
  X(kConditionAnywhere, "each node decides the conditions of its own clients' writes")          \
  X(kConditionUnasked, "a condition is decided by what one replica happens to hold")            \
  X(kDeleteUnasked, "a delete removes only what its coordinator holds")                         \
  X(kPutUnasked, "a put replaces only what its coordinator holds")                              \
  X(kWriteIgnoresSession, "a write does not cover what its session has seen")                   \
  X(kQueryHidesDeletes, "the answer to a pre-write query does not show deletes")                \
  X(kTokenForgetsValues, "--if-current succeeds on a key that was deleted or has expired")      \
  X(kFirstAnywhere, "where the first write wins, each node admits its own clients' writes")     \
  X(kHedgesUnbounded, "the budget of hedges is not looked at")                                  \
  X(kRequestUnrecorded, "the replica that makes a write keeps no record of its request")        \
  X(kRequestIgnored, "nobody looks whether a request has been made")                            \
  X(kRequestsDroppedEarly, "requests are forgotten before their window has passed")             \
  X(kRequestsNeverDropped, "requests are never forgotten")                                      \
  X(kCopyForgetsRequest, "a replica that copies a write does not record its request id")        \
  X(kRequestsBeyondMemoryLost, "request ids are not found if their filter got no memory")       \
  X(kRequestFilterNotRebuilt, "the filters of request ids stay empty after a restart")          \
  X(kLegacyRequestsIgnored, "request ids from before the vote on format 3 are not found")       \
  X(kForwardForgetsRequest, "a forwarded write does not say which request it is")               \
  X(kPageForgetsRequests, "a page does not name the requests of its dots")                      \
  X(kLaterAttemptCounts, "an attempt that is made late hides what was written since the first") \
  X(kAbandonedTimeTrusted, "an abandoned attempt makes an earlier write undo the retry")        \
  X(kRetryNotOrdered, "a retry is answered for an attempt that has lost to an earlier write")   \
  X(kLeastDotCounts, "the node that has failed may be the one that must undo a duplicate")      \
  X(kAttemptTakesNumbers, "a second attempt at a max is removed with all that it had seen")     \
  X(kDeleteTakesOneAttempt, "a delete of one attempt leaves the other")                         \
  X(kDuplicateKept, "what a request has added twice stays so")                                  \
  X(kDuplicateTakenAgain, "what was added twice is taken back each time that is found out")     \
  X(kDuplicatesAllTakenBack, "of what was added twice both are taken back")                     \
  X(kWatchForgetsLost, "watchers are not told of a write that lost")                            \
  X(kWatchForgetsGone, "watchers are not told of a version that went without a dot")            \
  X(kWatchResumesLate, "a watcher that resumes goes on after the commit it was in")             \
  X(kWatchRepeats, "a watcher that resumes begins anew in the commit it was in")                \
  X(kWatchOfAnyFeed, "a watcher may resume with a token of a feed that has ended")              \
  X(kWatchNeverResumes, "a watcher that resumes is always told that it is too old")             \
  X(kWatchForgetsExpiry, "a cluster-wide watch does not report what expires")                   \
  X(kWatchKeepsLostWrite, "a cluster-wide watch that has shown a lost write goes on")           \
  X(kTakeoverSkipsWrites, "a replica takes over a watch at the watcher's time, not its clock")  \
  X(kTakeoverSkipsExpiry, "a replica takes over a watch at the watcher's clock, not its time")  \
  X(kTakeoverTrustsDelivered, "a replica that is behind a watcher skips what that has seen")    \
  X(kWatchSkipsGap, "a watcher that is too old goes on with what is still kept")                \
  X(kWatchTailUnbounded, "the commits kept for watchers in memory are not bounded")             \
  X(kLocalCountsFar, "LOCAL asks and counts replicas of other regions")                         \
  X(kLocalNotReordered, "of two writes at LOCAL the clocks decide which is later")              \
  X(kLocalQueriesFar, "a write at LOCAL asks other regions first")                              \
  X(kLocalReadAsksTooFew, "a read at LOCAL waits for one replica too few")                      \
  X(kReadQuorumOffByOne, "a read at QUORUM waits for one replica too few")                      \
  X(kSessionAtReplicasOnly, "a node that holds no replica of the key serves no session")        \
  X(kWindowUnbounded, "deltas are pushed however many are under way")                           \
  X(kExchangesUnbounded, "exchanges are started however many are under way")                    \
  X(kForwardsRemembered, "forwarded requests are remembered for good")                          \
  X(kRepairsUnbounded, "the budget of read repair is not looked at")                            \
  X(kPagesUncut, "pages of the dot log are not cut by their limits")                            \
  X(kReplicaNamedTwice, "a read names one replica twice instead of another that answered")      \
  X(kConflictsUnnoted, "what loses unseen is noted nowhere")                                    \
  X(kConflictOfSeen, "what a write has seen and supersedes is noted as lost")                   \
  X(kConflictsKeptSeen, "a note stays although an earlier write had seen the loser")            \
  X(kConflictsUntrimmed, "notes of conflicts are kept for ever")                                \
  X(kCommandIgnoresSeen, "a command is carried out without what its client has seen")           \
  X(kCommandUnconfirmed, "a command is answered before its level's replicas have it")           \
  X(kPositionsCollide, "elements that two nodes push at the same time get one position")        \
  X(kSetKeepsAdditions, "a value that is set leaves what was added before")                     \
  X(kIndexMissesCopy, "a stored index misses the writes that its replica copies")               \
  X(kIndexKeepsOldScore, "a stored index keeps an element at its old score")                    \
  X(kOrderStale, "what other nodes change in a list is not noticed")                            \
  X(kExpiryCertain, "a write deletes an expired key though others may have given it time")      \
  X(kEndedShown, "what a delete of a whole key had seen is still shown")                        \
  X(kFlushHidesNew, "a flush also hides keys that are written after it")                        \
  X(kFlushEndsEarly, "a replica takes flushed keys for deleted while they are still there")     \
  X(kCopiedOutOfStep, "a replica with another clock copies a write")                            \
  X(kCopiedWhileAhead, "a replica that is ahead of its clock copies a write")                   \
  X(kCopiedDespiteGarbage, "a write is copied over what only its writer has dropped")           \
  X(kCopyLeavesResident, "a resident key does not learn of a copied write")                     \
  X(kResidentKeepsDeleted, "a resident key keeps a leaf that was deleted")                      \
  X(kLogGroupForgottenWhole, "a value of the log goes with the first of its dots")              \
  X(kCacheStale, "what was read lately is shown although it has changed")                       \
  X(kFenceIgnored, "what was said at a later version of the topology counts at an earlier one") \
  X(kReadWhileJoining,                                                                          \
    "old replicas that know the next version answer for those that replace them")               \
  X(kReadsTooSoon, "new replicas are read from before they have what the old ones held")        \
  X(kMoveEndsTooSoon, "old replicas go before all have heard that the new ones are read from")  \
  X(kWriteToOldOnly, "while a partition moves, a write needs its old replicas only")            \
  X(kWriteToNewOnly, "while a partition moves, a write needs its new replicas only")            \
  X(kStrictPromise, "a replica does not keep its promise for a strict key")                     \
  X(kStrictNewest, "a proposal builds on the coordinator's own version")                        \
  X(kStrictMajority, "one vote decides a strict key")                                           \
  X(kStrictDecided, "a strict read shows what no majority has voted for")                       \
  X(kStrictVote, "a strict version that was copied counts as a vote")                           \
  X(kStrictOnce, "who tries again does not look for its first proposal")                        \
  X(kStrictExpiry, "a strict value expires without a write")                                    \
  X(kStrictOwnClockEnds, "a strict value expires by its coordinator's clock alone")             \
  X(kStrictOwnClockStarts, "a strict time to live starts by its coordinator's clock alone")     \
  X(kStrictFloor, "a dropped marker lets earlier ballots in")                                   \
  X(kStrictFence, "a round goes on across versions of the topology")                            \
  X(kStrictBoth, "the old or the new replicas alone decide a strict key")                       \
  X(kStrictRenew, "a replica with a new disk votes without asking the others")                  \
  X(kStrictRecalledOnce, "a replica with a new disk asks the others only once")                 \
  X(kStrictAfter, "new replicas decide alone before they have what the old ones held")          \
  X(kStrictReserve, "promises end with the process")                                            \
  X(kStrictUnsynced, "a vote is told before it is on the disk")                                 \
  X(kStrictRequestForgotten, "a strict key does not know a request again")                      \
  X(kStrictArchiveNotAsked, "a coordinator ignores the request ids that others archived")       \
  X(kStrictArchiveTrusted, "a new coordinator follows up as if it had every archived id")       \
  X(kStrictArchivesUndecided, "request ids are archived before their write is decided")         \
  X(kStrictArchiveNotRepaired, "a page carries only one archived request id of a dot")          \
  X(kStrictFenceByClock, "a fence is the time of the coordinator's clock")                      \
  X(kStrictFollowsOthers, "a coordinator follows up on another one's ballot")                   \
  X(kStrictFenceAgain, "a follow-up uses the fences of its ballot again")                       \
  X(kDeposedPrimaryGrants, "acknowledgements count whatever epoch their senders have promised") \
  X(kPrimaryAsksNobody, "a node becomes the primary of a partition without asking the others")  \
  X(kTailMerges, "a former primary's unacknowledged commands merge")                            \
  X(kRollsBackAcknowledged, "a rollback includes writes at ONE")                                \
  X(kRollbackMissesKeys, "a rollback restores only the tail's first key")                       \
  X(kPrimaryLacksNews, "a primary begins before it has what the one before had")                \
  X(kPinIgnored, "each region executes the commands of a pinned database")                      \
  X(kPinBeginsEarly, "a pinned primary begins without what other regions wrote before the pin") \
  X(kReadSkipsPrimary, "a replica serves reads without all that the primary had")               \
  X(kReadAheadOfClock, "a replica serves reads with a part of what the primary wrote later")    \
  X(kPrimaryNotAwaited, "a write that the primary does not answer soon is executed locally")    \
  X(kPipelineOvertakes, "the commands of a connection overtake each other")                     \
  X(kPartsHoldNothing, "other commands come between the parts of one")                          \
  X(kRegionsShareIds, "all regions number the entries of streams alike")                        \
  X(kGroupSkipsLate, "a consumer is not given entries below its last id")                       \
  X(kGroupForgetsOthers, "of concurrent versions of a consumer group only one counts")          \
  X(kMergedLengthTrusted, "the length of a stream is trusted after a concurrent delete")        \
  X(kReaderNotWoken, "a blocked reader of a stream sleeps through a write")                     \
  X(kBasesRewritten, "each region rewrites a large string that two have set")                   \
  X(kDeletedSumReturns, "a number of a large deleted key returns with a concurrent addition")   \
  X(kTwoDecide, "new replicas decide conditions while old ones still do")                       \
  X(kLostSideWins, "a node takes a later version that has not come through its recovery")       \
  X(kMajorityYields, "a majority follows a few nodes that have given it up")                    \
  X(kForcedVoteDropped, "a node that has voted to give up a region still follows that region")  \
  X(kForcedByMost, "a majority of the survivors suffices to give up a region")                  \
  X(kVoteForgotten, "a voter with a new disk votes as if it had never voted")                   \
  X(kVoteIgnoresAccepted, "a proposal takes no notice of what others have accepted")            \
  X(kLatePromiseIsVote, "a promise that comes late counts as a vote")
