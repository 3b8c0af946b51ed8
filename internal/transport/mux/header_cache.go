package mux

import (
	"net/http"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/wire"
)

// allowedFields are the header fields that a request may have. Those that proxies and browsers set
// are left out, because a client must not be able to forge them inside the connection.
var allowedFields = canonical(
	"Authorization", wire.HeaderUserID, wire.HeaderGroupID, wire.HeaderMinSeq, wire.HeaderRetry,
	wire.HeaderTypes, wire.HeaderIdempotencyKey, wire.HeaderRequestID, wire.HeaderTraceparent,
	wire.HeaderNode,
)

func canonical(names ...string) []string {
	for i, name := range names {
		names[i] = http.CanonicalHeaderKey(name)
	}
	return names
}

const (
	maxCachedHeaderBytes = 256 << 10
	cachedHeaderOverhead = 512 // the map and its slices
)

// headerCache saves parsing the headers that a client sends again and again. The zero value is
// ready.
type headerCache struct {
	parsed map[string]http.Header
	bytes  int
}

// get returns a request's header, which is shared and must not be changed. It returns nil if the
// request is to be refused.
func (c *headerCache) get(text []byte) http.Header {
	if header, ok := c.parsed[string(text)]; ok {
		return header
	}
	key := string(text)
	header := parseHeader(key)
	if !allowed(header) {
		return nil
	}
	size := len(key) + cachedHeaderOverhead
	if c.bytes += size; c.parsed == nil || c.bytes > maxCachedHeaderBytes {
		c.parsed, c.bytes = make(map[string]http.Header), size
	}
	c.parsed[key] = header
	return header
}

// allowed requires credentials, so that no request is trusted for its peer's address. That peer
// could be a proxy, which sees nothing inside the connection.
func allowed(header http.Header) bool {
	for name, values := range header {
		if !slices.Contains(allowedFields, name) || len(values) > 1 {
			return false
		}
	}
	return len(header["Authorization"]) > 0
}
