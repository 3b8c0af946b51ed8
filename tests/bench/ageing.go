package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/e2e/demo"
)

const (
	messagesPerRoom = 50 // on average
	roomsPerUser    = 20
	sampledUsers    = 5 // for the first screen, and as many others for a search
	loadWorkers     = 32
	loadBatch       = 500
	// packInterval is how often the server packs the new entries of full-text indexes.
	packInterval = 5 * time.Second
)

// ageingOptions are the flags that only the part ageing uses.
type ageingOptions struct {
	dataDir, s3Binary string
	idle              time.Duration
}

func (o *ageingOptions) register(flags *flag.FlagSet) {
	flags.StringVar(&o.dataDir, "data", "",
		"ageing: a folder with messages.ndjson.gz (default: the 500 messages in testdata)")
	flags.StringVar(&o.s3Binary, "s3", ".cache/versitygw/versitygw", "ageing: the S3 server")
	flags.DurationVar(&o.idle, "idle", time.Minute, "ageing: how long to watch the idle server")
}

// ageing measures team chat with a long history in a distant bucket. It needs Linux, and runs in
// the repository's root. -load selects among these steps, whose names are in those of the figures:
//
//   - insert: the cost of the full-text index, on a separate server
//   - auto: after the automatic flushes, once all rows are older than flush.max_age
//   - day: the bucket requests of a day on which 1% of the rooms change
//   - flushed: after FLUSH TABLE
//
// The texts repeat if -messages is more than the data has.
func (b *bench) ageing(ctx context.Context) (err error) {
	if least := 2 * sampledUsers * roomsPerUser * messagesPerRoom; b.messages < least {
		return fmt.Errorf("-messages must be at least %d", least)
	}
	file := "testdata/messages-500.ndjson"
	if dir := b.ageingOptions.dataDir; dir != "" {
		file = filepath.Join(dir, "messages.ndjson.gz")
	}
	texts, err := demo.Read(file)
	if err != nil {
		return fmt.Errorf("%w; check -data, and run this part in the repository's root", err)
	}
	model, stop := modeltest.Listen()
	defer stop()
	r := &appRelease{appsBench: &appsBench{bench: b, model: model, texts: texts}, binary: b.binary}
	err = r.runLoads(ctx, teamChat, 1, "ageing_", appLoad{"insert", (*appSite).indexCost})
	if err != nil {
		return err
	}
	s := new(agedSite)
	type step struct {
		name string
		run  func(context.Context) error
	}
	steps := slices.DeleteFunc([]step{{"auto", s.autoFlush}, {"day", s.day}, {"flushed", s.flushAll}},
		func(one step) bool { return !b.loads.MatchString(one.name) })
	if len(steps) == 0 {
		return nil
	}
	defer func() { err = errors.Join(err, s.close()) }()
	if err := s.open(ctx, r); err != nil {
		return err
	}
	for _, one := range slices.Insert(steps, 0, step{"load", s.loadRooms}) {
		began := time.Now()
		s.prefix = "ageing_" + one.name + "_"
		if err := one.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", one.name, err)
		}
		fmt.Fprintf(b.notes, "ageing_%s took %.0f s\n", one.name, time.Since(began).Seconds())
	}
	return nil
}

// indexCost measures an INSERT of 100 messages with and without the full-text index. The means
// include the work that the index defers.
func (s *appSite) indexCost(ctx context.Context) error {
	measure := func() (float64, error) {
		users, err := s.createRoom(ctx, 1, 100)
		if err != nil {
			return 0, err
		}
		s.lastText.Store(0)
		inserts := s.scaled(300)
		total, err := s.cost(ctx, 1, 1, func(int) error {
			for range inserts {
				if err := s.addMessages(ctx, users[0], 100); err != nil {
					return err
				}
			}
			return retry.Sleep(ctx, packInterval)
		})
		return total / float64(inserts), err
	}
	indexed, err := measure()
	if err != nil {
		return err
	}
	if err := s.runAndRest(ctx, "DROP INDEX by_words ON chat.messages"); err != nil {
		return err
	}
	plain, err := measure()
	if err != nil {
		return err
	}
	return cmp.Or(s.figure("insert_indexed", indexed/1000, "ms of processor"),
		s.figure("insert_plain", plain/1000, "ms of processor"),
		s.figure("insert_ratio", indexed/plain, "times"))
}

// roomSizes divides messages among rooms by Zipf's law, largest first. With five million, the
// largest room has 110,000, the median 19 and the smallest 11.
func roomSizes(messages int) []int {
	sizes, left, total := make([]int, messages/messagesPerRoom), messages, 0.0
	weight := func(rank int) float64 { return math.Pow(float64(rank+1), -0.8) }
	for i := range sizes {
		total += weight(i)
	}
	for i := range sizes {
		sizes[i] = int(math.Round(float64(messages) * weight(i) / total))
		left -= sizes[i]
	}
	sizes[0] += left
	return sizes
}

