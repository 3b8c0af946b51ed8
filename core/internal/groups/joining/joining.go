// Package joining implements the ways for a user to get into a group other than ADD MEMBER:
// invitations, open groups and direct groups. It also stores whom a user has blocked.
//
// Whatever decides about a membership is stored on the group's shard and changed in the same
// command as the members, through group.Edit. So the last use of an invitation is taken once, and a
// block is ordered with the writes to the direct group. The shards of users hold only references,
// which are written first and verified when they are read; see docs/format/joining.md.
//
// The statements run on the leader of the system tables. The package starts no goroutines.
package joining

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/core/internal/upgrade"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// Limits. Expired invitations don't count.
const (
	MaxInvitesPerGroup   = 1000
	MaxInvitesPerCreator = 1000 // not for a service or dba that acts for nobody
	MaxInvitesReceived   = 1000
	// MaxInvitesPerPair keeps one user from filling another's MaxInvitesReceived.
	MaxInvitesPerPair = 20
	MaxBlocks         = 10_000
	// MaxListed bounds the rows of system.invites and system.open_groups.
	MaxListed = 10_000
)

// batchSize bounds the documents in one command, or in one call to another node.
const batchSize = 500

// Options holds the dependencies of a Service. All are required.
type Options struct {
	Groups   *group.Groups
	Accounts auth.Accounts
	// Deprecated: Upgraded is ignored, since every node runs release 0.4 or later.
	Upgraded upgrade.Gate
	Now      func() time.Time
	Logger   *slog.Logger
}

// Service changes and lists invitations, open groups, direct groups and blocks. It is safe for
// concurrent use.
type Service struct {
	Options
	db *store.DB

	// These run on the leader of a group's shard.
	createInvite *remote.Func[createRequest, string]
	useInvite    *remote.Func[tokenRequest, string]
	dropInvite   *remote.Func[tokenRequest, string]
	listInvites  *remote.Func[inviteFilter, listedInvite]
	joinOpen     *remote.Func[joinRequest, string]
	listOpen     *remote.Func[ident.UserID, group.Listed]
	editDirect   *remote.Func[directEdit, directState]

	// These run on the leader of a user's shard.
	addReceived    *remote.Func[receivedInvite, struct{}]
	removeReceived *remote.Func[[]receivedInvite, struct{}]
	listReceived   *remote.Func[ident.UserID, receivedInvite]
	setBlock       *remote.Func[blockChange, struct{}]
	listBlocks     *remote.Func[blockFilter, block]
	pairGroup      *remote.Func[pairRecord, ident.GroupID]

	sweep *remote.Func[struct{}, struct{}]

	pairs    keyedLock[pair]         // orders a block with what it forbids
	creators keyedLock[ident.UserID] // makes MaxInvitesPerCreator exact
	users    keyedLock[ident.UserID] // orders the changes of a user's blocks and invitations
}

// New returns a Service, and makes o.Groups report changes of members to it.
// REQUIRES: o.Groups.Nodes answers no calls yet.
func New(o Options) *Service {
	s, nodes := &Service{Options: o, db: o.Groups.Reader.DB}, o.Groups.Nodes
	s.createInvite = remote.New(nodes, "create invite", emitOne(s.createInviteHere))
	s.useInvite = remote.New(nodes, "use invite", emitOne(s.useInviteHere))
	s.dropInvite = remote.New(nodes, "drop invite", emitOne(s.dropInviteHere))
	s.listInvites = remote.New(nodes, "invites", s.listInvitesHere)
	s.joinOpen = remote.New(nodes, "join group", emitOne(s.joinOpenHere))
	s.listOpen = remote.New(nodes, "open groups", s.listOpenHere)
	s.editDirect = remote.New(nodes, "direct group", emitOne(s.editDirectHere))
	s.addReceived = remote.New(nodes, "add received invite", emitNone(s.addReceivedHere))
	s.removeReceived = remote.New(nodes, "remove received invites", emitNone(s.removeReceivedHere))
	s.listReceived = remote.New(nodes, "received invites", s.listReceivedHere)
	s.setBlock = remote.New(nodes, "set block", emitNone(s.setBlockHere))
	s.listBlocks = remote.New(nodes, "blocks", s.listBlocksHere)
	s.pairGroup = remote.New(nodes, "group of a pair", emitOne(s.pairGroupHere))
	s.sweep = remote.New(nodes, "sweep invites", emitNone(s.sweepHere))
	o.Groups.OnMemberChange = s.obsoleteInvites
	return s
}

// Request describes the statement that asks for a change. It may be sent to several nodes in turn,
// and takes effect once.
type Request struct {
	By group.Asker `json:"by"`
	At time.Time   `json:"at"`
	// ID and Hash are those of a command.Request.
	ID   string `json:"id"`
	Hash uint64 `json:"hash,string"`
}

func (r *Request) command() *command.Request { return &command.Request{ID: r.ID, Hash: r.Hash} }

// Mentions reports whether a document is about a user for whom gone returns true.
// Such a document has no meaning without the user, so an erasure deletes it.
func Mentions(doc json.RawMessage, gone func(ident.UserID) bool) (bool, error) {
	var names struct{ By, User, Peer ident.UserID }
	if err := json.Unmarshal(doc, &names); err != nil {
		return false, fault.Wrap(fault.Corruption, err, "read an invitation, block or direct group")
	}
	for _, u := range []ident.UserID{names.By, names.User, names.Peer} {
		if u != "" && gone(u) {
			return true, nil
		}
	}
	return false, nil
}

func (s *Service) shardOf(owner ident.UserID) ident.ShardID {
	return s.db.Layout().Of(owner)
}

// ownedBy returns an owner's documents in a table.
func (s *Service) ownedBy(k *catalog.Kept, owner ident.UserID) *catalog.Kept {
	return k.On(s.shardOf(owner)).Of(owner)
}

// emitOne adapts a function with one result to remote.Run.
func emitOne[A, R any](f func(context.Context, A) (R, error)) remote.Run[A, R] {
	return func(ctx context.Context, _ ident.ShardID, args A, emit func(R) error) error {
		r, err := f(ctx, args)
		if err != nil {
			return err
		}
		return emit(r)
	}
}

// emitNone adapts a function without a result to remote.Run.
func emitNone[A any](f func(context.Context, ident.ShardID, A) error) remote.Run[A, struct{}] {
	return func(ctx context.Context, s ident.ShardID, args A, _ func(struct{}) error) error {
		return f(ctx, s, args)
	}
}

// call runs f on the leader of a shard, and returns its last result.
func call[A, R any](ctx context.Context, f *remote.Func[A, R], s ident.ShardID, args A) (
	last R, err error,
) {
	err = f.Each(ctx, []ident.ShardID{s}, args, func(_ ident.ShardID, r R) error {
		last = r
		return nil
	})
	return last, err
}

// list runs f on the leader of a shard, and returns all its results.
func list[A, R any](ctx context.Context, f *remote.Func[A, R], s ident.ShardID, args A) (
	[]R, error,
) {
	byShard, err := f.List(ctx, []ident.ShardID{s}, args)
	return byShard[s], err
}

// keyedLock is a lock for each key, whose waiters can give up. The zero value is ready for use.
type keyedLock[K comparable] struct{ held sync.Map }

func (l *keyedLock[K]) lock(ctx context.Context, key K) (unlock func(), err error) {
	released := make(chan struct{})
	for {
		other, taken := l.held.LoadOrStore(key, released)
		if !taken {
			return func() { l.held.Delete(key); close(released) }, nil
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, fault.From(ctx.Err())
		}
	}
}
