package signup_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

const appSecret = "a secret of thirty-two bytes or so"

func withAppSecret(o *engine.Options) { o.JWTSecret = appSecret }

func (w *world) clock() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) }

// nextTOTP moves the clock to the next time step, and returns its code.
func (w *world) nextTOTP(secret string) string {
	w.advance(blackbox.TOTPStep)
	return blackbox.TOTPCode(secret, w.clock())
}

func (w *world) loginWithTOTP(name, code string) (auth.Tokens, error) {
	return w.DB.Auth().LoginWithCode(w.T.Context(), name, password, code)
}

func (w *world) loggedIn(name, code string) (auth.Tokens, engine.Identity) {
	w.T.Helper()
	tokens, err := w.loginWithTOTP(name, code)
	w.want("", err)
	return tokens, w.accepts("", tokens.AccessToken)
}

// accepts checks the code with which a token is refused; "" means that it is accepted.
func (w *world) accepts(code fault.Code, token string) engine.Identity {
	w.T.Helper()
	id, err := w.DB.Auth().Verify(w.T.Context(), token)
	w.want(code, err)
	return id
}

func (w *world) refreshes(code fault.Code, token string) auth.Tokens {
	w.T.Helper()
	tokens, err := w.DB.Auth().Refresh(w.T.Context(), token)
	w.want(code, err)
	return tokens
}

// appToken returns a token of the app's own service, with further claims given as JSON.
func (w *world) appToken(sub, more string) string {
	w.T.Helper()
	claims := jwt.MapClaims{"sub": sub, "iat": w.clock().Unix(), "exp": w.clock().Add(time.Hour).Unix()}
	w.want("", json.Unmarshal([]byte(more), &claims))
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(appSecret))
	w.want("", err)
	return token
}

type enrolment struct {
	secret   string
	recovery []string
	tokens   auth.Tokens
}

func (w *world) enrol(id engine.Identity, code string) (e enrolment) {
	w.T.Helper()
	var err error
	e.secret, _, err = w.DB.Signup().BeginTOTP(w.T.Context(), client, id, password, code, "app")
	w.want("", err)
	e.tokens, e.recovery, err = w.DB.Signup().ConfirmTOTP(w.T.Context(), client, id, w.nextTOTP(e.secret))
	w.want("", err)
	return e
}

// enrolled signs up an account, unless it exists, and gives it a second factor.
func (w *world) enrolled(name string) enrolment {
	w.T.Helper()
	w.Run(root, "CREATE USER IF NOT EXISTS $1 WITH PASSWORD $2", name, password)
	_, id := w.loggedIn(name, "")
	return w.enrol(id, "")
}

// editAccount changes members of an account that no statement sets.
func (w *world) editAccount(id ident.UserID, edit func(*ddl.User)) *ddl.User {
	w.T.Helper()
	u, err := w.DB.Signup().UpdateAccount(w.T.Context(), id, edit)
	w.want("", err)
	return u
}

func TestTOTP_confirmingEndsOtherLogins(t *testing.T) {
	t.Parallel()
	w := open(t, "", func(o *engine.Options) { o.RotateRefreshTokens = true })
	w.want("", w.signUp("ana", ""))
	other, otherID := w.loggedIn("ana", "")
	own, ownID := w.loggedIn("ana", "")
	own = w.refreshes("", own.RefreshToken)
	basic, err := w.DB.Auth().Basic(t.Context(), "ana", password)
	w.want("", err)
	for _, wrong := range []string{"", "not the password"} {
		_, _, err = w.DB.Signup().BeginTOTP(t.Context(), client, ownID, wrong, "", "app")
		w.want(fault.InvalidCredentials, err)
	}
	_, _, err = w.DB.Signup().ConfirmTOTP(t.Context(), client, ownID, "123456")
	w.want(fault.InvalidParameter, err)

	e := w.enrol(ownID, "")
	if shown, _ := json.Marshal(e.tokens.User.TOTP); string(shown) != `{"confirmed":true}` || len(e.recovery) != 10 {
		t.Errorf("got %s and %d recovery codes", shown, len(e.recovery))
	}
	w.accepts(fault.InvalidCredentials, other.AccessToken)
	w.refreshes(fault.InvalidCredentials, other.RefreshToken)
	w.refreshes(fault.InvalidCredentials, own.RefreshToken)
	w.want(fault.InvalidCredentials, w.DB.Auth().Current(otherID))
	w.want(fault.InvalidCredentials, w.DB.Auth().Current(basic))
	w.want("", w.DB.Auth().Current(ownID))
	_, err = w.DB.Auth().Basic(t.Context(), "ana", password) // which is cached
	w.want(fault.MFARequired, err)

	const verified = "SELECT MFA_VERIFIED() + 0"
	w.Want(w.accepts("", own.AccessToken), "0", verified)
	w.Want(w.accepts("", e.tokens.AccessToken), "1", verified)
	w.advance(2 * time.Minute) // beyond the grace of a rotated token
	w.Want(w.accepts("", w.refreshes("", e.tokens.RefreshToken).AccessToken), "1", verified)
	w.Want(root, "1", "SELECT COUNT(*) FROM system.audit_log WHERE kind = 'ENABLE TOTP' AND actor = 'ana'")
	w.Run(root, "ALTER USER 'ana' SET ROLE service")
	w.accepts(fault.InvalidCredentials, own.AccessToken)
	w.accepts(fault.InvalidCredentials, e.tokens.AccessToken)
}

