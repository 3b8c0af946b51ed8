package peer

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/server/internal/nodecalls"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

// PathCalls is where a node runs functions for others: POST of a remote.Call, which is
// answered by a remote.Step on each line, as they come. Data stands behind its line. Calls that
// last come over HTTP/2, many on one connection, whose pings show that both ends are there.
//
// This is the way for large calls, and for nodes of release 0.3. All others share a connection;
// see package nodecalls.
const PathCalls = "/v1/node/calls"

// Bounds of a call: its bytes, beyond those of any request, how long the other node may take
// for one step, whose rows a slow client may wait for, how often a node that works shows that
// it is there, and how long it may be silent.
const (
	maxCall  = 1 << 30
	stepTime = 5 * time.Minute
	signTime = time.Second
	deadTime = 5 * time.Second
)

// Answerer runs functions for other nodes. core/engine.Engine is one.
type Answerer interface {
	Answer(ctx context.Context, c *remote.Call, send func(*remote.Step) error) error
}

// WithCalls answers calls, once answerer returns one that is not nil, and leaves all else
// to next. Its listener lets in nodes only.
func WithCalls(answerer func() Answerer, next http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+PathCalls, func(w http.ResponseWriter, r *http.Request) {
		a := answerer()
		var c remote.Call
		err := readLine(bufio.NewReader(http.MaxBytesReader(w, r.Body, maxCall)), &c, &c.Data)
		switch {
		case err != nil:
			err = fault.New(fault.MalformedRequest, "can't decode the call from another node: %v",
				err)
		case a == nil:
			err = fault.New(fault.StorageUnavailable, "the node is opening its data directory")
		}
		if err == nil {
			c.Lasting = r.ProtoMajor > 1
			err = respond(r.Context(), w, a, &c)
		}
		if err != nil {
			_ = reply.Error(w, err, reply.NoTook) // the other node has gone away
		}
	})
	mux.Handle("/", next)
	return mux
}

// respond answers a call. It returns an error as long as nothing was answered; after
// that the other node sees that there is no end.
func respond(ctx context.Context, w http.ResponseWriter, a Answerer, c *remote.Call) error {
	ctx, cancel := context.WithCancel(ctx)
	var mu sync.Mutex // for what follows
	begun, rc := false, http.NewResponseController(w)
	write := func(line []byte) error {
		mu.Lock()
		defer mu.Unlock()
		begun = true
		if !c.Lasting {
			if err := rc.SetWriteDeadline(time.Now().Add(stepTime)); err != nil {
				return err
			}
		}
		_, err := w.Write(line)
		return errors.Join(err, rc.Flush())
	}
	var signs sync.WaitGroup
	show := func() {
		tick := time.NewTicker(signTime)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			if write([]byte("\n")) != nil {
				cancel()
			}
		}
	}
	if !c.Lasting {
		signs.Go(show)
	}
	err := a.Answer(ctx, c, func(s *remote.Step) error {
		line, err := appendLine(nil, s, s.Data)
		if err != nil {
			return fault.Wrap(fault.Internal, err, "encode a step of %s", c.Func)
		}
		return write(line)
	})
	cancel()
	signs.Wait()
	if begun {
		return nil
	}
	return err
}

var _ remote.Wire = (*Clients)(nil)

// Call implements remote.Wire.
func (c *Clients) Call(
	ctx context.Context, to cluster.Node, call *remote.Call, take func(*remote.Step) error,
) error {
	err := c.shared.Call(ctx, to, call, take)
	if errors.Is(err, nodecalls.ErrNotCarried) {
		return c.post(ctx, to, call, take)
	}
	return err
}

