package owner

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// idReuse removes what a new account could claim because it has the id of a dropped user. Unlike an
// erasure, it leaves the records that only a dba sees, such as the audit log, and old versions.
type idReuse struct {
	*Owners
	files    fileStore
	activity activityStore
	creators *ownerdata.Documents
	requests shardCounter
	probes   shardCounter // does nothing; see CanDisown
}

func (o *Owners) newIDReuse(files fileStore, activity activityStore) *idReuse {
	return &idReuse{
		Owners: o, files: files, activity: activity,
		creators: ownerdata.NewDocuments(o.Nodes, o.Tables, "creators of groups", "creators of groups",
			ownerdata.RedactorFunc(redactCreator), []*catalog.Kept{catalog.KeptGroups}),
		requests: ownerdata.PerShard(o.Nodes, "forget requests", o.forgetRequests),
		probes: ownerdata.PerShard(o.Nodes, "reuse ids",
			func(context.Context, ident.ShardID, ownerdata.Subject) (int64, error) { return 0, nil }),
	}
}

// CanDisown returns an error if a shard's leader can't be reached for Disown. It is for
// cleanup.Cleaner.
func (o *Owners) CanDisown(ctx context.Context) error {
	_, err := ownerdata.Sum(ctx, o.stores.reuse.probes, ownerdata.Subject{}, o.DB.Layout().All()...)
	return err
}

// Disown prepares the id of a dropped user, whose rows are gone, for a new account. alias replaces
// the id in data that belongs to others. It is for cleanup.Cleaner, and may be repeated.
func (o *Owners) Disown(ctx context.Context, user ident.UserID, alias string) error {
	r, of := o.stores.reuse, ownerdata.Subject{User: user, Alias: alias}
	if err := r.removeJobs(ctx, user); err != nil {
		return err
	}
	// Replacing the author is a change that flows and topics see, so it comes before their documents.
	if err := r.replaceAuthor(ctx, of); err != nil {
		return err
	}
	// One pass is enough. It leaves an upload that is still being sent, but that can't be resumed.
	stores := []ownerdata.Store{exportStore{o: o}, r.files, r.creators}
	for _, d := range o.stores.documents {
		stores = append(stores, d)
	}
	for _, s := range append(stores, o.stores.origins...) {
		if _, err := s.Erase(ctx, of); err != nil {
			return fault.Wrap(fault.CodeOf(err), err, "remove %s", s.Name())
		}
	}
	_, err := ownerdata.Sum(ctx, r.requests, of, o.DB.Layout().All()...)
	if err != nil {
		return fault.Wrap(fault.CodeOf(err), err, "remove saved results of requests")
	}
	r.removeActivity(ctx, of)
	return nil
}

// removeJobs ends and removes the user's jobs, and those that would still load data for the id.
func (r *idReuse) removeJobs(ctx context.Context, user ident.UserID) error {
	jobs := jobStore{o: r.Owners}
	claimable := func(j *job.Record) bool {
		if j.State.Ended() {
			return j.Owner == user
		}
		return j.Kind != job.Cleanup && jobs.isOwn(j, user) // this code runs in a cleanup job
	}
	backoff := retry.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
	for tries := 1; ; tries++ {
		_, running, err := r.Jobs.Erase(ctx, claimable)
		if err != nil || running == 0 {
			return err
		}
		if err := retry.Sleep(ctx, backoff.Delay(tries)); err != nil {
			return err
		}
	}
}

func (r *idReuse) replaceAuthor(ctx context.Context, of ownerdata.Subject) error {
	authors := authorStore{r.Owners}
	groups, _, err := authors.inAllGroups(ctx, authoring{User: of.User, KeepKeys: true})
	if err == nil && len(groups) > 0 {
		_, _, err = authors.inAllGroups(ctx,
			authoring{User: of.User, Name: of.Alias, Groups: groups, KeepKeys: true})
	}
	return err
}

// removeActivity clears the slow queries and sessions of the nodes that answer. They are kept in
// memory, so a node that is down has lost them, and must not keep the account from being created.
func (r *idReuse) removeActivity(ctx context.Context, of ownerdata.Subject) {
	for _, node := range append(r.others(), r.Log.Node()) {
		if _, err := r.activity.erases.On(ctx, node, of); err != nil && r.Logger != nil {
			r.Logger.Warn("failed to remove a dropped user's slow queries and sessions from a node",
				"node", node, "error", err)
		}
	}
}

// forgetRequests removes from a shard the saved results of requests sent by or for a user.
func (o *Owners) forgetRequests(ctx context.Context, s ident.ShardID, of ownerdata.Subject) (
	int64, error,
) {
	part, err := o.Cleaner.Machine.Partition(s)
	if err != nil {
		return 0, err
	}
	v := o.DB.View()
	keys, err := apply.RequestsOf(v, part, of.User)
	v.Release()
	if err != nil {
		return 0, err
	}
	for chunk := range slices.Chunk(keys, requestKeysAtOnce) {
		forget := new(command.Forget)
		for _, key := range chunk {
			forget.Keys = append(forget.Keys, command.Forgotten{Key: key})
		}
		out, err := replica.Propose(ctx, o.Log,
			&command.Command{Shard: s, Clock: o.Clock.Now(), Forget: forget})
		if err == nil {
			err = out.Err
		}
		if err != nil {
			return 0, err
		}
	}
	return int64(len(keys)), nil
}

// requestKeysAtOnce bounds the keys of one command.
const requestKeysAtOnce = 500
