// Package mcpbridge connects an MCP client on standard input and output to a server's /mcp.
//
// It copies messages unchanged, and knows nothing about tools. It does not use the MCP library,
// which keeps kalam small. The server is stateless, so only requests are forwarded.
//
// Each request has a goroutine, which ends before [Run] returns.
package mcpbridge

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

const (
	maxMessage = 16 << 20 // bytes, in either direction
	// maxInFlight bounds the requests in progress. At the limit, no more input is read.
	maxInFlight = 32
)

// Error codes of JSON-RPC.
const (
	codeParseError  = -32700
	codeServerError = -32000
)

// Options configure Run.
type Options struct {
	Endpoint string // the server's MCP URL
	Client   *http.Client
	Header   http.Header // sent with every request
	// Token returns the bearer token, or "" for none. If expired is set, it must return another.
	Token func(ctx context.Context, expired string) (string, error)
}

// message has the fields of a JSON-RPC message that the bridge needs.
type message struct {
	ID     json.RawMessage `json:"id"`
	Method string          `json:"method"`
	Params struct {
		Name      string          `json:"name"`
		RequestID json.RawMessage `json:"requestId"`
		Meta      struct {
			Version string `json:"io.modelcontextprotocol/protocolVersion"`
		} `json:"_meta"`
	} `json:"params"`
	Result struct {
		Version string `json:"protocolVersion"`
	} `json:"result"`
}

type bridge struct {
	Options
	version  string   // that initialize negotiated; only the reading goroutine uses it
	inFlight sync.Map // of *context.CancelFunc, by request id
	slots    chan struct{}
	replies  chan []byte
	requests sync.WaitGroup
}

// Run forwards the messages of in, one per line, and writes the responses to out. It returns when
// in has ended and all requests are answered. Cancelling ctx does not interrupt a read from in.
func Run(ctx context.Context, in io.Reader, out io.Writer, opts Options) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b := &bridge{Options: opts, slots: make(chan struct{}, maxInFlight), replies: make(chan []byte)}
	var writer sync.WaitGroup
	var writeErr error
	writer.Go(func() {
		for reply := range b.replies {
			if _, err := out.Write(append(reply, '\n')); err != nil {
				writeErr = err
				cancel()
			}
		}
	})
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxMessage)
	for ctx.Err() == nil && lines.Scan() {
		if line := bytes.TrimSpace(lines.Bytes()); len(line) > 0 {
			b.handle(ctx, bytes.Clone(line))
		}
	}
	b.requests.Wait()
	close(b.replies)
	writer.Wait()
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fault.New(fault.PayloadTooLarge,
			"an MCP message is larger than %d bytes; send smaller requests", maxMessage)
	}
	return cmp.Or(writeErr, lines.Err())
}

func (b *bridge) handle(ctx context.Context, line []byte) {
	var m message
	// The server reports parameters of the wrong type.
	if err := json.Unmarshal(line, &m); err != nil && m.Method == "" {
		b.replies <- errorReply(nil, rpcError{Code: codeParseError,
			Message: "each line must be one JSON-RPC message"})
		return
	}
	version := cmp.Or(m.Params.Meta.Version, b.version)
	switch {
	case m.Method == "notifications/cancelled":
		if cancel, ok := b.inFlight.Load(string(m.Params.RequestID)); ok {
			(*cancel.(*context.CancelFunc))()
		}
	case m.Method == "" || m.ID == nil: // a response or a notification
	case m.Method == "initialize": // later requests need its version
		for _, reply := range b.forward(ctx, &m, line, "") {
			var response message
			if json.Unmarshal(reply, &response) == nil {
				b.version = response.Result.Version
			}
			b.replies <- reply
		}
	default:
		b.slots <- struct{}{}
		ctx, cancel := context.WithCancel(ctx)
		b.inFlight.Store(string(m.ID), &cancel)
		b.requests.Go(func() {
			defer func() { <-b.slots }()
			defer cancel()
			replies := b.forward(ctx, &m, line, version)
			b.inFlight.CompareAndDelete(string(m.ID), &cancel)
			for i := 0; i < len(replies) && ctx.Err() == nil; i++ { // a cancelled request gets none
				b.replies <- replies[i]
			}
		})
	}
}

// forward sends a request and returns the messages for the client. It repeats the request only
// after an expired token, because a write may have been done after other failures.
func (b *bridge) forward(ctx context.Context, m *message, body []byte, version string) [][]byte {
	header := http.Header{
		"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"},
		"Mcp-Method": {m.Method},
	}
	maps.Copy(header, b.Header)
	if version != "" {
		header.Set("Mcp-Protocol-Version", version)
	}
	if m.Params.Name != "" {
		header.Set("Mcp-Name", m.Params.Name)
	}
	var replies [][]byte
	token, err := b.Token(ctx, "")
	if err == nil {
		replies, err = b.post(ctx, m.ID, header, token, body)
	}
	if fault.Is(err, fault.TokenExpired) && token != "" {
		if token, err = b.Token(ctx, token); err == nil {
			replies, err = b.post(ctx, m.ID, header, token, body)
		}
	}
	if err != nil {
		e := fault.From(err)
		return [][]byte{errorReply(m.ID,
			rpcError{Code: codeServerError, Message: string(e.Code) + ": " + e.Message})}
	}
	return replies
}

func (b *bridge) post(
	ctx context.Context, id json.RawMessage, header http.Header, token string, body []byte,
) ([][]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.Endpoint, bytes.NewReader(body))
	if err != nil {
		return nil, fault.Wrap(fault.InvalidParameter, err, "%q is not a valid URL", b.Endpoint)
	}
	if req.Header = header.Clone(); token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := b.Client.Do(req)
	if err == nil {
		defer res.Body.Close()
		body, err = io.ReadAll(io.LimitReader(res.Body, maxMessage))
	}
	if err != nil {
		return nil, fault.Wrap(fault.ForwardFailed, err,
			"no response from the server (%v); check that it is running", err)
	}
	return readResponse(id, res, body)
}
