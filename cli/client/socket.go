package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/coder/websocket"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// Socket is a raw WebSocket connection that carries the messages of package wire, for
// tools that inspect the protocol. Unlike [Client.Subscribe], it does not reconnect,
// resume or refresh its token. One goroutine may receive while others send.
type Socket struct {
	c    *Client
	conn *websocket.Conn
}

// Socket opens a WebSocket as the Client's user. The caller must close it.
func (c *Client) Socket(ctx context.Context) (*Socket, error) {
	// As for a request, ask the TokenSource first: it may have replaced the stored token.
	if _, err := c.auth.epochOf(ctx); err != nil {
		return nil, err
	}
	conn, _, err := c.dial(ctx, wire.PathWS, c.socketHint())
	if err != nil {
		return nil, err
	}
	return &Socket{c, conn}, nil
}

// Send writes a message as JSON. It blocks for at most 10 seconds.
func (s *Socket) Send(ctx context.Context, message any) error {
	if err := send(ctx, s.conn, message); err != nil {
		return s.c.unreachable(ctx, err)
	}
	return nil
}

// Receive returns the next message. If ctx ends first, the Socket becomes unusable.
func (s *Socket) Receive(ctx context.Context) ([]byte, error) {
	_, data, err := s.conn.Read(ctx)
	if err != nil {
		return nil, s.c.broken(ctx, err)
	}
	return data, nil
}

// Query runs one statement and returns its result. All statements of a Socket share a
// session, so a transaction can span several calls. Query never retries, and discards
// other messages; don't call it concurrently with itself or Receive.
func (s *Socket) Query(ctx context.Context, sql string, params ...any) (*Result, error) {
	params, err := encodeParams(params)
	if err != nil {
		return nil, err
	}
	q := wire.Query{Type: wire.TypeQuery, ID: newID(), SQL: sql, Params: params,
		NamespaceID: s.c.opts.Namespace, Group: s.c.opts.Group}
	if as := s.c.opts.As; as != "" {
		q.SQL = "EXECUTE AS USER " + sqltext.String(as) + " (" + sql + ")"
	}
	if err := s.Send(ctx, q); err != nil {
		return nil, err
	}
	for {
		data, err := s.Receive(ctx)
		if err != nil {
			return nil, err
		}
		var r queryResult
		if json.Unmarshal(data, &r) == nil && r.ID == q.ID {
			return r.only()
		}
		f, err := parseFrame(data)
		if err != nil || f.Type == wire.TypeResult && r.ID == q.ID {
			return nil, fault.Wrap(fault.Internal, err, "the server sent an invalid response")
		}
		if f.SubscriptionID == "" && (f.Type == wire.TypeError || f.Type == wire.TypeAuthError) {
			return nil, fault.New(f.Code, "%s", f.Message)
		}
	}
}

// Close closes the connection immediately, without a closing handshake.
func (s *Socket) Close() error { return s.conn.CloseNow() }

// broken names the end of a connection; a CloseError stays as it is within.
func (c *Client) broken(ctx context.Context, err error) error {
	var closed websocket.CloseError
	if errors.As(err, &closed) {
		r := wire.ParseCloseReason(closed.Reason)
		return fault.Wrap(cmp.Or(r.Code, fault.Cancelled), err,
			"the server closed the connection: %s", r.Message)
	}
	return c.unreachable(ctx, err)
}

// dial opens a connection as the Client's user, renewing the token once when
// the server refuses it. It returns the token that it went by.
func (c *Client) dial(ctx context.Context, path string, via hint) (*websocket.Conn, string, error) {
	rejected := ""
	for {
		token, err := c.credentials(ctx, &call{}, rejected)
		if err != nil {
			return nil, "", err
		}
		conn, err := c.dialWith(ctx, path, token, via)
		if c.auth.replaces(err) && rejected == "" {
			rejected = token
			continue
		}
		return conn, token, c.hints.failed(via, err)
	}
}

func (c *Client) dialWith(
	ctx context.Context, path, token string, via hint,
) (*websocket.Conn, error) {
	opening, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	header := http.Header{}
	c.identify(header, token)
	if via.node != "" {
		header.Set(wire.HeaderNode, via.node)
	}
	to := c.endpointOf(&call{hint: via})
	conn, resp, err := websocket.Dial(opening, to.url+path,
		&websocket.DialOptions{HTTPClient: to.http, HTTPHeader: header})
	if err == nil {
		conn.SetReadLimit(c.opts.MaxResponseBytes)
		return conn, nil
	}
	if resp == nil || resp.StatusCode < http.StatusBadRequest {
		return nil, c.unreachableAt(ctx, to.url, err)
	}
	// The library has read the first KiB into memory, and drops the error of a broken connection.
	body, _ := io.ReadAll(resp.Body)
	if int64(len(body)) < min(resp.ContentLength, 1<<10) {
		return nil, c.unreachableAt(ctx, to.url, io.ErrUnexpectedEOF)
	}
	return nil, readAnswer(resp.StatusCode, body, nil)
}
