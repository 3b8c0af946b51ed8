package engine_test

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// TestCluster_system runs the tests that need a cluster. All their nodes share this process,
// and Raft holds one election after another when it gets too little processor time. So only a few
// clusters run at once, and this test is not parallel with the package's other tests.
//
// .ci/sample finds the cases by the form of their lines: "Name": testClusterName.
func TestCluster_system(t *testing.T) {
	slots := make(chan struct{}, 3)
	if timelimit.Slower > 1 { // the race detector
		slots = make(chan struct{}, 2)
	}
	var wg sync.WaitGroup
	inSlot := func(run func()) {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			run()
		})
	}
	for replicas, cases := range sharedClusterCases {
		inSlot(func() { runOnOneCluster(t, replicas, cases) })
	}
	for name, test := range ownClusterCases {
		inSlot(func() { t.Run(name, test) })
	}
	wg.Wait()
}

// runOnOneCluster runs cases in turn on three nodes. After a failure it starts new nodes, so that
// one fault does not fail the later cases.
func runOnOneCluster(parent *testing.T, replicas int, cases map[string]func(*testing.T, *nodes)) {
	var ns *nodes
	stop := func() {
		if ns != nil {
			ns.t = parent
			ns.stopAll()
			ns = nil
		}
	}
	defer stop()
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		passed := parent.Run(name, func(t *testing.T) {
			if ns == nil { // not earlier, since -run may select none of the cases
				ns = newNodes(parent, 3)
				ns.t, ns.replicas = t, replicas
				ns.each(func(id ident.NodeID) { ns.start(id, ns.list, false) })
				ns.untilPlaced(2 + ns.shards)
			}
			ns.t = t
			ns.dropNamespacesAndGroups()
			cases[name](t, ns)
		})
		if !passed {
			stop()
		}
	}
}

func (ns *nodes) dropNamespacesAndGroups() {
	ns.t.Helper()
	list := func(sql string) []string { return strings.Fields(strings.Trim(ns.must(1, root, sql), "[]")) }
	for _, name := range list("SELECT name FROM system.namespaces WHERE name NOT IN ('system', 'default')") {
		ns.must(1, root, "DROP NAMESPACE "+name+" CASCADE")
	}
	for _, id := range list("SELECT id FROM system.groups") {
		ns.must(1, root, "DROP GROUP '"+id+"'")
	}
	ns.until(1, root, "SELECT COUNT(*) FROM system.jobs WHERE status NOT IN ('completed', 'failed', 'cancelled')", "[0 ]")
}

// sharedClusterCases cause no faults and need no options, so those with the same number of replicas
// share a cluster. Each starts without namespaces and groups, and must leave nothing else behind
// that another case could notice.
var sharedClusterCases = map[int]map[string]func(*testing.T, *nodes){
	1: {
		"AddCheck":               testClusterAddCheck,
		"ConversionWarnings":     testClusterConversionWarnings,
		"Guesses":                testClusterGuesses,
		"LingeringUpload":        testClusterLingeringUpload,
		"LiveWarnings":           testClusterLiveWarnings,
		"FullText":               testClusterFullText,
		"MoreNodesThanReplicas":  testClusterMoreNodesThanReplicas,
		"MySQLNewTable":          testClusterMySQLNewTable,
		"NamedGroupOnAThirdNode": testClusterNamedGroupOnAThirdNode,
		"OtherOwners":            testClusterOtherOwners,
		"RemoteAppendedText":     testClusterTextAppendedOnOtherNodes,
		"RemoteCheckOnlyCalls":   testClusterCheckOnlyCalls,
		"RemoteFileColumns":      testClusterFileColumnsOnOtherNodes,
		"RemoteLastInsertID":     testClusterLastInsertID,
		"RemoteLastSeat":         testClusterLastSeat,
		"RemoteRooms":            testClusterRoomsOnOtherNodes,
		"RemoteRows":             testClusterRowsOfOtherNodes,
		"RemoteTransfers":        testClusterTransfersBetweenNodes,
		"Rewrite":                testClusterRewrite,
		"RoomsOfSeveralNodes":    testClusterRoomsOfSeveralNodes,
		"SplitRequests":          testClusterSplitRequests,
		"SplitRequestsOnSockets": testClusterSplitRequestsOnSockets,
	},
	2: {
		"ForeignKeys": testClusterForeignKeys,
		"Procedures":  testClusterProcedures,
		"Rules":       testClusterRules,
		"VectorIndex": testClusterVectorIndex,
	},
	3: {
		"AnyNode":         testClusterAnyNode,
		"PopularRow":      testClusterPopularRow,
		"RepeatedRefusal": testClusterRepeatedRefusal,
		"Schedules":       testClusterSchedules,
		"ValidatedReads":  testClusterValidatedReads,
	},
}

