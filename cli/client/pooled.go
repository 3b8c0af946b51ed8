package client

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/kalamdb/kalamdb-go/cli/internal/connpool"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
)

// sqlHeader is the header of a statement that sets no fields of its own, for one token.
type sqlHeader struct {
	token       string
	lines       []byte
	credentials bool
}

// postPooled sends statements without net/http. It returns mux.ErrRefused if it can't.
func (c *Client) postPooled(
	ctx context.Context, pool *connpool.Pool, ca *call, token string, body []byte, isRetry bool,
) (mux.Response, error) {
	header, usual := c.lastHeader.Load(), ca.header == nil && !isRetry
	if !usual || header == nil || header.token != token {
		if header = c.newSQLHeader(ca, token, isRetry); header == nil {
			return mux.Response{}, mux.ErrRefused
		}
		if usual {
			c.lastHeader.Store(header)
		}
	}
	lines := header.lines
	if node := ca.hint.node; node != "" {
		lines, _ = mux.AppendField(slices.Clip(lines), wire.HeaderNode, node) // it is a number
	}
	return pool.Post(ctx, &mux.Request{
		Header: lines, Body: body, Timeout: c.opts.RequestTimeout,
		MaxResponse: c.opts.MaxResponseBytes,
	}, header.credentials && !c.opts.SeparateConnections)
}

// newSQLHeader returns nil for a header with an unusual value, which net/http sends or refuses.
func (c *Client) newSQLHeader(ca *call, token string, isRetry bool) *sqlHeader {
	fields := http.Header{wire.HeaderTypes: {wire.TypesOwn}}
	maps.Copy(fields, ca.header)
	c.identify(fields, token)
	if isRetry {
		fields.Set(wire.HeaderRetry, "true")
	}
	if checkHeader(fields) != nil {
		return nil
	}
	header := &sqlHeader{token: token, credentials: fields["Authorization"] != nil}
	for _, name := range slices.Sorted(maps.Keys(fields)) { // servers cache what they have parsed
		var ok bool
		if header.lines, ok = mux.AppendField(header.lines, name, fields[name][0]); !ok {
			return nil
		}
	}
	return header
}
