package main

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// Sizes of uploads.
const (
	largeUpload = 1 << 30
	smallUpload = 10 << 20
	manyUploads = 100
	savedUpload = 100 << 20 // of each owner whose files are backed up
)

// uploads measures uploads by the tus protocol, and the same with tusd.
func (b *bench) uploads(ctx context.Context) (err error) {
	s, err := b.setUp(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	err = b.uploaded(ctx, "upload", s.URL+"/v1/uploads", s.root().Authorization, s.PID())
	if err != nil {
		return err
	}
	return b.tusd(ctx)
}

// uploaded measures one large upload, and many at once.
func (b *bench) uploaded(ctx context.Context, name, url, as string, pid int) error {
	from := time.Now()
	if err := upload(ctx, url, as, "large", largeUpload); err != nil {
		return err
	}
	err := b.report(Figure{Name: name, Value: largeUpload / 1e6 / time.Since(from).Seconds(),
		Unit: "MB/s", Clients: 1, Durability: "sync", Conditions: "1 GiB by tus in one request"})
	if err != nil {
		return err
	}
	before, err := memory(pid, keyPeak)
	if err != nil {
		return err
	}
	from = time.Now()
	err = together(manyUploads, func(i int) error {
		return upload(ctx, url, as, "small"+strconv.Itoa(i), smallUpload)
	})
	took := time.Since(from)
	if err != nil {
		return err
	}
	after, err := memory(pid, keyPeak)
	if err != nil {
		return err
	}
	const conditions = "100 uploads of 10 MiB at once by tus"
	return errors.Join(
		b.report(Figure{Name: name + "_many", Value: manyUploads * smallUpload / 1e6 / took.Seconds(),
			Unit: "MB/s", Clients: manyUploads, Durability: "sync", Conditions: conditions}),
		b.report(Figure{Name: name + "_memory", Value: (after - before) / 1e6, Unit: "MB",
			Clients: manyUploads, Durability: "sync",
			Conditions: conditions + ", peak of memory over that of one upload"}))
}

// upload stores a file of random bytes.
func upload(ctx context.Context, url, as, name string, size int64) error {
	metadata := "namespace " + base64.StdEncoding.EncodeToString([]byte("bench")) +
		",filename " + base64.StdEncoding.EncodeToString([]byte(name))
	r, err := tus(ctx, http.MethodPost, url, as, nil, 0, "Upload-Length", strconv.FormatInt(size, 10),
		"Upload-Metadata", metadata)
	if err != nil {
		return err
	}
	place, err := r.Location()
	if err != nil {
		return err
	}
	seed := sha256.Sum256([]byte(name + as))
	_, err = tus(ctx, http.MethodPatch, place.String(), as, io.LimitReader(rand.NewChaCha8(seed),
		size),
		size, "Upload-Offset", "0", "Content-Type", "application/offset+octet-stream")
	return err
}

// tus sends a request of the protocol.
func tus(ctx context.Context, method, url, as string, body io.Reader, size int64, header ...string,
) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	r.ContentLength = size
	r.Header.Set("Tus-Resumable", "1.0.0")
	r.Header.Set("Authorization", as)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	said, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, said)
	}
	return resp, err
}

// tusd measures the program of that name, which stores files in a folder.
func (b *bench) tusd(ctx context.Context) (err error) {
	program, err := exec.LookPath("tusd")
	if err != nil {
		fmt.Fprintln(b.notes, "skipped: tusd: not installed")
		return nil
	}
	dir, err := os.MkdirTemp("", "kalamdb-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	port, err := blackbox.FreePort()
	if err != nil {
		return err
	}
	address := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}
	cmd := exec.CommandContext(ctx, program, "-host", address.IP.String(), "-port",
		strconv.Itoa(address.Port), "-upload-dir", filepath.Join(dir, "files"))
	if err := cmd.Start(); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, cmd.Process.Kill())
		_ = cmd.Wait() // it was killed
	}()
	for from := time.Now(); ; {
		c, err := net.Dial("tcp", address.String())
		if err == nil {
			if err := c.Close(); err != nil {
				return err
			}
			break
		}
		if time.Since(from) > time.Minute {
			return fmt.Errorf("tusd does not answer: %w", err)
		}
		if err := retry.Sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
	}
	return b.uploaded(ctx, "tusd", "http://"+address.String()+"/files/", "", cmd.Process.Pid)
}

// rescue measures how long it takes to back files up, and to give back those of one owner and all.
func (b *bench) rescue(ctx context.Context) (err error) {
	s, err := b.setUp(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	safe := "CREATE STORAGE safe TYPE filesystem WITH (uri = '" + filepath.Join(s.dir, "safe") + "')"
	if _, err = s.root().SQL(ctx, safe); err != nil {
		return err
	}
	owners := max(b.million/10_000, 2)
	for i := range owners {
		as := blackbox.Bearer("keeper"+strconv.Itoa(i), time.Now())
		if err := upload(ctx, s.URL+"/v1/uploads", as, "big", savedUpload); err != nil {
			return err
		}
	}
	steps := []struct{ name, sql, conditions string }{
		{"files_backup", "BACKUP DATABASE TO STORAGE 'safe' PATH 'all'", "files of %d users, 100 MiB each"},
		{"files_restore_owner", "RESTORE USER 'keeper1' FROM STORAGE 'safe' PATH 'all'",
			"one of the %d users"},
		{"files_restore", "RESTORE DATABASE FROM STORAGE 'safe' PATH 'all'",
			"all of the %d users, into an empty server"},
	}
	for i, step := range steps {
		if i == len(steps)-1 {
			err := errors.Join(s.Stop(), os.RemoveAll(s.DataDir()), s.Restart(ctx))
			if err != nil {
				return err
			}
			if _, err = s.root().SQL(ctx, safe); err != nil {
				return err
			}
		}
		took, err := s.job(ctx, step.sql)
		if err != nil {
			return err
		}
		err = b.report(Figure{Name: step.name, Value: took.Seconds(), Unit: "s", Durability: "sync",
			Conditions: fmt.Sprintf(step.conditions, owners)})
		if err != nil {
			return err
		}
	}
	return nil
}
