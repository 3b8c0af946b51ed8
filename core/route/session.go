package route

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"sync"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/serde"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/exec"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sessionwire"
	"github.com/kalamdb/kalamdb-go/core/internal/request/sysvar"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/detail"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// These calls let a node host a session for another node. The session lasts as long
// as the call of funcSession, so its transaction and locks end as soon as the
// client or its node goes away, without leases.
const (
	funcSession      = "session"
	funcRunInSession = "run_in_session"
	// funcRunPartInSession runs only some statements of a request. It has its own name because
	// release 0.3 would ignore that restriction and run them all.
	funcRunPartInSession = "run_part_in_session"
	funcInterrupt        = "interrupt_in_session"
)

// maxHostedSessions bounds the sessions that a node hosts for all other nodes.
const maxHostedSessions = 50_000

var _ exec.SessionRouter = (*Router)(nil)

// sessionOpener is an optional interface of Options.Here, needed to host other nodes' sessions.
type sessionOpener interface{ NewSession() *exec.Session }

// mysqlSession is a result.MySQLSession with its variables encoded.
type mysqlSession struct {
	result.MySQLSession
	Encoded map[string][]byte `json:"variables,omitempty"`
}

func encodeMySQL(s *result.MySQLSession) *mysqlSession {
	if s == nil {
		return nil
	}
	out := &mysqlSession{MySQLSession: *s, Encoded: make(map[string][]byte, len(s.Variables))}
	for name, v := range s.Variables {
		out.Encoded[name] = serde.AppendValue(nil, v)
	}
	return out
}

