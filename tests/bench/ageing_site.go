package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/s3test"
)

const bucketDelay = 20 * time.Millisecond

// agedSite is team chat on one server, with its cold rows and backups in a bucket.
type agedSite struct {
	*appSite
	bucket *s3test.Server
	proxy  *s3test.Proxy

	rooms    []chatUser // each with its creator, largest first
	sent     atomic.Int64
	loadedAt time.Time

	startTime    time.Duration // of the last restart
	workRequests float64       // of the last measureWork
}

// open starts the servers. The caller must close the site, also after an error.
func (s *agedSite) open(ctx context.Context, r *appRelease) (err error) {
	if s.appSite, err = r.startApp(ctx, teamChat, 1); err != nil {
		return err
	}
	s.bucket, err = s3test.Launch(r.ageingOptions.s3Binary, filepath.Join(s.env.Dir, "s3"))
	if err != nil {
		return fmt.Errorf("%w; `make s3-server` builds the S3 server", err)
	}
	s.proxy = s.bucket.NewProxy()
	s.proxy.SetDelay(bucketDelay)
	var statements []string
	for _, name := range []string{"cold", "safe"} {
		statements = append(statements,
			fmt.Sprintf("CREATE STORAGE %s TYPE s3 WITH (uri = '%s', credentials = '%s')",
				name, s.bucket.URI(name, s.proxy.Endpoint), s.bucket.Credentials()))
	}
	for _, table := range []string{"messages", "profiles", "reactions", "read_marks", "receipts"} {
		statements = append(statements, "ALTER TABLE chat."+table+" SET (STORAGE = 'cold')")
	}
	return s.asRoot(ctx, statements...)
}

func (s *agedSite) close() (err error) {
	if s.proxy != nil {
		defer s.proxy.Close()
		err = s.bucket.Kill()
	}
	return errors.Join(err, s.appSite.close())
}

// restart starts the server again with some more settings, and waits until it rests.
func (s *agedSite) restart(ctx context.Context, settings ...string) error {
	s.closeIdle()
	node := s.nodes[0]
	if err := node.Process.Stop(); err != nil {
		return err
	}
	node.SetEnv(slices.Concat(s.app.settings, settings, []string{
		"KALAMDB_SERVER_HOST=" + node.Host, "KALAMDB_FLOWS_HOSTS=" + s.model.Host})...)
	began := time.Now()
	if err := node.Restart(ctx); err != nil {
		return err
	}
	s.startTime, s.pids = time.Since(began), pidsOf(s.nodes)
	return s.rest(ctx)
}

// rest waits, without a time limit, for a second in which the server is idle and has no job. It
// returns an error if a job has failed.
func (s *appSite) rest(ctx context.Context) error {
	root := s.env.Client("root", "")
	for {
		used, err := s.during(func() error { return retry.Sleep(ctx, time.Second) })
		if err != nil {
			return err
		}
		if used > 0.03*float64(time.Second.Microseconds()) {
			continue
		}
		jobs, err := root.Rows(ctx, "SELECT status, kind, error FROM system.jobs "+
			"WHERE status NOT IN ('completed', 'cancelled', 'skipped')")
		if err != nil || len(jobs) == 0 {
			return err
		}
		if jobs[0][0] == "failed" {
			return fmt.Errorf("a %s job has failed: %s", jobs[0][1], jobs[0][2])
		}
	}
}

// runAndRest runs statements as root, and waits for the background work of each.
func (s *appSite) runAndRest(ctx context.Context, statements ...string) error {
	for _, sql := range statements {
		if err := cmp.Or(s.asRoot(ctx, sql), s.rest(ctx)); err != nil {
			return fmt.Errorf("%s: %w", sql, err)
		}
	}
	return nil
}

// takeRequests returns the number of bucket requests since the last call.
func (s *agedSite) takeRequests() (sum float64) {
	for _, n := range s.proxy.TakeCounts() {
		sum += float64(n)
	}
	return sum
}

// measureWork reports the cost of statements that start background work.
func (s *agedSite) measureWork(ctx context.Context, name string, statements ...string) error {
	s.takeRequests()
	cpu, err := s.during(func() error { return s.runAndRest(ctx, statements...) })
	if err != nil {
		return err
	}
	s.workRequests = s.takeRequests()
	return cmp.Or(s.figure(name+"_cost", cpu/1e6, "s of processor"),
		s.figure(name+"_requests", s.workRequests, "requests"))
}

