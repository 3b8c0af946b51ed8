package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/identity/tokenclaim"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/internal/devhost"
	"github.com/kalamdb/kalamdb-go/server/reply"
	"github.com/kalamdb/kalamdb-go/server/sqljson"
)

const (
	pathMCP = "/mcp"
	// pathResourceMetadata is the prefix of the metadata of a protected resource (RFC 9728).
	pathResourceMetadata = "/.well-known/oauth-protected-resource"
)

// mcpBodyCopies estimates how often the MCP library copies a message while it decodes it.
const mcpBodyCopies = 6

// The limits of an MCP message. A tool's arguments are two levels deep in it.
const (
	mcpMaxDepth    = wire.MaxDepth + 2
	mcpMaxEnvelope = 64 << 10 // bytes outside of the arguments
)

// MCP is an endpoint of the Model Context Protocol. The API checks the origin, the credentials and
// the limits of each request, as it does for SQL, and then calls Serve.
type MCP struct {
	// Serve answers one JSON-RPC message as id. base has the fields that identify the request in
	// logs. It returns when all work for the message has ended.
	Serve func(w http.ResponseWriter, r *http.Request, id session.Identity, base engine.Request)
	// URL is the endpoint's public address. If it is empty, it is derived from each request.
	URL string
	// Issuers are the authorization servers from which clients can get tokens.
	Issuers []string
	// Scopes are advertised to clients. A token of one of the Issuers must have all of them.
	Scopes []string
}

var errNoMCP = fault.New(fault.NotFound,
	"this server does not serve MCP; set mcp.enabled, and don't use the small build")

func (a *API) mcpRoutes() {
	a.route(pathMCP, map[string]endpoint{http.MethodPost: a.mcp})
	for _, path := range []string{pathResourceMetadata, pathResourceMetadata + pathMCP} {
		a.route(path, map[string]endpoint{http.MethodGet: byAddress(a.resourceMetadata)})
	}
}

// allowMCPHeaders extends the headers of allowOrigin with those of the protocol, on its paths.
func allowMCPHeaders(h http.Header, path string) {
	if path == pathMCP || strings.HasPrefix(path, pathResourceMetadata) {
		h["Access-Control-Allow-Headers"][0] += ", Mcp-Protocol-Version, Mcp-Method, Mcp-Name"
		h["Access-Control-Expose-Headers"][0] += ", WWW-Authenticate"
	}
}

func (a *API) mcp(x *exchange) error {
	if x.MCP == nil {
		return errNoMCP
	}
	if err := x.checkMCPOrigin(); err != nil {
		return err
	}
	id, err := x.Callers.Identify(x.r)
	if err != nil && wire.HTTPStatus(err) == http.StatusUnauthorized {
		a.challenge(x, err)
		return nil
	}
	if err != nil {
		return err
	}
	if err := x.MCP.checkScope(tokenclaim.Set(id.Claims)); err != nil {
		x.w.Header().Set("WWW-Authenticate", `Bearer error="insufficient_scope"`)
		a.challenge(x, err)
		return nil
	}
	if id.Group, err = caller.Group(x.r, id.Group, ""); err != nil {
		return err
	}
	x.chargeTo(id)
	x.memory.Open(x.Memory, payerOf(id))
	defer x.memory.Close()
	body, err := x.readMCPMessage(a.opts.MaxBodyBytes)
	if err != nil {
		return err
	}
	base := engine.Request{Remote: caller.Address(x.Callers.Client(x.r))}
	if w, ok := x.w.(*answer); ok {
		base.Trace, base.Called = w.trace, w.id
	}
	r := x.r.WithContext(x.statementContext())
	r.Body = io.NopCloser(bytes.NewReader(body))
	x.MCP.Serve(deadlineWriter{x.w, a.opts.StreamWriteTimeout}, r, id, base)
	return nil
}

// readMCPMessage reads the body and takes the request's slot.
func (x *exchange) readMCPMessage(limit int64) (message []byte, err error) {
	err = withBody(x, limit, func(body []byte) error {
		// A batch would run many statements in one slot.
		if !bytes.HasPrefix(bytes.TrimSpace(body), []byte("{")) || !json.Valid(body) {
			return fault.New(fault.MalformedRequest,
				"the request body must be one JSON-RPC message; batches are not supported")
		}
		if len(body) > smallBody {
			size := sqljson.DecodedSize(body) + mcpBodyCopies*int64(len(body))
			if err := x.memory.Grow(size); err != nil {
				return err
			}
		}
		message = bytes.Clone(body)
		return checkMCPShape(body)
	})
	return message, err
}

