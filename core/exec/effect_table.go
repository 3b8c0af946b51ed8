package exec

import "github.com/kalamdb/kalamdb-go/sql/dialect"

// effect classifies a statement by how it affects a later UNDO CHANGES of its label.
type effect uint8

const (
	// noEffect changes none of an application's data or definitions.
	noEffect effect = iota + 1
	// changesRows writes rows. Its commit records the label with them.
	changesRows
	// changesOther changes something that an undo leaves in place, and warns of.
	changesOther
	// destroysData removes or replaces data outside the history, so an undo is refused.
	destroysData
)

// kindsByEffect lists every kind of statement once. The actions of an ALTER TABLE can make it one
// that destroys data; see run.effect.
var kindsByEffect = map[effect][]dialect.Kind{
	changesRows: {
		dialect.Insert, dialect.Update, dialect.Delete, dialect.Replace, dialect.Call,
		dialect.UndoChanges, dialect.CopyFile,
	},
	destroysData: {
		dialect.DropNamespace, dialect.TruncateTable, dialect.DropTable, dialect.DropUser,
		dialect.DropGroup, dialect.ImportUserData, dialect.CopyUser, dialect.EraseUser,
		dialect.DropBackup, dialect.RestoreDatabase, dialect.RestoreNamespace,
		dialect.RestoreUserData, dialect.RestoreShard, dialect.RestoreTable, dialect.DropTopic,
	},
	changesOther: {
		dialect.CreateNamespace, dialect.AlterNamespace, dialect.CreateUserTable,
		dialect.CreateSharedTable, dialect.CreateStreamTable, dialect.AlterTable,
		dialect.CreateIndex, dialect.DropIndex, dialect.CreateUser, dialect.AlterUser,
		dialect.RestoreUser, dialect.CreateStorage, dialect.AlterStorage, dialect.DropStorage,
		dialect.CreateGroup, dialect.AlterGroup, dialect.CreateFlow, dialect.AlterFlow,
		dialect.DropFlow, dialect.RunFlow, dialect.ReplayFlow, dialect.RetryFlowRun,
		dialect.CreateTopic, dialect.AlterTopic, dialect.Ack, dialect.RetryTopic, dialect.Grant,
		dialect.Revoke, dialect.CreatePolicy, dialect.DropPolicy, dialect.CreateProcedure,
		dialect.GrantExecute, dialect.RevokeExecute, dialect.DropProcedure, dialect.CreateInvite,
		dialect.JoinByInvite, dialect.DropInvite, dialect.JoinGroup, dialect.OpenDirectGroup,
		dialect.BlockUser, dialect.UnblockUser, dialect.RetryFlow, dialect.CancelFlowRun,
		dialect.Nack, dialect.ResetConsumerGroup, dialect.DropConsumerGroup, dialect.CreateView,
		dialect.DropView, dialect.RenameTable, dialect.CreateWebhook, dialect.DropWebhook,
		dialect.CreateModel, dialect.AlterModel, dialect.GrantModel, dialect.RevokeModel,
		dialect.DropModel, dialect.ApproveToolCall, dialect.DenyToolCall,
	},
	noEffect: {
		dialect.Select, dialect.Explain, dialect.UseNamespace, dialect.DescribeTable,
		dialect.TraceDelivery, dialect.Subscribe, dialect.CheckStorage, dialect.CheckTable,
		dialect.WaitForJob, dialect.ExplainFlowRun, dialect.SetStaleness, dialect.Begin,
		dialect.Commit, dialect.Rollback, dialect.Savepoint, dialect.RollbackToSavepoint,
		dialect.ReleaseSavepoint,

		dialect.ShowNamespaces, dialect.ShowIndexes, dialect.ShowTables, dialect.ShowCreateTable,
		dialect.ShowUsers, dialect.ShowSettings, dialect.ShowLiveQueries, dialect.ShowStreams,
		dialect.ShowStorages, dialect.ShowManifest, dialect.ShowStats, dialect.ShowJobs,
		dialect.ShowCluster, dialect.ShowGroups, dialect.ShowMembers, dialect.ShowExports,
		dialect.ShowUsage, dialect.ShowBackups, dialect.ShowFlows, dialect.ShowFlowRuns,
		dialect.ShowProcesses, dialect.ShowGrants, dialect.ShowPolicies, dialect.ShowProcedures,
		dialect.ShowCreateProcedure, dialect.ShowProcedureGrants, dialect.ShowInvites,
		dialect.ShowOpenGroups, dialect.ShowBlockedUsers, dialect.ShowTopics,
		dialect.ShowCreateView, dialect.ShowCreateDatabase, dialect.ShowTableStatus,
		dialect.ShowTriggers, dialect.ShowEvents, dialect.ShowRoutineStatus,
		dialect.ShowCollation, dialect.ShowCharacterSet, dialect.ShowEngines,
		dialect.ShowWebhooks, dialect.ShowModels, dialect.ShowChanges,

		// Maintenance, backups, leases. Repairs must work even if a label can't be recorded.
		dialect.ClearCache, dialect.KillLiveQuery, dialect.KillQuery, dialect.KillJob,
		dialect.FlushTable, dialect.FlushAll, dialect.CompactTable, dialect.ExportUserData,
		dialect.BackupDatabase, dialect.BackupNamespace, dialect.BackupUser, dialect.Consume,
		dialect.Extend, dialect.ClusterJoin, dialect.ClusterLeave, dialect.ClusterReplace,
		dialect.ClusterTransfer, dialect.ClusterRebalance, dialect.ClusterUpgrade,
		dialect.ClusterSnapshot, dialect.ClusterRecover, dialect.ClusterSplit,
	},
}