func TestTOTP_aCodeWorksOnce(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	e := w.enrolled("ana")
	w.want(fault.MFARequired, w.login("ana", password))
	w.want(fault.InvalidCredentials, w.login("ana", newPassword))
	for _, code := range []string{w.nextTOTP(e.secret), e.recovery[0]} {
		_, err := w.DB.Auth().LoginWithCode(t.Context(), "ana", newPassword, code)
		w.want(fault.InvalidCredentials, err)
		var accepted atomic.Int32
		var logins sync.WaitGroup
		for range 4 {
			logins.Go(func() {
				if _, err := w.loginWithTOTP("ana", code); err == nil {
					accepted.Add(1)
				}
			})
		}
		if logins.Wait(); accepted.Load() != 1 {
			t.Errorf("%s was accepted %d times", code, accepted.Load())
		}
	}
}

func TestTOTP_guessesAreLimitedPerAccount(t *testing.T) {
	t.Parallel()
	w := open(t, t.TempDir(), nil)
	e := w.enrolled("ana")
	for i := range 5 {
		ctx := auth.WithSource(t.Context(), fmt.Sprint("192.0.2.", i))
		_, err := w.DB.Auth().LoginWithCode(ctx, "ana", newPassword, "wrong") // does not count
		w.want(fault.InvalidCredentials, err)
		_, err = w.DB.Auth().LoginWithCode(ctx, "ana", password, "wrong")
		w.want(fault.InvalidCredentials, err)
	}
	w.Close()
	w.advance(-time.Minute) // however long the restart takes, the wait is not over
	w.Open()
	_, err := w.loginWithTOTP("ana", blackbox.TOTPCode(e.secret, w.clock()))
	w.want(fault.AccountLocked, err)
	w.advance(time.Minute)
	w.loggedIn("ana", w.nextTOTP(e.secret))
}

func TestTOTP_changesNeedACode(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	s, ctx := w.DB.Signup(), t.Context()
	old := w.enrolled("ana")
	id := w.accepts("", old.tokens.AccessToken)
	_, _, err := s.BeginTOTP(ctx, client, id, password, "", "app")
	w.want(fault.MFARequired, err)
	w.want(fault.MFARequired, s.DisableTOTP(ctx, client, id, password, ""))
	_, err = s.ReplaceRecoveryCodes(ctx, client, id, password, "")
	w.want(fault.MFARequired, err)
	_, err = s.ChangePassword(ctx, client, id, password, newPassword)
	w.want(fault.MFARequired, err)
	_, err = s.ChangePasswordWithCode(ctx, client, id, password, "short", old.recovery[0])
	w.want(fault.InvalidParameter, err)
	w.Fails(id, fault.PermissionDenied, "ALTER USER 'ana' SET PASSWORD $1", newPassword)
	w.Fails(root, fault.InvalidParameter, "ALTER USER 'ana' SET API KEY")

	changed, err := s.ChangePasswordWithCode(ctx, client, id, password, password, old.recovery[0])
	w.want("", err)
	e := w.enrol(w.accepts("", changed.AccessToken), old.recovery[1])
	for _, code := range []string{old.recovery[2], w.nextTOTP(old.secret)} {
		_, err = w.loginWithTOTP("ana", code)
		w.want(fault.InvalidCredentials, err)
	}
	id = w.accepts("", e.tokens.AccessToken)
	codes, err := s.ReplaceRecoveryCodes(ctx, client, id, password, w.nextTOTP(e.secret))
	w.want("", err)
	w.want(fault.InvalidCredentials, s.DisableTOTP(ctx, client, id, password, e.recovery[0]))
	w.want("", s.DisableTOTP(ctx, client, id, password, codes[0]))
	w.want(fault.InvalidParameter, s.DisableTOTP(ctx, client, id, password, codes[1]))
	w.want("", w.login("ana", password))
	w.Want(w.accepts("", w.refreshes("", e.tokens.RefreshToken).AccessToken), "0", "SELECT MFA_VERIFIED() + 0")
}

