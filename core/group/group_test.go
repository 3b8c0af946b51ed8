package group_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
	"github.com/kalamdb/kalamdb-go/store/memkv"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// world is a store in memory with groups.
type world struct {
	*group.Groups
	t    *testing.T
	log  *failing
	last int // number of the last change
}

// failing is a log that refuses the commands for which fails is true.
type failing struct {
	replica.Log
	fails func(*command.Command) bool
}

var errCrash = errors.New("the node is lost")

func (f *failing) Propose(ctx context.Context, c *command.Command) (apply.Outcome, error) {
	if f.fails != nil && f.fails(c) {
		return apply.Outcome{}, errCrash
	}
	return f.Log.Propose(ctx, c)
}

func open(t *testing.T) *world {
	t.Helper()
	db, err := store.Open("", store.Options{Engine: memkv.Name, Shards: 3, OpenEngine: memkv.Open})
	must(t, err)
	t.Cleanup(func() { must(t, db.Close()) })
	m, err := apply.Open(db)
	must(t, err)
	ck, err := replica.NewClock(db, time.Now)
	must(t, err)
	local, err := replica.NewLocal(db, m, ck, replica.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, local.Close()) })
	log := &failing{Log: local}
	first := &command.Command{Clock: ck.Now()}
	for _, k := range catalog.AllKept() {
		first.Fences = append(first.Fences, command.Fence{Table: k.Table().ID, Min: k.Table().Version,
			Partition: k.Table().Partition(ident.SystemShard)})
	}
	_, err = replica.Propose(t.Context(), log, first)
	must(t, err)
	cat, err := catalog.Open(db)
	must(t, err)
	nodes := remote.NewNodes(remote.Options{Log: log})
	t.Cleanup(nodes.Close)
	return &world{t: t, log: log, Groups: group.New(group.Parts{
		Tables:  &system.Tables{DB: db, Log: log, Clock: ck},
		Machine: m, Catalog: cat, Nodes: nodes,
	})}
}

// as returns a change of the group team that somebody asks for.
func (w *world) as(u ident.UserID, k group.Kind, member ident.UserID, r ident.MemberRole) group.Change {
	w.last++
	return group.Change{Kind: k, Group: "team", By: group.Asker{User: u}, Member: member, Role: r,
		At: time.Unix(int64(w.last), 0).UTC(), ID: fmt.Sprint("change ", w.last)}
}

// does makes a change, which has to succeed.
func (w *world) does(c group.Change) group.Outcome {
	w.t.Helper()
	out, err := w.Change(w.t.Context(), c)
	if err != nil {
		w.t.Errorf("%s of %s by %s: %v", c.Kind, c.Member, c.By.User, err)
	}
	return out
}

// refuses has to be told of an error.
func (w *world) refuses(code fault.Code, c group.Change) {
	w.t.Helper()
	if out, err := w.Change(w.t.Context(), c); !fault.Is(err, code) {
		w.t.Errorf("%s of %s by %s: %+v, %v; not %s", c.Kind, c.Member, c.By.User, out, err, code)
	}
}

// look returns the group team, and a user in it.
func (w *world) look(u ident.UserID) (*group.Group, group.Member) {
	w.t.Helper()
	v := w.Reader.DB.View()
	defer v.Release()
	g, err := w.Find(v, "team")
	must(w.t, err)
	m, err := w.Member(v, "team", u)
	must(w.t, err)
	role, err := w.Role(v, "team", u)
	must(w.t, err)
	if role != m.Role {
		w.t.Errorf("the role of %s is %q and %q", u, role, m.Role)
	}
	return g, m
}

// groupsOf returns the hints that a user belongs to a group.
func (w *world) hints(u ident.UserID) (all []ident.GroupID) {
	w.t.Helper()
	v := w.Reader.DB.View()
	defer v.Release()
	must(w.t, w.Joined(v, u, func(g ident.GroupID, _ time.Time) error { all = append(all, g); return nil }))
	return all
}