// checkMCPShape refuses a valid JSON object that the MCP library would take long to decode. Its
// time grows with the size times the depth, and can't be interrupted. It passes a tool's arguments
// on without decoding them, so only those may be large.
func checkMCPShape(body []byte) error {
	if jsonDepth(body) > mcpMaxDepth {
		return fault.New(fault.MalformedRequest,
			"the message is nested more than %d levels deep; send flatter JSON", mcpMaxDepth)
	}
	if len(body) <= mcpMaxEnvelope {
		return nil
	}
	var message struct {
		Params struct{ Arguments json.RawMessage }
	}
	if json.Unmarshal(body, &message) != nil ||
		len(body)-len(message.Params.Arguments) > mcpMaxEnvelope {
		return fault.New(fault.PayloadTooLarge, "the message has more than %d bytes outside of "+
			"params.arguments; send less metadata", mcpMaxEnvelope)
	}
	return nil
}

// jsonDepth returns the deepest nesting of valid JSON.
func jsonDepth(text []byte) (deepest int) {
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			depth++
			deepest = max(deepest, depth)
		case c == ']' || c == '}':
			depth--
		}
	}
	return deepest
}

// checkMCPOrigin adds to CheckOrigin, which accepts any origin that matches the Host header. After
// DNS rebinding both name the attacker's site, and the protocol requires that this is refused.
func (x *exchange) checkMCPOrigin() error {
	origin := x.r.Header.Get("Origin")
	if origin == "" || x.Callers.Allowed(origin) || caller.Local(x.r) ||
		devhost.FromLANPage(x.r) || strings.HasPrefix(x.MCP.URL, origin+"/") {
		return nil
	}
	return fault.New(fault.PermissionDenied,
		"origin %.64q is not allowed to use MCP; add it to auth.allowed_origins", origin)
}

// challenge answers with 401 or 403, and adds to WWW-Authenticate how to get a suitable token.
func (a *API) challenge(x *exchange, err error) {
	a.logFailure(x.w, x.r, err)
	status, h := statusOf(x.w, err), x.w.Header()
	metadata := x.mcpResource()
	// A proxy may serve all of the server's paths under a prefix.
	metadata.Path = strings.TrimSuffix(metadata.Path, pathMCP) + pathResourceMetadata + pathMCP
	header := fmt.Sprintf("%s, resource_metadata=%q", h.Get("WWW-Authenticate"), metadata.String())
	if len(x.MCP.Scopes) > 0 {
		header += fmt.Sprintf(", scope=%q", strings.Join(x.MCP.Scopes, " "))
	}
	h.Set("WWW-Authenticate", header)
	a.sent(x.r, reply.ErrorStatus(x.w, status, err, a.took(x.start)))
}

// mcpResource returns the address by which clients know the endpoint. Request headers can only
// mislead the client that sent them, because tokens are checked against the configured audience.
func (x *exchange) mcpResource() *url.URL {
	if u, err := url.Parse(x.MCP.URL); err == nil && u.Host != "" {
		return u
	}
	return x.ownURL(pathMCP)
}

// ownURL returns the address of one of the server's paths, as the request's sender would write it.
func (x *exchange) ownURL(path string) *url.URL {
	u := &url.URL{Scheme: "http", Host: x.r.Host, Path: path}
	if x.r.TLS != nil || x.r.Header.Get("X-Forwarded-Proto") == "https" {
		u.Scheme = "https"
	}
	return u
}

func (a *API) resourceMetadata(x *exchange) error {
	if x.MCP == nil {
		return errNoMCP
	}
	x.w.Header().Set("Cache-Control", "no-store") // it may depend on the request's headers
	a.sent(x.r, reply.JSON(x.w, http.StatusOK, struct {
		Resource string   `json:"resource"`
		Name     string   `json:"resource_name"`
		Issuers  []string `json:"authorization_servers,omitempty"`
		Scopes   []string `json:"scopes_supported,omitempty"`
		Methods  []string `json:"bearer_methods_supported"`
	}{x.mcpResource().String(), "KalamDB", x.MCP.Issuers, x.MCP.Scopes, []string{"header"}},
		reply.NoTook))
	return nil
}

// deadlineWriter cuts off a client that stops reading, so that it does not keep its slot.
type deadlineWriter struct {
	http.ResponseWriter
	timeout time.Duration
}

// Write implements io.Writer.
func (w deadlineWriter) Write(b []byte) (int, error) {
	allowed := min(w.timeout, 24*time.Hour) * time.Duration(1+len(b)/bytesPerTimeout)
	err := http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(allowed))
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		return 0, err
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w deadlineWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
