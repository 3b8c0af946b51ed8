package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/group"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

// A device retries a numbered write until it gets a response, so a restore that brings back the
// write must bring its number too. A restore of a database or shard has the whole request records.
// One of a namespace, table or owner takes only the numbers from them, because an answer may hold
// rows from outside its scope. The retry then gets ALREADY_APPLIED.
//
// A number does not record which tables or groups were written, so a restore brings every number
// that may belong to its rows. One too many is safe: that write was applied once, and is now
// missing just as if its response had arrived. One too few would apply a write twice.

// numberSize is the size of a client's entry in a bucket, which starts with 8 bytes that identify
// the client. See the key n in docs/format/shard.md.
const numberSize = 24

// senderSet holds the users whose requests belong to a backup or restore. nil stands for all users.
type senderSet map[ident.UserID]bool

// has reports whether a record or bucket is that of requests sent by or for one of the users.
func (s senderSet) has(key []byte) bool {
	if s == nil {
		return true
	}
	caller, as := senderOf(key)
	return s[caller] || s[as]
}

// writersOf returns a user, or the members of a group. For the owner "" it returns nil.
func (b *Backups) writersOf(v *store.View, owner ident.UserID) (senderSet, error) {
	if owner == "" {
		return nil, nil
	}
	writers := senderSet{owner: true}
	g, isGroup := owner.Group()
	if !isGroup {
		return writers, nil
	}
	return writers, group.Reader{DB: b.DB}.EachMember(v, g, func(u ident.UserID) error {
		writers[u] = true
		return nil
	})
}

// restoredWriters returns the users whose numbers a restore needs. For a group, these are the
// members in the backup, and the present ones, since a namespace's backup lists no members.
func (r *restoring) restoredWriters(ctx context.Context) (senderSet, error) {
	if r.Owner == "" || r.links[0].Owner != "" { // an owner's backup has no other numbers
		return nil, nil
	}
	v, err := r.openView(ctx, r.DB.Layout().Of(r.Owner))
	if err != nil {
		return nil, err
	}
	defer v.Release()
	writers, err := r.writersOf(v, r.Owner)
	if _, isGroup := r.Owner.Group(); err != nil || !isGroup {
		return writers, err
	}
	members, err := r.docs(catalog.KeptMembers)
	for key := range members {
		if key.owner == r.Owner {
			writers[ident.UserID(nameOf(key.pk))] = true
		}
	}
	return writers, err
}

// clientSet holds clients of numbered requests, each as its bucket's key and its hash.
type clientSet map[string]bool

func clientName(key, entry []byte) string { return string(key) + string(entry[:8]) }

// laterClients returns the clients that have a record of a write after until.
//
// An increment that spans more than a day has its buckets as of its end, and they are all that is
// left of the expired records. A restore to a moment inside it takes them without these clients.
func (r *restoring) laterClients(until clock.Seq, targets []ident.ShardID) (clientSet, error) {
	later := make(clientSet)
	return later, r.eachRequest(until, targets,
		func(seq clock.Seq, key, val []byte, _ []ident.ShardID) error {
			if seq <= until {
				return nil
			}
			if key, bucket, ok := apply.NumberOf(key, val); ok {
				later[clientName(key, bucket[8:])] = true
			}
			return nil
		})
}

// removeFrom returns a bucket from apply.BackUpRequests without the entries of the set's clients.
func (s clientSet) removeFrom(key, bucket []byte) []byte {
	rest := bytes.Clone(bucket[:8])
	for entry := range slices.Chunk(bucket[8:], numberSize) {
		if len(entry) < numberSize || !s[clientName(key, entry)] { // the shard rejects a short one
			rest = append(rest, entry...)
		}
	}
	return rest
}

// restoreMark starts the id of a request record that notifies the next increment of a restore.
const restoreMark = "system\x00\x00\x00restored "

func isRestoreMark(id []byte) bool { return bytes.HasPrefix(id, []byte(restoreMark)) }

// markRestore records a restoreMark on the shards that have received requests, so that the next
// increment repeats all of theirs. A restored namespace needs none; see firstRestore.
func (r *restoring) markRestore(ctx context.Context, shards []ident.ShardID) error {
	if r.Table == "" && r.Owner == "" && r.Shard == 0 {
		return nil
	}
	for _, s := range shards {
		out, err := r.propose(ctx, &command.Command{Shard: s, Clock: r.Clock.Now(),
			Request: &command.Request{ID: restoreMark + rand.Text(), Result: []byte("{}")}})
		if err := cmp.Or(err, out.Err); err != nil {
			return err
		}
	}
	return nil
}