func TestGroups_roles(t *testing.T) {
	w := open(t)
	w.refuses(fault.GroupNotFound, w.as("ann", group.Add, "bob", ident.Reader))
	w.does(w.as("ann", group.Create, "", ""))
	w.does(w.as("ann", group.Add, "bob", ident.Writer))
	w.does(w.as("ann", group.Add, "cleo", ident.Reader))

	for _, u := range []ident.UserID{"bob", "cleo"} {
		w.refuses(fault.PermissionDenied, w.as(u, group.Add, "dan", ident.Reader))
		w.refuses(fault.PermissionDenied, w.as(u, group.Set, u, ident.Admin))
		w.refuses(fault.PermissionDenied, w.as(u, group.Remove, "ann", ""))
		w.refuses(fault.PermissionDenied, w.as(u, group.Rename, "", ""))
		w.refuses(fault.PermissionDenied, w.as(u, group.Drop, "", ""))
	}
	for _, k := range []group.Kind{group.Add, group.Set, group.Remove, group.Rename, group.Drop} {
		w.refuses(fault.GroupNotFound, w.as("dan", k, "dan", ident.Admin))
	}
	w.refuses(fault.AlreadyExists, w.as("ann", group.Add, "bob", ident.Admin))
	w.refuses(fault.NotFound, w.as("ann", group.Set, "dan", ident.Admin))

	w.refuses(fault.InUse, w.as("ann", group.Remove, "ann", ""))
	w.refuses(fault.InUse, w.as("ann", group.Set, "ann", ident.Writer))
	w.does(w.as("ann", group.Set, "bob", ident.Admin))
	w.does(w.as("ann", group.Remove, "ann", ""))
	w.refuses(fault.GroupNotFound, w.as("ann", group.Add, "ann", ident.Admin))
	w.does(w.as("cleo", group.Remove, "cleo", ""))
	g, bob := w.look("bob")
	if g.Members != 1 || g.Admins != 1 || bob.Role != ident.Admin {
		t.Errorf("in the end: %+v, %+v", g, bob)
	}
	if got := w.hints("ann"); len(got) > 0 {
		t.Errorf("ann has left, and is said to belong to %q", got)
	}
	w.does(group.Change{Kind: group.Forget, Group: "team", Member: "bob", By: group.Asker{All: true}})
	if g, bob := w.look("bob"); g.Members != 0 || g.Admins != 0 || bob.Role != "" {
		t.Errorf("bob is forgotten: %+v, %+v", g, bob)
	}
}

// A change that has to run again, since its node was lost, is done once.
func TestGroups_repeat(t *testing.T) {
	w := open(t)
	made := w.as("ann", group.Create, "", "")
	added := w.as("ann", group.Add, "bob", ident.Writer)
	left := w.as("bob", group.Remove, "bob", "")
	for _, c := range []group.Change{made, added, left} {
		first := w.does(c)
		if again := w.does(c); again != first || !first.Changed {
			t.Errorf("%s says %+v, then %+v", c.Kind, first, again)
		}
	}
	if out := w.does(w.as("ann", group.Create, "", "")); out.Changed {
		t.Errorf("the group is made again: %+v", out)
	}
	if out := w.does(w.as("ann", group.Add, "ann", ident.Admin)); out.Changed {
		t.Errorf("the member is added again: %+v", out)
	}
}

// A node is lost between two steps: there may be a hint too many, and none is missing.
func TestGroups_stepsInOrder(t *testing.T) {
	w := open(t)
	w.does(w.as("ann", group.Create, "", ""))
	at := func(table *catalog.Kept) func(*command.Command) bool {
		return func(c *command.Command) bool {
			return slices.ContainsFunc(c.Writes, func(w command.Write) bool {
				return w.Table == table.Table().ID
			})
		}
	}
	try := func(c group.Change, lost *catalog.Kept) {
		t.Helper()
		w.log.fails = at(lost)
		if _, err := w.Change(t.Context(), c); err == nil {
			t.Errorf("%s is done without its last step", c.Kind)
		}
		w.log.fails = nil
	}
	add := w.as("ann", group.Add, "bob", ident.Writer)
	try(add, catalog.KeptJoined)
	if _, bob := w.look("bob"); bob.Role != "" {
		t.Errorf("bob is a member without a hint")
	}
	try(add, catalog.KeptMembers)
	if _, bob := w.look("bob"); bob.Role != "" || len(w.hints("bob")) != 1 {
		t.Errorf("after the first step: %+v, %q", bob, w.hints("bob"))
	}
	list, err := w.List(t.Context(), group.Asker{User: "bob"})
	if err != nil || len(list) > 0 {
		t.Errorf("bob is told of %v, %v", list, err)
	}
	w.does(add)
	remove := w.as("ann", group.Remove, "bob", "")
	try(remove, catalog.KeptJoined)
	if _, bob := w.look("bob"); bob.Role != "" || len(w.hints("bob")) != 1 {
		t.Errorf("after the first step of the removal: %+v, %q", bob, w.hints("bob"))
	}
	w.does(w.as("ann", group.Add, "bob", ident.Reader))
	w.does(w.as("ann", group.Remove, "bob", ""))
	if got := w.hints("bob"); len(got) > 0 {
		t.Errorf("in the end bob has %q", got)
	}
}

