package system_test

import (
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/lint"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// operation says how the system test covers one kind of stored state.
type operation struct {
	writer  dialect.Kind // a statement that leads to it and must have run; 0 for an HTTP route
	checker string       // the file that notices if it is lost or wrong
}

// operations has an entry for each name of storedState that is not exempt.
var operations = map[string]operation{
	"partition Node":   {dialect.Insert, "harness/faults.go"},
	"partition Shard":  {dialect.Insert, "workloads/features/numbered.go"},
	"partition System": {dialect.CreateNamespace, "workloads/features/catalogue.go"},
	"partition User":   {dialect.CreateUserTable, "workloads/model/observe.go"},
	"partition Shared": {dialect.CreateSharedTable, "workloads/features/procedures.go"},
	"partition Stream": {dialect.CreateStreamTable, "workloads/features/streams.go"},

	"table record spaceRow":       {dialect.Insert, "workloads/model/observe.go"},
	"table record spaceChange":    {dialect.Insert, "workloads/features/topics.go"},
	"table record spaceVersion":   {dialect.Update, "workloads/model/restores.go"},
	"table record spaceMeta":      {dialect.Insert, "workloads/features/counters.go"},
	"table record spaceIndex":     {dialect.CreateIndex, "workloads/features/catalogue.go"},
	"table record spaceSegment":   {dialect.FlushTable, "workloads/features/storages.go"},
	"table record spaceUnsettled": {dialect.CompactTable, "harness/run.go"},
	"table record spaceLabel":     {dialect.UndoChanges, "workloads/features/history.go"},

	"shard record keyApplied":  {dialect.Insert, "workloads/features/numbered.go"},
	"shard record keyFence":    {dialect.Revoke, "workloads/features/rules.go"},
	"shard record keyRequest":  {dialect.Update, "workloads/features/numbered.go"},
	"shard record keyClients":  {dialect.Update, "workloads/features/numbered.go"},
	"shard record keyWindow":   {dialect.Call, "workloads/features/procedures.go"},
	"shard record keyEpoch":    {dialect.Call, "workloads/features/procedures.go"},
	"shard record keyBarrier":  {dialect.ClusterUpgrade, "workloads/model/jobs.go"},
	"shard record keyAttempt":  {dialect.ClusterSplit, "harness/split.go"},
	"shard record keyReadMark": {dialect.Insert, "workloads/consistency/numbering.go"},
	"shard record keyRemoval":  {dialect.EraseUser, "workloads/model/owners.go"},
	"shard record keyIntent":   {dialect.Call, "workloads/features/procedures.go"},
	"shard record keyResolved": {dialect.Call, "workloads/features/procedures.go"},
	"shard record keyDecision": {dialect.Call, "workloads/features/procedures.go"},
	"shard record keySummary":  {dialect.Call, "workloads/features/procedures.go"},
	"shard record keyEntry":    {dialect.Insert, "workloads/features/flows.go"},
	"shard record keyJournal":  {dialect.Insert, "workloads/features/flows.go"},

	"table namespaces":         {dialect.AlterNamespace, "workloads/features/catalogue.go"},
	"table tables":             {dialect.AlterTable, "workloads/features/catalogue.go"},
	"table counters":           {dialect.CreateUserTable, "workloads/model/schema.go"},
	"table users":              {dialect.AlterUser, "workloads/features/accounts.go"},
	"table audit_log":          {dialect.DropUser, "workloads/features/accounts.go"},
	"table bound_rows":         {dialect.Insert, "workloads/features/sockets.go"},
	"table storages":           {dialect.AlterStorage, "workloads/features/storages.go"},
	"table jobs":               {dialect.Update, "workloads/features/jobs.go"},
	"table job_checkpoints":    {dialect.Update, "workloads/features/jobs.go"},
	"table secrets":            {dialect.AlterFlow, "workloads/features/secrets.go"},
	"table nodes":              {dialect.ClusterLeave, "harness/topology.go"},
	"table shards":             {dialect.ClusterTransfer, "harness/topology.go"},
	"table groups":             {dialect.CreateGroup, "workloads/features/quotas.go"},
	"table group_members":      {dialect.AlterGroup, "workloads/features/joining.go"},
	"table joined_groups":      {dialect.JoinByInvite, "workloads/features/joining.go"},
	"table invites":            {dialect.CreateInvite, "workloads/features/joining.go"},
	"table received_invites":   {dialect.CreateInvite, "workloads/features/joining.go"},
	"table blocked_users":      {dialect.BlockUser, "workloads/features/joining.go"},
	"table push_subscriptions": {checker: "workloads/features/push.go"},
	"table push_endpoints":     {checker: "workloads/features/push.go"},
	"table push_keys":          {checker: "workloads/features/push.go"},
	"table direct_groups":      {dialect.OpenDirectGroup, "workloads/features/joining.go"},
	"table open_groups":        {dialect.CreateGroup, "workloads/features/joining.go"},
	"table file_contents":      {checker: "workloads/features/uploads.go"},
	"table file_uploads":       {checker: "workloads/features/uploads.go"},
	"table exports":            {dialect.ExportUserData, "workloads/model/owners.go"},
	"table erasures":           {dialect.EraseUser, "workloads/model/disaster.go"},
	"table backups":            {dialect.BackupUser, "workloads/features/backups.go"},
	"table procedures":         {dialect.CreateProcedure, "workloads/features/procedures.go"},
	"table procedure_calls":    {dialect.Call, "workloads/features/procedures.go"},
	"table webhooks":           {dialect.CreateWebhook, "workloads/features/webhooks.go"},
	"table models":             {dialect.CreateModel, "workloads/features/models.go"},
	"table model_budgets":      {dialect.Replace, "workloads/features/models.go"},
	"table model_usage":        {dialect.Replace, "workloads/features/models.go"},
	"table labels":             {dialect.UndoChanges, "workloads/features/history.go"},
	"table flows":              {dialect.CreateFlow, "workloads/features/flows.go"},
	"table flow_cursors":       {dialect.CreateFlow, "workloads/features/flows.go"},
	"table flow_open_runs":     {dialect.RunFlow, "workloads/features/flows.go"},
	"table flow_runs":          {dialect.CancelFlowRun, "workloads/features/flow_repair.go"},
	"table schedules":          {dialect.AlterFlow, "workloads/features/flow_repair.go"},
	"table topics":             {dialect.CreateTopic, "workloads/features/topics.go"},
	"table topic_partitions":   {dialect.AlterTopic, "workloads/features/topics.go"},
	"table topic_messages":     {dialect.AlterTopic, "workloads/features/topics.go"},
	"table topic_offsets":      {dialect.Ack, "workloads/features/topics.go"},
	"table topic_dead_letters": {dialect.Nack, "workloads/features/topic_repair.go"},
	"table embedding_cursors":  {dialect.CreateModel, "workloads/features/embedding_columns.go"},
}

// storedState returns the names of all kinds of stored state: the stored system tables, the kinds
// of partitions, and the kinds of records in the partitions of tables and shards. The product lists
// all but the first only as declarations, so these are read from its source.
func storedState(t *testing.T) (names []string) {
	for _, k := range catalog.AllKept() {
		names = append(names, "table "+string(k.Table().Name))
	}
	root, err := testkit.Root()
	if err != nil {
		t.Fatal(err)
	}
	for _, source := range []struct {
		label, dir string
		name       func(ast.Node) string
	}{
		{"partition ", "commons/keyspace", partitionKind},
		{"table record ", "store/row", keyPrefix("space")},
		{"shard record ", "core/apply", keyPrefix("key")},
	} {
		files, err := lint.Load(os.DirFS(filepath.Join(root, source.dir)))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			for n := range ast.Preorder(f.Syntax) {
				if name := source.name(n); name != "" && !f.Test {
					names = append(names, source.label+name)
				}
			}
		}
	}
	return names
}

// partitionKind returns the name of a constant or function that gives a keyspace.Name, or "".
func partitionKind(n ast.Node) string {
	isName := func(e ast.Expr) bool {
		id, ok := e.(*ast.Ident)
		return ok && id.Name == "Name"
	}
	switch n := n.(type) {
	case *ast.ValueSpec:
		if isName(n.Type) {
			return n.Names[0].Name
		}
	case *ast.FuncDecl:
		if n.Type.Results.NumFields() == 1 && isName(n.Type.Results.List[0].Type) {
			return n.Name.Name
		}
	}
	return ""
}

// keyPrefix matches the constants that are a character or string and whose names have a prefix.
func keyPrefix(prefix string) func(ast.Node) string {
	return func(n ast.Node) string {
		v, ok := n.(*ast.ValueSpec)
		if !ok || len(v.Values) != 1 || !strings.HasPrefix(v.Names[0].Name, prefix) {
			return ""
		}
		if literal, ok := v.Values[0].(*ast.BasicLit); !ok || literal.Kind == token.INT {
			return ""
		}
		return v.Names[0].Name
	}
}