// measureState reports what the stored messages cost with the default settings.
func (s *agedSite) measureState(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		s.trimHistory, s.measureStart, s.measureIdleMinute, s.measureStorage, s.measureReads,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// measureStart restarts three times, which also moves the write-ahead logs into the store's files.
func (s *agedSite) measureStart(ctx context.Context) error {
	var times, costs []time.Duration
	for range 3 {
		// The store looks for compactions only after a write.
		nudge := fmt.Sprint("CREATE NAMESPACE nudge", s.lastID.Add(1))
		if err := cmp.Or(s.asRoot(ctx, nudge), s.restart(ctx)); err != nil {
			return err
		}
		cost, _ := processTime(s.pids[0])
		times, costs = append(times, s.startTime), append(costs, cost)
	}
	return cmp.Or(s.figure("start", median(times, millis), "ms"),
		s.figure("start_cost", median(costs, millis), "ms of processor until at rest"))
}

func (s *agedSite) measureIdleMinute(ctx context.Context) error {
	d := s.ageingOptions.idle
	s.takeRequests()
	cpu, err := s.during(func() error { return retry.Sleep(ctx, d) })
	if err != nil {
		return err
	}
	return cmp.Or(s.figure("idle", cpu/1000/d.Minutes(), "ms of processor per minute"),
		s.figure("idle_requests", s.takeRequests()/d.Minutes(), "requests per minute"),
		s.reportMemory("memory", keyAnonymous))
}

func (s *agedSite) reportMemory(name, key string) error {
	bytes, err := memory(s.pids[0], key)
	if err != nil {
		return err
	}
	return s.figure(name, bytes/(1<<20), "MB")
}

// measureStorage includes the accounts and rooms, but not the backups.
func (s *agedSite) measureStorage(context.Context) error {
	local, _, localErr := folderSize(filepath.Join(s.nodes[0].DataDir, "pebble"))
	cold, objects, err := folderSize(filepath.Join(s.bucket.Folder, "cold"))
	if err := cmp.Or(localErr, err); err != nil {
		return err
	}
	messages := float64(s.sent.Load())
	return cmp.Or(s.figure("local", local/messages, "bytes per message"),
		s.figure("total", (local+cold)/messages, "bytes per message"),
		s.figure("objects", objects, "objects"))
}

// folderSize leaves out write-ahead logs, whose size does not depend on the data.
func folderSize(dir string) (bytes, files float64, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) == ".log" {
			return err
		}
		info, err := d.Info()
		if err == nil {
			bytes, files = bytes+float64(info.Size()), files+1
		} else if errors.Is(err, fs.ErrNotExist) { // a compaction has just removed it
			return nil
		}
		return err
	})
	return bytes, files, err
}

// measureReads opens the app in a user's largest room, and searches all of a user's rooms. Each
// read has another user, so that no cache has its rows.
func (s *agedSite) measureReads(ctx context.Context) error {
	users := s.rooms[len(s.users)/2-sampledUsers:][:2*sampledUsers]
	err := s.measureRead("screen", users[:sampledUsers], func(u chatUser) error {
		_, err := s.openChat(ctx, u, []chatUser{u})
		return err
	})
	if err := cmp.Or(err, s.closeScreens(ctx)); err != nil {
		return err
	}
	return s.measureRead("search", users[sampledUsers:], func(u chatUser) error {
		found, err := s.post(ctx, u, s.in("", findMessagesSQL, "+fix*", "+fix*"))
		if err == nil && len(found.Rows) == 0 {
			err = errors.New(`no message has the word "fix"; use other -data`)
		}
		return err
	})
}

func (s *agedSite) measureRead(name string, users []chatUser, read func(chatUser) error) error {
	var times []time.Duration
	s.takeRequests()
	for _, u := range users {
		began := time.Now()
		if err := read(u); err != nil {
			return err
		}
		times = append(times, time.Since(began))
	}
	return cmp.Or(s.figure(name, median(times, millis), "ms"),
		s.figure(name+"_requests", s.takeRequests()/float64(len(users)), "requests"))
}