func TestTOTP_aResetKeepsTheFactor(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	w.Run(root, "CREATE USER 'ana' WITH PASSWORD $1 EMAIL 'ana@example.com'", password)
	e := w.enrolled("ana")
	const account = "SELECT CONCAT_WS(' ', totp + 0, providers) FROM system.users WHERE id = 'ana'"
	for _, after := range []string{"1", "1 google"} { // the first reset proves the address
		w.editAccount("ana", func(u *ddl.User) {
			u.Identities = &ddl.Identities{Linked: []ddl.Identity{
				{Provider: "google", Subject: "1"}, {Provider: "apple", Subject: "2", Unproven: true},
			}}
		})
		w.Want(root, "1 apple,google", account)
		w.want("", w.requestReset("ana@example.com"))
		token := w.token("reset", "ana@example.com")
		w.want(fault.MFARequired, w.confirm(token, newPassword))
		w.want(fault.InvalidCredentials, w.DB.Signup().ConfirmResetWithCode(t.Context(), client, token, newPassword, "wrong"))
		w.want("", w.DB.Signup().ConfirmResetWithCode(t.Context(), client, token, newPassword, w.nextTOTP(e.secret)))
		w.want(fault.MFARequired, w.login("ana", newPassword))
		w.Want(root, after, account)
	}
}

func TestTOTP_tokensOfTheAppMustAssertIt(t *testing.T) {
	t.Parallel()
	w := open(t, "", withAppSecret)
	w.enrolled("ana")
	for claims, asserts := range map[string]bool{
		`{}`: false, `{"amr": ["pwd"]}`: false, `{"amr": ["otp"]}`: false, `{"amr": 7, "aal": "aal1"}`: false,
		`{"user_metadata": {"amr": ["mfa"]}}`: false, `{"amr": ["mfa"]}`: true, `{"amr": ["pwd", "otp"]}`: true,
		`{"aal": "aal2", "amr": [{"method": "totp"}]}`: true,
	} {
		code, verified := fault.MFARequired, "0"
		if asserts {
			code, verified = "", "1"
		}
		w.accepts(code, w.appToken("ana", claims))
		w.Want(w.accepts("", w.appToken("app:1", claims)), verified, "SELECT MFA_VERIFIED() + 0")
	}
	w.refreshes(fault.MFARequired, w.appToken("ana", `{"typ": "refresh"}`))
	w.Run(root, "CREATE USER 'backend' ROLE service")
	backend := w.accepts("", w.appToken("backend", `{"amr": ["mfa"]}`))
	w.Want(backend, "0", "EXECUTE AS USER 'ana' (SELECT MFA_VERIFIED() + 0)")
}