// post sends a call as an HTTP request of its own.
func (c *Clients) post(
	ctx context.Context, to cluster.Node, call *remote.Call, take func(*remote.Step) error,
) error {
	body, err := appendLine(nil, call, call.Data)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "call node %d", to.ID)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(c.silence, func() { cancel(errSilent) })
	defer silence.Stop()
	if call.Lasting {
		silence.Stop()
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+to.API+PathCalls,
		bytes.NewReader(body))
	if err != nil {
		return fault.Wrap(fault.Internal, err, "call node %d", to.ID)
	}
	res, err := c.send(way{to.ID, call.Lasting}, r)
	var untouched *remote.Untouched
	switch {
	case errors.As(err, &untouched):
		return err
	case err != nil:
		return cmp.Or(context.Cause(ctx), err)
	}
	defer res.Body.Close()
	if !call.Lasting {
		res.Body = heard{res.Body, silence, c.silence}
	}
	if res.StatusCode != http.StatusOK {
		return &remote.Untouched{Err: problem(to.ID, res)}
	}
	for steps := bufio.NewReader(res.Body); ; {
		var s remote.Step
		if err := readLine(steps, &s, &s.Data); errors.Is(err, io.EOF) {
			return context.Cause(ctx) // the node may end its answer because it is given up
		} else if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		if err := take(&s); err != nil {
			return err
		}
	}
}

// dataFirst begins a line with data behind it, whose length follows.
const dataFirst = `{"data":`

// appendLine appends an object as JSON, and behind the line its data.
func appendLine(dst []byte, v any, data []byte) ([]byte, error) {
	line, err := json.Marshal(v)
	if err != nil || len(data) == 0 {
		return append(append(dst, line...), '\n'), err
	}
	dst = slices.Grow(dst, len(dataFirst)+len("1234567890,")+len(line)+len(data))
	dst = strconv.AppendInt(append(dst, dataFirst...), int64(len(data)), 10)
	dst = append(append(dst, ','), line[1:]...) // calls and steps have a member in any case
	return append(append(dst, '\n'), data...), nil
}

// readLine reads what appendLine writes, and passes over empty lines. It returns io.EOF at the
// end.
func readLine(r *bufio.Reader, v any, data *[]byte) error {
	for {
		line, err := r.ReadBytes('\n')
		switch line = bytes.TrimSpace(line); {
		case err != nil && (len(line) == 0 || !errors.Is(err, io.EOF)):
			return err
		case len(line) == 0:
			continue
		}
		if err := json.Unmarshal(line, v); err != nil {
			return err
		}
		size, ok := bytes.CutPrefix(line, []byte(dataFirst))
		if !ok {
			return nil
		}
		size, _, _ = bytes.Cut(size, []byte(","))
		n, err := strconv.Atoi(string(size))
		if err != nil || n < 0 {
			return fmt.Errorf("invalid data size %.20q", size)
		}
		*data, err = readData(r, n)
		return err
	}
}

// readData reads n bytes, and makes room for them as they come.
func readData(r io.Reader, n int) ([]byte, error) {
	var b bytes.Buffer
	b.Grow(min(n, 64<<10) + bytes.MinRead)
	if _, err := io.CopyN(&b, r, int64(n)); errors.Is(err, io.EOF) {
		return nil, io.ErrUnexpectedEOF
	} else if err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

var errSilent = errors.New("the node stopped responding")

// heard is an answer that the call ends with when there is nothing to read for long.
type heard struct {
	io.ReadCloser
	silence *time.Timer
	most    time.Duration
}

// Read implements io.Reader.
func (h heard) Read(p []byte) (int, error) {
	h.silence.Reset(h.most)
	defer h.silence.Stop()
	return h.ReadCloser.Read(p)
}

// maxProblem bounds an answer that says why there is no other, in bytes.
const maxProblem = 64 << 10

// problem returns the error that a node has answered.
func problem(node ident.NodeID, res *http.Response) error {
	raw, err := io.ReadAll(io.LimitReader(res.Body, maxProblem))
	var p wire.ErrorResponse
	if err == nil {
		err = json.Unmarshal(raw, &p)
	}
	if err != nil || p.Error == nil {
		return fault.New(fault.StorageUnavailable, "node %d responded with %s", node, res.Status)
	}
	return p.Error.Fault()
}
