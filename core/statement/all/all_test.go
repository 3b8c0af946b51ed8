package all

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/integrations/model"
	"github.com/kalamdb/kalamdb-go/core/internal/webhook"
	"github.com/kalamdb/kalamdb-go/core/reading"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/statement/schema"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	sqlengine "github.com/kalamdb/kalamdb-go/sql/engine"
)

// TestStatements_haveOneRow asks for a row of each kind, which runs it in one way, and
// says by the same words as the reference who may. It is inside the package for the tables
// alone, without a store.
func TestStatements_haveOneRow(t *testing.T) {
	words := map[string]access.Who{
		"any user":                                         access.All,
		"anyone who can read the tables":                   access.All,
		"anyone who can write to the table":                access.All,
		"any user (only their own); dba (all)":             access.All,
		"any user (only their own); service and dba (all)": access.All,
		"dba; any user can change their own password":      access.All, // narrowed when it runs
		"dba, service":                                     access.Makers,
		"dba; service for USER and STREAM tables":          access.Creators,
		"dba": access.DBA,
		// The procedure's grants and definer decide.
		"dba, service; users, members and visitors who were granted EXECUTE": access.All,
		"dba; service, unless a dba defined the procedure":                   access.Makers,
		// What the group says of the caller decides.
		"dba, service; any user if auth.user_groups is on and no id is given": access.All,
		"group admins, dba, service":                                          access.All,
		"group members, dba, service":                                         access.All,
		"the user, anyone who can act for the user, or the group's admins":    access.All,
		"the user, or anyone who can act for the user":                        access.All,
		"dba; any user, for flows on their own rows":                          access.All,

		"anyone who has the token; only the invited user if it names one": access.All,
		"group admins, dba, service; the invited user":                    access.All,
		"any user, if the group is open":                                  access.All,
		"any user (only their own)":                                       access.All,

		"any user (those addressed to them, and those of groups they are an admin of); service and dba (all)": access.All,
		"group admins, dba, service; any member can remove themselves; only dba and service set payer":        access.All,
		"dba, service; any user if auth.user_groups or auth.signup is on, or the group exists":                access.All,
	}
	tables := &system.Tables{}
	p := Parts{Tables: tables, Nodes: remote.NewNodes(remote.Options{}), Webhooks: &webhook.Receiver{}, Models: &model.Service{}}
	reader := reading.New(reading.Parts{Tables: tables})
	subjects := p.statements(reader, schema.New(schema.Parts{Tables: tables, Checks: sqlengine.New(sqlengine.Options{})}))
	rows := exec.New(exec.Parts{Reader: reader}, exec.Limits{})
	count := make(map[dialect.Kind]int)
	for _, table := range subjects {
		for k := range table {
			if count[k]++; rows.Row(k) != nil {
				t.Errorf("%s is run by core/exec, too", k)
			}
		}
	}
	rows = exec.New(exec.Parts{Reader: reader, Statements: subjects}, exec.Limits{})
	for _, k := range dialect.Kinds() {
		row := rows.Row(k.Kind)
		if row == nil || count[k.Kind] > 1 {
			t.Errorf("%s has no row, or several", k.Text)
			continue
		}
		delete(count, k.Kind)
		changes := k.Class == dialect.Schema || k.Class == dialect.Account ||
			k.Class == dialect.Work && row.Tell != nil || // it starts a job once for each request
			k.Kind == dialect.RetryFlow || k.Kind == dialect.CancelFlowRun ||
			k.Kind == dialect.ReplayFlow || k.Kind == dialect.RetryFlowRun // these start runs once for each request
		if (row.Change != nil) != changes || row.Run != nil && changes {
			t.Errorf("%s: its class does not fit how it is run", k.Text)
		}
		if who, ok := words[k.Who]; !ok || who != row.Who {
			t.Errorf("%s: the reference says %q, the row %d", k.Text, k.Who, row.Who)
		}
		stmts, err := dialect.Parse(k.Example, dialect.Limits{})
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := stmts[0].Node.(ast.AboutTable); row.Who == access.Creators && !ok {
			t.Errorf("%s names no table whose kind says who may", k.Text)
		}
	}
	for k := range count {
		t.Errorf("there is a row for %d, which is no kind", k)
	}
}
