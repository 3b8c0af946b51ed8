package mcpserver_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestHTTP_tokenClaims(t *testing.T) {
	t.Parallel()
	p := issuertest.Start(t, "EdDSA")
	s := servertest.WithMessages(t, p.Env("idp"))
	for _, plan := range []string{"pro", "free"} {
		connect(t, s, servertest.Bearer(p.Token("1", issuertest.Object{"plan": plan})), "").
			want("[["+plan+"]]", "query", args{"sql": "SELECT TOKEN_CLAIM('plan')"})
	}
}
