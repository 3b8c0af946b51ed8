package signup_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

const day = 24 * time.Hour

func withGuests(o *engine.Options) {
	o.Signup.Guests, o.Signup.EmailCodes, o.UserGroups = true, true, true
}

// loggedIn is a login and the identity of its access token.
type loggedIn struct {
	auth.Tokens
	id engine.Identity
}

func (w *world) identify(tokens auth.Tokens, err error) loggedIn {
	w.T.Helper()
	w.want("", err)
	id, err := w.DB.Auth().Verify(w.T.Context(), tokens.AccessToken)
	w.want("", err)
	return loggedIn{tokens, id}
}

func (w *world) newGuest() loggedIn {
	w.T.Helper()
	return w.identify(w.DB.Signup().CreateGuest(w.T.Context(), client))
}

func (w *world) upgrade(guest loggedIn, email string) (auth.Tokens, error) {
	tokens, _, err := w.DB.Signup().Upgrade(w.T.Context(), client, guest.id, email, password)
	return tokens, err
}

func (w *world) refresh(l loggedIn) (auth.Tokens, error) {
	return w.DB.Auth().Refresh(w.T.Context(), l.RefreshToken)
}

func (w *world) dueGuests() []ident.UserID {
	w.T.Helper()
	expired, _, err := w.DB.Signup().DueGuests(w.T.Context(), time.Time{}, 100)
	w.want("", err)
	return expired
}

// awaitRows waits until a query has a result.
func (w *world) awaitRows(want, sql string) {
	w.T.Helper()
	testkit.Eventually(w.T, sql+" is "+want, func() bool { return w.Rows(root, sql) == want })
}

func TestService_GuestKeepsItsRowsWhenItUpgrades(t *testing.T) {
	t.Parallel()
	w := open(t, t.TempDir(), func(o *engine.Options) { o.Signup = engine.SignupOptions{Guests: true} })
	w.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY); CREATE USER 'ben' EMAIL 'ben@example.com'")
	guest := w.newGuest()
	w.Run(guest.id, "INSERT INTO app.t VALUES (1)")
	w.Fails(guest.id, fault.PermissionDenied, "ALTER USER $1 SET PASSWORD 'long enough'", string(guest.id.Caller))

	_, err := w.upgrade(guest, "BEN@example.com")
	w.want(fault.AlreadyExists, err)
	if guest = w.identify(w.refresh(guest)); guest.User.Guest == nil || guest.User.Email != "" {
		t.Fatalf("a refused upgrade changed the account: %+v", guest.User)
	}
	ana := w.identify(w.upgrade(guest, "ana@example.com"))
	if ana.id.Caller != guest.id.Caller || ana.User.Guest != nil || ana.User.EmailVerified {
		t.Fatalf("after the upgrade: %+v", ana.User)
	}
	w.Want(ana.id, "1", "SELECT id FROM app.t")
	_, err = w.refresh(guest)
	w.want(fault.InvalidCredentials, err)
	_, err = w.upgrade(ana, "other@example.com")
	w.want(fault.PermissionDenied, err)
	w.Want(root, "2", "SELECT COUNT(*) FROM system.audit_log WHERE kind IN ('CREATE GUEST', 'UPGRADE GUEST')")

	w.Close()
	w.Opts.Signup.Guests = false
	w.Open()
	w.want("", w.login("Ana@example.com", password))
	_, err = w.DB.Signup().CreateGuest(t.Context(), client)
	w.want(fault.PermissionDenied, err)
}

func TestService_FloodOfGuestsStoresNothing(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) { o.Signup.Guests, o.Signup.PerHour, o.Signup.MaxGuests = true, 2, 5 })
	create := func(client string) error {
		_, err := w.DB.Signup().CreateGuest(t.Context(), client)
		return err
	}
	first := w.newGuest()
	w.want("", create("2001:db8::1"))
	w.want("", create("2001:db8::2"))
	w.want(fault.RateLimitExceeded, create("2001:db8::3"))
	var flood sync.WaitGroup
	for i := range 20 {
		flood.Go(func() {
			if err := create(fmt.Sprint("198.51.100.", i)); err != nil && !strings.Contains(err.Error(), "auth.max_guests") {
				t.Error(err)
			}
		})
	}
	flood.Wait()
	w.Want(root, "6", "SELECT COUNT(*) FROM system.users")
	w.awaitMetric("guests_refused", "19")

	w.complete("ERASE USER '" + string(first.id.Caller) + "'")
	w.advance(time.Minute)
	second := w.newGuest()
	w.want(fault.RateLimitExceeded, create("203.0.113.1"))
	w.Run(root, "ALTER USER $1 SET PASSWORD 'from a dba'", string(second.id.Caller))
	w.want("", create("203.0.113.1"))
}

