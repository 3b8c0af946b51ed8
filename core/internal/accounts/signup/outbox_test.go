package signup_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// outage is a mail server that fails until it is told otherwise.
type outage struct {
	over     atomic.Bool
	lastBody atomic.Value // of a failed attempt
}

func (r *outage) install(o *engine.Options) {
	deliver := o.Signup.SendMail
	o.Signup.SendMail = func(ctx context.Context, to, subject, body string) error {
		if r.over.Load() {
			return deliver(ctx, to, subject, body)
		}
		r.lastBody.Store(body)
		return errors.New("451 try again later")
	}
}

func (w *world) metric(name string) string {
	return w.Rows(root, "SELECT value FROM system.stats WHERE name = $1", name)
}

func (w *world) awaitMetric(name, want string) {
	w.T.Helper()
	testkit.Eventually(w.T, name+" is "+want, func() bool { return w.metric(name) == want })
}

func TestService_MailSurvivesAnOutageAndARestart(t *testing.T) {
	t.Parallel()
	var relay outage
	w := open(t, t.TempDir(), relay.install)
	w.Run(root, "CREATE USER 'ben' WITH PASSWORD $1 EMAIL 'ben@example.com'", password)
	for range 3 {
		w.want("", w.requestReset("ben@example.com"))
	}
	testkit.Eventually(t, "each request has had an attempt", func() bool {
		return w.DB.Signup().MailStats().FailedAttempts >= 3
	})
	w.awaitMetric("mails_pending", "1")
	w.Close()
	_, link, _ := strings.Cut(relay.lastBody.Load().(string), "#")
	if paths := enginetest.FilesContaining(t, w.Dir, strings.Fields(link)[0]); len(paths) > 0 {
		t.Errorf("a token is stored in %v", paths)
	}

	w.advance(2 * time.Hour)
	relay.over.Store(true)
	w.Open()
	w.want("", w.confirm(w.token("reset", "ben@example.com"), newPassword))
	w.awaitMetric("mails_sent", "1")
	w.awaitMetric("mails_pending", "0")
	if w.Close(); len(w.mails) > 0 {
		t.Errorf("unexpected mail: %+v", <-w.mails)
	}
}

func TestService_StopStoresAcceptedResetRequests(t *testing.T) {
	t.Parallel()
	var relay outage
	w := open(t, t.TempDir(), relay.install)
	w.Run(root, "CREATE USER 'ben' WITH PASSWORD $1 EMAIL 'ben@example.com'", password)
	for range 20 {
		w.want("", w.requestReset("nobody@example.com"))
	}
	w.want("", w.requestReset("ben@example.com"))
	w.Close()
	w.advance(time.Minute)
	relay.over.Store(true)
	w.Open()
	w.token("reset", "ben@example.com")
}

func TestService_PendingMailEndsWithItsReason(t *testing.T) {
	t.Parallel()
	var relay outage
	w := open(t, t.TempDir(), relay.install)
	for _, id := range []string{"dropped", "erased", "moved", "stays"} {
		w.want("", w.signUp(id, id+"@example.com"))
	}
	w.Run(root, "CREATE USER 'renewed' WITH PASSWORD $1 EMAIL 'renewed@example.com'", password)
	w.want("", w.requestReset("renewed@example.com"))
	w.awaitMetric("mails_pending", "5")
	w.Run(root, `DROP USER 'dropped'; ERASE USER 'erased'; ALTER USER 'moved' SET EMAIL 'new@example.com';
		ALTER USER 'renewed' SET PASSWORD 'another password'`)
	w.advance(time.Hour)
	w.awaitMetric("mails_pending", "1")
	relay.over.Store(true)
	w.advance(time.Hour)
	w.want("", w.verify(w.token("verify", "stays@example.com")))
	w.awaitMetric("mails_pending", "0")
	if lost := w.metric("mails_lost"); lost != "0" || len(w.mails) > 0 {
		t.Errorf("%s mails are lost, and %d more were sent", lost, len(w.mails))
	}
}

