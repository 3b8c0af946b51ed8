package signup_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
	"github.com/kalamdb/kalamdb-go/internal/testhook"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

func TestMain(m *testing.M) {
	testhook.LowerPasswordCost()
	testkit.Main(m)
}

const (
	client      = "192.0.2.1"
	password    = "the first password"
	newPassword = "the second password"
)

var root = enginetest.Root

func user(id ident.UserID) engine.Identity { return engine.Identity{Caller: id, Role: ident.RoleUser} }

type sentMail struct{ to, body string }

type world struct {
	*enginetest.Fixture
	mails chan sentMail
	ahead atomic.Int64 // of the engine's clock
}

// open opens an engine in dir, or in memory if dir is "".
func open(t *testing.T, dir string, change func(*engine.Options)) *world {
	t.Helper()
	w := &world{mails: make(chan sentMail, 100)}
	o := engine.Options{
		Now: func() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) },
		Signup: engine.SignupOptions{
			Enabled: true, PerHour: 10_000, Link: "https://app.example/{action}#{token}",
			SendMail: func(_ context.Context, to, _, body string) error {
				w.mails <- sentMail{to, body}
				return nil
			},
		},
	}
	if dir == "" {
		o.Storage = engine.Memory
	}
	if change != nil {
		change(&o)
	}
	w.Fixture = enginetest.New(t, dir, o)
	return w
}

func (w *world) advance(d time.Duration) { w.ahead.Add(int64(d)) }

// want checks the code of an error; "" means no error.
func (w *world) want(code fault.Code, err error) {
	w.T.Helper()
	if (code == "") != (err == nil) || err != nil && !fault.Is(err, code) {
		w.T.Fatalf("got %v, want %q", err, code)
	}
}

func (w *world) signUp(id, email string) error {
	_, _, err := w.DB.Signup().SignUp(w.T.Context(), client, id, password, email)
	return err
}

func (w *world) login(name, password string) error {
	_, err := w.DB.Auth().Login(w.T.Context(), name, password)
	return err
}

func (w *world) verify(token string) error { return w.DB.Signup().Verify(w.T.Context(), client, token) }

func (w *world) requestReset(email string) error {
	return w.DB.Signup().RequestReset(w.T.Context(), client, email)
}

func (w *world) confirm(token, password string) error {
	return w.DB.Signup().ConfirmReset(w.T.Context(), client, token, password)
}

// complete runs a statement whose last column is the id of a job, and waits for the job to succeed.
func (w *world) complete(sql string) {
	w.T.Helper()
	started := w.Run(root, sql).Rows[0]
	if job := w.Rows(root, "WAIT FOR JOB '"+started[len(started)-1].Str()+"'"); !strings.Contains(job, " completed ") {
		w.T.Fatalf("%s: %s", sql, job)
	}
}

// token returns the token in the next mail, which must be for an action and a recipient.
func (w *world) token(action, to string) string {
	w.T.Helper()
	select {
	case m := <-w.mails:
		match := regexp.MustCompile(`https://app.example/` + action + `#([\w-]+)\n`).FindStringSubmatch(m.body)
		if m.to != to || match == nil {
			w.T.Fatalf("want a mail to %s about %s, got %+v", to, action, m)
		}
		return match[1]
	case <-time.After(timelimit.Patience):
		w.T.Fatalf("no mail to %s", to)
		return ""
	}
}

func TestService_SignUp(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	tokens, warning, err := w.DB.Signup().SignUp(t.Context(), client, "Ana", password, "")
	w.want("", err)
	id, err := w.DB.Auth().Verify(t.Context(), tokens.AccessToken)
	if err != nil || id.Caller != "Ana" || id.Role != ident.RoleUser || warning != "" || tokens.User.Secret != "" {
		t.Fatalf("%+v, %q, %v", id, warning, err)
	}
	w.want("", w.login("Ana", password))
	w.Want(root, "Ana "+client, "SELECT CONCAT(actor, ' ', remote_address) FROM system.audit_log WHERE kind = 'SIGN UP'")

	for _, id := range []string{
		"", "a:b", "a@b", "a|b", "a＠b", "a\nb", " a", "system", "ｓystem", "ben\ufe0f", "ben\u200b", "ben\u2800", "Dropped-1", "erased-1",
		"*", "＊", "\u0301", "ben \u0301", strings.Repeat("x", 300),
	} {
		w.want(fault.InvalidParameter, w.signUp(id, ""))
	}
	for _, email := range []string{
		"ben", "ben@", "ben@example.com\r\nBcc: eve@example.com", "ben@example.com\n", "ben@example.com\u2028", "Ben <ben@example.com>",
		"ben@example.com,eve@example.com", `"b n"@example.com`, "ben@[192.0.2.1]", strings.Repeat("b", 250) + "@example.com",
	} {
		w.want(fault.InvalidParameter, w.signUp("ben", email))
		w.want(fault.InvalidParameter, w.requestReset(email))
	}
	_, _, err = w.DB.Signup().SignUp(t.Context(), client, "ben", "short", "")
	w.want(fault.InvalidParameter, err)
	w.Want(root, "2", "SELECT COUNT(*) FROM system.users")
}