func (s *mysqlSession) decode() (_ *result.MySQLSession, err error) {
	if s == nil {
		return nil, nil
	}
	out := &s.MySQLSession
	if out.Zone = sysvar.Zone(s.TimeZone); len(s.Encoded) > 0 {
		out.Variables = make(map[string]value.Value, len(s.Encoded))
	}
	for name, data := range s.Encoded {
		if out.Variables[name], err = serde.NewValues(data).Next(); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// sessionRequest identifies a hosted session, and carries a request to run in it. A call that
// cancels a request (funcInterrupt) sets only Session and Number.
type sessionRequest struct {
	Session string               `json:"session"`
	Number  uint64               `json:"number,omitempty"` // counts the session's requests from 1
	Options *sessionwire.Options `json:"options,omitempty"`
	Request json.RawMessage      `json:"request"` // requestArgs in JSON
}

// sessionReply is a hosted session's state after a request. It is sent at the end of the response.
type sessionReply struct {
	sessionwire.State
	Elsewhere *replica.Elsewhere `json:"elsewhere,omitempty"`
}

// hostedSession is a session of this node that another node uses.
type hostedSession struct {
	life    context.Context // ends when the other node closes the session or disconnects
	mu      sync.Mutex      // held while a request runs, and while the session is closed
	session *exec.Session

	interrupts interrupts
}

// hostSession handles funcSession: it keeps a session open until the call ends.
func (r *Router) hostSession(ctx context.Context, _ *remote.Call, send func(*remote.Step) error,
) error {
	count := r.hostedCount.Add(1)
	defer r.hostedCount.Add(-1)
	opener, ok := r.opts.Here.(sessionOpener)
	if !ok || count > maxHostedSessions {
		return send(&remote.Step{Error: detail.Encode(fault.New(fault.RateLimitExceeded,
			"the node cannot host more sessions; close some connections"))})
	}
	ctx, cancel := context.WithCancel(ctx)
	id, hosted := rand.Text(), &hostedSession{life: ctx, session: opener.NewSession().AsHost()}
	r.hosted.Store(id, hosted)
	defer func() {
		cancel()
		r.hosted.Delete(id)
		hosted.mu.Lock()
		defer hosted.mu.Unlock()
		hosted.session.Close()
	}()
	if err := send(&remote.Step{Value: json.RawMessage(`"` + id + `"`)}); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-r.serving.Done():
	}
	return nil
}

// runInSession runs another node's request in a session that this node hosts, one at a time per
// session. Options.AtOnce does not apply: statements that wait for a lock could use up that limit,
// and block the COMMIT that they wait for.
func (r *Router) runInSession(ctx context.Context, c *remote.Call, send func(*remote.Step) error,
) error {
	var args sessionRequest
	if err := json.Unmarshal(c.Args, &args); err != nil {
		return malformed(err)
	}
	id, req, err := decodeRequest(&remote.Call{Args: args.Request, Data: c.Data})
	if err != nil {
		return err
	}
	if args.Options != nil && req.MySQL == nil {
		return malformed(errors.New("it has options, but no MySQL session"))
	}
	s := &responseWriter{send: send}
	found, _ := r.hosted.Load(args.Session)
	hosted, ok := found.(*hostedSession)
	if ok {
		hosted.mu.Lock()
		defer hosted.mu.Unlock()
	}
	if !ok || hosted.life.Err() != nil {
		s.pending, s.header.Untouched = true, true
		return s.flush(&remote.Step{Error: detail.Encode(fault.New(fault.NotFound,
			"the session is no longer open"))})
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(hosted.life, cancel)()
	requestCtx, done := hosted.interrupts.begin(ctx, args.Number)
	defer done()
	req.Session, req.Hosted = hosted.session, args.Options
	err = r.recoverPanic(func() error {
		return r.opts.Here.Run(requestCtx, id, req,
			func(res *exec.Result) error { return s.result(requestCtx, res) })
	})
	reply := &sessionReply{State: hosted.session.HostState(), Elsewhere: elsewhere(err)}
	if reply.Elsewhere != nil {
		err = nil
	} else if fault.Is(err, fault.Internal) || fault.Is(err, fault.Corruption) {
		r.opts.Logger.Error("a forwarded request failed", "trace_id", req.Trace.ID(), "error", err)
	}
	if !s.header.Last { // drop the unsent rows of a result that failed
		s.header, s.data = stepHeader{}, nil
	}
	s.pending, s.header.Session, s.header.Progress = true, reply, req.Progress
	s.noteMySQLNumber(err)
	return s.flush(&remote.Step{Done: err == nil, Error: detail.Encode(err)})
}

// Replicas returns the nodes that have a replica of shard, in the order to try them.
func (r *Router) Replicas(shard ident.ShardID) (nodes []ident.NodeID) {
	for _, n := range r.opts.Places.Holders(shard) {
		nodes = append(nodes, n.ID)
	}
	return nodes
}

// remoteSession is a session that another node hosts.
type remoteSession struct {
	router *Router
	node   cluster.Node
	id     string
	cancel context.CancelFunc // ends the call of funcSession, which closes the session
	sent   uint64             // the number of its latest request
}

// OpenSession opens a session on another node. The caller must close it.
func (r *Router) OpenSession(ctx context.Context, node ident.NodeID) (exec.RemoteSession, error) {
	nodes := Candidates(r.opts.Places, &replica.Elsewhere{Node: node})
	if len(nodes) == 0 || r.opts.Wire == nil {
		return nil, fault.New(fault.ForwardFailed, "node %d is not a member of the cluster", node)
	}
	life, cancel := context.WithCancel(r.ctx)
	opened, ended := make(chan string, 1), make(chan error, 1)
	err := r.spawn(func() {
		call := &remote.Call{Func: funcSession, Lasting: true}
		ended <- whyLost(r.opts.Wire.Call(life, nodes[0], call, func(s *remote.Step) error {
			if s.Error != nil {
				return detail.Decode(s.Error)
			}
			var id string
			err := json.Unmarshal(s.Value, &id)
			if err == nil && len(opened) == 0 {
				opened <- id
			}
			return err
		}))
	})
	if err != nil {
		ended <- err
	}
	ctx, stop := context.WithTimeout(ctx, r.opts.Timeout)
	defer stop()
	select {
	case id := <-opened:
		return &remoteSession{router: r, node: nodes[0], id: id, cancel: cancel}, nil
	case err = <-ended:
	case <-ctx.Done():
		err = ctx.Err()
	}
	cancel()
	return nil, err
}

func (s *remoteSession) Close() { s.cancel() }

// Run sends a request to the session's host. It never retries, because the
// session's transaction and locks are lost with the host.
func (s *remoteSession) Run(
	ctx context.Context, id session.Identity, req exec.Request, sink exec.Sink,
) (sessionwire.State, error) {
	s.sent++
	c, err := requestCall(funcRun, id, &req)
	if err == nil {
		if c.Func = funcRunInSession; req.Progress.IsPart() {
			c.Func = funcRunPartInSession
		}
		c.Args, err = json.Marshal(sessionRequest{
			Session: s.id, Number: s.sent, Options: req.Hosted, Request: c.Args,
		})
	}
	if err != nil {
		return sessionwire.State{Lost: true, NotRun: true}, err
	}
	s.router.sent.Add(1)
	callCtx, endCall := s.interruptible(ctx)
	defer endCall()
	a, stop := s.router.startCall(callCtx, s.node, c)
	defer stop()
	// The session's state comes last, so read to the end even if the sink fails.
	var sinkErr error
	err = a.deliver(func(res *exec.Result) error {
		if sinkErr == nil {
			sinkErr = sink(res)
		}
		return nil
	})
	a.next() // drain the response, so that its connection can be reused
	a.updateProgress(req.Progress)
	reply := a.header.Session
	switch {
	case reply == nil:
		s.router.failed.Add(1)
		err = cmp.Or(a.callErr, err)
		_, untouched := errors.AsType[*remote.Untouched](err)
		return sessionwire.State{Lost: true, NotRun: untouched}, whyLost(err)
	case reply.Elsewhere != nil:
		err = reply.Elsewhere
	case err == nil:
		err = sinkErr
	case ctx.Err() != nil && fault.Is(err, fault.Cancelled):
		err = ctx.Err() // the host reports any interrupt as cancelled, even for a timeout
	}
	return reply.State, err
}