// loadRooms deals the rooms out to the users, so each has large and small ones.
func (s *agedSite) loadRooms(ctx context.Context) error {
	began, sizes := time.Now(), roomSizes(s.messages)
	s.users, s.rooms = s.newUsers(len(sizes)/roomsPerUser), make([]chatUser, len(sizes))
	var next atomic.Int64
	cpu, err := s.during(func() error {
		return inParallel(loadWorkers, len(sizes), func(int) error {
			i := int(next.Add(1)) - 1 // in order, since statements of the same size share a plan
			return s.loadRoom(ctx, i, sizes[i])
		})
	})
	if err != nil {
		return err
	}
	s.loadedAt = time.Now()
	textBytes := 0
	for range s.texts {
		textBytes += len(s.nextText())
	}
	return cmp.Or(s.figure("time", time.Since(began).Seconds(), "s"),
		s.figure("cost", cpu/float64(s.messages), "µs of processor per message"),
		s.figure("text", float64(textBytes)/float64(len(s.texts)), "bytes per message"),
		s.reportMemory("peak_memory", keyPeak), s.rest(ctx))
}

func (s *agedSite) loadRoom(ctx context.Context, i, messages int) error {
	u := s.users[i%len(s.users)]
	created, err := s.post(ctx, u, s.in("", "CREATE GROUP WITH (name = 'A room')"))
	if err != nil {
		return err
	}
	u.room = created.Strings()[0][0]
	if s.rooms[i] = u; i < len(s.users) {
		err = s.exec(ctx, u, s.in("", "INSERT INTO profiles (name) VALUES ($1)", u.name))
	}
	for ; messages > 0 && err == nil; messages -= loadBatch {
		err = s.send(ctx, u, min(messages, loadBatch))
	}
	return err
}

// send adds messages to a user's room, and notes the progress of a long load.
func (s *agedSite) send(ctx context.Context, u chatUser, count int) error {
	const noteEvery = 250_000
	if sent := s.sent.Add(int64(count)); sent%noteEvery < int64(count) {
		fmt.Fprintf(s.notes, "%s: %d messages\n", time.Now().Format(time.TimeOnly), sent)
	}
	return s.addMessages(ctx, u, count)
}

func (s *agedSite) autoFlush(ctx context.Context) error {
	if err := s.flushByAge(ctx); err != nil {
		return err
	}
	return s.measureState(ctx)
}

func (s *agedSite) flushAll(ctx context.Context) error {
	if err := s.measureWork(ctx, "flush", "FLUSH TABLE chat.messages"); err != nil {
		return err
	}
	return s.measureState(ctx)
}

// flushByAge runs the automatic flush as if flush.max_age had passed for all rows.
func (s *agedSite) flushByAge(ctx context.Context) error {
	err := s.restart(ctx, "KALAMDB_FLUSH_MAX_AGE=1s", "KALAMDB_FLUSH_SCHEDULE=0 0 1 7 *")
	if err != nil {
		return err
	}
	err = s.measureWork(ctx, "flush",
		"RUN FLOW system.flush_at_set_times", "RUN FLOW system.flush_and_compact")
	if err != nil {
		return err
	}
	return s.restart(ctx)
}

// trimHistory removes the history of the load, as live.history_retention would after a day.
func (s *agedSite) trimHistory(ctx context.Context) error {
	if err := retry.Sleep(ctx, time.Minute-time.Since(s.loadedAt)); err != nil {
		return err
	}
	return s.restart(ctx, "KALAMDB_LIVE_HISTORY_RETENTION=1m") // a start trims
}

// day runs the daily tasks and a nightly backup after 1% of the rooms got five messages each. Its
// total has a seventh of the weekly scrub, and no reads by users.
func (s *agedSite) day(ctx context.Context) error {
	const backup, trial = "BACKUP DATABASE TO STORAGE safe", "RUN FLOW system.try_backups"
	s.proxy.SetDelay(0) // the number of requests does not depend on it
	defer s.proxy.SetDelay(bucketDelay)
	if err := s.measureWork(ctx, "first_backup_and_trial", backup, trial); err != nil {
		return err
	}
	err := inParallel(loadWorkers, len(s.rooms)/100, func(i int) error {
		return s.send(ctx, s.rooms[i*100], 5)
	})
	if err := cmp.Or(err, s.flushByAge(ctx)); err != nil {
		return err
	}
	total := s.workRequests
	for _, task := range []struct {
		name, sql string
		days      float64
	}{
		{"backup", backup, 1}, {"trial", trial, 1},
		{"sweep", "RUN FLOW system.sweep_storages", 1}, {"scrub", "RUN FLOW system.scrub_files", 7},
	} {
		if err := s.measureWork(ctx, task.name, task.sql); err != nil {
			return err
		}
		total += s.workRequests / task.days
	}
	return s.figure("requests", total, "requests")
}
