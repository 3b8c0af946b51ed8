package flows

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	names "github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// System has the server's maintenance read as flows in the namespace system. What people change of
// it is stored, and all nodes follow that. It is safe for concurrent use.
type System struct {
	*system.Tables
	Schedule *schedule.Scheduler
	Now      func() time.Time
	// Deprecated: UpgradedTo03 is ignored, since every node runs release 0.4 or later.
	UpgradedTo03 func() bool
}

// Follow has the schedule of this node go by what is stored.
func (s *System) Follow() error {
	all := make(map[string]schedule.Change)
	v := s.DB.View()
	defer v.Release()
	err := catalog.KeptSchedules.EachNamed(s.DB, v, func(_ ident.UserID, name string, _ clock.Seq,
		decode func(any) error,
	) error {
		var c schedule.Change
		err := decode(&c)
		all[name] = c
		return err
	})
	if err == nil {
		s.Schedule.Follow(all)
	}
	return err
}

// MaySee reports whether somebody may know of the server's own flows, and change them.
func MaySee(id session.Identity) bool { return access.Manages(id.Role) && id.As == "" }

// ref returns the name of the server's own flow that a statement is about, nil for another's.
func (s *System) ref(c *statement.Call) *ast.FlowRef {
	n, ok := c.Statement.Node.(interface{ Ref() *ast.FlowRef })
	if !ok || n.Ref().Flow == "" {
		return nil
	}
	if ns, err := c.In(n.Ref().Namespace); err != nil || ns != names.Namespace {
		return nil
	}
	return n.Ref()
}

// do runs a statement about one of the server's own flows.
func (s *System) do(ctx context.Context, c *statement.Call, r *ast.FlowRef) (
	*statement.Answer, error,
) {
	name := names.Namespace + "." + r.Flow
	if !MaySee(c.ID) {
		return nil, fault.New(fault.PermissionDenied,
			"flow %s is in the namespace of system flows, which only a dba may change; use "+
				"another namespace", name)
	}
	if n, ok := c.Statement.Node.(*ast.CreateFlow); ok {
		return nil, fault.New(fault.PermissionDenied, "the namespace system is reserved for "+
			"system flows; create %s in another namespace", n.Flow)
	}
	all := s.Schedule.List()
	i := slices.IndexFunc(all, func(e schedule.State) bool { return e.Flow == r.Flow })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "flow %s does not exist; see SHOW FLOWS", name)
	}
	switch n := c.Statement.Node.(type) {
	case *ast.AlterFlow:
		return said("flow %s changed", name), s.alter(ctx, &all[i], n)
	case *ast.RunFlow:
		if n.Args != "" {
			return nil, fault.New(fault.InvalidParameter, "flow %s takes no arguments; omit WITH",
				name)
		}
		return said(
			"flow %s started; see system.schedules for its outcome and system.jobs for its jobs",
			name), s.run(ctx, c, r.Flow)
	case *ast.DropFlow:
		return nil, fault.New(fault.Unsupported, "flow %s is a system flow and can't be dropped; "+
			"use ALTER FLOW to change its schedule", name)
	}
	return nil, fault.New(fault.Unsupported, "flow %s is a system flow and has no runs to show "+
		"or repeat; see system.schedules for its outcome and system.jobs for its jobs", name)
}

func said(format string, args ...any) *statement.Answer {
	return &statement.Answer{Message: fmt.Sprintf(format, args...)}
}

// statementWriter is the part of core/exec's statement.Runner that writes once per request id, and
// in the statement's transaction.
type statementWriter interface {
	Write(ctx context.Context, plan func(*command.Request) (*result.Result, error),
		committed func() error) (result.Rows, error)
}

// run requests a run of an entry by incrementing its counter, which all nodes watch.
func (s *System) run(ctx context.Context, c *statement.Call, name string) error {
	w, ok := c.Runner.(statementWriter)
	if !ok {
		return fault.New(fault.Internal, "RUN FLOW must be run by the engine")
	}
	_, err := w.Write(ctx, func(*command.Request) (*result.Result, error) {
		var change schedule.Change
		seq, err := s.Get(catalog.KeptSchedules, name, &change)
		if err != nil {
			return nil, err
		}
		change.Runs++
		put, err := catalog.KeptSchedules.Put(name, change, seq)
		if err != nil {
			return nil, err
		}
		planned := &result.Result{Writes: new(writeset.Set)}
		planned.Writes.Add(put)
		return planned, nil
	}, s.Follow)
	return err
}

// usual is the schedule that an entry was made with.
const usual = "default"

func (s *System) alter(ctx context.Context, e *schedule.State, n *ast.AlterFlow) error {
	if !reflect.ValueOf(n.Set).IsZero() {
		return fault.New(fault.InvalidParameter, "flow system.%s is a system flow, so only its "+
			"schedule can be set; use SET (schedule = '0 3 * * *')", e.Flow)
	}
	if n.Pause != nil && *n.Pause && e.Needed != "" {
		return fault.New(fault.Unsupported, "flow system.%s can't be paused: %s; use SET "+
			"(schedule = ...) to change when it runs", e.Flow, e.Needed)
	}
	set := ""
	if n.Cron != nil && *n.Cron != usual {
		times, err := schedule.Parse(*n.Cron)
		if err != nil {
			return err
		}
		if e.Needed != "" && !times.Often(s.Now()) {
			return fault.New(fault.InvalidParameter,
				"flow system.%s must run at least once a day: %s",
				e.Flow, e.Needed)
		}
		set = times.String()
	}
	return s.change(ctx, e.Flow, func(c *schedule.Change) {
		if n.Cron != nil {
			c.Schedule = set
		}
		if n.Pause != nil {
			c.Paused = *n.Pause
		}
	})
}

// change stores a change of an entry, and has this node go by it; the others follow.
func (s *System) change(ctx context.Context, name string, f func(*schedule.Change)) error {
	err := system.Retry(ctx, func() error {
		var c schedule.Change
		seq, err := s.Get(catalog.KeptSchedules, name, &c)
		if err != nil {
			return err
		}
		f(&c)
		return s.Put(ctx, catalog.KeptSchedules, name, c, seq)
	})
	if err != nil {
		return err
	}
	return s.Follow()
}
