package model

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/outbound"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// Sealer encrypts secrets. core/storage.Registry is one.
type Sealer interface {
	Seal(text, label string) ([]byte, error)
	Unseal(sealed []byte, label string) (string, error)
}

// Dependencies are what a Service works with.
type Dependencies struct {
	Tables *system.Tables
	Nodes  *remote.Nodes // must not answer calls yet
	Sealer Sealer
	// CatchUp waits until this node has all acknowledged definitions and grants.
	CatchUp func(context.Context) error
	Hosts   outbound.Hosts // the setting flows.hosts
	// CallsPerHour is the limit of each user. 0 means 1000, and less means no limit.
	CallsPerHour int
	TokensPerDay int // of each user; 0 means no limit
	Account      func(ident.UserID) (access.Target, error)
	Now          func() time.Time
	Logger       *slog.Logger
}

// Service calls models. It is safe for concurrent use.
type Service struct {
	deps      Dependencies
	transport *outbound.Transport
	client    *http.Client // on transport; package modelapi follows no redirects
	budgets   *budgets
	ledger    *ledger

	life     context.Context // of the settlements
	stop     context.CancelFunc
	mu       sync.Mutex // orders stop and additions to settling
	settling sync.WaitGroup

	calls, failures, limited, inputTokens, outputTokens, cachedTokens atomic.Int64

	filling atomic.Pointer[FillStatus]
}

// Counts are the totals of one node since its start.
type Counts struct {
	Calls, Failures int64 // requests to providers, including retries
	Limited         int64 // refusals by a limit of calls or tokens
	InputTokens     int64
	OutputTokens    int64
	CachedTokens    int64 // a part of InputTokens
}

// NewService returns a Service, which the caller must close.
func NewService(ctx context.Context, deps Dependencies) *Service {
	s := &Service{deps: deps, transport: outbound.NewTransport(deps.Hosts), budgets: newBudgets(deps)}
	s.client = &http.Client{Transport: s.transport}
	s.ledger = newLedger(deps)
	s.life, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	return s
}

// Close ends the settlements that wait for a shard, and closes the idle connections.
func (s *Service) Close() {
	s.mu.Lock()
	s.stop()
	s.mu.Unlock()
	s.settling.Wait()
	s.transport.Close()
}

// Counts returns the metrics.
func (s *Service) Counts() Counts {
	return Counts{Calls: s.calls.Load(), Failures: s.failures.Load(), Limited: s.limited.Load(),
		InputTokens: s.inputTokens.Load(), OutputTokens: s.outputTokens.Load(),
		CachedTokens: s.cachedTokens.Load()}
}

// Check returns an error if this node can't call a model.
func (s *Service) Check(d *Definition) error {
	_, err := s.secret(d)
	return err
}

// secret returns the model's secret, or "" if it has none, provided that its host may be called.
func (s *Service) secret(d *Definition) (string, error) {
	if err := s.checkHost(d); err != nil || d.Sealed == nil { // the settings may have changed
		return "", err
	}
	secret, err := s.deps.Sealer.Unseal(d.Sealed, d.SealLabel())
	if err != nil {
		return "", fault.New(fault.PreconditionFailed, "the secret was encrypted with a different "+
			"storage.credentials_key; set it again with ALTER MODEL %s SET (secret = '...')", d.Name)
	}
	return secret, nil
}

// Handle is a model that a caller may use, as it was defined when it was opened. It is for one
// goroutine at a time.
type Handle struct {
	Definition
	service *Service
	caller  Caller
	secret  string
	charged int // calls for which no request has been made yet

	lastFailure loggedFailure
	failedTexts []string // of the failed requests for embeddings
}

// Open looks a model up, and checks that the caller may execute it and that it can be called.
func (s *Service) Open(ctx context.Context, c Caller, name string) (*Handle, error) {
	if err := s.deps.CatchUp(ctx); err != nil {
		return nil, err
	}
	h := &Handle{service: s, caller: c}
	name = strings.ToLower(fault.Excerpt(name, 200))
	seq, err := s.deps.Tables.Get(catalog.KeptModels, name, &h.Definition)
	switch {
	case err != nil:
		return nil, err
	case !h.Admits(c): // without revealing which models exist
		return nil, fault.New(fault.PermissionDenied, "model %.64s does not exist, or you have no "+
			"EXECUTE on it; a dba can allow it with GRANT EXECUTE ON MODEL", name)
	case seq == 0:
		return nil, NotFound(name)
	}
	if h.secret, err = s.secret(&h.Definition); err != nil {
		return nil, h.failure(fault.PreconditionFailed, "can't be called",
			&modelapi.Error{Message: fault.From(err).Message, Err: err}, "")
	}
	return h, nil
}
