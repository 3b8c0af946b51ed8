package harness

// Gap is something that a cluster refuses or gets wrong unless every node holds every shard.
type Gap string

// This is the one list of what six nodes can't do yet. To close a gap, delete its name; the
// compiler then shows the workloads that avoid it.
const (
	Backups       Gap = "BACKUP and RESTORE"
	SeveralOwners Gap = "a request, transaction or procedure that uses the rows of several owners"
	OwnRows       Gap = "a transaction over HTTP on the own rows of a dba who acts for nobody"
	StaleReads    Gap = "a dba's read after SET READ STALENESS in the same request"
	SocketState   Gap = "bound rows and LAST_INSERT_ID() on a socket"
)

// Lacks reports whether the scenario's cluster has a gap at any time.
func (s Scenario) Lacks(Gap) bool { return s.maxNodes() > Replicas }
