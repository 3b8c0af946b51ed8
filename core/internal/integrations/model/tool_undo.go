package model

import (
	"github.com/kalamdb/kalamdb-go/core/internal/request/procedure"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// WritesAsDefiner reports whether a procedure that [Handle.Tool] has accepted may write with its
// definer's rights, which UNDO CHANGES refuses to take back.
func (h *Handle) WritesAsDefiner(name string) (bool, error) {
	var d procedure.Definition
	seq, err := h.service.deps.Tables.Get(catalog.KeptProcedures, name, &d)
	if seq == 0 || err != nil {
		return false, err
	}
	p, err := d.Compile()
	return err == nil && p.Writes && !p.Invoker, err
}
