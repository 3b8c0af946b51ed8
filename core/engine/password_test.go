package engine_test

import (
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
)

func TestEngine_NoFirstPasswordFromAKeyOrToken(t *testing.T) {
	t.Parallel()
	const secret = "a secret that both of them hold!"
	b := open(t, "", engine.Options{Storage: engine.Memory, JWTSecret: secret})
	sign := func(user, typ string) string {
		text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
			"sub": user, "typ": typ, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
		}).SignedString([]byte(secret))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	refused := func(credential string) {
		t.Helper()
		id, err := b.DB.Auth().Verify(t.Context(), credential)
		if err != nil {
			t.Fatal(err)
		}
		b.Fails(id, fault.PermissionDenied, "ALTER USER '"+string(id.Caller)+"' SET PASSWORD 'chosen by the holder'")
	}
	refused(b.Run(root, "CREATE USER 'worker' WITH API KEY ROLE service").Rows[0][1].Str())
	refused(b.Run(root, "CREATE USER 'deploy' WITH API KEY ROLE dba").Rows[0][1].Str())
	refused(sign("alice", "access"))
	refreshed, err := b.DB.Auth().Refresh(t.Context(), sign("alice", "refresh"))
	if err != nil {
		t.Fatal(err)
	}
	refused(refreshed.AccessToken)

	b.Run(root, "ALTER USER 'root' SET PASSWORD 'of an embedded database'")
	b.Run(root, "ALTER USER 'alice' SET PASSWORD 'given by a dba'")
	b.Run(alice, "ALTER USER 'alice' SET PASSWORD 'her own choice'")
}
