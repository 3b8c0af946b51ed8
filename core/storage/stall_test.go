package storage

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// hangingFolder waits after the contents of a file, as a sync does.
type hangingFolder struct {
	object.Bucket
	synced chan error
}

func (h hangingFolder) Put(_ context.Context, _ string, write func(io.Writer) error) error {
	if err := write(io.Discard); err != nil {
		return err
	}
	return <-h.synced
}

func TestAlarms_folderThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Registry{meters: map[ident.StorageID]*meter{}}
		r.Logger, r.Now = slog.New(slog.DiscardHandler), time.Now
		uploaded, synced := make(chan error), make(chan error)
		folder := r.track(&ddl.Storage{ID: "safe", Type: string(object.Filesystem)}, hangingFolder{synced: synced}, nil)
		go func() { _ = folder.Put(t.Context(), "a", func(io.Writer) error { return <-uploaded }) }()
		for _, step := range []struct {
			name   string
			end    chan error
			alarms int
		}{{"a slow client", uploaded, 0}, {"a sync that hangs", synced, 1}, {"afterwards", make(chan error), 0}} {
			<-time.After(time.Minute)
			if got := r.Alarms(); len(got) != step.alarms {
				t.Errorf("%s: got the alarms %v", step.name, got)
			}
			close(step.end)
		}
	})
}
