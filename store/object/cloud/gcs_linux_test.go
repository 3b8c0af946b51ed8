package cloud_test

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/store/object"
	"github.com/kalamdb/kalamdb-go/store/object/cloud"
)

// The search for default credentials starts with a file and ends at the metadata server. Here
// the file is a pipe without a writer, so a search would block at its first step.
func TestOpen_GCSDoesNotSearchForCredentials(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "key.json")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", pipe)
	credentials, err := object.ParseCredentials(object.GCS, `{"anonymous": "true"}`)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		b, err := cloud.Open(t.Context(), object.Location{Kind: object.GCS, Bucket: "bucket"}, credentials, object.Options{})
		if err == nil {
			err = b.Close()
		}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("Open reads the default credentials, although the storage has its own")
	}
}
