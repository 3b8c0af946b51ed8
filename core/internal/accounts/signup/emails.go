package signup

import (
	"context"
	"encoding/json"
	"hash/maphash"
	"net/mail"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/accountindex"
	"github.com/kalamdb/kalamdb-go/core/internal/issuer"
	"github.com/kalamdb/kalamdb-go/internal/futuretime"
	"github.com/kalamdb/kalamdb-go/internal/identity/principal"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// maxEmail is the longest address that SMTP can carry, in bytes.
const maxEmail = 254

// checkEmail accepts a single bare address, which is safe to put in a mail's envelope and header.
func checkEmail(email string) error {
	isUnsafe := func(r rune) bool {
		return unicode.IsSpace(r) || !unicode.IsGraphic(r) || r == '[' || r == unicode.ReplacementChar
	}
	if len(email) <= maxEmail && !strings.ContainsFunc(email, isUnsafe) {
		if parsed, err := mail.ParseAddress(email); err == nil && parsed.Address == email {
			return nil
		}
	}
	return fault.New(fault.InvalidParameter,
		"%q is not a valid email address; use the format name@domain",
		fault.Excerpt(email, maxExcerpt))
}

// checkNewEmail is checkEmail for an address that a user wants to give an account. Accounts that
// already have an address which it refuses keep it, and still get their mail.
func checkNewEmail(email string) error {
	if err := checkEmail(email); err != nil || !issuer.RoutesElsewhere(email) {
		return err
	}
	return fault.New(fault.InvalidParameter, "email address %q may be forwarded to another domain; "+
		"use one without %%, ! or =?, whose domain has only letters, digits, hyphens and dots",
		fault.Excerpt(email, maxExcerpt))
}

// checkEmailUnused refuses the address of any account, including one that can still be restored.
func (s *Service) checkEmailUnused(ctx context.Context, email string) error {
	return s.checkEmailFreeFor(ctx, "", email)
}

// checkEmailFreeFor is checkEmailUnused, except that the account id may have the address.
func (s *Service) checkEmailFreeFor(ctx context.Context, id ident.UserID, email string) error {
	holders, err := s.holdersOf(ctx, email, id)
	accounts := append(holders.reserving, holders.unproven...)
	if len(accounts) == 0 {
		return err
	}
	advice := "log in the way you did before, or use another address"
	if s.opts.SendMail != nil && slices.ContainsFunc(accounts, canReset) {
		advice = "log in, or reset your password"
	}
	return fault.New(fault.AlreadyExists, "the email address is already in use; %s", advice)
}

// ResolveLogin is auth.Options.ResolveLogin. Only accounts with a password count. One whose id is
// name takes precedence over the one that has verified name as its address. Nobody knows a
// generated id, so its account is found by an unverified address too, and with any settings.
func (s *Service) ResolveLogin(ctx context.Context, name ident.UserID) (
	account ident.UserID, canonical string, err error,
) {
	canonical = emailKey(string(name))
	if possible, err := s.hasLoginsByAddress(); !possible || err != nil {
		return name, canonical, err
	}
	if ok, err := s.hasPassword(name); ok || err != nil {
		return name, canonical, err
	}
	if err := s.catchUp(ctx); err != nil {
		return "", "", err
	}
	if ok, err := s.hasPassword(name); ok || err != nil { // this node may have been behind
		return name, canonical, err
	}
	accounts, err := s.emails.lookup(ctx, string(name))
	accounts = preferVerified(slices.DeleteFunc(accounts, func(u *ddl.User) bool {
		found := s.usesAddresses() && u.EmailVerified || principal.IsGenerated(u.ID)
		return !found || u.Deleted != nil || u.Secret == ""
	}))
	if len(accounts) != 1 {
		return "", canonical, err
	}
	return accounts[0].ID, canonical, nil
}

func (s *Service) usesAddresses() bool { return s.opts.AdmitsStrangers() || s.opts.SendMail != nil }

// hasLoginsByAddress returns false if no account can log in with an address.
func (s *Service) hasLoginsByAddress() (bool, error) {
	if s.usesAddresses() {
		return true, nil
	}
	return s.mayHaveGeneratedIDs()
}

// preferVerified returns the accounts that have verified their address, or all if none has.
func preferVerified(accounts []*ddl.User) []*ddl.User {
	if !slices.ContainsFunc(accounts, func(u *ddl.User) bool { return u.EmailVerified }) {
		return accounts
	}
	return slices.DeleteFunc(accounts, func(u *ddl.User) bool { return !u.EmailVerified })
}

func (s *Service) hasPassword(id ident.UserID) (bool, error) {
	u, _, err := s.parts.Accounts.Account(id)
	return u != nil && u.Deleted == nil && u.Secret != "", err
}

// emailIndex finds accounts by their address or identity, those that have pending mail, and guests.
//
// It is in memory, because accounts from earlier releases and from backups have addresses too. The
// first lookup reads all accounts. Later ones read only the table's history since the previous
// lookup, so the index is exact for the view that a lookup reads, on any node. Entries are only
// candidates: a lookup checks them against the accounts, and removes those that no longer match.
type emailIndex struct {
	db   *store.DB
	seed maphash.Seed

	access     semaphore                  // guards the fields below
	candidates map[uint64][]ident.UserID  // by each of their keys; nil until built
	mails      map[ident.UserID][]mailRef // only accounts that have some
	cursor     accountindex.Cursor
	signIns    usedSignIns

	guests        map[ident.UserID]indexedGuest
	removedGuests map[ident.UserID]removedGuest
	guestsChecked time.Time // when hasGuests last compared guests with the accounts
}

func newEmailIndex(db *store.DB) *emailIndex {
	return &emailIndex{db: db, seed: maphash.MakeSeed(), access: newSemaphore()}
}

func (x *emailIndex) hash(email string) uint64 { return maphash.String(x.seed, emailKey(email)) }

// lookup returns the accounts that have an address, including dropped ones.
func (x *emailIndex) lookup(ctx context.Context, email string) ([]*ddl.User, error) {
	found, err := x.find(ctx, x.hash(email))
	return slices.DeleteFunc(found, func(u *ddl.User) bool { return !reaches(u.Email, email) }), err
}

// keys returns the hashes under which an account is found.
func (x *emailIndex) keys(u *ddl.User) (hashes []uint64) {
	for _, email := range []string{u.Email, u.FallbackEmail, u.LostEmail} {
		if email != "" {
			hashes = append(hashes, x.hash(email))
		}
	}
	for _, identity := range linkedTo(u) {
		hashes = append(hashes, x.hashIdentity(identity))
	}
	return hashes
}

// find returns the accounts that have a hash among their keys.
func (x *emailIndex) find(ctx context.Context, hash uint64) (found []*ddl.User, err error) {
	if err := x.access.acquire(ctx); err != nil {
		return nil, err
	}
	defer x.access.release()
	v := x.db.View()
	defer v.Release()
	if err := x.update(ctx, v); err != nil {
		return nil, err
	}
	var current []ident.UserID
	for _, id := range x.candidates[hash] {
		u := new(ddl.User)
		if _, err := catalog.KeptUsers.Get(x.db, v, string(id), u); err != nil {
			return nil, err
		}
		if slices.Contains(x.keys(u), hash) {
			current, found = append(current, id), append(found, u)
		}
	}
	if x.candidates[hash] = current; current == nil {
		delete(x.candidates, hash)
	}
	return found, nil
}

// dueMails returns up to limit mails whose next attempt is due, starting with the most overdue, and
// the number of all pending mails.
func (x *emailIndex) dueMails(ctx context.Context, now time.Time, limit int) (
	due []mailRef, pending int, err error,
) {
	if err := x.access.acquire(ctx); err != nil {
		return nil, 0, err
	}
	defer x.access.release()
	v := x.db.View()
	defer v.Release()
	if err := x.update(ctx, v); err != nil {
		return nil, 0, err
	}
	for _, mails := range x.mails {
		pending += len(mails)
		for _, m := range mails {
			if !m.Due.After(now) || futuretime.IsAhead(m.Due.Add(-longestMailDelay), now) {
				due = append(due, m)
			}
		}
	}
	slices.SortFunc(due, func(a, b mailRef) int { return a.Due.Compare(b.Due) })
	due = due[:min(limit, len(due))]
	for _, m := range due { // update skips erased accounts, whose rows are deleted
		if seq, err := catalog.KeptUsers.Seq(x.db, v, string(m.user)); err != nil {
			return nil, 0, err
		} else if seq == 0 {
			x.setMails(m.user, nil)
		}
	}
	return due, pending, nil
}

func (x *emailIndex) setMails(user ident.UserID, mails []mailRef) {
	if x.mails[user] = mails; mails == nil {
		delete(x.mails, user)
	}
}

// update adds the accounts that have changed since the last call.
func (x *emailIndex) update(ctx context.Context, v *store.View) error {
	return x.cursor.Advance(ctx, x.db, v, x.reset, x.set)
}

func (x *emailIndex) reset() {
	x.candidates = make(map[uint64][]ident.UserID)
	x.mails = make(map[ident.UserID][]mailRef)
	x.guests = make(map[ident.UserID]indexedGuest)
	x.removedGuests = make(map[ident.UserID]removedGuest)
}

func (x *emailIndex) set(id ident.UserID, doc []byte) error {
	if doc == nil {
		x.setGuest(id, nil)
		return nil
	}
	var u ddl.User
	if err := json.Unmarshal(doc, &u); err != nil {
		return fault.Wrap(fault.Corruption, err, "read %s in system table users", id)
	}
	x.setGuest(u.ID, &u)
	x.setMails(u.ID, pendingMails(&u))
	x.signIns.add(&u)
	for _, hash := range x.keys(&u) {
		if !slices.Contains(x.candidates[hash], u.ID) {
			x.candidates[hash] = append(x.candidates[hash], u.ID)
		}
	}
	return nil
}
