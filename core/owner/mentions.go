package owner

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/bound"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/internal/storedstate"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// This file has the stores of records that belong to the server but mention users.

func (o *Owners) newDocuments(id, name string, r ownerdata.Redactor, step storedstate.Erasure,
) *ownerdata.Documents {
	return ownerdata.NewDocuments(o.Nodes, o.Tables, id, name, r, step.Tables())
}

func (o *Owners) documentStores() []*ownerdata.Documents {
	flows, topics := moduleRedactor{o.Flows}, moduleRedactor{o.Topics}
	return []*ownerdata.Documents{
		o.newDocuments("flows", "flows", flows, storedstate.EraseFlows),
		o.newDocuments("flow runs", "flow runs", flows, storedstate.EraseRuns),
		o.newDocuments("topics", "batches of topic messages, and dead letters", topics,
			storedstate.EraseMessages),
		// Checkpoints share this store because a node of release 0.2 would refuse a new one's id.
		o.newDocuments("bound rows", "records of bound rows, and checkpoints", ownerdata.RedactorFunc(
			func(user ident.UserID, k *catalog.Kept, d *catalog.Document) (bool, error) {
				if k == catalog.KeptCheckpoints {
					owner, err := bulk.OwnerOf(d.Text)
					d.Text = nil
					return owner == user, err
				}
				owner, err := bound.OwnerOf(d.Text)
				author, failed := bound.AuthorOf(d.Text)
				d.Text = nil
				return owner == user || author == user, cmp.Or(err, failed)
			}), storedstate.EraseBoundRows),
		o.newJoiningStore(),
	}
}

// EraseDocuments removes a user from the documents of a shard that this node leads. It is for
// cleanup.Cleaner, through which a node of release 0.2 runs this part of an erasure.
func (o *Owners) EraseDocuments(ctx context.Context, s ident.ShardID, user ident.UserID) error {
	e, err := o.Erasures.Last(user)
	if err != nil {
		return err
	}
	if e == nil {
		return fault.New(fault.NotLeader, "this node has not seen the erasure yet; it will be retried")
	}
	for _, d := range o.stores.documents {
		if _, err := d.EraseShard(ctx, s, ownerdata.Subject{User: user, Alias: e.Author()}); err != nil {
			return err
		}
	}
	return nil
}

// moduleRedactor leaves documents to the service of the module flows that defines them.
type moduleRedactor struct {
	service func(context.Context) (any, error)
}

func (m moduleRedactor) Redactor(
	ctx context.Context, s ident.ShardID, user ident.UserID, alias string,
) (ownerdata.Redact, error) {
	var r ownerdata.Redactor = ownerdata.RedactorFunc(redactUnknown)
	if m.service != nil {
		service, err := m.service(ctx)
		if err != nil {
			return nil, err
		}
		if own, ok := service.(ownerdata.Redactor); ok {
			r = own
		}
	}
	return r.Redactor(ctx, s, user, alias)
}

// redactUnknown is for a program that runs without the module flows on a database that has used it.
// It can't decode the documents, so it deletes those that have the user as a creator or owner. A
// batch of topic messages also holds those of other users, so it can't be deleted.
func redactUnknown(user ident.UserID, k *catalog.Kept, d *catalog.Document) (bool, error) {
	id, err := json.Marshal(user)
	if err != nil {
		return false, err
	}
	member := `"owner":`
	if k == catalog.KeptFlows {
		member = `"by":`
	}
	found := bytes.Contains(d.Text, append([]byte(member), id...))
	if found && k == catalog.KeptTopicMessages {
		return false, fault.New(fault.Unsupported, "topics contain messages about the user; open "+
			"the database with the flows module to finish the erasure")
	}
	d.Text = nil
	return found, nil
}

// auditStore is the audit log.
type auditStore struct {
	*ownerdata.Documents
	log *audit.Log
}

func (o *Owners) newAuditStore() auditStore {
	return auditStore{log: o.Audit, Documents: o.newDocuments("audit log",
		"entries of system.audit_log", ownerdata.RedactorFunc(
			func(user ident.UserID, _ *catalog.Kept, d *catalog.Document) (found bool, err error) {
				d.Text, found, err = audit.Without(d.Text, func(u ident.UserID) bool { return u == user })
				return found, err
			}), storedstate.EraseAudit)}
}

// Erase goes through the log, which first writes the entries that it has in memory.
func (s auditStore) Erase(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return s.log.Erase(ctx, of.User)
}

// historyStore is the creators recorded in definitions, the old versions of all documents, and each
// shard's own state.
type historyStore struct {
	*ownerdata.Documents
	owners *Owners
}

func (o *Owners) newHistoryStore() historyStore {
	return historyStore{owners: o, Documents: o.newDocuments("definitions",
		"old versions of system records, saved request results and journal entries",
		ownerdata.RedactorFunc(redactCreator), storedstate.EraseCreator)}
}

func redactCreator(user ident.UserID, _ *catalog.Kept, d *catalog.Document) (ok bool, err error) {
	if user.NamedInJSON(d.Text) {
		d.Text, ok, err = cleanup.Unsign(d.Text, func(u ident.UserID) bool { return u == user })
	}
	return ok, err
}

func (s historyStore) Erase(ctx context.Context, of ownerdata.Subject) (int64, error) {
	n, err := s.owners.Cleaner.Forget(ctx, of.User, s.owners.DB.Layout().All())
	if err == nil && s.owners.Reload != nil {
		err = s.owners.Reload()
	}
	return n, err
}

// activityStore is the slow queries and sessions that each node keeps in memory.
type activityStore struct {
	ownerdata.NotExported
	o              *Owners
	erases, counts shardCounter
}

func (o *Owners) newActivityStore() activityStore {
	onNode := func(name string, f func(ident.UserID) int) *remote.Func[ownerdata.Subject, int64] {
		return ownerdata.PerShard(o.Nodes, name,
			func(_ context.Context, _ ident.ShardID, of ownerdata.Subject) (int64, error) {
				if o.Board == nil || o.Sessions == nil {
					return 0, nil
				}
				return int64(f(of.User)), nil
			})
	}
	return activityStore{o: o,
		erases: onNode("erase activity", func(u ident.UserID) int {
			return o.Board.Erase(u) + o.Sessions.Erase(u)
		}),
		counts: onNode("count activity", func(u ident.UserID) int {
			return o.Board.Count(u) + o.Sessions.Count(u)
		}),
	}
}

func (activityStore) Name() string { return "slow queries and sessions" }

func (s activityStore) Erase(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return s.onAllNodes(ctx, s.erases, of)
}

func (s activityStore) Count(ctx context.Context, of ownerdata.Subject) (int64, error) {
	return s.onAllNodes(ctx, s.counts, of)
}

func (s activityStore) onAllNodes(ctx context.Context, f shardCounter, of ownerdata.Subject) (
	sum int64, err error,
) {
	for _, node := range append(s.o.others(), s.o.Log.Node()) {
		counts, err := f.On(ctx, node, of)
		if err != nil {
			return sum, err
		}
		for _, n := range counts {
			sum += n
		}
	}
	return sum, nil
}