func TestTOTP_survivesRestoresAndNewSecrets(t *testing.T) {
	t.Parallel()
	w := open(t, t.TempDir(), withAppSecret)
	e := w.enrolled("ana")
	w.Run(root, "CREATE USER 'ben' WITH PASSWORD $1 ACCOUNT LOCK", password)
	storage := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + t.TempDir() + "')"
	w.Run(root, storage+"; CREATE NAMESPACE app")
	w.complete("BACKUP DATABASE TO STORAGE safe")
	for _, sql := range []string{"SHOW USERS", "SELECT * FROM system.audit_log"} {
		if rows := w.Rows(root, sql); strings.Contains(rows, e.secret) || strings.Contains(rows, e.recovery[0]) {
			t.Errorf("%s shows a secret: %s", sql, rows)
		}
	}
	w.Run(root, "ALTER USER 'ana' ACCOUNT LOCK; DROP NAMESPACE app")
	w.complete("RESTORE DATABASE FROM STORAGE safe")
	w.want(fault.AccountSuspended, w.login("ana", password))

	other := open(t, t.TempDir(), nil)
	other.advance(time.Duration(w.ahead.Load()))
	other.Run(root, storage)
	other.complete("RESTORE DATABASE FROM STORAGE safe")
	other.Want(root, "1", "SELECT COUNT(*) FROM system.jobs WHERE message LIKE '%repeat any later ACCOUNT LOCK%'")
	other.want(fault.AccountSuspended, other.login("ben", password))
	other.want(fault.MFARequired, other.login("ana", password))
	other.loggedIn("ana", other.nextTOTP(e.secret))
	other.loggedIn("ana", e.recovery[0])
}

func TestTOTP_aLostDevice(t *testing.T) {
	t.Parallel()
	w := open(t, t.TempDir(), func(o *engine.Options) { o.RootPassword = password })
	w.enrolled("root")
	ana := w.enrolled("ana")
	w.want("", w.DB.Auth().EnsureRoot(t.Context(), newPassword))
	w.want(fault.MFARequired, w.login("root", newPassword))
	operator, err := w.DB.Auth().Trusted(t.Context(), "root")
	w.want("", err)
	w.Run(operator, "CREATE USER 'rescue' ROLE dba; CREATE USER 'backend' ROLE service")
	rescue, backend := engine.Identity{Caller: "rescue", Role: ident.RoleDBA}, engine.Identity{Caller: "backend", Role: ident.RoleService}
	for _, id := range []engine.Identity{operator, backend, user("ana")} {
		w.Fails(id, fault.PermissionDenied, "ALTER USER 'root' DROP TOTP")
	}
	w.Fails(user("ana"), fault.PermissionDenied, "ALTER USER 'ana' DROP TOTP")
	w.Run(rescue, "ALTER USER 'root' DROP TOTP")
	w.want("", w.login("root", newPassword))

	w.Run(root, "DROP USER 'ana'; RESTORE USER 'ana'")
	w.want(fault.MFARequired, w.login("ana", password))
	onDevice, _ := w.loggedIn("ana", ana.recovery[0])
	w.Run(backend, "ALTER USER $1 DROP TOTP", "ana")
	w.accepts(fault.InvalidCredentials, onDevice.AccessToken)
	w.want("", w.login("ana", password))
	w.Close() // which writes the counted entries
	w.Open()
	w.Want(root, "3", "SELECT COUNT(*) FROM system.audit_log WHERE kind IN ('DROP TOTP', 'USE RECOVERY CODE')")
}

func TestReauthenticate_withoutAPassword(t *testing.T) {
	t.Parallel()
	w := open(t, "", withAppSecret)
	begin := func(token string) error {
		_, _, err := w.DB.Signup().BeginTOTP(t.Context(), client, w.accepts("", token), "", "", "app")
		return err
	}
	w.want(fault.PermissionDenied, begin(w.appToken("ana", `{}`)))
	w.want(fault.PermissionDenied, begin(w.Run(root, "CREATE USER 'worker' WITH API KEY").Rows[0][1].Str()))
	tokens, err := w.DB.Auth().Issue(w.editAccount("ana", func(u *ddl.User) { u.Guest = &ddl.Guest{Seen: w.clock()} }))
	w.want("", err)
	w.want(fault.PermissionDenied, begin(tokens.AccessToken))
	const guest = "SELECT CONCAT(IS_GUEST() + 0, guest + 0) FROM system.users WHERE id = 'ana'"
	w.Want(user("ana"), "11", guest)
	w.editAccount("ana", func(u *ddl.User) { u.Guest = nil })
	w.Want(user("ana"), "00", guest)

	w.advance(9 * time.Minute)
	tokens = w.refreshes("", tokens.RefreshToken)
	w.want("", begin(tokens.AccessToken))
	w.advance(2 * time.Minute)
	w.want(fault.PermissionDenied, begin(w.refreshes("", tokens.RefreshToken).AccessToken))
}

