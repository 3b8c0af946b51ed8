package engine

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/action"
	"github.com/kalamdb/kalamdb-go/core/activity"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/figures"
	"github.com/kalamdb/kalamdb-go/core/listing"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/live"
)

// monitoringServices report what the database does.
type monitoringServices struct {
	audit    *audit.Log
	actions  *action.Watcher
	sessions *activity.Sessions
	figures  *figures.Sources
}

// openMetrics connects the metrics to their sources.
func (e *Engine) openMetrics(context.Context) error {
	*e.figures = figures.Sources{
		DB: e.db, Disk: e.disk, Log: e.log, Machine: e.machine, Exec: e.exec.Executor, Auth: e.auth,
		Hub: e.hub, Tier: e.cold, Copies: e.copies, Jobs: e.jobs, Storages: e.storages, Topics: e.Topics,
		Watch: e.self.Watch, Route: e.route, Now: e.opts.Now, Started: e.opts.Now(),
		Webhooks: e.webhooks,
		Backups:  e.backups, Erasures: e.erasures, Flows: e.Flows, Signup: e.signup,
	}
	return nil
}

// systemTables returns the source of the rows of all system tables.
func (e *Engine) systemTables(board *activity.Board) *listing.Tables {
	return listing.New(listing.Sources{
		DB: e.db, Log: e.tables.Log, Catalog: e.catalog, Audit: e.audit, Jobs: e.jobs, Groups: e.groups,
		Schedule: e.schedule, Storages: e.storages, Hub: e.hub, Members: e.self.Book,
		Watch: e.self.Watch, OthersLive: e.self.LiveQueries, Settings: e.opts.Settings,
		Figures: e.figures.Rows, Nodes: e.nodes, Held: e.held, Files: e.copies.Manager,
		Processes: remote.NewPoll(e.nodes, "processes", board.List).All,
		Slow:      remote.NewPoll(e.nodes, "slow", board.Slow).All,
		Sessions:  remote.NewPoll(e.nodes, "sessions", e.sessions.List).All,
		Meter:     board.Meter,
		Owners:    e.Owners, Backups: e.Backups, Flows: e.Flows,
		Actions: e.actions, Joining: e.joining, Push: e.push,
		Deny: e.opts.Deny, Signup: e.opts.Signup.AdmitsStrangers(),
		UsersCreateGroups: e.opts.UserGroups,
	})
}

// Figures returns the engine's current metrics, ordered by name.
func (e *Engine) Figures() (all []Figure) {
	for _, f := range e.figures.All() {
		all = append(all, Figure(f))
	}
	return all
}

// Spreads returns histograms of the durations of statements, commits and disk syncs.
func (e *Engine) Spreads() []Spread { return e.figures.Spreads() }

// Alarms returns the current problems that need an operator's attention. The alarms of
// the store, its disk and the clock have an empty storage id.
func (e *Engine) Alarms() []storage.Alarm { return append(e.storageAlarms(), e.clockAlarms()...) }

func (e *Engine) storageAlarms() []storage.Alarm {
	alarms := e.storages.Alarms()
	if a := e.diskAlarm(); a != nil {
		return append(alarms, *a) // measuring the free space could hang too
	}
	if why, since := e.room.Full(); why != nil {
		alarms = append(alarms, storage.Alarm{Code: why.Code, Message: why.Message, Since: since})
	}
	return alarms
}

// Sockets registers a function that returns the open WebSocket and MySQL connections.
// system.sessions lists them, together with the clients that call Execute with
// Request.Remote set and no Request.Session.
func (e *Engine) Sockets(f func() []activity.Session) { e.sessions.Sockets(f) }

// LiveQueries returns an owner's open live queries on this node, or all of this node's
// live queries if owner is "".
func (e *Engine) LiveQueries(owner ident.UserID) []live.Info { return e.hub.List(owner) }

// TrimAudit removes the rows of system.audit_log that are older than
// Options.AuditRetention. The engine also does this periodically.
func (e *Engine) TrimAudit(ctx context.Context) error { return e.retention.TrimAudit(ctx) }
