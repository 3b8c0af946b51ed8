package signup_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

// importedHash is bcrypt's hash of importedPassword, which is shorter than a new password may be.
const (
	importedHash     = "$2b$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
	importedPassword = "U*U"
)

func TestImportedHash_isReplacedAtTheFirstLogin(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	w := open(t, t.TempDir(), func(o *engine.Options) {
		o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	w.Run(root, "CREATE USER 'ana' WITH PASSWORD HASH '"+importedHash+"'")
	w.Close()
	w.Open()
	service := w.DB.Auth()
	before, err := service.User(t.Context(), "ana")
	w.want("", err)
	earlier, err := service.Issue(before)
	w.want("", err)
	w.want(fault.InvalidCredentials, w.login("ana", importedHash))

	var logins sync.WaitGroup
	for range 4 {
		logins.Go(func() {
			tokens, err := service.Login(t.Context(), "ana", importedPassword)
			if err == nil {
				_, err = service.Verify(t.Context(), tokens.AccessToken)
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	logins.Wait()
	if after, err := service.User(t.Context(), "ana"); err != nil || !strings.HasPrefix(after.Secret, "$argon2id$") {
		t.Errorf("the hash was not replaced: %+v, %v", after, err)
	}
	_, err = service.Verify(t.Context(), earlier.AccessToken)
	w.want("", err)
	w.want("", w.login("ana", importedPassword))

	w.Run(root, "ALTER USER 'ana' SET PASSWORD HASH $1", importedHash)
	_, err = service.Verify(t.Context(), earlier.AccessToken)
	w.want(fault.InvalidCredentials, err)
	_, err = w.DB.Signup().ChangePassword(t.Context(), client, user("ana"), importedPassword, newPassword)
	w.want("", err)
	w.want("", w.login("ana", newPassword))

	var shown string
	for _, table := range []string{"users", "audit_log", "slow_queries", "processes", "jobs"} {
		shown += w.Rows(root, "SELECT * FROM system."+table)
	}
	if w.Close(); strings.Contains(shown+log.String(), importedHash[7:20]) {
		t.Errorf("the hash is shown:\n%s\n%s", shown, &log)
	}
}

func TestImportedHash_whoMaySetIt(t *testing.T) {
	t.Parallel()
	w := open(t, "", nil)
	backEnd := engine.Identity{Caller: "api", Role: ident.RoleService}
	w.Run(backEnd, "CREATE USER 'ana' WITH PASSWORD HASH $1", importedHash)
	w.Fails(user("ana"), fault.PermissionDenied, "ALTER USER 'ana' SET PASSWORD HASH $1", importedHash)
	w.Fails(backEnd, fault.PermissionDenied, "ALTER USER 'ana' SET PASSWORD HASH $1", importedHash)
	w.Fails(root, fault.InvalidParameter, "CREATE USER 'bob' WITH PASSWORD HASH 'a plain password'")
}
