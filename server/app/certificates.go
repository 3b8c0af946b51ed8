package app

import (
	"crypto/x509"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/server/certs"
	"github.com/kalamdb/kalamdb-go/server/metrics"
)

func (h *https) status() []certs.Status {
	switch {
	case h == nil:
		return nil
	case h.files != nil:
		return h.files.Status()
	}
	return h.auto.Status()
}

// firstToExpire returns the certificate that expires first, or nil if there is none.
func (h *https) firstToExpire() (first *x509.Certificate) {
	for _, s := range h.status() {
		if s.Leaf != nil && (first == nil || s.Leaf.NotAfter.Before(first.NotAfter)) {
			first = s.Leaf
		}
	}
	return first
}

// metrics returns the expiry of each certificate.
func (h *https) metrics() (all []engine.Figure) {
	for _, s := range h.status() {
		if s.Leaf != nil {
			all = append(all, metrics.Certificate(s.Domain, s.Leaf.NotBefore, s.Leaf.NotAfter)...)
		}
	}
	return all
}

// alarms returns at most one alarm for each code, because the code identifies its metric.
func (h *https) alarms() (all []storage.Alarm) {
	for _, s := range h.status() {
		if s.Problem == nil {
			continue
		}
		code := fault.Code(s.Problem.Code)
		if i := slices.IndexFunc(all, func(a storage.Alarm) bool { return a.Code == code }); i >= 0 {
			all[i].Message += "; " + s.Problem.Message
			continue
		}
		all = append(all, storage.Alarm{Code: code, Message: s.Problem.Message, Since: s.Problem.Since})
	}
	return all
}

// monitoredEngine adds the alarms of the certificates to those of the engine.
type monitoredEngine struct {
	*engine.Engine
	https *https
}

// Alarms implements metrics.Source.
func (m monitoredEngine) Alarms() []storage.Alarm {
	return append(m.Engine.Alarms(), m.https.alarms()...)
}
