package model

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// CanFill returns an error unless the model's vectors fit a column.
func (d *Definition) CanFill(c *ddl.Column) error {
	switch {
	case d.Dimensions == 0 || !modelapi.API(d.API).CanEmbed():
		return fault.New(fault.InvalidParameter, "model %s can't fill column %s; use a model for "+
			"embeddings that has the option dimensions", d.Name, c.Name)
	case d.Dimensions != int(c.Type.Length):
		return fault.New(fault.TypeMismatch, "model %s has %d dimensions, but column %s has the type "+
			"%s; declare it as EMBEDDING(%[2]d)", d.Name, d.Dimensions, c.Name, c.Type.SQL())
	}
	return nil
}

// PaidBy returns a handle whose calls count against the limit of another payer.
func (h *Handle) PaidBy(payer session.Identity) *Handle {
	other := *h
	other.caller.Payer = payer
	return &other
}

// FillStatus describes the filling of EMBED columns in the shards that one node leads.
type FillStatus struct {
	Pending         int64             // rows known to be waiting
	Filled, Refused int64             // since the node's start
	Problems        map[string]string // by the name of the model; must not be modified
}

// Filling returns the status that was last reported.
func (s *Service) Filling() FillStatus {
	if status := s.filling.Load(); status != nil {
		return *status
	}
	return FillStatus{}
}

// ReportFilling publishes a status, for metrics and SHOW MODELS.
func (s *Service) ReportFilling(status FillStatus) { s.filling.Store(&status) }

// CallsPerHour returns the limit of each user, which is negative if there is none.
func (s *Service) CallsPerHour() int { return s.budgets.limit }
