package features

import "fmt"

// Quotas apply to all workloads, so these are the two that the others don't come near.
const (
	groupQuota = 3
	fileQuota  = 64 << 20
)

// quotas checks that a user's usage is neither forgotten nor counted twice after a fault.
func quotas(root *actor) script {
	ana := root.newUser("ana")
	root.exec("CREATE TABLE @.notes (id INT PRIMARY KEY)")
	var groups []string
	return script{
		before: func() {
			for len(groups) < groupQuota {
				groups = append(groups, root.field(ana.once("CREATE GROUP"), "id"))
			}
			ana.exec("INSERT INTO @.notes VALUES (%d)", root.phase)
		},
		after: func() {
			ana.refuses("QUOTA_EXCEEDED", "CREATE GROUP")
			ana.exec("DROP GROUP '%s'", groups[0])
			groups = groups[1:]
			ana.shows(fmt.Sprintf("@ notes %d ", root.phase), "SHOW USAGE")
		},
	}
}
