package job_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/job"
)

// delayed is a Store that withholds new records, and fails like a cluster without a majority.
type delayed struct {
	*memory
	withheld chan job.Record
}

func (d delayed) Put(ctx context.Context, r job.Record) error {
	if r.State != job.Queued {
		return d.memory.Put(ctx, r)
	}
	d.withheld <- r
	return fault.New(fault.NoQuorum, "the write may still commit")
}

func TestManager_runsAJobWhoseRecordCommitsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := delayed{newMemory(), make(chan job.Record, 2)}, newGate()
		m := open(t, s, job.Options{}, g.kind("flush", true))
		for _, request := range []job.Request{flush(1), flush(2)} {
			if _, err := m.Start(t.Context(), request); !fault.Is(err, fault.NoQuorum) {
				t.Fatalf("Start: %v", err)
			}
		}
		late, lost := <-s.withheld, <-s.withheld
		<-time.After(time.Minute)
		if err := s.memory.Put(t.Context(), late); err != nil {
			t.Fatal(err)
		}
		g.let <- nil
		<-time.After(time.Hour)
		if got := s.went(late.ID); got != "[queued running completed]" {
			t.Errorf("the job that was stored went through %s", got)
		}
		if got := s.went(lost.ID); got != "[]" {
			t.Errorf("the job that was not stored went through %s", got)
		}
	})
}
