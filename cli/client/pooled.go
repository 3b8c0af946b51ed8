package client

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/mux"
)

// sqlHeader is the header of a statement that sets no fields of its own, for one token.
type sqlHeader struct {
	token       string
	lines       []byte
	credentials bool
}

// postPooled sends statements without net/http. It returns mux.ErrRefused if it can't.
func (c *Client) postPooled(
	ctx context.Context, ca *call, token string, body []byte, isRetry bool,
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
	return c.pool.Post(ctx, &mux.Request{
		Header: header.lines, Body: body, Timeout: c.opts.RequestTimeout,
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

// marshal is json.Marshal, with a shortcut for a single statement.
func marshal(body any) ([]byte, error) {
	b, ok := body.(*sqlBody)
	if !ok || b.SQL == "" {
		return json.Marshal(body)
	}
	size := len(b.SQL) + len(b.RequestID) + len(b.NamespaceID) + 64
	for _, param := range b.Params {
		text, _ := param.(string)
		size += len(text) + 16
	}
	text := value.AppendJSONString(append(make([]byte, 0, size), `{"sql":`...), b.SQL)
	for i, param := range b.Params {
		if text = append(text, ','); i == 0 {
			text = append(text, `"params":[`...)
		}
		var err error
		if text, err = appendParam(text, param); err != nil {
			return nil, err
		}
	}
	if len(b.Params) > 0 {
		text = append(text, ']')
	}
	text = appendMember(text, `,"namespace_id":`, b.NamespaceID)
	text = appendMember(text, `,"group":`, b.Group)
	return append(appendMember(text, `,"request_id":`, b.RequestID), '}'), nil
}

func appendParam(dst []byte, param any) ([]byte, error) {
	switch v := param.(type) {
	case string:
		return value.AppendJSONString(dst, v), nil
	case int:
		return strconv.AppendInt(dst, int64(v), 10), nil
	case int64:
		return strconv.AppendInt(dst, v, 10), nil
	}
	text, err := json.Marshal(param)
	return append(dst, text...), err
}

// appendMember appends a member of an object, unless its text is empty.
func appendMember(dst []byte, name, text string) []byte {
	if text == "" {
		return dst
	}
	return value.AppendJSONString(append(dst, name...), text)
}
