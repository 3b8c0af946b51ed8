package schemadiff

import (
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
)

// detachKeys drops the foreign keys that would block a change of either of their tables.
func (c *comparison) detachKeys(t *tableChange) {
	if t.from == nil {
		return
	}
	var drops []string
	for _, name := range sortedKeys(t.from.foreignKeys) {
		k := t.from.foreignKeys[name]
		at := slices.IndexFunc(c.changes, func(p *tableChange) bool {
			return p.from != nil && p.from.id == k.parent
		})
		if at < 0 {
			continue
		}
		parent, stays := c.changes[at], t.to != nil && t.to.foreignKeys[name] == k
		blocks := func(t *tableChange, columns string) bool {
			return t.to == nil || t.recreated || mentions(columns, t.retyped...) ||
				!stays && (t.dropsKey || mentions(columns, t.removed...))
		}
		if !blocks(t, k.columns) && !blocks(parent, k.parentColumns) {
			continue
		}
		drops = append(drops, "DROP FOREIGN KEY "+sqltext.Ident(name))
		delete(t.from.foreignKeys, name)
		if t.to == nil {
			continue
		}
		for _, next := range t.to.foreignKeys {
			if next.parent == k.parent {
				c.lockForKey(t)
				c.lockForKey(parent)
			}
		}
	}
	c.emitAlter(phaseDetach, t.oldID, drops)
}

// finishTable adds all other steps for a table.
func (c *comparison) finishTable(t *tableChange) {
	if t.to == nil || t.recreated {
		if t.recreated || t.displaced || c.to.byID[t.oldID.as(kindView)] != nil {
			c.drop(phaseVacate, t.oldID)
		} else if t.from.kind != "" {
			c.drop(phaseDrop, t.oldID)
		}
	}
	switch {
	case t.to == nil:
		return
	case t.from == nil || t.recreated:
		c.createTable(t)
	default:
		c.updateTable(t)
	}
	id, from, to := t.to.id, t.from.foreignKeys, t.to.foreignKeys
	same := func(name string) bool { return from[name] == to[name] }
	var actions []string // in one statement, so that an old key holds until the new one is verified
	for _, name := range slices.DeleteFunc(sortedKeys(from), same) {
		actions = append(actions, "DROP FOREIGN KEY "+sqltext.Ident(name))
	}
	for _, name := range slices.DeleteFunc(sortedKeys(to), same) {
		actions = append(actions, "ADD "+to[name].sql(name))
	}
	c.emitAlter(phaseKeys, id, actions)
	c.emitAlter(phaseRules, id, t.dropIndexes)
	c.changeRules(t)
	var drops, losses []string
	for _, name := range t.droppedLast {
		drops, losses = append(drops, "DROP COLUMN "+sqltext.Ident(name)),
			append(losses, t.columnLoss(name))
	}
	c.emitAlter(phaseDropColumns, id, drops, losses...)
}

func (c *comparison) updateTable(t *tableChange) {
	id, p := t.to.id, phaseAlter
	if t.from.name != t.to.name {
		c.emit(phaseRename, id, "RENAME TABLE "+t.from.name+" TO "+t.to.name)
	}
	if t.to.kind == "" {
		p = phaseFiles
		if len(t.from.grants) == 0 && len(t.from.columns) == 0 &&
			len(t.actions)+len(t.addIndexes) > 0 {
			// This grants nothing new, but creates the table if there has been no upload.
			c.emit(phaseNamespaces, id, "GRANT SELECT ON "+id.sql()+" TO user")
		}
	}
	first := len(c.phases[p])
	c.emitAlter(p, id, t.actions, t.losses...)
	for _, col := range t.required {
		c.emitAlter(p, id, []string{"MODIFY COLUMN " + col.sql()})
	}
	losses := t.losses
	if t.actions != nil {
		losses = nil
	}
	var inTable []string
	for _, action := range t.addIndexes {
		if line := c.to.lines[id.index(sqltext.NamesIn(action)[0])]; line > 0 {
			c.emitAlter(p, id, []string{action}, losses...)
			c.last(p).Line, losses = line, nil
		} else {
			inTable = append(inTable, action)
		}
	}
	c.emitAlter(p, id, inTable, losses...)
	if t.copies && first < len(c.phases[p]) {
		c.phases[p][first].copies = true
	}
}

// allRows returns the name that covers the rows of all owners.
func (t *table) allRows() string {
	if t.hasOwners() {
		return sqltext.Ident(t.id.namespace) + ".*." + sqltext.Ident(t.id.name)
	}
	return t.id.sql()
}

// createTable creates a table, and sets t.from to the result.
func (c *comparison) createTable(t *tableChange) {
	created := t.to.clone()
	*t = tableChange{oldID: created.id, from: created, to: t.to, isNew: true}
	created.grants, created.policies = nil, nil
	maps.DeleteFunc(created.foreignKeys, func(_ string, k foreignKey) bool {
		return slices.ContainsFunc(c.changes, func(p *tableChange) bool {
			return (p.from == nil || p.recreated) && p.to.id == k.parent // it is created later
		})
	})
	t.needsLock = len(t.to.grants)+len(t.to.policies) > 0 ||
		len(created.foreignKeys) < len(t.to.foreignKeys) || c.to.hasListener(created.id)
	c.emit(phaseCreate, created.id, created.createSQL())
}

// hasListener reports whether a flow or topic gets the changes of a table.
func (s *Schema) hasListener(table objectID) bool {
	return slices.ContainsFunc(s.objects, func(o *object) bool {
		return isSource(o.trigger, table) ||
			slices.ContainsFunc(o.sources, func(s topicSource) bool { return isSource(s.Table, table) })
	})
}
