// Package erasure records erased owners as keyed hashes, which can be looked up only with the id
// and the key. What comes back from an older state of the database, as from a backup, is erased
// again by it.
//
// It owns no goroutine.
package erasure

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/receipt"
	"github.com/kalamdb/kalamdb-go/core/secrets"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store"
)

// Erasure is the removal of all that an owner had, as catalog.KeptErasures has it.
type Erasure struct {
	ID   string    `json:"id"`
	Hash []byte    `json:"hash"` // of the owner's id; see Key
	Time time.Time `json:"time"` // when it was accepted: from then on nobody reads anything of it
	// Ended is when nothing was left, nil while it goes on.
	Ended *time.Time `json:"ended,omitempty"`

	// Owner is who is erased, until nothing but this names them.
	Owner ident.UserID `json:"owner,omitempty"`
	Epoch int64        `json:"epoch,omitempty"` // of the account; tokens of it stay void
	// Groups are owners of rows that the owner has written, until these are another's.
	Groups []ident.UserID `json:"groups,omitempty"`
	Job    ident.JobID    `json:"job,omitempty"`
	// Authors identifies the AUTHOR columns that older backups may have as ordinary columns.
	Authors []string `json:"authors,omitempty"`
	// WithGroups is set if the groups that the owner created and never shared are erased too.
	WithGroups bool `json:"with_groups,omitempty"`
	// Unshared are those groups, until they are erased.
	Unshared []ident.GroupID `json:"unshared,omitempty"`
	// Kept are groups that the owner created and that are left without members, for the job to name.
	Kept []ident.GroupID `json:"kept,omitempty"`
	// PartOf is set for the erasure of a group. It is the id of the erasure whose job carries it out.
	PartOf string `json:"part_of,omitempty"`
	// Places are those from which something was removed so far.
	Places  []receipt.Place `json:"places,omitempty"`
	Receipt json.RawMessage `json:"receipt,omitempty"` // once it has ended
}

// Name is that of the document: those of an owner stand together, in the order of time.
func (e *Erasure) Name() string { return hex.EncodeToString(e.Hash) + "-" + e.ID }

// UpTo returns the seq up to which nothing is that of who has the owner's id now.
func (e *Erasure) UpTo() clock.Seq {
	if e.Ended == nil {
		return clock.MaxSeq
	}
	return clock.SeqAt(*e.Ended)
}

// Author returns what stands in place of the owner where rows of others say who has written them.
func (e *Erasure) Author() string {
	const shown = 8 // of the random end of the id
	return "erased-" + strings.ToLower(e.ID[max(0, len(e.ID)-shown):])
}

// note adds what was removed from a place, as of now.
func (e *Erasure) note(p receipt.Place) {
	i := slices.IndexFunc(e.Places, func(o receipt.Place) bool {
		return o.Place == p.Place && o.Node == p.Node
	})
	if i < 0 {
		e.Places = append(e.Places, p)
		return
	}
	e.Places[i].Count += p.Count
	e.Places[i].At = p.At
}

// Key is that of the hashes.
type Key []byte

// Hash returns the hash of an owner's id: HMAC-SHA256.
func (k Key) Hash(owner ident.UserID) []byte { return derive(k, string(owner)) }