func TestService_WithoutSignUpOrMail(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) { o.Signup = engine.SignupOptions{} })
	w.want(fault.PermissionDenied, w.signUp("ana", ""))
	w.want(fault.Unsupported, w.requestReset("ana@example.com"))

	w = open(t, "", func(o *engine.Options) { o.Signup.SendMail = nil })
	_, warning, err := w.DB.Signup().SignUp(t.Context(), client, "ana", password, "ana@example.com")
	if err != nil || !strings.Contains(warning, "mail.url") {
		t.Errorf("%q, %v", warning, err)
	}
}

func TestService_SignUpRefusesIDsInUse(t *testing.T) {
	t.Parallel()
	w := open(t, t.TempDir(), nil)
	w.Chat()
	for _, sql := range []string{
		"CREATE USER 'Straße'", "CREATE USER 'René'", "CREATE USER 'Gone'", "DROP USER 'Gone'", "CREATE GROUP 'Room'",
		"ALTER GROUP 'Room' ADD MEMBER 'Member'", "ALTER GROUP 'Room' ADD MEMBER 'Left'", "ALTER GROUP 'Room' DROP MEMBER 'Left'",
		"CREATE STREAM TABLE chat.typing (id INT PRIMARY KEY) WITH (TTL = '1h')", "EXECUTE AS USER 'Typist' (INSERT INTO chat.typing VALUES (1))",
		"EXECUTE AS USER 'looked' (SELECT * FROM chat.messages)",
	} {
		w.Run(root, sql)
	}
	for _, id := range []ident.UserID{"Hot", "Cold", "Deleted", "erased"} {
		w.Fill(user(id), 1, 1)
	}
	w.MoveRows("messages", "Cold", false)
	w.Run(user("Deleted"), "DELETE FROM chat.messages")
	w.Run(root, "ERASE USER 'erased'")

	for _, id := range []string{
		"root", "ROOT", "ｒｏｏｔ", "strasse", "RENE\u0301", "Gone", "gone", "Room", "room", "Member", "mEMBER", "Hot", "hot", "cold", "deleted",
		"typist", "erased", "rene", "røøt", "Ho\u0323t", "cöld",
	} {
		if err := w.signUp(id, ""); !fault.Is(err, fault.AlreadyExists) {
			t.Errorf("%q: %v", id, err)
		}
	}
	for _, id := range []string{"roo", "roots", "renée", "ho", "hotel", "left", "looked"} {
		if err := w.signUp(id, ""); err != nil {
			t.Errorf("%q: %v", id, err)
		}
	}
}

func TestService_ConcurrentSignUps(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	for _, contenders := range [][][2]string{
		{{"ana"}, {"ana"}, {"Ana"}, {"ANA"}, {"ａｎａ"}, {"anA"}},
		{{"a", "x@example.com"}, {"b", "X@example.com"}, {"c", "x@EXAMPLE.com"}},
	} {
		var wg sync.WaitGroup
		var created atomic.Int32
		for _, c := range contenders {
			wg.Go(func() {
				if err := w.signUp(c[0], c[1]); err == nil {
					created.Add(1)
				} else if !fault.Is(err, fault.AlreadyExists) {
					t.Error(err)
				}
			})
		}
		if wg.Wait(); created.Load() != 1 {
			t.Errorf("%d of %q signed up", created.Load(), contenders)
		}
	}
}