func TestService_GuestsExpire(t *testing.T) {
	t.Parallel()
	w := open(t, t.TempDir(), func(o *engine.Options) {
		withGuests(o)
		o.Signup.GuestTTL = time.Second // so guests last as long as their tokens, and are checked often
	})
	w.Run(root, "CREATE NAMESPACE app; CREATE TABLE app.t (id INT PRIMARY KEY)")
	gone, other, active, upgraded := w.newGuest(), w.newGuest(), w.newGuest(), w.newGuest()
	for _, g := range []loggedIn{gone, active, upgraded} {
		w.Run(g.id, "INSERT INTO app.t VALUES (1)")
	}
	newGroup := func() string { return w.Run(gone.id, "CREATE GROUP").Rows[0][0].Str() }
	own, ofGuests, room := newGroup(), newGroup(), newGroup()
	w.Run(gone.id, "EXECUTE IN GROUP '"+own+"' (INSERT INTO app.t VALUES (1))")
	w.Run(root, "ALTER GROUP $1 ADD MEMBER $2", ofGuests, string(other.id.Caller))
	w.Run(root, "ALTER GROUP $1 ADD MEMBER $2", room, string(active.id.Caller))
	w.Run(root, "CREATE GROUP 'empty'")
	const photo = "the photo of a guest"
	_, err := w.DB.Files().Put(t.Context(), gone.id, files.Sent{Ref: files.Ref{Namespace: "app", Path: "a.png"}}, -1, strings.NewReader(photo))
	w.want("", err)
	w.identify(w.upgrade(upgraded, "ana@example.com"))

	w.advance(time.Hour)
	if again := w.identify(w.refresh(gone)); !again.User.Guest.Seen.Equal(gone.User.Guest.Seen) {
		t.Error("a refresh on the same day stored the account")
	}
	w.advance(30*day - time.Minute) // the token of that refresh is still valid
	if due := w.dueGuests(); len(due) > 0 {
		t.Fatalf("%v expired early", due)
	}
	w.advance(-day)
	active = w.identify(w.refresh(active))
	w.advance(3 * day)
	w.awaitRows("2", "SELECT COUNT(*) FROM system.groups")
	w.awaitMetric("guests_expired", "2")
	w.Want(root, "2", "SELECT COUNT(*) FROM system.groups WHERE id IN ($1, 'empty')", room)
	w.Want(root, "admin", "SELECT role FROM system.group_members WHERE group_id = $1", room)
	w.want("", w.DB.Signup().ExpireGuest(t.Context(), upgraded.id.Caller))
	w.want("", w.DB.Signup().ExpireGuest(t.Context(), active.id.Caller))

	w.advance(3 * day)
	w.awaitRows("3", "SELECT COUNT(*) FROM system.users")
	w.Want(root, "2", "SELECT COUNT(*) FROM app.*.t")
	w.Want(gone.id, "0", "SELECT COUNT(*) FROM app.t")
	w.Want(root, "0", "SELECT COUNT(*) FROM system.erasures")
	w.Want(root, "0", "SELECT COUNT(*) FROM system.jobs WHERE status = 'failed'")
	w.want(fault.InvalidParameter, w.signUp(strings.ToUpper(string(gone.id.Caller)), ""))
	w.identify(w.refresh(active))
	w.want("", w.login("ana@example.com", password))

	w.want("", w.DB.Files().Look(t.Context()))
	w.advance(time.Hour)
	w.want("", w.DB.Files().Sweep(t.Context()))
	if w.Close(); len(enginetest.FilesContaining(t, w.Dir, photo)) > 0 {
		t.Error("the guest's file is still stored")
	}
}

func TestService_RestoredGuestsDoNotExpireAtOnce(t *testing.T) {
	t.Parallel()
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	w := open(t, t.TempDir(), withGuests)
	w.newGuest()
	w.Run(root, "CREATE NAMESPACE app; "+storage)
	w.complete("BACKUP DATABASE TO STORAGE 'safe'")

	w = open(t, t.TempDir(), withGuests)
	w.advance(100 * day)
	w.Run(root, storage)
	w.complete("RESTORE DATABASE FROM STORAGE 'safe'")
	w.advance(29 * day)
	if due, stats := w.dueGuests(), w.DB.Signup().GuestStats(); len(due) > 0 || stats.Current != 1 {
		t.Fatalf("due: %v; %+v", due, stats)
	}
	if w.advance(3 * day); len(w.dueGuests()) != 1 {
		t.Error("the restored guest does not expire")
	}
}

func TestService_TokenDoesNotRecreateAMissingGuest(t *testing.T) {
	t.Parallel()
	sameSecret := func(o *engine.Options) {
		withGuests(o)
		o.JWTSecret = strings.Repeat("secret", 6)
	}
	guest := open(t, t.TempDir(), sameSecret).newGuest()

	w := open(t, t.TempDir(), sameSecret)
	_, err := w.DB.Auth().Verify(t.Context(), guest.AccessToken)
	w.want(fault.InvalidCredentials, err)
	_, err = w.DB.Auth().User(t.Context(), guest.User.ID)
	w.want(fault.UserNotFound, err)
}

func TestService_UpgradeAndExpiryExcludeEachOther(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) { o.Signup = engine.SignupOptions{Guests: true} })
	var guests []loggedIn
	for range 20 {
		guests = append(guests, w.newGuest())
	}
	w.advance(32 * day)
	var upgrades atomic.Int64
	var race sync.WaitGroup
	for i, g := range guests {
		race.Go(func() {
			if _, err := w.upgrade(g, fmt.Sprint(i, "@example.com")); err == nil {
				upgrades.Add(1)
			}
		})
		race.Go(func() {
			if err := w.DB.Signup().ExpireGuest(t.Context(), g.id.Caller); err != nil {
				t.Error(err)
			}
		})
	}
	race.Wait()
	logins := int64(0)
	for i := range guests {
		if w.login(fmt.Sprint(i, "@example.com"), password) == nil {
			logins++
		}
	}
	if expired := w.DB.Signup().GuestStats().Expired; logins != upgrades.Load() || logins+expired > 20 {
		t.Errorf("%d upgrades, %d logins, %d expired", upgrades.Load(), logins, expired)
	}
}