func TestSuspension(t *testing.T) {
	t.Parallel()
	w := open(t, "", withAppSecret)
	w.Run(root, `CREATE NAMESPACE app; CREATE TABLE app.credit (n INT PRIMARY KEY);
		CREATE USER 'backend' ROLE service; CREATE USER 'dana' ROLE dba`)
	backend, dana := engine.Identity{Caller: "backend", Role: ident.RoleService}, engine.Identity{Caller: "dana", Role: ident.RoleDBA}
	key := w.Run(root, "CREATE USER 'ana' WITH PASSWORD $1 API KEY EMAIL 'ana@example.com'", password).Rows[0][1].Str()
	tokens, id := w.loggedIn("ana", "")
	before := w.appToken("ana", `{}`)
	_, err := w.DB.Auth().Basic(t.Context(), "ana", password)
	w.want("", err)
	w.Fails(dana, fault.PermissionDenied, "ALTER USER 'root' ACCOUNT LOCK")
	w.Fails(dana, fault.PermissionDenied, "ALTER USER 'dana' ACCOUNT LOCK")
	w.Fails(backend, fault.PermissionDenied, "ALTER USER 'dana' ACCOUNT LOCK")
	w.Fails(backend, fault.PermissionDenied, "ALTER USER 'ana' ACCOUNT LOCK PASSWORD $1", newPassword)
	w.Fails(backend, fault.PermissionDenied, "ALTER USER 'ana' ACCOUNT LOCK, ROLE dba")
	w.Fails(user("ben"), fault.PermissionDenied, "ALTER USER 'ana' ACCOUNT LOCK")
	w.Fails(dana, fault.UserNotFound, "ALTER USER 'nobody' ACCOUNT LOCK")
	w.Fails(dana, fault.InvalidSQL, "ALTER USER 'ana' ACCOUNT LOCK ACCOUNT UNLOCK")
	w.Fails(dana, fault.InvalidSQL, "ALTER USER 'ana' DROP TOTP ACCOUNT LOCK")

	w.Run(backend, "ALTER USER $1 ACCOUNT LOCK", "ana")
	w.advance(time.Second)
	during := w.appToken("ana", `{}`)
	w.want(fault.InvalidCredentials, w.login("ana", newPassword))
	w.want(fault.AccountSuspended, w.login("ana", password))
	for _, token := range []string{key, tokens.AccessToken, before, during} {
		w.accepts(fault.AccountSuspended, token)
	}
	w.refreshes(fault.AccountSuspended, tokens.RefreshToken)
	w.want(fault.AccountSuspended, w.DB.Auth().Current(id))
	_, err = w.DB.Auth().Basic(t.Context(), "ana", password)
	w.want(fault.AccountSuspended, err)
	_, err = w.DB.Auth().Trusted(t.Context(), "ana")
	w.want(fault.AccountSuspended, err)
	w.want("", w.requestReset("ana@example.com"))
	w.want(fault.AccountSuspended, w.confirm(w.token("reset", "ana@example.com"), newPassword))
	w.Run(backend, "EXECUTE AS USER 'ana' (INSERT INTO app.credit VALUES (5))")
	w.Run(root, "DROP USER 'ana'; RESTORE USER 'ana'")
	w.Want(root, "ana", "SELECT id FROM system.users WHERE suspended")

	w.advance(time.Second)
	during = w.appToken("ana", `{}`)
	w.advance(time.Second)
	w.Run(dana, "ALTER USER 'ana' ACCOUNT UNLOCK")
	for _, token := range []string{tokens.AccessToken, before, during} {
		w.accepts(fault.InvalidCredentials, token)
	}
	w.refreshes(fault.InvalidCredentials, tokens.RefreshToken)
	w.accepts("", key)
	w.accepts("", w.appToken("ana", `{}`))
	_, id = w.loggedIn("ana", "")
	w.Run(dana, "ALTER USER 'ana' ACCOUNT UNLOCK") // again, which ends nothing
	w.want("", w.DB.Auth().Current(id))
	w.Want(id, "5", "SELECT n FROM app.credit")
}
