package dialect

// Kind is the kind of a statement. [Kinds] describes each kind; the parser,
// error messages, metrics, rights and the reference all use that table.
type Kind uint8

// The kinds of statements.
const (
	Select Kind = iota + 1
	Insert
	Update
	Delete
	Replace
	Explain
	CreateNamespace
	AlterNamespace
	DropNamespace
	ShowNamespaces
	UseNamespace
	CreateUserTable
	CreateSharedTable
	CreateStreamTable
	AlterTable
	TruncateTable
	DropTable
	CreateIndex
	DropIndex
	ShowIndexes
	ShowTables
	DescribeTable
	ShowCreateTable
	CreateUser
	AlterUser
	DropUser
	RestoreUser
	ShowUsers
	ShowSettings
	ClearCache
	ShowLiveQueries
	KillLiveQuery
	TraceDelivery
	ShowStreams
	Subscribe
	CreateStorage
	AlterStorage
	DropStorage
	ShowStorages
	CheckStorage
	FlushTable
	FlushAll
	CompactTable
	ShowManifest
	ShowStats
	CheckTable
	ShowJobs
	KillJob
	WaitForJob
	Begin
	Commit
	Rollback
	ShowCluster
	ClusterJoin
	ClusterLeave
	ClusterReplace
	ClusterTransfer
	ClusterRebalance
	ClusterUpgrade
	ClusterSnapshot
	SetStaleness
	CreateGroup
	AlterGroup
	DropGroup
	ShowGroups
	ShowMembers
	ExportUserData
	ShowExports
	ImportUserData
	ShowUsage
	CopyUser
	EraseUser
	BackupDatabase
	BackupNamespace
	BackupUser
	DropBackup
	ShowBackups
	RestoreDatabase
	RestoreNamespace
	RestoreUserData
	CreateFlow
	AlterFlow
	DropFlow
	RunFlow
	ReplayFlow
	ShowFlows
	ShowFlowRuns
	ExplainFlowRun
	RetryFlowRun
	CreateTopic
	AlterTopic
	DropTopic
	Consume
	Ack
	ShowProcesses
	KillQuery
	RetryTopic
	Grant
	Revoke
	ShowGrants
	CreatePolicy
	DropPolicy
	ShowPolicies
	CreateProcedure
	GrantExecute
	Call
	ShowProcedures
	ShowCreateProcedure
	ShowProcedureGrants
	RevokeExecute
	DropProcedure
	CreateInvite
	JoinByInvite
	DropInvite
	ShowInvites
	JoinGroup
	ShowOpenGroups
	OpenDirectGroup
	BlockUser
	UnblockUser
	ShowBlockedUsers
	RetryFlow
	CancelFlowRun
	Extend
	Nack
	ShowTopics
	ResetConsumerGroup
	DropConsumerGroup
	CreateView
	DropView
	ShowCreateView
	ShowCreateDatabase
	ShowTableStatus
	ShowTriggers
	ShowEvents
	ShowRoutineStatus
	ShowCollation
	ShowCharacterSet
	ShowEngines
	RenameTable
	Savepoint
	RollbackToSavepoint
	ReleaseSavepoint
	RestoreShard
	ClusterRecover
	ClusterSplit
	CreateWebhook
	ShowWebhooks
	DropWebhook
	CreateModel
	AlterModel
	ShowModels
	GrantModel
	RevokeModel
	DropModel
	ShowChanges
	UndoChanges
	RestoreTable
	ApproveToolCall
	DenyToolCall
	CopyFile
	kindEnd
)

// Class groups kinds by how they are executed.
type Class uint8

// The classes of statements.
const (
	Read        Class = iota + 1 // reads tables
	Write                        // changes rows, through a write set
	Schema                       // changes the catalogue
	Account                      // changes users, groups and what they have consented to
	Session                      // changes session state or returns information
	Transaction                  // begins or ends a transaction
	Work                         // starts or stops background work
)

// KindInfo describes one kind of statement.
type KindInfo struct {
	Kind    Kind
	Text    string // the name, such as "CREATE USER TABLE"
	Area    string // the section of the reference, such as "table"
	Form    string // the syntax, as the reference shows it
	Example string // a valid statement of this kind
	Who     string // the roles and users that can run it, as the reference shows them
	Class   Class
	Note    string // further sentences for the reference, in Markdown; usually empty
}

// String returns the statement's name, such as "CREATE USER TABLE".
func (k Kind) String() string {
	if k == 0 || k >= kindEnd {
		return "UNKNOWN"
	}
	return kinds[k].Text
}

// Info returns the description of k. If k is not a valid kind, only Kind and
// Text are set, and Text is "UNKNOWN".
func (k Kind) Info() KindInfo {
	if k == 0 || k >= kindEnd {
		return KindInfo{Kind: k, Text: k.String()}
	}
	info := kinds[k]
	info.Kind = k
	return info
}

// Kinds returns the descriptions of all statement kinds, ordered by [Kind]. The
// caller may change the slice.
func Kinds() []KindInfo {
	all := make([]KindInfo, 0, kindEnd-1)
	for k := Select; k < kindEnd; k++ {
		all = append(all, k.Info())
	}
	return all
}
