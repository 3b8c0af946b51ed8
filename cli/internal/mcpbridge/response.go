package mcpbridge

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
)

type rpcError struct {
	Code    int             `json:"code"`
	Message string          `json:"message"`
	Data    json.RawMessage `json:"data,omitempty"`
}

func errorReply(id json.RawMessage, e rpcError) []byte {
	// This can't fail, because id and Data come from valid JSON.
	reply, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": id, "error": e})
	return reply
}

// readResponse returns the JSON-RPC messages in the response to the request id, each as one line.
func readResponse(id json.RawMessage, res *http.Response, body []byte) ([][]byte, error) {
	unexpected := fault.New(fault.ForwardFailed, "unexpected response with HTTP status %d: %q",
		res.StatusCode, fault.Excerpt(string(body), 200))
	if res.StatusCode != http.StatusOK {
		var api struct{ Error *wire.Error }
		var rpc struct{ Error *rpcError }
		switch {
		case json.Unmarshal(body, &rpc) == nil && rpc.Error != nil:
			return [][]byte{errorReply(id, *rpc.Error)}, nil
		case json.Unmarshal(body, &api) == nil && api.Error != nil:
			return nil, api.Error.Fault()
		}
		return nil, unexpected
	}
	messages := [][]byte{body}
	if strings.HasPrefix(res.Header.Get("Content-Type"), "text/event-stream") {
		messages = nil
		for line := range bytes.Lines(body) { // the server puts each event's data on one line
			if data, ok := bytes.CutPrefix(line, []byte("data:")); ok {
				messages = append(messages, data)
			}
		}
	}
	for i, text := range messages {
		var line bytes.Buffer
		if json.Compact(&line, text) != nil {
			return nil, unexpected
		}
		messages[i] = line.Bytes()
	}
	if len(messages) == 0 {
		return nil, unexpected
	}
	return messages, nil
}
