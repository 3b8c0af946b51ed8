package schemadiff

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

var allGrantees = []string{"user", "reader", "writer", "admin"}

type privilege struct{ action, grantee string }

// grant applies to all columns. For those in except, the opposite of allowed is true.
type grant struct {
	allowed bool
	except  []string
}

func (g grant) allows(column string) bool { return g.allowed != slices.Contains(g.except, column) }

func (t *table) grant(p privilege) grant {
	if g, ok := t.grants[p]; ok {
		return g
	}
	return grant{allowed: p.grantee != "reader" || p.action == "SELECT"}
}

// grantSQL returns the GRANT statements for some actions, or the REVOKE statements if allow is
// false. They are either for the whole table or for columns, which must come second.
func (t *tableChange) grantSQL(id objectID, allow, forColumns bool, actions ...string) []string {
	grantees := make(map[string][]string) // by their list of privileges
	for _, grantee := range allGrantees {
		var list []string
		for _, action := range actions {
			from, to := t.from.grant(privilege{action, grantee}), t.to.grant(privilege{action, grantee})
			if from.allowed != to.allowed {
				if from.except = nil; !forColumns && to.allowed == allow {
					list = append(list, action)
				}
			}
			columns := without(to.except, from.except)
			if to.allowed == allow {
				dropped := without(t.from.columnNames(), t.to.columnNames())
				columns = without(without(from.except, to.except), dropped)
			}
			for i, name := range columns {
				columns[i] = sqltext.Ident(name)
			}
			if forColumns && len(columns) > 0 {
				list = append(list, action+" ("+commas(columns)+")")
			}
		}
		if list != nil {
			grantees[commas(list)] = append(grantees[commas(list)], grantee)
		}
	}
	format := "REVOKE %s ON %s FROM %s"
	if allow {
		format = "GRANT %s ON %s TO %s"
	}
	var statements []string
	for _, list := range sortedKeys(grantees) {
		statements = append(statements, fmt.Sprintf(format, list, id.sql(), commas(grantees[list])))
	}
	return statements
}

func isGrant(sql string) bool {
	return strings.HasPrefix(sql, "GRANT ") || strings.HasPrefix(sql, "REVOKE ")
}

// writeRules returns the statements that change who may write which rows.
func (t *tableChange) writeRules() (list []string) {
	id, from, to := t.to.id, t.from.policies, t.to.policies
	for _, forColumns := range []bool{false, true} {
		for _, allow := range []bool{false, true} {
			list = append(list, t.grantSQL(id, allow, forColumns, "INSERT", "UPDATE", "DELETE")...)
		}
	}
	for _, name := range without(sortedKeys(from), sortedKeys(to)) {
		list = append(list, "DROP "+policyOn(name, id))
	}
	for _, name := range sortedKeys(to) {
		if from[name] == "" {
			list = append(list, "CREATE "+policyOn(name, id)+" "+to[name])
		} else if from[name] != to[name] {
			list = append(list, "CREATE OR REPLACE "+policyOn(name, id)+" "+to[name])
		}
	}
	return list
}

func policyOn(name string, table objectID) string {
	return "POLICY " + sqltext.Ident(name) + " ON " + table.sql()
}

func (c *comparison) changeRules(t *tableChange) {
	id, rules := t.to.id, t.writeRules()
	loosens := slices.ContainsFunc(rules, func(sql string) bool {
		return !strings.HasPrefix(sql, "REVOKE") && !strings.HasPrefix(sql, "CREATE POLICY")
	})
	altered := len(t.actions)+len(t.dropIndexes)+len(t.droppedLast) > 0 ||
		t.vanishes() || c.from.byID[id] == nil ||
		!maps.Equal(c.from.byID[id].table.foreignKeys, t.to.foreignKeys)
	revokePhase, rulePhase := phaseClose, phaseRules
	switch {
	case t.isNew:
		revokePhase = phaseRules
	case t.needsLock, rules != nil && altered, loosens && len(rules) > 1:
		t.needsLock = true
	case loosens && !strings.HasPrefix(rules[0], "CREATE"):
		rulePhase = phaseOpen
	}
	for _, sql := range t.grantSQL(t.oldID, false, false, "SELECT") {
		c.emit(revokePhase, id, sql)
	}
	for _, sql := range rules {
		c.emit(rulePhase, id, sql)
	}
	for _, sql := range t.grantSQL(id, true, false, "SELECT") {
		c.emit(phaseOpen, id, sql)
	}
}

// detachPolicies drops the policies for which the server might refuse another change.
func (c *comparison) detachPolicies(t *tableChange) {
	if t.from == nil {
		return
	}
	for _, name := range sortedKeys(t.from.policies) {
		_, condition, _ := sqltext.CutParentheses(t.from.policies[name])
		if c.disturbs(t, sqltext.Words(condition)) {
			c.emit(phaseDetach, t.oldID, "DROP "+policyOn(name, t.oldID))
			delete(t.from.policies, name)
			t.needsLock = true
		}
	}
}

// disturbs reports whether the words of a policy of t may refer to something that changes.
func (c *comparison) disturbs(t *tableChange, words []string) bool {
	has := func(names ...string) bool { return len(without(names, words)) < len(names) }
	return slices.ContainsFunc(c.changes, func(other *tableChange) bool {
		named := has(other.oldID.name)
		return named && other.vanishes() || (named || other == t) &&
			(has(other.removed...) || has(other.added...) || other.dropsKey && has("match"))
	})
}