// Members are added at once, by two admins who also let each other go.
func TestGroups_atOnce(t *testing.T) {
	w := open(t)
	w.does(w.as("ann", group.Create, "", ""))
	w.does(w.as("ann", group.Add, "bob", ident.Admin))
	var all sync.WaitGroup
	const many = 50
	for i := range many {
		c := w.as("ann", group.Add, ident.UserID(fmt.Sprint("user", i)), ident.Reader)
		all.Go(func() { w.does(c) })
	}
	all.Wait()
	last := make([]error, 2)
	for i, u := range []ident.UserID{"ann", "bob"} {
		c := w.as(u, group.Remove, u, "")
		all.Go(func() { _, last[i] = w.Change(t.Context(), c) })
	}
	all.Wait()
	if (last[0] == nil) == (last[1] == nil) {
		t.Errorf("both admins leave, or none: %v, %v", last[0], last[1])
	}
	g, _ := w.look("")
	if g.Members != many+1 || g.Admins != 1 {
		t.Errorf("there are %d members, %d admins", g.Members, g.Admins)
	}
	members, err := w.Members(t.Context(), group.Asker{User: "user7"}, "team")
	if err != nil || len(members) != many+1 {
		t.Errorf("%d members are listed, %v", len(members), err)
	}
	if _, err := w.Members(t.Context(), group.Asker{User: "eve"}, "team"); !fault.Is(err,
		fault.GroupNotFound) {
		t.Errorf("eve hears of the members: %v", err)
	}
}

func TestGroups_drop(t *testing.T) {
	w := open(t)
	w.does(w.as("ann", group.Create, "", ""))
	w.does(w.as("ann", group.Add, "bob", ident.Writer))
	_, bob := w.look("bob")
	w.does(w.as("ann", group.Drop, "", ""))
	if g, ann := w.look("ann"); g != nil || ann != (group.Member{}) {
		t.Errorf("after it was dropped: %v, %v", g, ann)
	}
	for _, m := range []group.Member{bob, {}} {
		if err := w.write(m); err == nil {
			t.Errorf("a write of %q in a dropped group", m.User)
		}
	}
	if out := w.does(w.as("cleo", group.Create, "", "")); !out.Leaving || out.Changed {
		t.Errorf("its id is taken at once: %+v", out)
	}
	gone, err := w.Dropped(t.Context())
	if err != nil || !slices.Equal(gone, []ident.GroupID{"team"}) {
		t.Errorf("dropped are %q, %v", gone, err)
	}
	free, err := w.Disband(t.Context(), "team")
	must(t, err)
	if got := append(w.hints("ann"), w.hints("bob")...); len(got) > 0 {
		t.Errorf("members still know of %q", got)
	}
	must(t, free(t.Context()))
	if free, err := w.Disband(t.Context(), "team"); free != nil || err != nil {
		t.Errorf("it is removed again: %v", err)
	}
}

// write has the shard of the group take nothing but what depends on a member who is as m.
func (w *world) write(m group.Member) error {
	w.t.Helper()
	out, err := replica.Propose(w.t.Context(), w.log, &command.Command{
		Shard: keyspace.ShardOf("team", w.Reader.DB.Shards()), Clock: w.Clock.Now(),
		Writes: group.Unchanged("team", m),
	})
	must(w.t, err)
	return out.Err
}

func TestUnchanged(t *testing.T) {
	w := open(t)
	w.does(w.as("ann", group.Create, "", ""))
	w.does(w.as("ann", group.Add, "bob", ident.Writer))
	_, before := w.look("bob")
	w.does(w.as("ann", group.Add, "cleo", ident.Writer))
	must(t, w.write(before)) // others come and go
	must(t, w.write(group.Member{}))
	w.does(w.as("ann", group.Set, "bob", ident.Reader))
	if err := w.write(before); !fault.Is(err, fault.TransactionConflict) {
		t.Errorf("a write of who was a writer: %v", err)
	}
	_, now := w.look("bob")
	must(t, w.write(now))
	w.does(w.as("ann", group.Remove, "bob", ""))
	if err := w.write(now); err == nil {
		t.Error("a write of who was a member")
	}
}
