package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// guard warns of writes that leave out other owners, and stops a run that would lose their values.
type guard struct {
	*Migrator
	hazards map[*step][]hazard
	// seeded has the tables whose plain INSERTs were checked, since a file may have thousands.
	seeded map[seededTable]bool
}

type seededTable struct {
	file  string
	table tableName
}

// newGuard analyzes all files, of which those in pending are not completely applied.
func (m *Migrator) newGuard(ctx context.Context, files []*File, pending []Entry, dryRun bool) (
	*guard, error,
) {
	views, err := m.views(ctx)
	if err != nil {
		return nil, err
	}
	a := &reachAnalysis{dryRun: dryRun, views: views, procedures: make(map[tableName]tokens),
		flows:  make(map[tableName]tokens),
		tables: make(map[tableName]*trackedTable), hazards: make(map[*step][]hazard)}
	if a.storedKeys, err = m.foreignKeys(ctx); err != nil {
		return nil, err
	}
	a.findProcedure = func(name tableName) tokens {
		definition, failed := m.procedure(ctx, name)
		err = cmp.Or(err, failed)
		return definition
	}
	find := func(sql string, params ...any) tokens {
		res, failed := m.Client.Query(ctx, sql, params...)
		if failed == nil && len(res.Rows) > 0 {
			return tokenize(res.Rows[0].Text(0))
		}
		if !isUnknownToServer(failed) {
			err = cmp.Or(err, failed)
		}
		return nil
	}
	a.findFlow = func(name tableName) tokens {
		return find("SELECT definition FROM system.flows WHERE name = $1", name.String())
	}
	a.findType = func(t tableName, column string) tokens {
		return find("SELECT column_type FROM information_schema.columns WHERE table_schema = $1 "+
			"AND table_name = $2 AND LOWER(column_name) = $3", t.namespace, t.name, column)
	}
	for _, f := range files {
		done := len(f.steps)
		if i := slices.IndexFunc(pending, func(e Entry) bool { return e.file == f }); i >= 0 {
			done = pending[i].record.StepsDone
		}
		a.addFile(f, done)
	}
	return &guard{m, a.hazards, make(map[seededTable]bool)}, err
}

// check is called before a step runs. If a write and the statement that destroys its source are
// both pending, it stops at the write, which can then still be edited.
func (g *guard) check(ctx context.Context, s *step) error {
	var warned []string
	for _, h := range g.hazards[s] {
		w := h.write
		if h.loss == nil && w.loss == nil && (w.repeated != nil || w.flow != "") {
			continue
		}
		if key := (seededTable{w.file, w.table}); w.reads == nil {
			if g.seeded[key] {
				continue
			}
			g.seeded[key] = true
		}
		if affected, err := g.affectsOthers(ctx, h); err != nil {
			return err
		} else if !affected {
			continue
		}
		at, text := w.location, fmt.Sprintf("the statement %s; %s", g.problem(w), w.remedy())
		if h.loss != nil {
			at, text = h.loss.location, "the statement destroys other owners' "+h.loss.what
		}
		if !slices.Contains(warned, text) {
			g.warnAt(at, text)
			warned = append(warned, text)
		}
		if w.loss != nil && !g.AllowDataLoss {
			return g.stop(s, h)
		}
	}
	return nil
}

func (g *guard) problem(w *partialWrite) string {
	if w.flow != "" {
		return fmt.Sprintf("runs in flow %s, which kalam migrate does not wait for, and which may not "+
			"reach every owner's rows in %s", w.flow, w.table)
	}
	if w.gathers {
		return fmt.Sprintf("writes what it reads from %s only to the rows of %s",
			w.table.forAllOwners(), g.user)
	}
	return fmt.Sprintf("reaches only the rows of %s in %s, although other users or groups have "+
		"rows there", g.user, w.table)
}

// remedy says how to make a write cover all owners.
func (w *partialWrite) remedy() string {
	const start = "to cover all owners, write "
	const shared = " (a SHARED table keeps its plain name and has no _owner)"
	switch table, target := w.table.forAllOwners(), w.target.forAllOwners(); {
	case w.reads == nil:
		return "to insert rows for them, write INSERT INTO " + table + " (_owner, ...)"
	case w.verb == "insert":
		return start + "INSERT INTO " + target + " (_owner, ...) SELECT _owner, ... FROM " + table +
			shared
	case table != target:
		return start + target + " and " + table + ", and match their rows by _owner in a subquery" +
			shared
	case w.verb == "delete":
		return start + "DELETE FROM " + table
	default:
		return start + "UPDATE " + table
	}
}

