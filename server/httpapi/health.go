package httpapi

import (
	"net/http"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/internal/disk/diskhealth"
	"github.com/kalamdb/kalamdb-go/internal/transport/contact"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

// healthAnswer is the response of the health routes.
type healthAnswer struct {
	wire.HealthResponse
	contact.Faults
	// DiskStalled is sent to everyone, because nobody may be able to log in to see the alarm.
	DiskStalled bool `json:"disk_stalled,omitempty"`
}

// tellState says how the engine does, and the details to those whom they concern.
func (a *API) tellState(answer *healthAnswer, parts *Parts, r *http.Request) {
	local := r.Header.Get("Origin") == "" && a.isLocalProgram(r)
	if local {
		answer.RootPasswordFile = parts.Accounts.RootPasswordFile()
	}
	if parts.Features != nil {
		answer.Features = parts.Features()
	}
	if parts.Alarms == nil {
		return
	}
	alarms := parts.Alarms()
	if len(alarms) > 0 && answer.Status == wire.Healthy {
		answer.Status = wire.Degraded
	}
	answer.DiskStalled = slices.ContainsFunc(alarms, func(a storage.Alarm) bool {
		return a.Code == diskhealth.AlarmStalled
	})
	x := exchange{Parts: parts, r: r}
	if len(alarms) == 0 || !local && x.operator() != nil {
		return
	}
	for _, alarm := range alarms {
		answer.Alarms = append(answer.Alarms, wire.Alarm{
			Storage: string(alarm.Storage), Code: string(alarm.Code), Message: alarm.Message,
			Since: alarm.Since.UTC(),
		})
	}
}

// healthcheck answers 200 as soon as statements are served; wire.PathLive
// answers it as long as the process does. It takes no part in the limit of
// requests in flight.
func (a *API) healthcheck(w http.ResponseWriter, r *http.Request) {
	parts := a.parts.Load()
	w.Header().Set("Cache-Control", "no-store") // clients rely on the features being current
	origin := r.Header.Get("Origin")
	if origin != "" && parts != nil && parts.Callers.CheckOrigin(r) == nil {
		allowOrigin(w.Header(), origin, "GET, HEAD")
		if r.Method == http.MethodOptions {
			w.WriteHeader(http.StatusNoContent)
			return
		}
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		a.fail(w, r, http.StatusMethodNotAllowed, fault.New(fault.Unsupported,
			"%s does not support method %.16q; use GET", r.URL.Path, r.Method), reply.NoTook)
		return
	}
	health := *a.health.Load()
	status := http.StatusOK
	behind := parts != nil && parts.CaughtUp != nil && r.URL.Path != wire.PathLive &&
		!parts.CaughtUp(r.Context())
	if health != wire.Healthy && r.URL.Path != wire.PathLive ||
		behind && r.URL.Path == wire.PathReady {
		status = http.StatusServiceUnavailable
		w.Header().Set("Retry-After", "1")
	}
	if health == wire.Healthy && behind {
		health = wire.Degraded // the system group has no leader, or a leader is ahead
	}
	answer := healthAnswer{HealthResponse: wire.HealthResponse{
		Status: health, Version: a.opts.Version, Revision: a.opts.Revision,
		APIVersion: wire.APIVersion,
	}}
	if parts != nil {
		a.tellState(&answer, parts, r)
	}
	if behind {
		answer.Faults = parts.faults()
	}
	a.sent(r, reply.JSON(w, status, answer, reply.NoTook))
}
