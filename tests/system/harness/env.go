package harness

import (
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/internal/testkit/issuertest"
	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
)

// Patience limits every wait. It is long enough for a busy machine.
const Patience = timelimit.Patience

// Config holds what all runs share.
type Config struct {
	Binary    string // the server, linked with failpoint.LinkFlag
	Former    string // the server of the previous release, for the fault Release
	TempDir   string // for data directories; "" is the system's
	Workloads []Workload
	Bucket    *Bucket // nil if this machine has no S3 server
	// Observe is called concurrently with the SQL of every request that succeeded. It may be nil.
	Observe func(sql string)

	memoryLimit int64 // from Workload.MemoryLimit
}

// Bucket is an S3 bucket that all runs share, each with its own prefix.
type Bucket struct {
	http.Handler // serve it at Env.Host
	URI          func(prefix, endpoint string) string
	Credentials  string
}

// Env is the servers and the record of one run. Its methods are safe for concurrent use, except for
// those that start or stop servers.
type Env struct {
	Scenario
	record
	Dir  string       // a folder that all nodes can reach; it is deleted after the run
	HTTP *http.Client // for requests to the nodes
	// Webhook is the host and port that flows may call. One workload may listen there.
	Webhook string
	// PushService is like Webhook, for the endpoints of push subscriptions.
	PushService string
	// PhoneService is like Webhook, for a pushtest.Phones. The previous release refuses its
	// settings, so it is "" in a scenario with that release, and in benchmarks, which may run it.
	PhoneService string
	// ModelProvider is like Webhook, for the URLs of models.
	ModelProvider string
	// ColumnProvider is like Webhook, for the model of embedding columns.
	ColumnProvider string
	// ChatProvider is like Webhook, for the URL of a language model.
	ChatProvider string
	// Relay is the host and port to which the nodes send mail. One workload may listen there. It is
	// "" in a scenario with faults of links, where each node has its own loopback interface.
	Relay string
	// Provider is like Relay, for the provider of auth.oauth. It is also "" without auth.guests.
	Provider string
	// Apple is a second provider, which one workload may serve at its URL. It is nil without
	// Provider, and in a scenario with the previous release.
	Apple *issuertest.Apple

	config    Config
	settings  []string
	workloads []running
	abort     context.CancelFunc
	stopping  chan struct{}

	network *network // nil if no fault needs one
	redis   *blackbox.Redis
	created []*Node // including those that have left
	members atomic.Pointer[[]*Node]
	token   string // of root

	calm     sync.RWMutex // locked for writing from a fault until it is healed
	faults   atomic.Int64
	upgraded atomic.Bool
	ahead    atomic.Int64 // nanoseconds by which all clocks have jumped
}

// Start starts the servers of a scenario without its workloads and faults. The caller must call
// Close, also after an error.
func Start(ctx context.Context, config Config, s Scenario, settings []string) (*Env, error) {
	e := &Env{Scenario: s, config: config, settings: settings, stopping: make(chan struct{}),
		HTTP: &http.Client{Timeout: 2 * Patience,
			// The server closes a connection after two idle minutes, maybe just as a request is sent.
			Transport: &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true,
				IdleConnTimeout: time.Minute}}}
	e.upgraded.Store(!s.Has(Release))
	e.members.Store(new([]*Node))
	var err error
	if e.Dir, err = os.MkdirTemp(config.TempDir, "kalamdb-system-"); err != nil {
		return e, err
	}
	if s.Has(networkFaults...) {
		// One more address is for ReplaceServers.
		if e.network, err = newNetwork(s.maxNodes()+1, s.Seed); err != nil {
			return e, err
		}
	}
	if s.Engine == "redis" {
		if e.redis, err = blackbox.StartRedis(ctx); err != nil {
			return e, err
		}
	}
	if err := errors.Join(e.allowWebhook(), e.chooseRelay(), e.chooseProvider()); err != nil {
		return e, err
	}
	return e, e.found(ctx, s.Nodes)
}

// Close kills the servers and deletes their data. No request may be in progress or follow.
func (e *Env) Close() (err error) {
	e.HTTP.CloseIdleConnections()
	for _, n := range e.created {
		if n.Kill(); n.mounted {
			err = errors.Join(err, dropDisk(n.disk))
		}
	}
	if e.redis != nil {
		err = errors.Join(err, e.redis.Close())
	}
	if e.network != nil {
		err = errors.Join(err, e.network.close())
	}
	return errors.Join(err, os.RemoveAll(e.Dir))
}

// Members returns the nodes that clients may use, oldest first. Some may be down.
func (e *Env) Members() []*Node { return slices.Clone(*e.members.Load()) }

// Host returns the address at which the nodes reach listeners of this process.
func (e *Env) Host() string {
	if e.network != nil {
		return e.network.host(Clients)
	}
	return "127.0.0.1"
}

// Bucket returns Config.Bucket.
func (e *Env) Bucket() *Bucket { return e.config.Bucket }

// Now returns the servers' time, apart from the small offsets of the fault Clock.
func (e *Env) Now() time.Time { return time.Now().Add(time.Duration(e.ahead.Load())) }

// Upgraded reports whether the features of this release may be used. Once true, it stays true.
func (e *Env) Upgraded() bool { return e.upgraded.Load() }

// Stopping is closed after the last phase.
func (e *Env) Stopping() <-chan struct{} { return e.stopping }

// Over reports whether Hooks.Work should begin no further operation.
func (e *Env) Over(ctx context.Context) bool {
	select {
	case <-e.stopping:
		return true
	default:
		return ctx.Err() != nil
	}
}

// Calm calls f while there is no fault, for requests that can't be repeated safely. f must not call
// Calm or AwaitCalm. On a busy machine, a cluster may still change a leader meanwhile.
func (e *Env) Calm(f func() error) error {
	e.calm.RLock()
	defer e.calm.RUnlock()
	return f()
}

// AwaitCalm waits until there is no fault, and returns the number of faults so far.
func (e *Env) AwaitCalm() int64 {
	e.calm.RLock()
	defer e.calm.RUnlock()
	return e.faults.Load()
}
