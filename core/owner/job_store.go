package owner

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/bulk"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// jobStore is the records of jobs. An erasure removes the user's own. Those of others only lose the
// id, because a record may protect the tables that a failed job has not copied; see bulk.Protects.
type jobStore struct {
	ownerdata.NotExported
	o *Owners
}

func (jobStore) Name() string { return "jobs" }

func (s jobStore) Erase(ctx context.Context, of ownerdata.Subject) (int64, error) {
	n, _, err := s.o.Jobs.Erase(ctx, func(r *job.Record) bool { return s.isOwn(r, of.User) })
	if err != nil {
		return int64(n), err
	}
	all, err := s.o.Jobs.List()
	for _, r := range all {
		if err == nil && r.State.Ended() && !s.isOwn(&r, of.User) && redactJob(&r, of) {
			err = system.Retry(ctx, func() error { return s.redactStored(ctx, r.ID, of) })
			n++
		}
	}
	return int64(n), err
}

// redactStored rewrites a record. If the job's end is not stored yet, Count finds it again.
func (s jobStore) redactStored(ctx context.Context, id ident.JobID, of ownerdata.Subject) error {
	var r job.Record
	seq, err := s.o.Tables.Get(catalog.KeptJobs, string(id), &r)
	if err != nil || !r.State.Ended() || !redactJob(&r, of) {
		return err
	}
	return s.o.Tables.Put(ctx, catalog.KeptJobs, string(id), r, seq)
}

func (s jobStore) Count(_ context.Context, of ownerdata.Subject) (n int64, err error) {
	all, err := s.o.Jobs.List()
	for _, r := range all {
		if s.isOwn(&r, of.User) || r.State.Ended() && redactJob(&r, of) {
			n++
		}
	}
	return n, err
}

// isOwn reports whether a user started a job, or the job works on that user's data alone.
func (s jobStore) isOwn(r *job.Record, user ident.UserID) bool {
	if r.Kind == job.Erase {
		return false
	}
	if owner, ok := job.OwnerOf(r.Params); r.Owner == user || ok && owner == user {
		return true
	}
	switch r.Kind {
	case job.Copy:
		return slices.Contains([]string{r.Params[copyTo], r.Params[copyAuthor],
			r.Params[copyBoundUser]}, string(user))
	case job.Import:
		return hasMember(r.Params[importOf], user)
	case job.Restore:
		return hasMember(r.Params[restoreOf], user)
	case job.Backup, job.TryBackup:
		return r.State.Ended() && s.isBackupOf(r, user)
	}
	return false
}

// The parameters of the jobs of package backup.
const (
	restoreOf = "restore"
	backupID  = "backup"
)

// hasMember reports whether the description of an import or a restore has a user in a member that
// holds an id. The paths of archives and backups don't count.
func hasMember(doc string, user ident.UserID) bool {
	var in struct {
		Owner, By, Author ident.UserID
		BoundUser         ident.UserID `json:"bound_user"`
	}
	return json.Unmarshal([]byte(doc), &in) == nil &&
		slices.Contains([]ident.UserID{in.Owner, in.By, in.Author, in.BoundUser}, user)
}

// isBackupOf reports whether a job made or tried a backup of a user alone. Messages call a group
// a user too, so the backup's record decides as long as it exists. Marks.Names also finds the id
// in a message of an earlier release, which has no marks.
func (s jobStore) isBackupOf(r *job.Record, user ident.UserID) bool {
	var backup struct{ Owner ident.UserID }
	seq, err := s.o.Tables.Get(catalog.KeptBackups, r.Params[backupID], &backup)
	if err == nil && seq != 0 && backup.Owner != user {
		return false
	}
	return r.Marks.Message.Names(r.Message, user)
}

// redactJob removes a user from the record of another's job, and reports whether that changed it.
func redactJob(r *job.Record, of ownerdata.Subject) (changed bool) {
	if r.Kind == job.Erase {
		return false
	}
	before := *r
	r.Params = redactParams(r.Params, of)
	r.Message, r.Marks.Message = r.Marks.Message.Replace(r.Message, of.User, of.Alias)
	if r.Error = bulk.RedactError(r.Error, of.User, of.Alias); r.Error != before.Error {
		r.Marks.Error = ""
	}
	if r.Marks.Error.Names(r.Error, of.User) {
		r.Marks.Error = ""
		code, _, ok := strings.Cut(r.Error, ": ") // the rest may quote the user's rows
		if r.Error = "the error was erased"; ok && code == strings.ToUpper(code) {
			r.Error = code + ": " + r.Error
		}
	}
	return r.Message != before.Message || r.Error != before.Error ||
		!maps.Equal(r.Params, before.Params)
}

// redactParams returns a copy of a job's parameters without a user.
func redactParams(params map[string]string, of ownerdata.Subject) map[string]string {
	params = maps.Clone(params)
	for name, param := range params {
		params[name] = bulk.RedactParam(name, param, of.User, of.Alias)
	}
	if table, ok := params[job.Dropped]; ok {
		left, _, err := cleanup.Unsign([]byte(table), func(u ident.UserID) bool { return u == of.User })
		if err == nil {
			params[job.Dropped] = string(left)
		}
	}
	return params
}