func TestService_RateLimit(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) { o.Signup.PerHour = 2 })
	from := func(client, id, password string) error {
		_, _, err := w.DB.Signup().SignUp(t.Context(), client, id, password, "")
		return err
	}
	w.want(fault.InvalidParameter, from("2001:db8::1", "a", "short"))
	w.want("", from("2001:db8::1", "a", password))
	w.want(fault.AlreadyExists, from("2001:db8::2", "a", password))
	err := from("2001:db8::3", "b", password)
	w.want(fault.RateLimitExceeded, err)
	w.want("", from("2001:db8:1::1", "b", password))
	w.advance(fault.From(err).RetryAfter)
	w.want("", from("2001:db8::3", "c", password))

	w.want("", errors.Join(w.requestReset("a@example.com"), w.requestReset("b@example.com")))
	w.want(fault.RateLimitExceeded, w.requestReset("c@example.com"))
}

func TestService_VerifyAndLogInByEmail(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.want("", w.signUp("ana", "Ana@example.com"))
	expired := w.token("verify", "Ana@example.com")
	w.want(fault.InvalidCredentials, w.login("ana@example.com", password))
	w.advance(25 * time.Hour)
	w.want(fault.TokenExpired, w.verify(expired))

	resend := func(id ident.UserID) error { return w.DB.Signup().SendVerification(t.Context(), client, user(id)) }
	w.want("", resend("ana"))
	token := w.token("verify", "Ana@example.com")
	w.want(fault.InvalidCredentials, w.confirm(strings.Replace(token, "verify", "reset", 1), newPassword))
	w.want("", w.verify(token))
	w.want(fault.InvalidCredentials, w.verify(token))
	w.want(fault.AlreadyExists, resend("ana"))
	w.want("", w.login("ana@EXAMPLE.com", password))
	w.want(fault.InvalidCredentials, w.login("ana@example.com", "a wrong password"))
	w.Want(root, "1", "SELECT COUNT(*) FROM system.users WHERE email_verified")

	// A new address is unverified, frees the old one, and can't be verified by an earlier link.
	w.Run(root, "ALTER USER 'ana' SET EMAIL 'second@example.com'")
	w.want(fault.InvalidCredentials, w.login("ana@example.com", password))
	w.want(fault.InvalidCredentials, w.login("second@example.com", password))
	w.want("", resend("ana"))
	token = w.token("verify", "second@example.com")
	w.Run(root, "ALTER USER 'ana' SET EMAIL 'third@example.com'")
	w.want(fault.InvalidCredentials, w.verify(token))
	w.want(fault.AlreadyExists, w.signUp("ben", "THIRD@example.com"))
	w.want("", w.signUp("ben", "ana@example.com"))
	w.want("", w.verify(w.token("verify", "ana@example.com")))

	// An address that two accounts have verified opens neither.
	w.Run(root, "ALTER USER 'ana' SET EMAIL 'ana@example.com'")
	w.want("", w.login("ana@example.com", password))
	w.want("", resend("ana"))
	w.want("", w.verify(w.token("verify", "ana@example.com")))
	w.want(fault.InvalidCredentials, w.login("ana@example.com", password))
	w.Run(root, "DROP USER 'ana'")
	w.want("", w.login("ana@example.com", password))

	// An id takes precedence.
	w.Run(root, "CREATE USER 'ana@example.com' WITH PASSWORD $1", newPassword)
	w.want("", w.login("ana@example.com", newPassword))
	w.want(fault.InvalidCredentials, w.login("ana@example.com", password))
}

func TestService_LockoutRevealsNoAddress(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.want("", w.signUp("ana", "ana@example.com"))
	w.want("", w.verify(w.token("verify", "ana@example.com")))
	for _, email := range []string{"ana@example.com", "nobody@example.com"} {
		for range 10 {
			w.want(fault.InvalidCredentials, w.login(email, "a wrong password"))
		}
		w.want(fault.AccountLocked, w.login(strings.ToUpper(email), password))
	}
	w.want("", w.login("ana", password))
}

