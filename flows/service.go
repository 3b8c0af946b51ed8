package flows

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/statement/flows"
	statements "github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/flows/topics"
)

// Options configure flows.
type Options struct {
	// Hosts are those that HTTP steps may call: "api.example.com", "*.example.com", with a port
	// where it is not the usual one.
	Hosts []string
	// Secret signs the calls, as the Standard Webhooks say; "" signs none.
	Secret string
	// Keep is how long completed runs are shown; 0 is a day. Failed runs stay for 30 days, unless
	// they are retried.
	Keep time.Duration
	// Topics configures topics, which follow the same changes as flows.
	Topics topics.Options
}

// Service runs flows. It owns a goroutine for each shard, one for schedules, one for each flow
// that has had something to do in a shard, and one for each run that is under way.
type Service struct {
	engine.Host
	opts   Options
	topics *topics.Service
	life   context.Context // ends with Close
	stop   context.CancelFunc
	wg     sync.WaitGroup

	// needed is closed by need, at the first flow or topic. Until then nobody reads the journals.
	needed chan struct{}
	need   func()

	defs     atomic.Pointer[definitions]
	loading  sync.Mutex    // held to replace defs: of two readers, the later one counts
	changing chan struct{} // has a token while this node changes a definition

	sweptFailed atomic.Int64 // when Trim last looked for old dead letters, in Unix seconds

	mu         sync.Mutex
	running    map[int]chan struct{} // a token for each run of a flow that is at work
	shards     map[ident.ShardID]*shard
	programs   map[string]program // by the names of flows
	registered chan struct{}      // closed when there is another program
}

var _ flows.Flows = (*Service)(nil)

// Open returns what engine.Options.Flows is to be.
func Open(o Options) func(context.Context, engine.Host) (flows.Flows, error) {
	return func(ctx context.Context, h engine.Host) (flows.Flows, error) {
		ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
		s := &Service{Host: h, opts: o, life: ctx, stop: stop, needed: make(chan struct{}),
			changing: make(chan struct{}, 1), running: make(map[int]chan struct{}),
			shards: make(map[ident.ShardID]*shard), programs: make(map[string]program),
			registered: make(chan struct{})}
		s.need = sync.OnceFunc(func() { close(s.needed) })
		s.install(nil)
		var err error
		if s.topics, err = topics.New(h, o.Topics, s.journals); err == nil {
			err = s.Follow()
		}
		if err != nil {
			stop()
			return nil, err
		}
		for _, n := range s.allShards() {
			s.wg.Go(func() { s.watch(ctx, n) })
		}
		s.wg.Go(func() { s.clock(ctx) })
		return s, nil
	}
}

// Close implements flows.Flows.
func (s *Service) Close() {
	s.stop()
	s.wg.Wait()
}

// Follow implements flows.Flows.
func (s *Service) Follow() error {
	err := errors.Join(s.load(), s.topics.Load())
	if !s.none() {
		s.need()
	}
	return err
}

// Topics implements flows.Flows.
func (s *Service) Topics() statements.Topics { return s.topics }

// none reports whether there are neither flows nor topics.
func (s *Service) none() bool { return len(s.defs.Load().byID) == 0 && s.topics.None() }

func (s *Service) allShards() (all []ident.ShardID) {
	for n := ident.SystemShard; n <= keyspace.SharedShard(s.DB.Shards()); n++ {
		all = append(all, n)
	}
	return all
}

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
