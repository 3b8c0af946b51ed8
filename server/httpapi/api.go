// Package httpapi is the HTTP interface: SQL, logins and health, as JSON. It
// reads requests strictly and writes answers; what they mean is the engine's
// business.
//
// An API keeps no state but the number of requests in flight, and starts no
// goroutines. Until Ready is called it answers 503, so that the port can be
// taken before the engine is open.
package httpapi

import (
	"context"
	"crypto/x509"
	"log/slog"
	"maps"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/auth"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/files"
	"github.com/kalamdb/kalamdb-go/core/owner"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/server/caller"
	"github.com/kalamdb/kalamdb-go/server/internal/connlimit"
	"github.com/kalamdb/kalamdb-go/server/internal/forwarded"
	"github.com/kalamdb/kalamdb-go/server/internal/hosting"
	"github.com/kalamdb/kalamdb-go/server/reply"
	"github.com/kalamdb/kalamdb-go/server/uploads"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// Engine runs statements. core/engine.Engine is one.
type Engine interface {
	// Execute runs the statements of req and gives each result to sink.
	Execute(ctx context.Context, id session.Identity, req engine.Request, sink engine.Sink) error
}

// Accounts gives out tokens. core/auth.Service is one.
type Accounts interface {
	Login(ctx context.Context, user, password string) (auth.Tokens, error)
	Refresh(ctx context.Context, refreshToken string) (auth.Tokens, error)
	Logout(ctx context.Context, id session.Identity) error
	User(ctx context.Context, id ident.UserID) (*ddl.User, error)
	NeedsSetup() (bool, error)
	Setup(ctx context.Context, password string) error
	RootPasswordFile() string
}

// Options configure an API. 0 means the default.
type Options struct {
	Logger           *slog.Logger // nil discards
	IncludeTook      bool
	MaxBodyBytes     int64 // of a request; 16 MiB
	MaxResultBytes   int   // of an answer's results; 64 MiB
	RequestsInFlight int   // at once; 512
	// UserStatements is the maximum number of requests and WebSocket statements that one user
	// with the role user runs at once. 0 means no fixed limit.
	UserStatements int
	// Connections records the authenticated user of each connection. It may be nil.
	Connections *connlimit.Listener
	// StreamWriteTimeout is how long a client may read nothing of a
	// streamed result, and its time for each 512 KiB of any other; 30 seconds.
	StreamWriteTimeout time.Duration
	PublicMetrics      bool // metrics are told to everybody
	PublicClients      bool // results name types as the public KalamDB does
	Console            bool // the web console is served
	Version            string
	Revision           string
	// ConsolePort is the only local port on which the console is served. If it is 0, the console is
	// served on any port, unless there is a Site.
	ConsolePort int
	// Site is the hosted app, or nil. It is served on all ports but ConsolePort.
	Site *hosting.Site
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.MaxBodyBytes <= 0 {
		o.MaxBodyBytes = 16 << 20
	}
	if o.MaxResultBytes <= 0 {
		o.MaxResultBytes = 64 << 20
	}
	if o.RequestsInFlight <= 0 {
		o.RequestsInFlight = 512
	}
	if o.StreamWriteTimeout <= 0 {
		o.StreamWriteTimeout = 30 * time.Second
	}
	return o
}

// Parts are what an API serves, known once the engine is open.
type Parts struct {
	Engine   Engine
	Accounts Accounts
	Signup   Signup    // nil for none
	Push     pushStore // the result of engine.Engine.Push; nil for none
	Callers  *caller.Resolver
	Files    *files.Files
	Owners   *owner.Owners
	Topics   topics.Topics // nil for none
	Uploads  http.Handler  // wire.PathUploads and below; see uploads.As
	Socket   http.Handler  // GET wire.PathWS
	// Mux upgrades the connection of GET wire.PathMux, or returns why not; nil for none.
	Mux     func(http.ResponseWriter, *http.Request) error
	Metrics http.Handler // GET wire.PathMetrics; nil for none
	// Cluster tells of the cluster; nil for a server alone.
	Cluster func() wire.ClusterHealth
	// CaughtUp reports whether the node knows what the cluster does; nil for always. It
	// may wait for a second.
	CaughtUp func(context.Context) bool
	// Features returns wire.HealthResponse.Features. It may be nil.
	Features func() []string
	// LeaderFor returns the node that clients should prefer for an identity, or 0, and its URL.
	// It is nil for a server alone.
	LeaderFor func(session.Identity) (ident.NodeID, string)
	// Alarms tells what an operator should look at; nil for nothing ever.
	Alarms func() []storage.Alarm
	// Certificate returns the TLS certificate that expires first, or nil; nil for none.
	Certificate func() *x509.Certificate
	// Memory is charged for large bodies and answers; nil for none.
	Memory *memory.Budget
	// Scheduler shares the processors between uploads, large bodies and statements; nil for none.
	Scheduler *fair.Scheduler
	// MCP serves the Model Context Protocol; nil for none.
	MCP *MCP
}

// API is an http.Handler. It is safe for concurrent use.
type API struct {
	opts       Options
	mux        router
	parts      atomic.Pointer[Parts] // nil until Ready
	health     atomic.Pointer[wire.Health]
	open       chan struct{} // a token for each request that is there, its body maybe not
	requests   *fair.Slots   // for requests whose body has arrived
	transfers  *fair.Slots   // for uploads and downloads
	statements http.HandlerFunc
	files      http.HandlerFunc
	counted    []*route
	profiling  atomic.Bool
	stop       sync.Once
	stopping   chan struct{} // closed by Stopping
}

// maxOpen bounds the requests of all connections, of which there are fewer.
const maxOpen = 1 << 17

// New returns an API that answers that the server is starting.
func New(opts Options) *API {
	a := &API{opts: opts.withDefaults(), stopping: make(chan struct{})}
	a.open = make(chan struct{}, maxOpen)
	a.requests, a.transfers = newRequestSlots(a.opts), newTransferSlots()
	a.setHealth(wire.Starting)
	a.routes()
	return a
}

func (a *API) setHealth(h wire.Health) { a.health.Store(&h) }

// Ready has the API serve.
func (a *API) Ready(p Parts) {
	a.parts.Store(&p)
	a.setHealth(wire.Healthy)
}

// Stopping has the API answer further requests with SHUTTING_DOWN. Those in
// flight go on, but for those that wait for messages.
func (a *API) Stopping() {
	a.setHealth(wire.Stopping)
	a.stop.Do(func() { close(a.stopping) })
}

// Drain waits for the requests in flight and lets no further one begin. It is
// called once, as the last use of the API.
func (a *API) Drain() {
	for range cap(a.open) {
		a.open <- struct{}{}
	}
}

// InFlight returns the number of requests that are being served.
func (a *API) InFlight() int { return len(a.open) }

// exchange is a request and its answer.
type exchange struct {
	*Parts
	w     http.ResponseWriter
	r     *http.Request
	start time.Time

	unknown []wire.Unknown // members of the body
	memory  memory.Account // of the body of a request for statements

	requests    *fair.Slots // of the API
	claim       fair.Claim  // whose share it uses; empty until the caller is known
	slot        fair.Slot   // of requests
	slotContext fair.SlotContext
	beginsLater bool // withBody leaves begin to its caller
}

// endpoint serves one method of a path. An error that it returns is answered.
type endpoint func(*exchange) error

func (a *API) routes() {
	a.statements = a.handler(wire.PathSQL, map[string]endpoint{http.MethodPost: a.sql})
	a.mux.HandleFunc(wire.PathSQL, a.statements)
	a.route(pathCall, map[string]endpoint{http.MethodPost: a.call})
	a.route(wire.PathLogin, map[string]endpoint{http.MethodPost: a.login})
	a.route(wire.PathRefresh, map[string]endpoint{http.MethodPost: byAddress(a.refresh)})
	a.route(wire.PathLogout, map[string]endpoint{http.MethodPost: byAddress(a.logout)})
	a.route(wire.PathSetup, map[string]endpoint{http.MethodPost: a.setup})
	a.signupRoutes()
	a.oauthRoutes()
	a.guestRoutes()
	a.mcpRoutes()
	a.pushRoutes()
	a.route(wire.PathMe, map[string]endpoint{http.MethodGet: byAddress(a.me)})
	a.route(wire.PathStatus, map[string]endpoint{http.MethodGet: byAddress(a.status)})
	a.route(wire.PathWS, map[string]endpoint{http.MethodGet: byAddress(a.socket)})
	a.route(wire.PathMux, map[string]endpoint{http.MethodGet: byAddress(a.multiplex)})
	a.files = a.handler(wire.PathFiles, map[string]endpoint{
		http.MethodGet: a.file, http.MethodHead: a.file, http.MethodPut: a.putFile,
		http.MethodDelete: a.deleteFile,
	})
	a.route(files.LinkPath, map[string]endpoint{http.MethodGet: a.link, http.MethodHead: a.link})
	a.route(pathWebhooks, map[string]endpoint{http.MethodPost: a.webhook})
	a.route(wire.PathExports, map[string]endpoint{http.MethodPost: a.export})
	a.route(wire.PathExports+"/", map[string]endpoint{
		http.MethodGet: a.fetchExport, http.MethodHead: a.fetchExport,
		http.MethodDelete: a.deleteExport,
	})
	for _, path := range []string{wire.PathUploads, wire.PathUploads + "/"} {
		a.route(path, map[string]endpoint{
			http.MethodPost: a.upload, http.MethodHead: a.upload, http.MethodPatch: a.upload,
			http.MethodDelete: a.upload, http.MethodOptions: a.upload,
		})
	}
	a.route(wire.PathConsume, map[string]endpoint{http.MethodPost: a.topic(a.consume)})
	a.route(wire.PathAck, map[string]endpoint{http.MethodPost: a.topic(a.ack)})
	a.route(wire.PathExtend, map[string]endpoint{http.MethodPost: a.topic(a.extend)})
	a.route(wire.PathNack, map[string]endpoint{http.MethodPost: a.topic(a.nack)})
	a.route(wire.PathOffsets, map[string]endpoint{http.MethodPost: a.topic(a.latestOffsets)})
	a.route(wire.PathCluster, map[string]endpoint{http.MethodGet: byAddress(a.cluster)})
	a.route(wire.PathMetrics, map[string]endpoint{http.MethodGet: a.metrics})
	a.route(pathDoctor, map[string]endpoint{http.MethodGet: a.doctor})
	a.route(pathProfile, map[string]endpoint{http.MethodGet: a.profile})
	for _, path := range []string{wire.PathHealth, wire.PathLive, wire.PathReady} {
		a.mux.HandleFunc(path, a.count(path, a.healthcheck))
	}
	a.pageRoutes()
}

func (a *API) route(path string, methods map[string]endpoint) {
	a.mux.HandleFunc(path, a.handler(path, methods))
}

// count has the answers of f counted under a path.
func (a *API) count(path string, f http.HandlerFunc) http.HandlerFunc {
	counted := &route{path: path}
	a.counted = append(a.counted, counted)
	return func(w http.ResponseWriter, r *http.Request) {
		if w, ok := w.(*answer); ok {
			w.route = counted
		}
		f(w, r)
	}
}

func (a *API) handler(path string, methods map[string]endpoint) http.HandlerFunc {
	allowed := slices.Sorted(maps.Keys(methods))
	if methods[http.MethodOptions] == nil {
		allowed = append(allowed, http.MethodOptions)
	}
	allow := strings.Join(allowed, ", ")
	return a.count(path, func(w http.ResponseWriter, r *http.Request) {
		a.serve(w, r, methods[r.Method], allow, w.(*answer).start)
	})
}

// ServeHTTP implements http.Handler. A panic is answered with INTERNAL.
func (a *API) ServeHTTP(to http.ResponseWriter, r *http.Request) {
	w := newAnswer(to, r)
	w.conn = a.opts.Connections.Begin(r.RemoteAddr)
	defer w.conn.End()
	defer func() {
		defer w.count()
		p := recover()
		if p == nil {
			return
		}
		if p == http.ErrAbortHandler {
			panic(p)
		}
		a.opts.Logger.Error("panic in a request", "path", r.URL.Path, "request_id", w.id,
			"trace_id", w.trace.ID(),
			"panic", p, "stack", string(debug.Stack()))
		a.fail(w, r, http.StatusInternalServerError,
			fault.New(fault.Internal, "internal error; see the server's log for details"),
			reply.NoTook)
	}()
	switch {
	case r.URL.Path == wire.PathSQL && r.URL.RawPath == "": // saves the mux's time
		a.statements(w, r)
	case strings.HasPrefix(r.URL.Path, wire.PathFiles): // whose paths the mux would clean
		a.files(w, r)
	default:
		a.mux.ServeHTTP(w, r)
	}
}

func (a *API) serve(w http.ResponseWriter, r *http.Request, f endpoint, allow string,
	start time.Time,
) {
	status, err := a.admit(w, r, f, allow)
	if err == nil && f == nil { // a preflight
		w.WriteHeader(http.StatusNoContent)
		return
	}
	if err != nil {
		forwarded.Unrun(w, r)
		a.fail(w, r, status, err, a.took(start))
		return
	}
	select {
	case a.open <- struct{}{}:
		defer func() { <-a.open }()
	default: // the API is drained
		forwarded.Unrun(w, r)
		a.fail(w, r, 0, fault.New(fault.ShuttingDown,
			"the server is shutting down; reconnect"), a.took(start))
		return
	}
	x := &exchange{Parts: a.parts.Load(), w: w, r: r, start: start, requests: a.requests}
	defer x.end()
	if err := f(x); err != nil {
		a.fail(w, r, 0, err, a.took(start))
	}
}

// admit checks what does not need the body: state, origin and method. status is
// 0 for that of the error's code.
func (a *API) admit(w http.ResponseWriter, r *http.Request, f endpoint, allow string) (
	status int, err error,
) {
	if err := a.serving(); err != nil {
		return 0, err
	}
	callers := a.parts.Load().Callers
	if err := callers.CheckOrigin(r); err != nil {
		return 0, err
	}
	if origin := r.Header.Get("Origin"); origin != "" {
		allowOrigin(w.Header(), origin, allow)
		allowMCPHeaders(w.Header(), r.URL.Path)
	}
	if f == nil && r.Method != http.MethodOptions {
		w.Header().Set("Allow", allow)
		return http.StatusMethodNotAllowed, fault.New(fault.Unsupported,
			"%s does not support method %.16q; use %s", r.URL.Path, r.Method, allow)
	}
	if f != nil && strings.Contains(r.URL.RawQuery, "dry_run") && r.URL.Query().Has("dry_run") {
		return 0, fault.New(fault.InvalidParameter, "dry_run is not a parameter of the URL, so "+
			"nothing was done; only %s has dry runs, with the field dry_run in the body", wire.PathSQL)
	}
	return 0, nil
}

func (a *API) serving() error {
	switch *a.health.Load() {
	case wire.Starting:
		return fault.New(fault.StorageUnavailable, "the server is starting; try again")
	case wire.Stopping:
		return fault.New(fault.ShuttingDown, "the server is shutting down; reconnect")
	}
	return nil
}

// allowOrigin tells a browser what pages of an allowed origin may send.
func allowOrigin(h http.Header, origin, methods string) {
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Vary", "Origin")
	h.Set("Access-Control-Allow-Methods", methods)
	h.Set("Access-Control-Allow-Headers", strings.Join(append([]string{
		"Authorization", "Content-Type", wire.HeaderUserID, wire.HeaderGroupID, wire.HeaderMinSeq,
		wire.HeaderIdempotencyKey, wire.HeaderRetry, wire.HeaderTypes,
		wire.HeaderRequestID, wire.HeaderTraceparent, wire.HeaderNode,
		"If-Match", "If-None-Match", "Range",
	}, uploads.Headers...), ", "))
	h.Set("Access-Control-Expose-Headers", strings.Join(append([]string{
		"Retry-After", "ETag", "Content-Range", "Content-Disposition", headerFileID,
		wire.HeaderRequestID, wire.HeaderTraceparent, wire.HeaderNode, wire.HeaderNodeURL,
	}, uploads.Headers...), ", "))
	h.Set("Access-Control-Max-Age", "600")
}

// took returns what an answer says of its time.
func (a *API) took(start time.Time) time.Duration {
	if !a.opts.IncludeTook {
		return reply.NoTook
	}
	return time.Since(start)
}

// fail answers err; status 0 means that of its code.
func (a *API) fail(w http.ResponseWriter, r *http.Request, status int, err error,
	took time.Duration,
) {
	err = replica.NotForwarded(err)
	a.logFailure(w, r, err)
	if own := statusOf(w, err); status == 0 {
		status = own
	}
	a.sent(r, reply.ErrorStatus(w, status, err, took))
}

// statusOf sets the headers that go with err and returns its status, which is
// that of its code but for a body of a wrong type.
func statusOf(w http.ResponseWriter, err error) int {
	status := reply.Headers(w, err)
	switch err {
	case errType:
		return http.StatusUnsupportedMediaType
	case errBusy, errTransfers:
		return http.StatusServiceUnavailable
	}
	return status
}

func (a *API) logFailure(w http.ResponseWriter, r *http.Request, err error) {
	level, message, why := slog.LevelDebug, "request refused", slog.Any("code", fault.CodeOf(err))
	if fault.Is(err, fault.Internal) || fault.Is(err, fault.Corruption) {
		level, message, why = slog.LevelError, "request failed", slog.Any("error", err)
	}
	if !a.opts.Logger.Enabled(r.Context(), level) {
		return
	}
	log := a.opts.Logger.With("path", r.URL.Path)
	if w, ok := w.(*answer); ok {
		log = log.With("request_id", w.id, "trace_id", w.trace.ID())
	}
	log.LogAttrs(r.Context(), level, message, why)
}

// sent notes an answer that did not arrive: the client went away.
func (a *API) sent(r *http.Request, err error) {
	if err != nil {
		a.opts.Logger.Debug("failed to send the response", "path", r.URL.Path, "error", err)
	}
}
