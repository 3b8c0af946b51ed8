package opt

import (
	"slices"

	"github.com/kalamdb/kalamdb-go/sql/internal/expr"
	"github.com/kalamdb/kalamdb-go/sql/internal/rel"
)

// lookupConditions are the filters of a node that is restarted many times, by how they depend
// on the registers outside of it.
type lookupConditions struct {
	local      []*expr.Expr // not at all
	lookup     rel.HashLookup
	equalities []*expr.Expr // of lookup
	residual   []*expr.Expr // other than by an equality
}

func classify(filters []*expr.Expr, inner expr.Set) lookupConditions {
	var out lookupConditions
	for _, c := range filters {
		if c.Free.SubsetOf(inner) && !c.Volatile {
			out.local = append(out.local, c)
			continue
		}
		side := -1
		if c.Op == expr.OpCompare && c.Cmp == expr.Eq && !c.Volatile {
			for i, key := range c.Args {
				if len(key.Free) > 0 && key.Free.SubsetOf(inner) && !c.Args[1-i].Free.Overlaps(inner) {
					side = i
				}
			}
		}
		if l := &out.lookup; side >= 0 {
			l.Keys, l.Probes = append(l.Keys, c.Args[side]), append(l.Probes, c.Args[1-side])
			l.Domains, out.equalities = append(l.Domains, c.Domain), append(out.equalities, c)
		} else {
			out.residual = append(out.residual, c)
		}
	}
	return out
}

// hashed returns a lookup in the rows of build, or by probe until those are hashed.
func (o *Optimizer) hashed(
	c lookupConditions, need expr.Set, build planned, probe *planned,
) planned {
	c.lookup.Carry = carried(build.node, need.Union(expr.FreeIn(c.residual...)))
	p, inputs := planned{sorted: build.sorted}, []*rel.Node{build.node}
	if probe != nil {
		p.sorted, p.probes = min(p.sorted, probe.sorted), probe.probes
		inputs = append(inputs, probe.node)
	}
	p.node = o.node(&c.lookup, inputs...)
	return o.filter(p, c.residual)
}

// buildRequest returns the request for all rows that a hash table is built from.
func (c lookupConditions) buildRequest(req request) request {
	return request{filters: c.local,
		need: req.need.Union(expr.FreeIn(c.residual...)).Union(expr.FreeIn(c.lookup.Keys...))}
}

// indexPatience is the number of index probes before a table starts to be hashed. From then on,
// each probe also hashes one row. That wastes a fraction of the probes' cost if the table turns
// out to be large, and ends the probing early if it is small.
const indexPatience = 16

// adaptiveScan plans a table that is read again and again, so that it can switch to a hash table.
func (o *Optimizer) adaptiveScan(t *rel.Table, accesses []access, req request) candidates {
	a, c := accesses[0], classify(req.filters, t.Regs())
	all, probes := c.buildRequest(req), o.scansBy(accesses, req)
	build := func() planned { return o.choose(o.scansBy(o.plausiblePaths(t, all), all), all.need) }
	switch {
	case probes[0].node.Volatile:
		return probes
	case !slices.ContainsFunc(accesses, isProbe) && !probes[0].skips && !a.scan.Merged:
		c.lookup.Patience = 1 // each lookup would read the same rows
		all.order, all.orderCost, all.keyOrder = req.order[:a.sorted], tableRows, req.keyOrder
	case t.Hints.Forced():
		return probes
	case len(accesses) > 1 || c.missesKey(a) && !a.scan.Point && a.branches == nil:
		if !o.keepsRivals() {
			return probes
		}
		// As a candidate, the table is built once the searches together have cost as much.
		return append(probes, o.hashed(c, req.need, build(), new(o.scanBy(a, req))))
	case probes[0].skips || a.sorted > 0 && !a.scan.Point || a.branches != nil || c.narrows(a):
		return probes // the index does more than a hash table can
	case slices.ContainsFunc(c.local, func(e *expr.Expr) bool { return e.HasSubquery }):
		return probes // too costly to evaluate for rows that nobody asked for
	default:
		c.lookup.Patience, c.lookup.Pace = indexPatience, 1
	}
	table, probe := build(), o.choose(probes, all.need)
	if a.probes && a.scan.Point && a.seeks == 1 { // one row is in any order
		table.sorted = probe.sorted
	}
	return candidates{o.hashed(c, req.need, table, &probe)}
}

// missesKey reports whether an access leaves one of the lookup's equalities to its filters.
func (c lookupConditions) missesKey(a access) bool {
	return slices.ContainsFunc(c.equalities, func(e *expr.Expr) bool {
		return !suppliesKeys(e, a.scan.Ranges)
	})
}

// narrows reports whether an access searches by conditions that a hash table can't use.
func (c lookupConditions) narrows(a access) bool {
	return len(a.scan.Ranges) > 1 ||
		slices.ContainsFunc(c.residual, func(e *expr.Expr) bool { return suppliesKeys(e, a.scan.Ranges) })
}

const (
	// derivedPatience is the number of lookups in a derived table that push their values down
	// to an index, before the whole table is computed.
	derivedPatience = 256
	// maxPlannedTwice bounds the nesting of such tables, since each is planned both ways.
	maxPlannedTwice = 3
)

// derived plans a query in FROM.
func (o *Optimizer) derived(n *rel.Node, req request) candidates {
	_, _, merges := singleTable(n)
	c := classify(req.filters, n.Out)
	op, isQuery := n.Op.(*rel.Derived)
	if !req.repeated || merges || isQuery && op.Lateral && len(n.Free) > 0 ||
		!isQuery && len(c.lookup.Keys) == 0 {
		return o.derivedBody(n, req)
	}
	return candidates{o.hashedDerived(n, c, req)}
}

func (o *Optimizer) derivedBody(n *rel.Node, req request) candidates {
	if _, isQuery := n.Op.(*rel.Derived); !isQuery {
		return candidates{o.filter(planned{node: n}, req.filters)}
	}
	return o.candidates(n.Inputs[0], req).each(func(p planned) planned { return o.over(p, n.Op) })
}

func (o *Optimizer) hashedDerived(n *rel.Node, c lookupConditions, req request) planned {
	body := func(req request) planned { return o.choose(o.derivedBody(n, req), req.need) }
	_, isQuery := n.Op.(*rel.Derived)
	all := c.buildRequest(req)
	all.repeated = len(n.Free) > 0
	if !isQuery || len(c.lookup.Keys) == 0 || n.Volatile || o.depthPlannedTwice == maxPlannedTwice {
		return o.hashed(c, req.need, body(all), nil)
	}
	o.depthPlannedTwice++
	need := req.need.Union(expr.FreeIn(c.residual...))
	build, probe := body(all), body(request{filters: req.filters, need: need})
	if o.depthPlannedTwice--; !probe.probes {
		return o.hashed(c, req.need, build, nil)
	}
	c.lookup.Patience = derivedPatience
	return o.hashed(c, req.need, build, &probe)
}
