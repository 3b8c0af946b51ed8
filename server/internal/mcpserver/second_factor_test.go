package mcpserver_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestExecute_erasureNeedsTheSecondFactor(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, withWrites)
	const password = "long enough"
	s.MustSQL(t, servertest.Root(), "CREATE USER 'ana' WITH PASSWORD $1", password)
	_, body := s.Do(t, http.MethodPost, wire.PathLogin, strings.NewReader(`{"user": "ana", "password": "`+password+`"}`))
	var spared struct {
		Token string `json:"access_token"`
	}
	if err := json.Unmarshal(body, &spared); err != nil {
		t.Fatal(err)
	}
	ana := blackbox.Client{URL: s.URL, Authorization: "Bearer " + spared.Token}
	if _, err := ana.EnrolTOTP(t.Context(), password, time.Now()); err != nil {
		t.Fatal(err)
	}
	out := connect(t, s, servertest.Bearer(spared.Token), currentRevision).call("execute", args{"sql": "ERASE USER 'ana'"})
	if !strings.Contains(out.Error.Message, "second factor") {
		t.Errorf("the token from before the confirmation got %s", out.text)
	}
}