func TestService_Reset(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.Run(root, "CREATE USER 'kim' WITH PASSWORD $1 EMAIL 'kim@example.com'", password)
	before, err := w.DB.Auth().Login(t.Context(), "kim", password)
	w.want("", err)
	request := func() string {
		t.Helper()
		w.want("", w.requestReset("\u212aim@example.com")) // with the Kelvin sign
		return w.token("reset", "kim@example.com")
	}
	expired := request()
	w.advance(time.Hour)
	w.want(fault.TokenExpired, w.confirm(expired, newPassword))

	token, other := request(), request()
	for i := range token {
		w.want(fault.InvalidCredentials, w.confirm(token[:i]+string(token[i]^1)+token[i+1:], newPassword))
	}
	w.want(fault.InvalidParameter, w.confirm(token, "short"))
	w.want("", w.login("kim", password))

	results := make(chan error)
	for range 4 {
		go func() { results <- w.confirm(token, newPassword) }()
	}
	used := 0
	for range 4 {
		if <-results == nil {
			used++
		}
	}
	if used != 1 {
		t.Errorf("the token was used %d times", used)
	}
	w.want(fault.InvalidCredentials, w.confirm(other, password))
	w.want(fault.InvalidCredentials, w.login("kim", password))
	w.want("", w.login("kim@example.com", newPassword))
	_, err = w.DB.Auth().Refresh(t.Context(), before.RefreshToken)
	w.want(fault.InvalidCredentials, err)
	w.Want(root, "kim", "SELECT actor FROM system.audit_log WHERE kind = 'RESET PASSWORD'")

	for _, change := range []string{
		"DROP USER 'kim'; RESTORE USER 'kim'", "ALTER USER 'kim' SET ROLE dba",
	} {
		token = request()
		w.Run(root, change)
		w.want(fault.InvalidCredentials, w.confirm(token, password))
	}
}

func TestService_ResetServesOnlyUsersWithAPassword(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	// They share one address, so one task decides about all of them, with "last" at its end.
	for _, account := range []string{
		"'boss' WITH PASSWORD 'long enough' ROLE dba", "'worker' WITH PASSWORD 'long enough' ROLE service", "'bare'",
		"'gone' WITH PASSWORD 'long enough'",
	} {
		w.Run(root, "CREATE USER "+account+" EMAIL 'shared@example.com'")
	}
	w.Run(root, "DROP USER 'gone'; CREATE USER 'last' WITH PASSWORD 'long enough' EMAIL 'SHARED@example.com'")
	w.want("", w.requestReset("nobody@example.com"))
	w.want("", w.requestReset("shared@example.com"))
	w.token("reset", "SHARED@example.com")
	if w.Close(); len(w.mails) > 0 {
		t.Errorf("unexpected mail: %+v", <-w.mails)
	}
}

func TestService_MailsPerRecipientAreLimited(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.want("", w.signUp("ana", "ana@example.com"))
	for range 4 {
		w.want("", w.DB.Signup().SendVerification(t.Context(), client, user("ana")))
	}
	w.want(fault.RateLimitExceeded, w.DB.Signup().SendVerification(t.Context(), client, user("ana")))
	for range 5 {
		w.token("verify", "ana@example.com")
	}
	for range 20 {
		w.want("", w.requestReset("ana@example.com")) // a refusal would reveal the account
	}
	for range 5 {
		w.token("reset", "ana@example.com")
	}
	if w.Close(); len(w.mails) > 0 {
		t.Errorf("%d mails too many", len(w.mails))
	}
}

func TestService_ChangePassword(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) { o.Signup = engine.SignupOptions{} })
	w.Run(root, "CREATE USER 'ana' WITH PASSWORD $1", password)
	w.Run(root, "CREATE USER 'bare'")
	old, err := w.DB.Auth().Login(t.Context(), "ana", password)
	w.want("", err)
	var tokens auth.Tokens
	change := func(id engine.Identity, current, next string) (err error) {
		tokens, err = w.DB.Signup().ChangePassword(t.Context(), client, id, current, next)
		return err
	}
	w.want(fault.PermissionDenied, change(user("bare"), "", newPassword))
	w.want(fault.PermissionDenied, change(engine.Identity{Caller: "root", Role: ident.RoleDBA, As: "ana"}, password, newPassword))
	w.want(fault.InvalidCredentials, change(user("ana"), "a wrong password", newPassword))
	w.want(fault.InvalidParameter, change(user("ana"), password, "short"))
	w.want("", change(user("ana"), password, newPassword))
	_, err = w.DB.Auth().Verify(t.Context(), tokens.AccessToken)
	w.want("", err)
	_, err = w.DB.Auth().Verify(t.Context(), old.AccessToken)
	w.want(fault.InvalidCredentials, err)
	w.want("", w.login("ana", newPassword))
	for range 10 {
		w.want(fault.InvalidCredentials, change(user("ana"), "a wrong password", password))
	}
	w.want(fault.AccountLocked, change(user("ana"), newPassword, password))
}

