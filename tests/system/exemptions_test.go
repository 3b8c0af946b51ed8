package system_test

// exemptions lists the statements and the stored state that the system test leaves out, with the
// reasons. Use the names that the coverage test reports.
var exemptions = map[string]string{
	"table actions": "It records alarms and silent nodes when a timer notices them, which a short " +
		"fault does not ensure. See flows/trigger_action_test.go.",
	"table conditions": "It only keeps the table actions from recording an alarm twice.",
	"statement CLUSTER RECOVER": "It may lose acknowledged writes, which every workload forbids. " +
		"See core/engine/recover_shard_test.go and core/raft/recovery_test.go.",
	"shard record keyGap": "A gap matters only after a loss of writes, which kill -9 does " +
		"not cause. The tests of core/replica and core/raft cover it.",
	"shard record keyExpiry": "It is read when a request's record is a day old.",
	"table record spaceTombstone": "It is read to purge a deleted row that has outlived its " +
		"history, by default after a week.",
}
