package live

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/predicate"
)

// watch registers a new query group for the changes to its tables, and creates its materialized
// result if its query needs one. The caller holds sh.mu.
func (sh *shard) watch(h *Hub, g *queryGroup) {
	if g.query.Kind() != predicate.Rows {
		g.result = newResult(h, sh, g)
		g.result.family = sh.joinFamilyLocked(g)
	}
	for _, t := range g.query.Follows() {
		k := feedKey{t.ID, g.key.feed.user}
		if sh.feeds[k] == nil {
			sh.feeds[k] = &feed{}
		}
		sh.feeds[k].add(g, t)
		if g.result != nil && g.query.WokenBy(t) != nil {
			g.result.byValue = true
		}
	}
}

// unwatch undoes watch for a deleted query group. The caller holds sh.mu.
func (sh *shard) unwatch(g *queryGroup) {
	for _, t := range g.query.Follows() {
		k := feedKey{t.ID, g.key.feed.user}
		f := sh.feeds[k]
		if f.remove(g, t); f.groups == 0 {
			delete(sh.feeds, k)
		}
	}
	if g.result == nil {
		return
	}
	g.result.memory.Close()
	sh.leaveFamilyLocked(g)
	if g.result.pauseTimer != nil {
		g.result.pauseTimer.Stop()
	}
}

// query returns the subscription's query, or nil while Subscribe is still adding it.
func (s *Subscription) query() *predicate.Query {
	s.shard.mu.Lock()
	defer s.shard.mu.Unlock()
	if s.group == nil {
		return nil
	}
	return s.group.query
}

func (s *Subscription) watchesTable(t ident.TableID) bool {
	if s.table == t || s.resultSub == nil {
		return s.table == t
	}
	q := s.query()
	return q != nil && slices.ContainsFunc(q.Follows(), func(f *ddl.Table) bool { return f.ID == t })
}

func isCompiled(q *predicate.Query) bool {
	switch {
	case q == nil:
		return false
	case q.Rerun != nil:
		return q.Rerun.Run != nil && len(q.Rerun.Follows) > 0 &&
			(q.Rerun.Incremental == nil || validIncremental(q.Rerun))
	}
	return q.Match != nil && (q.Project != nil || q.Groups != nil)
}

// validIncremental reports whether r's plan for incremental updates is complete. For example, it
// must list each of the query's tables as a source, or that table's changes would be ignored.
func validIncremental(r *predicate.Rerun) bool {
	plan := r.Incremental
	for _, t := range r.Follows {
		ofTable := func(s predicate.Source) bool { return s.Table == t.ID }
		isTable := func(m *ddl.Table) bool { return m.ID == t.ID }
		if !slices.ContainsFunc(plan.Sources, ofTable) && !slices.ContainsFunc(r.Members, isTable) {
			return false
		}
	}
	for _, s := range plan.Sources {
		if s.Route >= plan.Routes || s.Route >= 0 && s.Key == nil {
			return false
		}
	}
	return plan.Run != nil && plan.Routes >= 0 && plan.Offset >= 0 && plan.Limit >= 0
}

// checkMaterialized validates the options and tables of a query whose result is
// materialized. It accepts all other queries.
func (h *Hub) checkMaterialized(spec *Spec) error {
	q := spec.Query
	if q.Kind() == predicate.Rows {
		return nil
	}
	if spec.Options.LastRows != nil {
		return fault.New(fault.InvalidParameter,
			"last_rows can't be used with a live query of kind %s; remove the option", q.Kind())
	}
	if w, most := q.Window, h.opts.WindowRows; w != nil && w.Offset > most-w.Limit {
		return fault.New(fault.LiveUnsupportedQuery,
			"LIMIT plus OFFSET must not exceed %d in a live query; use a smaller LIMIT or OFFSET",
			most)
	}
	shard := h.opts.Source.Shard(q.Table, spec.User)
	for _, t := range q.Follows() {
		if t.PerUser() != q.Table.PerUser() || h.opts.Source.Shard(t, spec.User) != shard {
			return fault.New(fault.LiveUnsupportedQuery,
				"%s and %s can't be used in one live query, because their rows don't belong to "+
					"the same user",
				q.Table.FullName(), t.FullName())
		}
	}
	return nil
}

// Cost describes the work that one changed row causes for q, as shown by EXPLAIN LIVE.
func (h *Hub) Cost(q *predicate.Query) string {
	switch q.Kind() {
	case predicate.WindowRows:
		refill := "a scan of all rows that may match"
		if q.Window.Order == nil || q.Path != nil && (q.Path.Sorted || q.Path.Rank != nil) {
			refill = "a scan of the window's rows"
		}
		return "a read by key; " + refill +
			" if rows leave the window and no cached rows remain to replace them"
	case predicate.Aggregates:
		if q.Groups.Extremes != nil {
			return "an evaluation of the old and the new row; a seek if the current MIN or MAX is removed"
		}
		return "an evaluation of the old and the new row; a scan of all rows that may match if " +
			"the current MIN or MAX is removed"
	case predicate.Reevaluated:
		return h.rerunCost(q)
	}
	if reason := q.Sharing.Cost.Expensive; reason != "" {
		return "reading the change from history, and filtering and projecting the row, for each " +
			"subscriber, because " + reason
	}
	return "filtering and projecting the row, once for all subscribers to the same query"
}

func (h *Hub) rerunCost(q *predicate.Query) string {
	whole := fmt.Sprintf("a run of the statement, at most once every %s", h.opts.RerunInterval)
	plan := q.Rerun.Incremental
	if plan == nil {
		return whole
	}
	if i := slices.IndexFunc(q.Follows(), hasTTL); i >= 0 {
		return fmt.Sprintf("%s, because the rows of %s expire", whole, q.Follows()[i].FullName())
	}
	const irrelevant = "; no run if the row is filtered out or only unused columns change"
	if newIncremental(q, &h.opts).discard > 0 {
		return fmt.Sprintf("%s, because OFFSET exceeds %d%s", whole, h.opts.WindowRows, irrelevant)
	}
	var causes []string // conditions under which the whole statement runs
	for _, t := range q.Follows() {
		if slices.ContainsFunc(plan.Sources, func(s predicate.Source) bool {
			return s.Table == t.ID && s.Route < 0
		}) {
			causes = append(causes, t.FullName()+" changes")
		}
	}
	if len(causes) == len(q.Follows()) {
		return fmt.Sprintf("%s, if %s%s", whole, strings.Join(causes, " or "), irrelevant)
	}
	if slices.Contains(plan.MemberRoutes, -1) {
		causes = append(causes, "a member's rows change, or a member joins or leaves")
	}
	for _, t := range q.Rerun.Reads {
		causes = append(causes, t.FullName()+" has changed since the last update")
	}
	if plan.Windowed {
		causes = append(causes, "rows leave the window and no cached rows remain to replace them")
	}
	cost := "recomputing only the result rows that the change affects"
	if plan.Total != nil {
		cost = "recomputing only the part of the total that the change affects"
		causes = append(causes, fmt.Sprintf("the total has more than %d parts", maxPartials))
	}
	if len(causes) > 0 {
		cost += fmt.Sprintf("; %s, if %s", whole, strings.Join(causes, " or "))
	}
	return cost + irrelevant
}
