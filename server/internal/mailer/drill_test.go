package mailer_test

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/outbound/drill"
	"github.com/kalamdb/kalamdb-go/server/internal/mailer"
)

func TestSMTP_Send_is_refused_in_a_drill(t *testing.T) {
	defer drill.Begin()()
	mock := httptest.NewServer(nil)
	defer mock.Close()
	smtp, err := mailer.New("smtps://"+mock.Listener.Addr().String(), "a@example.com")
	if err != nil {
		t.Fatal(err)
	}
	if err := smtp.Send(t.Context(), "b@example.com", "subject", "body"); !strings.Contains(fmt.Sprint(err), "server.drill") {
		t.Errorf("got %v", err)
	}
}
