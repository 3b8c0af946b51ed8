package gather

import (
	"cmp"
	"context"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// Statement is the execution that opens a set of owners. Its rights have been checked.
type Statement struct {
	Env    *result.Env
	Rights *access.Rights
	Table  *ddl.Table
	// Changed is the table that the statement changes as a step of a job, or 0.
	Changed ident.TableID
	// InView reports whether a shard can be read from Env.View.
	InView func(ident.ShardID) bool
	// State is the reading.State of Env.
	State interface {
		IsBlocked(ident.ShardID, ident.UserID) bool
	}
}

// source is a set of owners in one execution. It is used by one goroutine.
type source struct {
	Statement
	reader *Reader
	set    result.OwnerSet
	inView []bool          // by shard; fixed, because shards move while a statement runs
	shards []ident.ShardID // that are read from the view

	asOf clock.Seq // 0 for the present; see ReadAsOf

	group  ident.GroupID  // whose members are read
	listed []ident.UserID // the owners, unless set is AllOwners; members are listed on demand

	cache      map[string]*page // of lookups, which a join repeats
	cacheBytes int

	current *walk // that has yielded the last owner
}

var _ result.OwnerSource = (*source)(nil)

func (s *source) shardOf(owner ident.UserID) ident.ShardID {
	return s.Env.Layout().Of(owner)
}

func (r *Reader) newSource(st Statement, set result.OwnerSet) *source {
	layout := st.Env.Layout()
	s := &source{Statement: st, reader: r, set: set, inView: make([]bool, layout.Last()+1)}
	for _, shard := range layout.Users() {
		if s.inView[shard] = st.InView(shard); s.inView[shard] {
			s.shards = append(s.shards, shard)
		}
	}
	return s
}

// All opens the rows of all owners.
func (r *Reader) All(st Statement) (result.OwnerSource, error) {
	s := r.newSource(st, result.AllOwners)
	return s, s.catchUp()
}

// Members opens the rows of a group's members. The group's shard must be in the view.
func (r *Reader) Members(st Statement, g ident.GroupID) (result.OwnerSource, error) {
	s := r.newSource(st, result.GroupMembers)
	if s.group = g; st.Env.Reads == nil {
		return s, nil
	}
	if err := s.listMembers(); err != nil {
		return nil, err
	}
	used, err := make(map[ident.ShardID]bool), st.Env.Reads(s.Table, ident.SystemShard, false)
	for _, member := range s.listed { // like catchUp, but for these owners only
		shard := s.shardOf(member)
		if s.inView[shard] && (!used[shard] || st.State.IsBlocked(shard, member)) {
			err = cmp.Or(err, st.Env.ReadsOwner(s.Table, member, false))
		}
		used[shard] = true
	}
	s.shards = slices.DeleteFunc(s.shards, func(shard ident.ShardID) bool { return !used[shard] })
	return s, err
}

// Remote opens the rows of owners whose shards are not in the view.
func (r *Reader) Remote(st Statement, set result.OwnerSet, owners []ident.UserID) (
	result.OwnerSource, error,
) {
	st.InView = func(ident.ShardID) bool { return false }
	s := r.newSource(st, set)
	s.listed = owners
	return s, s.catchUp()
}

// catchUp makes the statement wait for the shards that it reads from its view, all at once. The
// system shard is among them, because no other tells this node about a changed table or account.
func (s *source) catchUp() (err error) {
	if s.Env.Reads == nil {
		return nil
	}
	for _, shard := range append([]ident.ShardID{ident.SystemShard}, s.shards...) {
		if missing := s.Env.Reads(s.Table, shard, false); missing != nil {
			err = missing
		}
	}
	return err
}

// memberBytes estimates the memory of a listed member, without the id.
const memberBytes = 64

func (s *source) listMembers() error {
	if s.listed != nil {
		return nil
	}
	return group.Reader{DB: s.Env.DB}.EachMember(s.Env.View, s.group, func(u ident.UserID) error {
		s.listed = append(s.listed, u)
		return s.Env.Memory.Grow(int64(memberBytes + len(u)))
	})
}

// Shards implements result.OwnerSource.
func (s *source) Shards() []ident.ShardID { return s.shards }

// Scan implements result.OwnerSource.
func (s *source) Scan(q *result.OwnerScan) func(context.Context) (result.OwnerRows, bool, error) {
	return (&walk{source: s, query: q}).next
}

// candidates returns the owners that a scan has to visit. Nil ids stand for the whole set.
//
// REQUIRES: ids is not nil if the set is AllOwners.
func (s *source) candidates(ids []string) (owners []ident.UserID, err error) {
	switch {
	case s.set == result.GroupMembers && ids == nil:
		err = s.listMembers()
		return s.listed, err
	case ids == nil:
		return s.listed, nil
	case s.set == result.JoinedGroups || s.set == result.NamedUser:
		return slices.DeleteFunc(slices.Clone(s.listed), func(owner ident.UserID) bool {
			return !slices.Contains(ids, owner.Shown())
		}), nil
	}
	for _, id := range ids {
		user, err := ident.ParseUserID(id)
		if err != nil { // no owner has such an id
			continue
		}
		if target := s.Env.Target; s.Table.ID == s.Changed && id == target.Shown() {
			owners = append(owners, target) // and not a user or group that has the same id
			continue
		}
		if s.set == result.AllOwners {
			owners = append(owners, user, ident.GroupID(user).Owner())
			continue
		}
		role, err := s.Rights.Groups.Role(s.group, user)
		if err != nil {
			return nil, err
		}
		if role != "" {
			owners = append(owners, user)
		}
	}
	return owners, nil
}

func errTableGone(name string) error {
	return fault.New(fault.TransactionConflict,
		"%s was dropped or truncated while the statement ran; run it again", name)
}