// ownClusterCases start their own clusters.
var ownClusterCases = map[string]func(*testing.T){
	"BrokenLink":                  testClusterBrokenLink,
	"SignUpWithoutAShard":         testClusterSignUpWithoutAShard,
	"OutvotedClock":               testClusterOutvotedClock,
	"StaleCatalogue":              testClusterStaleCatalogue,
	"UndecidedTransaction":        testClusterUndecidedTransaction,
	"WritesOnStaleRows":           testClusterWritesOnStaleRows,
	"AuditSurvivesStop":           testClusterAuditSurvivesStop,
	"AuditsActsForOthers":         testClusterAuditsActsForOthers,
	"BackupChainAfterGrowing":     testClusterGrowingKeepsTheBackupChain,
	"BackupInOneNodesFolder":      testClusterBackupInOneNodesFolder,
	"BackupKeepsTotals":           testClusterBackupKeepsTotals,
	"BackupReach":                 testClusterBackupReach,
	"RestoresRequestsAndGuests":   testClusterRestoresRequestsAndGuests,
	"BackupOfRemoteShards":        testClusterBackupOfRemoteShards,
	"BackupReadsSideBySide":       testClusterBackupReadsChangesSideBySide,
	"BackupRestoresATable":        testClusterRestoreTable,
	"BackupSavesOnlyDropped":      testClusterBackupSavesOnlyWhatIsDropped,
	"BackupRestoresAShard":        testClusterRestoreShard,
	"BoundRowsOfADeadNode":        testClusterBoundRowsOfADeadNode,
	"CallerFacts":                 testClusterCallerFacts,
	"CopiesNeedsMost":             testClusterCopiesNeedsMost,
	"CopiesReadEverywhere":        testClusterCopiesReadEverywhere,
	"CopiesSwept":                 testClusterCopiesSwept,
	"CreateTableAs":               testClusterCreateTableAs,
	"DamagedRaftLog":              testClusterDamagedRaftLog,
	"DownloadRepairsAFile":        testClusterDownloadRepairsAFile,
	"FilesCommittedAfterAMove":    testClusterFilesCommittedAfterAMove,
	"FilesFollowTheirShard":       testClusterFilesFollowTheirShard,
	"FilesMissedByALiveNode":      testClusterFilesMissedByALiveNode,
	"FilesOfANewNamespace":        testClusterFilesOfANewNamespace,
	"FilesOfAShortCluster":        testClusterFilesOfAShortCluster,
	"FilesOnADeadNode":            testClusterFilesOnADeadNode,
	"FiveVoters":                  testClusterFiveVoters,
	"GroupExportOnEveryNode":      testClusterGroupExportOnEveryNode,
	"GroupListSurvivesFailover":   testClusterGroupListSurvivesFailover,
	"GrownFromOneServer":          testClusterGrownFromOneServer,
	"GuestsAndCodes":              testClusterGuestsAndCodes,
	"Handover":                    testClusterHandover,
	"IDsAfterAFastClock":          testClusterIDsAfterAFastClock,
	"IDsWhileSeqsAreAhead":        testClusterIDsWhileSeqsAreAhead,
	"Joining":                     testClusterJoining,
	"CostsCountOnce":              testClusterCostsCountOnce,
	"KillQueryOfAnotherNode":      testClusterKillQueryOfAnotherNode,
	"LargeRanges":                 testClusterLargeRanges,
	"LeadersFollowTheLoad":        testClusterLeadersFollowTheLoad,
	"LiveInbox":                   testClusterLiveInbox,
	"MaintenanceAsFlows":          testClusterMaintenanceAsFlows,
	"Members":                     testClusterMembers,
	"MembersRowsInOneCall":        testClusterMembersRowsInOneCall,
	"ModelCap":                    testClusterModelCap,
	"Models":                      testClusterModels,
	"MySQLSessions":               testClusterMySQLSessions,
	"MySQLTemporaryTables":        testClusterMySQLTemporaryTables,
	"MySQLVariableCollations":     testClusterVariableCollations,
	"NewClusterNeedsNoUpgrade":    testClusterNewClusterNeedsNoUpgrade,
	"OlderCopiesResync":           testClusterOlderCopiesResync,
	"OlderCopyDoesNotVote":        testClusterOlderCopyDoesNotVote,
	"OlderCopyIsReplaced":         testClusterOlderCopyIsReplaced,
	"QuotaOfARemoteGroup":         testClusterQuotaOfARemoteGroup,
	"QuotaOfARemoteUser":          testClusterQuotaOfARemoteUser,
	"QuotaOnAllNodes":             testClusterQuotaOnAllNodes,
	"ReadThenWrite":               testClusterReadThenWrite,
	"ReadThenWriteOnTwoLeaders":   testClusterReadThenWriteOnTwoLeaders,
	"Ready":                       testClusterReady,
	"RecoverAloneSomeShards":      testClusterRecoverAloneSomeShards,
	"RecoverAloneStorages":        testClusterRecoverAloneStorages,
	"RecoverShard":                testClusterRecoverShard,
	"RecoverShardEmpty":           testClusterRecoverShardEmpty,
	"RecoverShardFromAJoinedNode": testClusterRecoverShardFromAJoinedNode,
	"RecoverTwoShards":            testClusterRecoverTwoShards,
	"RecoveryOutlastsAnotherLoss": testClusterRecoveryOutlastsAnotherLoss,
	"RemoteNodeStops":             testClusterTransactionOutlivesANode,
	"RepeatedFormResends":         testClusterRepeatedFormResends,
	"RestoreErasedSegments":       testClusterRestoreErasedSegments,
	"ResumeNeedsRights":           testClusterResumeNeedsRights,
	"LiveCall":                    testClusterLiveCall,
	"ResyncAfterRestart":          testClusterResyncAfterRestart,
	"RollingUpgrade":              testClusterRollingUpgrade,
	"RoutesAroundASilentNode":     testClusterRoutesAroundASilentNode,
	"SchemaChangesDuringMoves":    testClusterSchemaChangesDuringMoves,
	"SignUp":                      testClusterSignUp,
	"SplitAndErasure":             testClusterSplitAndErasure,
	"SplitAndRecovery":            testClusterSplitAndRecovery,
	"SplitByAMovingLeader":        testClusterLeaderMovesBetweenStatements,
	"SplitKeepsBackupChains":      testClusterSplitKeepsBackupChains,
	"SplitLetsNodesLeave":         testClusterSplitLetsNodesLeave,
	"SplitMovesAnUpload":          testClusterSplitMovesAnUpload,
	"SplitShards":                 testClusterSplit,
	"SpreadEnds":                  testClusterSpreadEnds,
	"SpreadJobs":                  testClusterSpreadJobs,
	"Subscribe":                   testClusterSubscribe,
	"LabelsOfOtherStatements":     testClusterLabelsOfOtherStatements,
	"RequestsOfAMovedShard":       testClusterRequestsOfAMovedShard,
	"TransactionsOfAMovedShard":   testClusterTransactionsOfAMovedShard,
	"Upkeep":                      testClusterUpkeep,
	"Visitors":                    testClusterVisitors,
	"WaitFollowsTheJob":           testClusterWaitFollowsTheJob,
	"WritesDuringMoves":           testClusterWritesDuringMoves,
	"ZonesAndRebuilds":            testClusterZonesAndRebuilds,
}
