package ddl

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
)

// RetainColumn returns the position of the RETAIN_BY column, or -1 if rows never expire.
func (t *Table) RetainColumn() int {
	if t.RetainBy == 0 {
		return -1
	}
	return t.position(t.RetainBy)
}

func (t *Table) validateRetain() error {
	i := t.RetainColumn()
	switch {
	case t.Retain == 0 && t.RetainBy == 0:
		return nil
	case !t.HasColdTier():
		return t.invalid(fault.InvalidParameter,
			"is a %s table; use TTL, because RETAIN applies only to USER and SHARED tables", t.Kind)
	case t.Retain == 0 || t.RetainBy == 0:
		return t.invalid(fault.InvalidParameter, "needs both RETAIN and RETAIN_BY, as in "+
			"(RETAIN = '90d', RETAIN_BY = 'created'); RETAIN = 'none' removes both")
	case i < 0:
		return t.invalid(fault.Unsupported, "cannot drop its RETAIN_BY column; choose another "+
			"column, or run ALTER TABLE %s SET (RETAIN = 'none') first", t.FullName())
	}
	c := &t.Columns[i]
	if k := c.Type.Kind; k != value.Date && k != value.DateTime && k != value.Timestamp {
		return t.invalid(fault.InvalidParameter, "cannot have RETAIN_BY column %s of type %s; use a "+
			"TIMESTAMP, DATETIME or DATE column", c.Name, c.Type.SQL())
	}
	return checkSpan("RETAIN", t.Retain)
}

// setRetain applies the options RETAIN and RETAIN_BY.
func (a *alteration) setRetain(set *SetOptions) error {
	assign(&a.t.Retain, set.Retain)
	if a.t.Retain == 0 || set.RetainBy != nil {
		a.t.RetainBy = 0
	}
	if set.RetainBy == nil || *set.RetainBy == "" {
		return nil
	}
	i, err := a.find(*set.RetainBy)
	if err == nil {
		a.t.RetainBy = a.t.Columns[i].ID
	}
	return err
}