func derive(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// What keys are derived for, from the secret: that of hashes, and the seed of the one that signs.
const (
	ofOwners   = "kalamdb owners"
	ofReceipts = "kalamdb receipts"
)

// List is who was erased from a database. It can be kept elsewhere, as JSON: whoever has it and an
// owner's id knows whether they are in it.
type List struct {
	Key    Key       `json:"key"`    // empty while nobody was erased
	Erased []Erasure `json:"erased"` // ordered by Name
	// Inherited are the keys of the hashes of erasures that other databases carried out.
	Inherited []Key `json:"inherited,omitempty"`
	// Databases are the ids of the databases whose backups were restored into this one.
	Databases []string `json:"databases,omitempty"`
	// Authors identifies the AUTHOR columns of the databases that wrote the list to a storage. It
	// stands in for Erasure.Authors, which release 0.3 did not record.
	Authors []string `json:"authors,omitempty"`
}

// Since reports whether an owner was erased from what the database had at a time: whether an
// erasure was accepted or went on after it. Rows that are newer than all erasures are those of
// somebody who was created under the id again.
func (l *List) Since(owner ident.UserID, at time.Time) bool {
	return slices.ContainsFunc(l.of(owner), func(e Erasure) bool {
		return e.Ended == nil || at.Before(*e.Ended)
	})
}

// Last returns the newest erasure of an owner, nil for none.
func (l *List) Last(owner ident.UserID) *Erasure {
	all := l.of(owner)
	if len(all) == 0 {
		return nil
	}
	return &all[len(all)-1]
}

// Covering returns the erasure that removed what an owner wrote at a seq, nil for none.
func (l *List) Covering(owner ident.UserID, seq clock.Seq) *Erasure {
	for _, e := range l.of(owner) {
		if seq <= e.UpTo() {
			return &e
		}
	}
	return nil
}

// of returns the erasures of an owner, oldest first.
func (l *List) of(owner ident.UserID) (all []Erasure) {
	if len(l.Erased) == 0 {
		return nil
	}
	for _, key := range l.keys() {
		all = append(all, l.withHash(key.Hash(owner))...)
	}
	slices.SortStableFunc(all, func(a, b Erasure) int { return cmp.Compare(a.UpTo(), b.UpTo()) })
	return all
}

func (l *List) withHash(hash []byte) []Erasure {
	first, _ := slices.BinarySearchFunc(l.Erased, hash, func(e Erasure, hash []byte) int {
		return bytes.Compare(e.Hash, hash)
	})
	n := first
	for n < len(l.Erased) && bytes.Equal(l.Erased[n].Hash, hash) {
		n++
	}
	return l.Erased[first:n]
}

// Register keeps the erasures of a database. It is safe for concurrent use.
type Register struct {
	Tables  *system.Tables
	Secrets *secrets.Keeper
	// Database returns the id of the cluster, "" for a server alone; nil for the latter.
	Database func() string
}

// List returns who was erased, up to now.
func (r *Register) List(ctx context.Context) (*List, error) {
	l := &List{Erased: []Erasure{}}
	v := r.Tables.DB.View()
	defer v.Release()
	err := catalog.KeptErasures.Each(r.Tables.DB, v, func(decode func(any) error) error {
		var e Erasure
		if err := decode(&e); err != nil {
			return err
		}
		l.Erased = append(l.Erased, Erasure{ID: e.ID, Hash: e.Hash, Time: e.Time, Ended: e.Ended,
			Epoch: e.Epoch, Receipt: e.Receipt, Authors: e.Authors})
		return ctx.Err()
	})
	if err != nil {
		return l, err
	}
	return l, r.loadKeys(l)
}

// All returns all erasures, as they are kept.
func (r *Register) All() (all []Erasure, err error) {
	v := r.Tables.DB.View()
	defer v.Release()
	err = catalog.KeptErasures.Each(r.Tables.DB, v, func(decode func(any) error) error {
		all = append(all, Erasure{})
		return decode(&all[len(all)-1])
	})
	return all, err
}

// Leaving returns who is being erased, so that nobody is told of what is left of them.
func (r *Register) Leaving() (map[ident.UserID]bool, error) {
	all, err := r.All()
	leaving := make(map[ident.UserID]bool)
	for i := range all {
		if all[i].Owner != "" {
			leaving[all[i].Owner] = true
		}
	}
	return leaving, err
}

// key returns the key of the hashes, and makes one for the first erasure.
func (r *Register) key(ctx context.Context) (Key, error) {
	secret, err := r.Secrets.InData(ctx, secrets.Erasures, true)
	return derive([]byte(secret), ofOwners), err
}

// Begin returns the write that notes an erasure, which is to be stored with the account.
func (r *Register) Begin(ctx context.Context, e *Erasure) (writeset.Write, error) {
	return r.BeginPart(ctx, e, e.Owner)
}

// BeginPart is Begin for an erasure that does not store its owner; see [Erasure.PartOf].
func (r *Register) BeginPart(ctx context.Context, e *Erasure, owner ident.UserID) (
	writeset.Write, error,
) {
	key, err := r.key(ctx)
	if err != nil {
		return writeset.Write{}, err
	}
	e.Hash, e.Time = key.Hash(owner), e.Time.UTC()
	return catalog.KeptErasures.Put(e.Name(), e, 0)
}

// Get returns an erasure by the name of its document.
func (r *Register) Get(name string) (e Erasure, seq clock.Seq, err error) {
	seq, err = r.Tables.Get(catalog.KeptErasures, name, &e)
	if err == nil && seq == 0 {
		err = fault.New(fault.Corruption, "erasure %s does not exist", name)
	}
	return e, seq, err
}

// Change has f change an erasure, and stores it together with other writes.
func (r *Register) Change(
	ctx context.Context, name string, f func(*Erasure) error, also ...writeset.Write,
) (e Erasure, err error) {
	err = system.Retry(ctx, func() error {
		var seq clock.Seq
		if e, seq, err = r.Get(name); err != nil {
			return err
		}
		if err = f(&e); err != nil {
			return err
		}
		return r.Tables.Put(ctx, catalog.KeptErasures, name, e, seq, also...)
	})
	return e, err
}

// Note adds what was removed from places.
func (r *Register) Note(ctx context.Context, name string, places ...receipt.Place) error {
	if len(places) == 0 {
		return nil
	}
	_, err := r.Change(ctx, name, func(e *Erasure) error {
		for _, p := range places {
			e.note(p)
		}
		return nil
	})
	return err
}

// End notes that nothing is left, and signs the receipt.
func (r *Register) End(ctx context.Context, name string, now time.Time, outOfReach []string) (
	Erasure, error,
) {
	secret, err := r.Secrets.InData(ctx, secrets.Erasures, true)
	if err != nil {
		return Erasure{}, err
	}
	now = now.UTC()
	return r.Change(ctx, name, func(e *Erasure) (err error) {
		if e.Ended != nil {
			return nil
		}
		e.Ended = &now
		e.Receipt, err = receipt.Receipt{
			Erasure: e.ID, Database: r.database(), User: hex.EncodeToString(e.Hash),
			Accepted: e.Time.Truncate(time.Second), Completed: now.Truncate(time.Second),
			Places: e.Places, OutOfReach: outOfReach,
		}.Sign(ed25519.NewKeyFromSeed(derive([]byte(secret), ofReceipts)))
		return err
	})
}

func (r *Register) database() string {
	if r.Database != nil {
		if id := r.Database(); id != "" {
			return id
		}
	}
	return r.Tables.DB.ID()
}

var errEnough = errors.New("enough")

// last returns the newest document below a name, or nil.
func (r *Register) last(v *store.View, below string) (last *Erasure, err error) {
	err = catalog.KeptErasures.Newest(r.Tables.DB, v, below, func(decode func(any) error) error {
		last = new(Erasure)
		return cmp.Or(decode(last), errEnough)
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return last, err
}

// Last returns the newest erasure of an owner, nil for none.
func (r *Register) Last(owner ident.UserID) (*Erasure, error) {
	v := r.Tables.DB.View()
	defer v.Release()
	some, err := r.last(v, "")
	if some == nil || err != nil {
		return nil, err
	}
	var known List
	if err := r.loadKeys(&known); err != nil {
		return nil, err
	}
	var newest *Erasure
	for _, key := range known.keys() {
		hash := key.Hash(owner)
		last, err := r.last(v, hex.EncodeToString(hash)+"-~")
		if err != nil {
			return nil, err
		}
		if last != nil && bytes.Equal(last.Hash, hash) &&
			(newest == nil || last.UpTo() > newest.UpTo()) {
			newest = last
		}
	}
	return newest, nil
}

// UpTo returns the seq below which nothing is that of who has an owner's id now, 0 for any.
func (r *Register) UpTo(owner ident.UserID) (clock.Seq, error) {
	e, err := r.Last(owner)
	if e == nil || e.Ended == nil || err != nil {
		return 0, err
	}
	return e.UpTo(), nil
}

// Account returns what is left of the account of a user who was erased, for system.Accounts: it is
// dropped until somebody is created under the id again. It is nil for others. A group counts as
// such a user only while it is being erased.
func (r *Register) Account(id ident.UserID) (*ddl.User, error) {
	e, err := r.Last(id)
	if _, isGroup := id.Group(); e == nil || err != nil || isGroup && e.Ended != nil {
		return nil, err
	}
	return &ddl.User{ID: id, Role: ident.RoleUser, Created: e.Time, Deleted: &e.Time,
		Erasing: &e.Time, Erased: e.Ended, Erasure: e.ID, Epoch: e.Epoch, Changed: &e.Time}, nil
}