func (g *guard) stop(s *step, h hazard) error {
	w, l := h.write, cmp.Or(h.loss, h.write.loss)
	file, advice := w.file, "Edit that write"
	if h.loss != nil {
		file, advice = l.file, fmt.Sprintf("That write is already applied, so leave it as it is, and "+
			"repeat it before line %d of %s, with the current names and the condition "+
			"_owner <> CURRENT_USER()", l.line, l.file)
	}
	if w.flow != "" && h.loss == nil {
		advice = "Replace RUN FLOW by the write itself"
	} else if w.flow != "" {
		advice = fmt.Sprintf("Check the flow's results, and repeat the write for the remaining rows "+
			"before line %d of %s", l.line, l.file)
	}
	if s.isTransaction() {
		advice += ", outside BEGIN ... COMMIT"
	}
	return invalid("stopped before line %d of %s. Line %d of %s would destroy all owners' %s, but "+
		"the write at line %d of %s %s. %s: %s. Then run kalam migrate again. If their values are "+
		"not needed, pass --allow-data-loss",
		s.line(), file, l.line, l.file, l.what, w.line, w.file, g.problem(w), advice, w.remedy())
}

// affectsOthers reports whether the tables of a hazard are USER tables, and other owners have rows.
func (g *guard) affectsOthers(ctx context.Context, h hazard) (bool, error) {
	for _, t := range slices.Compact([]tableName{h.table, h.userTable}) {
		res, err := g.Client.Query(ctx, "SELECT 1 FROM system.tables "+
			"WHERE namespace = $1 AND name = $2 AND kind = 'USER'", t.namespace, t.name)
		if err != nil || len(res.Rows) == 0 {
			return false, err
		}
	}
	res, err := g.Client.Query(ctx, "SELECT 1 FROM "+sqltext.Ident(h.table.namespace)+".*."+
		sqltext.Ident(h.table.name)+" WHERE _owner <> CURRENT_USER() LIMIT 1")
	if isUnknownToServer(err) { // release 0.2 can't tell, so assume the worst where it matters
		return h.write.loss != nil, nil
	}
	return err == nil && len(res.Rows) > 0, err
}

// isUnknownToServer reports whether a server has refused a statement that is newer than itself.
func isUnknownToServer(err error) bool {
	return fault.Is(err, fault.Unsupported) || fault.Is(err, fault.InvalidSQL)
}

// views returns the queries of the database's views.
func (m *Migrator) views(ctx context.Context) (map[tableName]tokens, error) {
	views := make(map[tableName]tokens)
	res, err := m.Client.Query(ctx,
		"SELECT table_schema, table_name, view_definition FROM information_schema.views")
	if isUnknownToServer(err) {
		return views, nil
	}
	if err != nil {
		return nil, err
	}
	for _, row := range res.Rows {
		views[tableName{row.Text(0), row.Text(1)}] = tokenize(row.Text(2))
	}
	return views, nil
}

// foreignKeys returns the database's foreign keys, with one entry for each of their columns.
func (m *Migrator) foreignKeys(ctx context.Context) (keys []storedKey, _ error) {
	res, err := m.Client.Query(ctx, `SELECT k.table_schema, k.table_name, k.constraint_name,
		k.column_name, k.referenced_table_schema, k.referenced_table_name, k.referenced_column_name,
		r.delete_rule, r.update_rule
		FROM information_schema.key_column_usage k JOIN information_schema.referential_constraints r
		USING (constraint_schema, table_name, constraint_name)`)
	if isUnknownToServer(err) || fault.Is(err, fault.TableNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, row := range res.Rows {
		name := func(i int) string { return sqltext.Ident(row.Text(i)) }
		keys = append(keys, storedKey{tableName{row.Text(0), row.Text(1)}, tokenize(fmt.Sprintf(
			"CONSTRAINT %s FOREIGN KEY (%s) REFERENCES %s.%s (%s) ON DELETE %s ON UPDATE %s",
			name(2), name(3), name(4), name(5), name(6), row.Text(7), row.Text(8)))})
	}
	return keys, nil
}

// procedure returns the definition of a procedure in the database, or nil if there is none.
func (m *Migrator) procedure(ctx context.Context, name tableName) (tokens, error) {
	res, err := m.Client.Query(ctx,
		"SHOW CREATE PROCEDURE "+sqltext.Ident(name.namespace)+"."+sqltext.Ident(name.name))
	switch {
	case err != nil && isTemporary(err):
		return nil, err
	case err != nil || len(res.Rows) != 1: // it was dropped, or else the CALL reports the error
		return nil, nil
	}
	return tokenize(res.Rows[0].Text(1)), nil
}
