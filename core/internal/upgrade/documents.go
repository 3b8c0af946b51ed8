package upgrade

import (
	"encoding/json"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/passwordhash"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// documentRule finds the barrier that the documents of one stored system table need.
type documentRule struct {
	table *catalog.Kept
	// highest is the highest result of needs. From that barrier on, documents are not decoded.
	highest command.Version
	needs   func(decode func(doc any) error) (command.Version, error)
}

// documentRules lists the definitions that an earlier release would ignore, or would damage by
// storing them again without the fields that it lacks. Tables with many documents come last.
var documentRules = []documentRule{
	byContent(catalog.KeptTables, command.MaxVersion(), tableNeeds),
	byContent(catalog.KeptNamespaces, command.Release04, namespaceNeeds),
	byContent(catalog.KeptFlows, command.Release04, flowNeeds),
	byContent(catalog.KeptTopics, command.Release04, topicNeeds),
	byContent(catalog.KeptProcedures, command.Release04, procedureNeeds),
	always(catalog.KeptPushSubscriptions, command.Release04),
	always(catalog.KeptWebhooks, command.Release04),
	always(catalog.KeptModels, command.Release04),
	always(catalog.KeptLabels, command.Release04),
	always(catalog.KeptInvites, command.Release03),
	always(catalog.KeptBlocks, command.Release03),
	always(catalog.KeptDirectGroups, command.Release03),
	always(catalog.KeptOpenGroups, command.Release03),
	always(catalog.KeptGroups, Release02),
	always(catalog.KeptContents, Release02),
	byContent(catalog.KeptErasures, command.Release04, erasureNeeds),
	byContent(catalog.KeptJobs, command.Release04, jobNeeds),
	byContent(catalog.KeptUsers, command.Release04, accountNeeds),
}

func ruleFor(id ident.TableID) *documentRule {
	if id >= catalog.FirstTableID {
		return nil
	}
	for i := range documentRules {
		if documentRules[i].table.Table().ID == id {
			return &documentRules[i]
		}
	}
	return nil
}

// DocumentOf04 reports whether a document of a stored system table needs release 0.4.
func DocumentOf04(table *catalog.Kept, decode func(doc any) error) (bool, error) {
	rule := ruleFor(table.Table().ID)
	if rule == nil {
		return false, nil
	}
	needed, err := rule.needs(decode)
	return needed >= command.Release04, err
}

func always(table *catalog.Kept, v command.Version) documentRule {
	return documentRule{table, v, func(func(any) error) (command.Version, error) { return v, nil }}
}

func byContent[T any](
	table *catalog.Kept, highest command.Version, needs func(*T) command.Version,
) documentRule {
	return documentRule{table, highest, func(decode func(any) error) (command.Version, error) {
		var doc T
		if err := decode(&doc); err != nil {
			return 0, err
		}
		return needs(&doc), nil
	}}
}

func tableNeeds(t *ddl.Table) (v command.Version) {
	for _, feature := range TableFeatures(t) {
		v = max(v, feature.Since)
	}
	if t.Rewrite != nil && t.Rewrite.Target != nil {
		v = max(v, tableNeeds(t.Rewrite.Target))
	}
	return v
}

func namespaceNeeds(n *ddl.Namespace) command.Version {
	if len(NamespaceFeatures(n)) > 0 {
		return command.Release04
	}
	if len(n.Views) > 0 || n.MySQL() {
		return command.Release03
	}
	return 0
}

// storedProcedure is the part of a procedure's document that matters here.
type storedProcedure struct {
	Text           string   `json:"text"`
	CommitOnReturn bool     `json:"commit_on_return"`
	Grants         []string `json:"grants"`
}

func procedureNeeds(p *storedProcedure) command.Version {
	if p.CommitOnReturn || slices.Contains(p.Grants, principal.VisitorGrantee) ||
		procedureSQLOf04(p.Text) != "" {
		return command.Release04
	}
	return command.Release03
}

// storedJob is the part of a job's record that matters here; see package bulk.
type storedJob struct {
	Kind   string `json:"kind"`
	Params struct {
		SQL string `json:"sql"`
	} `json:"params"`
}

// jobNeeds covers the jobs with SQL that release 0.3 would continue. It fails an INSERT's job.
func jobNeeds(j *storedJob) command.Version {
	if (j.Kind == "update" || j.Kind == "delete") && FunctionOf04(j.Params.SQL) != "" {
		return command.Release04
	}
	return 0
}

// storedErasure is the part of an erasure that matters here; see docs/format/catalogue.md.
type storedErasure struct {
	WithGroups bool `json:"with_groups"`
}

func erasureNeeds(e *storedErasure) command.Version {
	if e.WithGroups {
		return command.Release04
	}
	return Release02
}

// accountNeeds must agree with isPlainAccount about the members that it lists.
func accountNeeds(u *ddl.User) command.Version {
	switch {
	case passwordhash.IsImported(u.Secret), u.Guest != nil, u.Identities != nil,
		u.HasSecondFactor(), u.Suspended != nil, u.CodeLogin:
		return command.Release04
	case u.ReadOnly || u.Issuer != "" || u.EmailVerified || u.Reused != 0:
		return command.Release03
	case u.APIKey != "" || u.Role == ident.RoleMonitor:
		return Release02
	}
	return 0
}

// storedFlow and storedTopic are the parts of these documents that matter here; see
// docs/format/flows.md and topics.md.
type (
	storedFlowVersion struct {
		ast.FlowSource
		When  string         `json:"when"`
		Steps []ast.FlowStep `json:"steps"`
	}
	storedFlow struct {
		storedFlowVersion
		Past  []storedFlowVersion `json:"past"`  // which waiting runs still use
		State json.RawMessage     `json:"state"` // present if the flow uses features of release 0.3
	}
	storedTopic struct {
		ByOwner bool `json:"by_owner"`
		Sources []struct {
			ByService bool   `json:"by_service"`
			Where     string `json:"where"`
		} `json:"sources"`
	}
)

func flowNeeds(f *storedFlow) command.Version {
	for _, v := range append(f.Past, f.storedFlowVersion) {
		if flowSQLOf04(&v.FlowSource, v.When, v.Steps) != "" {
			return command.Release04
		}
	}
	if f.State != nil {
		return command.Release03
	}
	return Release02
}

func topicNeeds(t *storedTopic) command.Version {
	isNew := t.ByOwner
	for _, source := range t.Sources {
		if FunctionOf04(source.Where) != "" {
			return command.Release04
		}
		isNew = isNew || source.ByService
	}
	if isNew {
		return command.Release03
	}
	return Release02
}
