package httpcall

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/flows/internal/textstream"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/jsonpath"
)

// drainTime is how long to wait for the end of a finished response.
const drainTime = 100 * time.Millisecond

func streamPath(s *ast.FlowStream) (jsonpath.Path, error) {
	path, err := jsonpath.Parse(s.Path)
	if err != nil || path.Wild() {
		return path, fault.New(fault.InvalidParameter, "STREAM needs a JSON path to one value, such "+
			"as '$.choices[0].delta.content', not %q", fault.Excerpt(s.Path, 100))
	}
	return path, nil
}

// ReadStream makes a call with STREAM, and appends the text of the response to a
// buffer as it arrives. timeout is the flow's, and limits each silence.
func (c *Call) ReadStream(ctx context.Context, timeout time.Duration, into *textstream.Buffer) (
	flowrun.Record, error,
) {
	path, err := streamPath(c.Stream)
	if err != nil {
		return nil, err
	}
	ctx, silence, stop := textstream.WatchSilence(ctx, timeout)
	defer stop()
	res, err := c.send(ctx)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	if res.StatusCode/100 != 2 || res.StatusCode == http.StatusNoContent {
		return c.result(res)
	}
	silence.Restart()
	var held string // the end of the text, while it may be the beginning of a secret
	add := func(piece string) error {
		piece, held = c.secrets.mask(held+piece, minRedactedInBody, true)
		return into.Append(piece)
	}
	if err = modelapi.ReadText(&watchedBody{res.Body, silence}, path, add); err == nil {
		err = into.Append(c.secrets.redact(held, minRedactedInBody))
	}
	switch {
	case errors.Is(err, modelapi.ErrNotAStream):
		err = flowrun.StuckError(err.Error() +
			"; ask for one, for example with 'stream', TRUE in the body")
	case errors.Is(err, modelapi.ErrNoText):
		err = flowrun.StuckError(err.Error() + "; correct the path after STREAM")
	case errors.Is(err, modelapi.ErrNoAnswer):
		err = flowrun.StuckError(err.Error())
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	}
	if err != nil {
		return nil, c.failure("read the stream from", err)
	}
	silence.Shorten(drainTime)
	_, _ = io.CopyN(io.Discard, res.Body, 4096) // only so that the connection can be used again
	return c.output(res.StatusCode, into.Text()), nil
}

// watchedBody restarts a timer whenever bytes arrive.
type watchedBody struct {
	from    io.Reader
	silence textstream.SilenceTimer
}

// Read implements io.Reader.
func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.from.Read(p)
	if n > 0 {
		b.silence.Restart()
	}
	return n, err
}
