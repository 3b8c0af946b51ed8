package signup

import (
	"context"
	"time"

	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

const (
	// resetCounter names a document among the counters that every reset request increments, in the
	// command that stores its mails. A request for an unknown address therefore waits for the same
	// disks, and has the same conflicts and failures, as one for an account.
	resetCounter = "resets"
	// A reset request takes a multiple of resetTick, which hides the time to read an account.
	resetTick = 50 * time.Millisecond
)

// RequestReset stores a mail with a reset link, if the address has an account that may be reset.
// Neither the result nor the time that it takes says whether there is one.
func (s *Service) RequestReset(ctx context.Context, client, email string) error {
	if err := checkEmail(email); err != nil {
		return err
	}
	if err := s.admitMailRequest(client); err != nil {
		return err
	}
	select {
	case s.resetRequests <- struct{}{}:
		defer func() { <-s.resetRequests }()
	default:
		return errMailQueueFull()
	}
	began := time.Now()
	err := s.storeResetMails(ctx, client, email)
	_ = retry.Sleep(ctx, resetTick-time.Since(began)%resetTick) // it fails if the client has left
	return err
}

// storeResetMails stores a mail for each account that a request may reset.
func (s *Service) storeResetMails(ctx context.Context, client, email string) error {
	if err := s.resetting.acquire(ctx); err != nil {
		return err
	}
	defer s.resetting.release()
	mails, err := s.resetMailsFor(ctx, client, email)
	if err != nil {
		return err
	}
	if err := system.Retry(ctx, func() error { return s.writeResetMails(ctx, mails) }); err != nil {
		for range mails {
			s.resets.Refund(emailKey(email))
		}
		return err
	}
	for _, m := range mails {
		s.parts.Audit.Act(ctx, auditEntry(auditRequestReset, m.user, client))
		s.queueFirstAttempt(m)
	}
	return nil
}

// resetMailsFor returns the mails that a request causes, and counts them for their recipient.
func (s *Service) resetMailsFor(ctx context.Context, client, email string) (
	mails []mailRef, err error,
) {
	if err := s.catchUp(ctx); err != nil {
		return nil, err
	}
	accounts, err := s.emails.lookup(ctx, email)
	for _, u := range accounts {
		// The mail goes to the stored spelling: the requested one may be another person's mailbox.
		if !canReset(u) || checkEmail(u.Email) != nil {
			continue
		}
		if s.resets.Take(emailKey(email), "mails") != nil {
			s.parts.Logger.Warn("too many password resets were requested for an account; no mail "+
				"was sent", "user", u.ID, "address", client)
			break
		}
		mails = append(mails, s.newMail(ctx, resetAction, u))
	}
	return mails, err
}

// writeResetMails commits exactly one command, however many mails there are.
func (s *Service) writeResetMails(ctx context.Context, mails []mailRef) error {
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	var writes []writeset.Write
	for _, m := range mails {
		var u ddl.User
		seq, err := s.parts.Tables.Get(catalog.KeptUsers, string(m.user), &u)
		if err != nil {
			return err
		}
		if seq == 0 || !m.isWanted(&u) {
			continue
		}
		u.PendingReset = &m.PendingMail
		w, err := catalog.KeptUsers.Put(string(m.user), &u, seq)
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	counters := catalog.KeptByName("counters")
	var count int64
	seq, err := s.parts.Tables.Get(counters, resetCounter, &count)
	if err != nil {
		return err
	}
	return s.parts.Tables.Put(ctx, counters, resetCounter, count+1, seq, writes...)
}