func TestService_LostMailIsCounted(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) {
		o.Signup.SendMail = func(_ context.Context, to, _, _ string) error {
			if to == "unknown@example.com" {
				return fault.New(fault.InvalidParameter, "550 no such user")
			}
			return errors.New("451 try again later")
		}
	})
	w.want("", errors.Join(w.signUp("ana", "unknown@example.com"), w.signUp("ben", "ben@example.com")))
	w.awaitMetric("mails_lost", "1")
	w.awaitMetric("mails_pending", "1")
	w.advance(25 * time.Hour)
	w.awaitMetric("mails_lost", "2")
	w.awaitMetric("mails_pending", "0")
}

func TestService_HangingRelayBlocksNoRequest(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) {
		o.Signup.SendMail = func(ctx context.Context, _, _, _ string) error {
			<-ctx.Done()
			return ctx.Err()
		}
	})
	for i := range 6 { // more than there are workers
		email := fmt.Sprintf("u%d@example.com", i)
		w.want("", errors.Join(w.signUp(fmt.Sprint("u", i), email), w.requestReset(email)))
	}
	w.awaitMetric("mails_pending", "12")
}

func TestService_SimilarAddressesAreDifferent(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	const real = "kim@mail.strasse.example"
	for i, other := range []string{
		"kim@maıl.strasse.example", "kim@maİl.strasse.example", "kim@mail.straße.example", "kim@mail.ſtrasse.example",
		"kım@mail.strasse.example", "\u212aim@mail.strasse.example", "ｋim@mail.strasse.example",
	} {
		w.Run(root, fmt.Sprintf("CREATE USER 'eve%d' WITH PASSWORD $1 EMAIL '%s'", i, other), password)
	}
	w.want("", w.signUp("kim", real))
	w.want("", w.verify(w.token("verify", real)))
	w.want("", w.login(strings.ToUpper(real), password))
	w.want(fault.InvalidCredentials, w.login("kim@maıl.strasse.example", password))
	w.want("", w.requestReset(real))
	w.token("reset", real)

	w.want("", w.signUp("rene", "rené@münchen.example"))
	w.token("verify", "rené@münchen.example")
	w.want(fault.AlreadyExists, w.signUp("other", "RENE\u0301@MÜNCHEN.example"))
	if w.Close(); len(w.mails) > 0 {
		t.Errorf("unexpected mail: %+v", <-w.mails)
	}
}

// TestService_ResetIsStoredBeforeItsResponse also checks that an unknown address costs a write too.
func TestService_ResetIsStoredBeforeItsResponse(t *testing.T) {
	t.Parallel()
	var host engine.Host
	w := open(t, "", func(o *engine.Options) {
		o.Flows = func(_ context.Context, h engine.Host) (flows.Flows, error) {
			host = h
			return nil, nil
		}
		o.Signup.SendMail = func(ctx context.Context, _, _, _ string) error {
			<-ctx.Done()
			return ctx.Err()
		}
	})
	w.Run(root, "CREATE USER 'ben' WITH PASSWORD $1 EMAIL 'ben@example.com'", password)
	for i, email := range []string{"nobody@example.com", "ben@example.com"} {
		w.want("", w.requestReset(email))
		var ben ddl.User
		var commands int
		_, err := host.Get(catalog.KeptUsers, "ben", &ben)
		w.want("", err)
		_, err = host.Get(catalog.KeptByName("counters"), "resets", &commands)
		w.want("", err)
		if commands != i+1 || (ben.PendingReset != nil) != (email == ben.Email) {
			t.Errorf("after the request for %s: %d commands, and ben's mail is %v", email, commands, ben.PendingReset)
		}
	}
}

func TestService_MailsAndCodesFromWhenTheClockWasAhead(t *testing.T) {
	t.Parallel()
	var relay outage
	w := open(t, "", func(o *engine.Options) { withGuests(o); relay.install(o) })
	w.Run(root, "CREATE USER 'ben' WITH PASSWORD $1 EMAIL 'ben@example.com'", password)
	w.advance(8 * time.Hour)
	relay.over.Store(true)
	code := w.newCode("kim@example.com")
	relay.over.Store(false)
	w.want("", w.requestReset("ben@example.com"))
	testkit.Eventually(t, "a failed retry", func() bool { return w.DB.Signup().MailStats().FailedAttempts >= 2 })
	w.advance(-8 * time.Hour)
	relay.over.Store(true)
	w.token("reset", "ben@example.com")
	w.refusesCode("kim@example.com", code)
}
