package schemadiff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// A comparison leads directly from one schema to another; release.go chains several of them.
// Schema changes are not transactional, so a migration can stop after any statement. At each such
// point, a table allows users no more than it does in the old schema or in the new one:
//
//   - A table is locked while its rules, keys or listeners are incomplete.
//   - SELECT and EXECUTE, which the lock does not cover, are revoked first and granted last.
//
// Running all restrictions before all permissions was rejected. A rule can't name a column before
// that exists, and the server doesn't rename a column while a policy uses it.

// phase orders the steps. Within a phase they keep the order in which they were added.
type phase int

const (
	phaseNamespaces phase = iota // the lock is taken after this phase
	phaseClose
	phaseDetach // policies, keys, flows and sources that would block a change
	phaseVacate // drops that free a name
	phaseRename
	phaseModels
	phaseAlter
	phaseCreate
	phaseFiles // after the tables, which may raise the HISTORY of user_files
	phaseKeys
	phaseViews
	phaseRules
	phasePrograms // procedures, flows, topics and webhooks
	phaseOpen
	phaseDropColumns // the lock is released after this phase
	phaseDrop
	phaseCount
)

type comparison struct {
	Plan
	phases  [phaseCount][]Step
	changes []*tableChange
	err     error // the first refusal
}

// pair matches the tables of two schemas, and computes the actions for each.
func pair(from, to *Schema, renames []Rename) *comparison {
	c := &comparison{Plan: Plan{from: from, to: to}}
	c.pairTables(renames)
	for _, t := range c.changes {
		c.alterTable(t)
	}
	return c
}

// compareDirectly computes the steps from one schema to another, without those for the lock.
func compareDirectly(from, to *Schema, renames []Rename) *comparison {
	c := pair(from, to, renames)
	c.namespaces()
	c.models()
	for _, t := range c.changes {
		c.detachKeys(t)
		c.detachPolicies(t)
	}
	c.programs()
	c.topics()
	for _, t := range c.changes {
		c.finishTable(t)
	}
	c.drops()
	c.Steps = slices.Concat(c.phases[:]...)
	return c
}

func (c *comparison) emit(p phase, id objectID, sql string, losses ...string) {
	s := Step{SQL: sql, Loss: strings.Join(losses, "; "), Line: c.to.lines[id], id: id}
	if (id.kind == kindView || id.kind == kindFlow) && strings.HasPrefix(sql, "CREATE") {
		s.Namespace = id.namespace
	}
	c.phases[p] = append(c.phases[p], s)
}

func (c *comparison) last(p phase) *Step { return &c.phases[p][len(c.phases[p])-1] }

func (c *comparison) refuse(id objectID, format string, args ...any) {
	c.err = cmp.Or(c.err, c.to.errorAt(c.to.lines[id], fault.New(fault.Unsupported, format, args...)))
}

func (c *comparison) namespaces() {
	for _, o := range c.to.all(kindNamespace) {
		old, head := c.from.byID[o.id], o.id.typed()
		if o.strict {
			head += " STRICT"
		}
		switch {
		case old == nil:
			options := changedOptions(nil, o.options)
			if c.to.byID[objectID{kindTable, o.id.namespace, filesTable}] != nil {
				options = append(options, lockOption([]string{filesTable})) // until it has its rules
			}
			c.emit(phaseNamespaces, o.id, "CREATE "+head+with(options))
			continue
		case old.strict && !o.strict:
			c.refuse(o.id, "%s is STRICT, which can't be undone; add STRICT to CREATE NAMESPACE", o.id)
		case old.strict != o.strict:
			c.emit(phaseNamespaces, o.id, "ALTER "+head)
		}
		if set := changedOptions(old.options, o.options); set != nil {
			c.emit(phaseNamespaces, o.id, "ALTER "+o.id.typed()+" SET ("+commas(set)+")")
		}
	}
}

var origin = pattern(`'\w+://[^/']*`)

// models uses ALTER, because CREATE OR REPLACE would remove a secret that was set by hand.
func (c *comparison) models() {
	for _, o := range c.to.all(kindModel) {
		old := cmp.Or(c.from.byID[o.id], new(object))
		changed := func(option string) bool { return old.options[option] != o.options[option] }
		set := changedOptions(old.options, o.options)
		if o.hasSecret && (!old.hasSecret || changed("url")) {
			set = append(set, "secret = ?")
		} else if old.hasSecret &&
			origin.FindString(old.options["url"]) != origin.FindString(o.options["url"]) {
			set = append(set, "secret = ''") // it belongs to the old host
		}
		var losses []string
		for _, t := range c.from.all(kindTable) {
			if strings.Contains(t.text, "` USING "+o.id.sql()) &&
				slices.ContainsFunc([]string{"api", "name", "options"}, changed) {
				losses = append(losses, fmt.Sprintf("clears the vectors of %s in %s", o.id, t.id))
			}
		}
		if old.options == nil {
			c.emit(phaseModels, o.id, "CREATE "+o.id.typed()+with(set))
		} else if set != nil {
			c.emit(phaseModels, o.id, "ALTER "+o.id.typed()+" SET ("+commas(set)+")", losses...)
		}
		c.grantExecute(old, o)
	}
}