func TestService_RestartRestoreAndErasure(t *testing.T) {
	t.Parallel()
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	w := open(t, t.TempDir(), nil)
	w.want("", w.signUp("ana", "ana@example.com"))
	token := w.token("verify", "ana@example.com")
	w.Close()
	w.Open()
	w.want("", w.verify(token))
	w.Chat() // a restore needs a namespace
	w.Run(root, storage)
	w.complete("BACKUP DATABASE TO STORAGE 'safe'")

	restored := open(t, t.TempDir(), nil)
	restored.want(fault.InvalidCredentials, restored.login("ana@example.com", password)) // builds the index
	restored.Run(root, storage)
	restored.complete("RESTORE DATABASE FROM STORAGE 'safe'")
	restored.want("", restored.login("ana@example.com", password))
	restored.want(fault.AlreadyExists, restored.signUp("Ana", ""))

	w.want("", w.requestReset("ana@example.com"))
	token = w.token("reset", "ana@example.com")
	w.Run(root, "ERASE USER 'ana'")
	testkit.Eventually(t, "the erasure has completed", func() bool {
		return w.Rows(root, "SELECT status FROM system.erasures") == "completed"
	})
	w.Want(root, "0", "SELECT COUNT(*) FROM system.audit_log WHERE actor = 'ana' OR object = 'ana'")
	w.want(fault.InvalidCredentials, w.confirm(token, newPassword))
	w.want(fault.AlreadyExists, w.signUp("ana", ""))
	w.want("", w.signUp("ben", "ana@example.com"))
}

func TestService_AddressesOutliveHistory(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.want("", w.signUp("ana", "ana@example.com"))
	w.Run(root, "CREATE USER 'ben' EMAIL 'ben@example.com'")
	w.advance(48 * time.Hour)
	w.Run(root, "CREATE USER 'carl'")
	w.want("", w.DB.TrimHistory(t.Context()))
	w.want(fault.AlreadyExists, w.signUp("dora", "ben@example.com"))
}

func TestService_LinksStayEndedWhenAnAddressReturns(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.want("", w.signUp("ana", "ana@example.com"))
	verification := w.token("verify", "ana@example.com")
	w.want("", errors.Join(w.verify(verification), w.requestReset("ana@example.com")))
	reset := w.token("reset", "ana@example.com")
	w.Run(root, "ALTER USER 'ana' SET EMAIL 'other@example.com'; ALTER USER 'ana' SET EMAIL 'ana@example.com'")
	w.want(fault.InvalidCredentials, w.verify(verification))
	w.want(fault.InvalidCredentials, w.confirm(reset, newPassword))
}

func TestService_LoginByEmailIgnoresAccountsWithoutAPassword(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.want("", w.signUp("ana", "ana@example.com"))
	w.want("", w.verify(w.token("verify", "ana@example.com")))
	w.Run(root, "CREATE USER 'idp:ana' EMAIL 'ana@example.com'")
	w.want("", w.DB.Signup().SendVerification(t.Context(), client, user("idp:ana")))
	w.want("", w.verify(w.token("verify", "ana@example.com")))
	w.want("", w.login("ana@example.com", password))
}

func TestService_MailsNameTheAccount(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	for i, c := range [][2]string{
		{"René_2", "René_2"}, {"see shop.example", "see*shop*example"}, {strings.Repeat("é", 33), strings.Repeat("é", 32) + "..."},
	} {
		email := fmt.Sprint(i, "@example.com")
		w.want("", errors.Join(w.signUp(c[0], email), w.requestReset(email)))
		for range 2 {
			if m := <-w.mails; !strings.Contains(m.body, `account "`+c[1]+`"`) {
				t.Errorf("%s: %s", c[0], m.body)
			}
		}
	}
}

func TestService_AdvisesAResetOnlyIfItHelps(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.want("", errors.Join(w.signUp("ana", "ana@example.com"), w.signUp("gone", "gone@example.com")))
	w.Run(root, "DROP USER 'gone'; CREATE USER 'bare' EMAIL 'bare@example.com'")
	for name, helps := range map[string]bool{"ana": true, "gone": false, "bare": false} {
		err := w.signUp("ben", name+"@example.com")
		if w.want(fault.AlreadyExists, err); strings.Contains(err.Error(), "reset") != helps {
			t.Errorf("%s: %v", name, err)
		}
	}
}
