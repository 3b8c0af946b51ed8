package app_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/job"
	"github.com/kalamdb/kalamdb-go/server/app"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

func TestRun_abandonsAJobThatIgnoresTheStop(t *testing.T) {
	t.Parallel()
	begun, release := make(chan struct{}), make(chan struct{})
	stuck := job.Kind{Name: job.Flush, Run: func(context.Context, *job.Work) error {
		close(begun)
		<-release
		return nil
	}}
	s := servertest.StartWith(t, app.Options{JobKinds: []job.Kind{stuck},
		Config: servertest.Config(t, "KALAMDB_SERVER_SHUTDOWN_TIMEOUT=3s")})
	s.MustSQL(t, servertest.Root(), "CREATE NAMESPACE chat")
	s.MustSQL(t, servertest.Root(), "CREATE TABLE chat.messages (id INT PRIMARY KEY)")
	s.MustSQL(t, servertest.Root(), "FLUSH TABLE chat.messages")
	<-begun
	err := s.Stop()
	if err == nil || !strings.Contains(err.Error(), "abandoned after 3s while waiting for interrupted jobs") {
		t.Errorf("stop: %v", err)
	}
	for _, want := range []string{"flush of chat.messages", "abandoning the stop"} {
		if !strings.Contains(s.Log.String(), want) {
			t.Errorf("the log lacks %q", want)
		}
	}
	close(release)
	servertest.Eventually(t, "the abandoned stop ends", func() bool { return strings.Contains(s.Log.String(), "closed_in") })
}

// With the default timeout, uploads that never finish leave time to close the database.
func TestRun_cancelsSlowUploadsInTime(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "KALAMDB_SERVER_SHUTDOWN_TIMEOUT=9s")
	s.MustSQL(t, servertest.Root(), "CREATE NAMESPACE chat")
	token := servertest.Token("ann", time.Hour)
	res, body := s.Do(t, http.MethodPost, wire.PathUploads, nil, servertest.Bearer(token), servertest.With("Tus-Resumable", "1.0.0"),
		servertest.With("Upload-Length", "1000"), servertest.With("Upload-Metadata", "namespace Y2hhdA==,path YS50eHQ="))
	if res.StatusCode != http.StatusCreated {
		t.Fatalf("%s: %s", res.Status, body)
	}
	for _, request := range []string{"PUT /v1/files/chat/b.txt", "PATCH " + strings.TrimPrefix(res.Header.Get("Location"), s.URL)} {
		conn, err := net.Dial("tcp", s.Addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nTus-Resumable: 1.0.0\r\nUpload-Offset: 0\r\n"+
			"Content-Type: application/offset+octet-stream\r\nContent-Length: 1000\r\nExpect: 100-continue\r\n\r\n", request, s.Addr, token)
		line := make([]byte, 200)
		if n, err := conn.Read(line); err != nil || !strings.Contains(string(line), "100 Continue") {
			t.Fatalf("%s: %q, %v", request, line[:n], err)
		}
		if _, err := fmt.Fprint(conn, "the first bytes"); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Stop(); err == nil || !strings.Contains(err.Error(), "aborted 2 requests") || strings.Contains(err.Error(), "abandoned") {
		t.Errorf("stop: %v", err)
	}
}
