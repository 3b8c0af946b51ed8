package action

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/member"
	"github.com/kalamdb/kalamdb-go/core/schedule"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

const (
	lookEvery = 5 * time.Second
	silent    = 10 * time.Second // after which a node is down
	keepFor   = 30 * 24 * time.Hour
	trimChunk = 1000
)

// Watcher notes alarms of storages, and nodes that come, go or fall silent. Each node has one: the
// first that sees an alarm notes it, and the leader of the system tables what becomes of nodes. It
// is used by one goroutine at a time.
type Watcher struct {
	*system.Tables // which write also where the disk is full
	Node           ident.NodeID
	Alarms         func() []storage.Alarm
	Leads          func() bool   // the system tables
	Members        *member.Book  // nil for a server alone
	Watch          *member.Watch // likewise
	Now            func() time.Time

	began time.Time
}

// condition is what is so, and was noted, of a storage or a node. Its document is there for as long
// as that is so.
type condition struct {
	Node  ident.NodeID `json:"node,omitempty"`  // that has seen an alarm
	State string       `json:"state,omitempty"` // of a node
}

// Entries are what is done from time to time.
func (w *Watcher) Entries() []schedule.Entry {
	return []schedule.Entry{
		{Name: "note alarms and changes of nodes", Times: schedule.Every(lookEvery),
			First: schedule.AtOnce, Run: w.Look},
		{Name: "remove old actions", Flow: "remove_old_actions", Times: schedule.Every(time.Hour),
			Place: schedule.SystemLeader, Run: w.Trim},
	}
}

// Look notes what has changed since it, or another node, has looked last.
func (w *Watcher) Look(ctx context.Context) error {
	was := make(map[string]condition)
	v := w.DB.View()
	err := catalog.KeptConditions.EachNamed(w.DB, v, func(_ ident.UserID, name string, _ clock.Seq,
		decode func(any) error,
	) error {
		var c condition
		err := decode(&c)
		was[name] = c
		return err
	})
	v.Release()
	if err == nil {
		err = w.alarms(ctx, was)
	}
	if err == nil && w.Members != nil && w.Leads() {
		err = w.nodes(ctx, was)
	}
	return err
}

// Names of conditions.
const (
	ofStorage = "storage "
	ofNode    = "node "
	ofDisk    = "disk of node "
)

func (w *Watcher) alarms(ctx context.Context, was map[string]condition) error {
	now := make(map[string]bool)
	for _, a := range w.Alarms() {
		name := ofStorage + string(a.Storage)
		if a.Storage == "" { // the store itself has no room
			name = ofDisk + fmt.Sprint(w.Node)
		}
		now[name] = true
		if _, known := was[name]; known {
			continue
		}
		err := w.note(ctx, name, &condition{Node: w.Node}, Action{Name: Storage,
			Object: strings.TrimPrefix(name, ofStorage), Outcome: "failing", Detail: a.Message})
		if err != nil {
			return err
		}
	}
	for name, c := range was {
		if c.Node == 0 || now[name] || c.Node != w.Node && !w.gone(c.Node) {
			continue
		}
		err := w.note(ctx, name, nil, Action{Name: Storage,
			Object: strings.TrimPrefix(name, ofStorage), Outcome: "ended"})
		if err != nil {
			return err
		}
	}
	return nil
}

// gone reports whether a node that has seen an alarm is none any more. Others tell of theirs then.
func (w *Watcher) gone(id ident.NodeID) bool {
	if w.Members == nil {
		return true
	}
	nodes, err := w.Members.Nodes()
	for _, n := range nodes {
		if n.ID == id {
			return n.State == member.Gone
		}
	}
	return err == nil
}

// States of nodes, beside those that they have as members.
const (
	down = "down"
	up   = "up"
)

func (w *Watcher) nodes(ctx context.Context, was map[string]condition) error {
	nodes, err := w.Members.Nodes()
	if err != nil {
		return err
	}
	first := true // nothing was noted yet, and who is there has not come now
	for _, n := range nodes {
		_, known := was[ofNode+fmt.Sprint(n.ID)]
		first = first && !known
	}
	for _, n := range nodes {
		name := ofNode + fmt.Sprint(n.ID)
		old, known := was[name]
		state := string(n.State)
		if n.State == member.Present {
			if state = up; !w.answers(n.ID) {
				state = down
			}
		}
		if old.State == state || !known && n.State == member.Gone {
			continue
		}
		a := Action{Name: Node, Object: name, Outcome: state, Detail: n.API}
		if !known {
			a.Outcome = "joined"
		}
		if first {
			a = Action{}
		}
		if err := w.note(ctx, name, &condition{State: state}, a); err != nil {
			return err
		}
	}
	return nil
}

// answers reports whether a node has been heard of lately.
func (w *Watcher) answers(id ident.NodeID) bool {
	if w.began.IsZero() {
		w.began = w.Now()
	}
	h, last := w.Watch.Heard(id), w.began
	if h.Last.After(last) {
		last = h.Last
	}
	return h.Err == nil || w.Now().Sub(last) < silent
}

// note stores what is so from now on, nil for nothing, and the action that it is, unless that has
// no name. Nothing is stored where another node was faster.
func (w *Watcher) note(ctx context.Context, name string, c *condition, a Action) error {
	seq, err := w.Get(catalog.KeptConditions, name, new(condition))
	if err != nil || c == nil && seq == 0 || c != nil && c.Node != 0 && seq > 0 {
		return err
	}
	write := catalog.KeptConditions.Delete(name, seq)
	if c != nil {
		if write, err = catalog.KeptConditions.Put(name, c, seq); err != nil {
			return err
		}
	}
	writes := []writeset.Write{write}
	if a.Name != "" {
		a.Time = w.Now().UTC()
		put, err := catalog.KeptActions.Put(key(a.Time)+name, a, 0)
		if err != nil {
			return err
		}
		writes = append(writes, put)
	}
	err = w.Write(ctx, writes...)
	if fault.Is(err, fault.TransactionConflict) || fault.Is(err, fault.DuplicateKey) {
		err = nil
	}
	return err
}

// key begins the names of documents, which sort by time.
func key(t time.Time) string { return fmt.Sprintf("%019d ", t.UnixMicro()) }

// Trim removes what happened long ago.
func (w *Watcher) Trim(ctx context.Context) error {
	for n := trimChunk; n == trimChunk; {
		v := w.DB.View()
		before := w.Guard.Settled(w.Now()).Add(-keepFor)
		old, err := catalog.KeptActions.Below(w.DB, v, key(before), trimChunk)
		v.Release()
		if n = len(old); err == nil && n > 0 {
			err = w.Write(ctx, old...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Newest returns the newest alarms and changes of nodes, so many at most.
func (w *Watcher) Newest(limit int) (all []Action, err error) {
	v := w.DB.View()
	defer v.Release()
	err = catalog.KeptActions.Newest(w.DB, v, "", func(decode func(any) error) error {
		if len(all) == limit {
			return errEnough
		}
		var a Action
		err := decode(&a)
		all = append(all, a)
		return err
	})
	if err == errEnough { //nolint:errorlint // it comes back as it is
		err = nil
	}
	return all, err
}

var errEnough = fault.New(fault.Internal, "enough")
