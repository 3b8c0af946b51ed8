package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/retry"
)

// ExportOptions select whose data to export or import. The zero value selects the
// client's user.
type ExportOptions struct {
	For   string // another user or a group; requires permission
	As    string // overrides Options.As
	Group string // overrides Options.Group
}

// exportEvery is how often it is asked whether an export is there.
const exportEvery = 300 * time.Millisecond

// Export creates a zip file on the server with all data of a user or group, waits until
// it is ready, and opens it for reading. The caller must close the result.
func (c *Client) Export(ctx context.Context, o ExportOptions) (*Content, error) {
	ctx = c.auth.bind(ctx)
	f := c.Files(FilesOptions{As: o.As, Group: o.Group})
	var made struct {
		ID string `json:"id"`
	}
	err := c.send(ctx, &call{method: http.MethodPost, path: wire.PathExports, header: f.header(),
		body: map[string]string{"for": o.For}}, &made)
	if err = required(err, "id", made.ID != ""); err != nil {
		return nil, err
	}
	r := f.content(ctx, wire.PathExports+"/"+made.ID)
	for {
		if err := r.open(); err != nil {
			return nil, err
		}
		if h := r.from.header; r.from.isFile() {
			r.File = File{Path: made.ID + ".zip", Type: h.Get("Content-Type"),
				Sum: strings.Trim(h.Get("ETag"), `"`)}
			r.Size, err = strconv.ParseInt(h.Get("Content-Length"), 10, 64)
			if err != nil {
				err = fault.Wrap(fault.Internal, err, "read the size of the export")
				err = errors.Join(err, r.Close())
			}
			return r, err
		}
		if err := r.Close(); err != nil {
			return nil, err
		}
		if r.from.status != http.StatusAccepted {
			return nil, notFromServer(errNoFile)
		}
		if err := retry.Sleep(ctx, exportEvery); err != nil {
			return nil, fault.From(err)
		}
	}
}

// Import loads an export into the data of the user or group o.For, or of the client's
// user by default. The export must be one of the client's user's files on the server,
// given as namespace/path. Import waits for the job to finish and returns its message.
func (c *Client) Import(ctx context.Context, file string, o ExportOptions) (string, error) {
	return c.importFrom(ctx, "FILE("+sqltext.String(file)+")", o)
}

// ImportFrom uploads an export of size bytes, and then imports it like [Client.Import].
func (c *Client) ImportFrom(ctx context.Context, export io.ReaderAt, size int64, o ExportOptions) (
	string, error,
) {
	ctx = c.auth.bind(ctx)
	header := c.Files(FilesOptions{As: o.As, Group: o.Group}).header()
	header.Set("Content-Type", "application/zip")
	var sent struct {
		ID string `json:"id"`
	}
	err := c.send(ctx, &call{method: http.MethodPost, path: wire.PathExports, header: header,
		file: io.NewSectionReader(export, 0, size), repeatable: true}, &sent)
	if err = required(err, "id", sent.ID != ""); err != nil {
		return "", err
	}
	return c.importFrom(ctx, sqltext.String(sent.ID), o)
}

func (c *Client) importFrom(ctx context.Context, source string, o ExportOptions) (string, error) {
	sql := "IMPORT USER DATA FROM " + source
	if o.For != "" {
		sql += " AS " + sqltext.String(o.For)
	}
	rs, err := c.Do(ctx, Request{SQL: sql, As: o.As, Group: o.Group})
	if err != nil {
		return "", err
	}
	job, err := rs.Results[0].Rows[0].String("job_id")
	if err != nil {
		return "", err
	}
	return c.Wait(ctx, job)
}

// Wait blocks until the job with the given id finishes, and returns its message. It
// returns an error if the job failed, was cancelled or was skipped.
func (c *Client) Wait(ctx context.Context, job string) (message string, err error) {
	backoff := retry.Backoff{Min: 5 * time.Millisecond, Max: exportEvery}
	for polls := 1; ; polls++ {
		rs, err := c.Do(ctx, Request{Params: []any{job},
			SQL: "SELECT status, message, error FROM system.jobs WHERE job_id = $1"})
		if err != nil {
			return "", err
		}
		if len(rs.Results[0].Rows) == 0 {
			return "", fault.New(fault.NotFound, "job %s was not found in system.jobs", job)
		}
		row := rs.Results[0].Rows[0]
		status, err := row.String("status")
		if err != nil {
			return "", err
		}
		message, _ := row.String("message") // NULL for none
		why, _ := row.String("error")       // likewise
		switch status {
		case "completed":
			return message, nil
		case "failed", "cancelled", "skipped":
			return "", fault.New(fault.InvalidParameter, "job %s ended with status %s: %s",
				job, status, why+message)
		}
		if err := retry.Sleep(ctx, backoff.Delay(polls)); err != nil {
			return "", fault.From(err)
		}
	}
}