func (c *comparison) grantExecute(old, o *object) {
	if list := without(old.grantees, o.grantees); len(list) > 0 {
		c.emit(phaseClose, o.id, "REVOKE EXECUTE ON "+o.id.typed()+" FROM "+commas(list))
	}
	if list := without(o.grantees, old.grantees); len(list) > 0 {
		p := phaseOpen
		// An invoker's procedure opens nothing, and CREATE FLOW warns of a tool without a grant.
		if o.isInvoker() {
			p = phasePrograms
		}
		c.emit(p, o.id, "GRANT EXECUTE ON "+o.id.typed()+" TO "+commas(list))
	}
}

// programs creates and replaces views, procedures, flows and webhooks.
func (c *comparison) programs() {
	done := make(map[*object]bool)
	var define func(o *object, p phase)
	define = func(o *object, p phase) {
		if done[o] {
			return
		}
		done[o] = true
		old := cmp.Or(c.from.byID[o.id], new(object))
		defer c.grantExecute(old, o) // after its CREATE
		if c.losesTable(old.trigger) {
			c.drop(phaseDetach, o.id)
			old = new(object)
		}
		for _, other := range c.to.all(o.id.kind) {
			if !done[other] && o.uses(other) {
				define(other, p)
			}
		}
		if old.text == "" {
			c.emit(p, o.id, "CREATE "+o.text)
		} else if old.text != o.text || old.trigger != o.trigger {
			c.emit(p, o.id, "CREATE OR REPLACE "+o.text)
			c.warnOfWaitingRuns(old)
		}
		c.flowSecrets(old, o)
	}
	for _, o := range c.to.objects {
		switch o.id.kind {
		case kindView:
			define(o, phaseViews)
		case kindProcedure, kindFlow, kindWebhook:
			define(o, phasePrograms)
		}
	}
}

// uses reports whether a view or flow may depend on another.
func (o *object) uses(other *object) bool {
	return strings.Contains(strings.ToLower(o.text), other.id.name) &&
		(o.id.kind == kindFlow || o.id.kind == kindView && sqltext.ReadsView(o.text, other.id.name))
}

// isSource reports whether a flow's trigger or a topic's source ends with a table's name.
func isSource(source string, table objectID) bool {
	return !strings.HasPrefix(source, "schedule ") && strings.HasSuffix(" "+source, " "+table.path())
}

// losesTable reports whether the table of a trigger or source is dropped or renamed. It locks a
// renamed one, so that users make no changes while nothing listens.
func (c *comparison) losesTable(source string) bool {
	for _, t := range c.changes {
		if t.vanishes() && isSource(source, t.oldID) {
			t.needsLock = t.needsLock || t.to != nil
			return true
		}
	}
	return false
}

func (c *comparison) topics() {
	for _, o := range c.to.all(kindTopic) {
		old := c.from.byID[o.id]
		if old != nil && old.text != o.text {
			c.drop(phaseDetach, o.id)
			old = nil
		}
		if old == nil {
			c.emit(phasePrograms, o.id, "CREATE "+o.text)
			old = new(object)
		}
		alter, dropped := "ALTER "+o.id.typed(), make(map[string]bool)
		for _, s := range old.sources {
			p, loses := phasePrograms, c.losesTable(s.Table)
			if dropped[s.Table] || !loses && slices.ContainsFunc(o.sources, s.isPartOf) {
				continue
			}
			if dropped[s.Table] = true; loses {
				p = phaseDetach
			}
			c.emit(p, o.id, alter+" DROP SOURCE "+parseID(kindTable, s.Table).sql(),
				fmt.Sprintf("%s misses the changes of %s while that is not its source", o.id, s.Table))
		}
		for _, s := range o.sources {
			if at := slices.IndexFunc(old.sources, s.isLike); at >= 0 && !dropped[s.Table] {
				if s.On = without(s.On, old.sources[at].On); len(s.On) == 0 {
					continue
				}
			}
			if s.Where != "" {
				s.Where = " WHERE " + s.Where
			}
			c.emit(phasePrograms, o.id, fmt.Sprintf("%s ADD SOURCE %s ON %s%s WITH (payload = '%s')",
				alter, parseID(kindTable, s.Table).sql(), commas(s.On), s.Where, s.Payload))
		}
	}
}

// isLike reports whether two sources differ at most in their events.
func (s topicSource) isLike(other topicSource) bool {
	return s.Table == other.Table && s.Where == other.Where && s.Payload == other.Payload
}

func (s topicSource) isPartOf(other topicSource) bool {
	return s.isLike(other) && len(without(s.On, other.On)) == 0
}

// contents has what is lost when a definition is dropped.
var contents = map[string]string{kindNamespace: "everything in it", kindTable: "all its rows",
	kindFlow: "its unfinished runs and secrets", kindTopic: "its messages and consumer groups",
	kindModel: "its secret", kindWebhook: "its secret"}

func (c *comparison) drop(p phase, id objectID) {
	sql := "DROP " + id.typed()
	if id.kind == kindNamespace {
		sql += " CASCADE"
	}
	if lost := contents[id.kind]; lost != "" {
		c.emit(p, id, sql, fmt.Sprintf("drops %s with %s", id, lost))
	} else {
		c.emit(p, id, sql)
	}
}

// drops removes all but tables, which finishTable has dropped before their namespaces and models.
func (c *comparison) drops() {
	for _, o := range slices.Backward(c.from.objects) {
		switch kind := o.id.kind; {
		case kind == kindTable || c.to.byID[o.id] != nil:
		case kind == kindFlow, kind == kindTopic, kind == kindWebhook,
			kind == kindView && c.to.byID[o.id.as(kindTable)] != nil:
			c.drop(phaseDetach, o.id)
		default:
			c.drop(phaseDrop, o.id)
		}
	}
}
