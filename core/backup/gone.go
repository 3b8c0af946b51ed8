package backup

import (
	"context"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/erasure"
	"github.com/kalamdb/kalamdb-go/core/internal/owners/ownerdata"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// gone lists the users whose data a restore leaves out: those who were erased, and those who were
// dropped and whose id now belongs to another account.
type gone struct {
	erased *erasure.List
	reused map[ident.UserID]clock.Seq // see ddl.User.Reused; nil if reused ids don't count
}

// departure is an erasure, or the reuse of an id.
type departure interface {
	// UpTo returns the seq up to which data under the id belongs to the user who has left.
	UpTo() clock.Seq
	// Author returns the name that replaces the id in the rows of groups.
	Author() string
}

// idReuse is the seq at which a dropped user's id was cleared for a new account.
type idReuse clock.Seq

// UpTo implements departure.
func (r idReuse) UpTo() clock.Seq { return clock.Seq(r) }

// Author implements departure.
func (r idReuse) Author() string { return ownerdata.DroppedAlias(clock.Seq(r)) }

// since reports whether the owner who had an id at a time has left since.
func (g gone) since(u ident.UserID, at time.Time) bool {
	return g.erased.Since(u, at) || g.reusedSince(u, at)
}

func (g gone) reusedSince(u ident.UserID, at time.Time) bool {
	seq, ok := g.reused[u]
	return ok && at.Before(seq.Time())
}

// last returns the latest departure under an id, or nil.
func (g gone) last(u ident.UserID) departure {
	seq, reused := g.reused[u]
	if e := g.erased.Last(u); e != nil && e.UpTo() >= seq {
		return e
	}
	if reused {
		return idReuse(seq)
	}
	return nil
}

// upTo returns the seq up to which an owner's data is not restored.
func (g gone) upTo(u ident.UserID) clock.Seq {
	if d := g.last(u); d != nil {
		return d.UpTo()
	}
	return 0
}

// at returns a function that reports whether data written at seq names a user who has left.
func (g gone) at(seq clock.Seq) func(ident.UserID) bool {
	return func(u ident.UserID) bool { return u != "" && seq <= g.upTo(u) }
}

// alias returns the name that replaces an id in data written at seq, or "" if the id stays.
func (g gone) alias(u ident.UserID, seq clock.Seq) string {
	if e := g.erased.Covering(u, seq); e != nil {
		return e.Author()
	} else if reused, ok := g.reused[u]; ok && seq <= reused {
		return idReuse(reused).Author()
	}
	return ""
}

func (g gone) none() bool { return len(g.erased.Erased) == 0 && len(g.reused) == 0 }

// findGoneUsers completes r.gone for a restore that is not a trial. Reused ids count only if the
// backup comes from this database or a relative, since an unrelated one has other users.
func (r *restoring) findGoneUsers(ctx context.Context) error {
	if err := r.addRelativesErasures(ctx); err != nil || r.WithDroppedUsers {
		return err
	}
	own, err := r.Erasures.List(ctx)
	if err != nil {
		return err
	}
	for _, id := range slices.Concat(own.Databases, r.Storages.Was, []string{r.Backups.Database}) {
		if slices.Contains(r.gone.erased.Databases, id) {
			r.gone.reused = map[ident.UserID]clock.Seq{}
		}
	}
	return r.loadReusedIDs()
}

// loadReusedIDs replaces r.gone.reused, unless it is nil, with the ids that were reused after the
// restored moment. The backups themselves have the effects of earlier reuses.
func (r *restoring) loadReusedIDs() error {
	if r.gone.reused == nil {
		return nil
	}
	r.gone.reused = make(map[ident.UserID]clock.Seq)
	v := r.DB.View()
	defer v.Release()
	return catalog.KeptUsers.Each(r.DB, v, func(decode func(doc any) error) error {
		var u ddl.User
		err := decode(&u)
		if u.Reused != 0 && (r.as.Before(u.Reused.Time()) || r.as.Before(u.Created)) {
			r.gone.reused[u.ID] = u.Reused
		}
		return err
	})
}

// noteReusedIDs names the dropped users whose data was left out.
func (r *restoring) noteReusedIDs() {
	var names []string
	for u := range r.gone.reused {
		names = append(names, string(u))
	}
	r.noteNames("warning: any data of these dropped users was left out, because new accounts have "+
		"their ids (if they are the same people, run RESTORE USER ... WITH DROPPED USERS)", names)
}
