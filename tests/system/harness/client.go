package harness

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

const retryPause = 50 * time.Millisecond

// ErrUnknown marks a request that may or may not have taken effect.
var ErrUnknown = errors.New("the outcome is unknown")

// transientCodes are the retryable errors that a fault or a concurrent statement can explain.
var transientCodes = []string{"NO_QUORUM", "NOT_LEADER", "FORWARD_FAILED", "SHUTTING_DOWN",
	"STORAGE_UNAVAILABLE", "STORAGE_FULL", "TRANSACTION_CONFLICT"}

// IsTransient reports whether a fault or a concurrent statement can explain an error.
func IsTransient(e *blackbox.Error) bool {
	return e.Retryable && slices.Contains(transientCodes, e.Code)
}

// HasCode reports whether err is a server's final answer with one of the codes.
func HasCode(err error, codes ...string) bool {
	e, ok := errors.AsType[*blackbox.Error](err)
	return ok && !errors.Is(err, ErrUnknown) && slices.Contains(codes, e.Code)
}

// Eventually calls try until it succeeds. It returns the last error if that takes too long.
func Eventually(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		// Polling slows down, so that it does not starve the work that it waits for.
		waited := time.Since(began)
		if err == nil || waited > Patience || retry.Sleep(ctx, max(2*retryPause, waited/20)) != nil {
			return err
		}
	}
}

// Root returns root's client of one node. Its requests are not recorded.
func (e *Env) Root(n *Node) *blackbox.Client {
	return &blackbox.Client{URL: n.URL, Authorization: e.token, HTTP: e.HTTP}
}

// Executed notes SQL that succeeded without a Client, for example over the MySQL protocol.
func (e *Env) Executed(sql string) {
	if e.config.Observe != nil {
		e.config.Observe(sql)
	}
}

// Client sends requests to random nodes, and records them in the history. It belongs to one
// goroutine.
type Client struct {
	Name          string
	User, Group   string        // for whom it acts; both may be ""
	Authorization string        // "" is root
	Timeout       time.Duration // of one attempt
	Rand          *rand.Rand    // for the workload's choices, which retries don't disturb

	env   *Env
	nodes *rand.Rand
}

// Client returns a client of root that acts for a user. The name selects its random source.
func (e *Env) Client(name, user string) *Client {
	return &Client{Name: name, User: user, Timeout: 5 * time.Second, Rand: e.Rand(name), env: e,
		nodes: e.Rand(name, "nodes")}
}

// AnyNode returns a random member.
func (c *Client) AnyNode() *Node {
	members := *c.env.members.Load()
	return members[c.nodes.IntN(len(members))]
}

// At returns a plain client of one node with the same identity, for sockets and files.
func (c *Client) At(n *Node) *blackbox.Client {
	plain := c.env.Root(n)
	if plain.As, plain.Group = c.User, c.Group; c.Authorization != "" {
		plain.Authorization = c.Authorization
	}
	return plain
}

// Once makes one attempt. Its error is a final *blackbox.Error, or wraps ErrUnknown.
func (c *Client) Once(ctx context.Context, n *Node, r blackbox.Request) (*blackbox.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	began := time.Now()
	answer, err := c.At(n).Do(ctx, r)
	outcome := "ok"
	switch {
	case err != nil:
		c.env.Count("requests without an answer", 1)
		err = fmt.Errorf("%w: %w", ErrUnknown, err)
	case answer.Error == nil:
		c.env.Executed(r.SQL)
	case IsTransient(answer.Error):
		c.env.Count("requests with "+answer.Error.Code, 1)
		err = fmt.Errorf("%w: %w", ErrUnknown, answer.Error)
	default:
		err = answer.Error
	}
	if err != nil {
		answer, outcome = nil, err.Error()
	}
	c.env.Count("requests", 1)
	c.env.Logf("%s [%s %s] node %d, %d ms: %.400q -> %s", c.Name, c.User, c.Group, n.ID,
		time.Since(began).Milliseconds(), r.SQL, outcome)
	return answer, err
}

// Ask repeats a request on random nodes, with one request id, until it has a final answer or
// Patience has passed. Its errors are those of Once.
func (c *Client) Ask(ctx context.Context, sql string, params ...any) (*blackbox.Answer, error) {
	return c.repeat(ctx, c.AnyNode,
		blackbox.Request{SQL: sql, Params: params, RequestID: cryptorand.Text()})
}

func (c *Client) repeat(
	ctx context.Context, node func() *Node, r blackbox.Request,
) (*blackbox.Answer, error) {
	for deadline := time.Now().Add(Patience); ; r.Retry = r.RequestID != "" {
		answer, err := c.Once(ctx, node(), r)
		if !errors.Is(err, ErrUnknown) || time.Now().After(deadline) ||
			retry.Sleep(ctx, retryPause) != nil {
			return answer, err
		}
	}
}

// Rows is Ask for the rows of the last statement.
func (c *Client) Rows(ctx context.Context, sql string, params ...any) ([][]string, error) {
	answer, err := c.Ask(ctx, sql, params...)
	return lastRows(sql, answer, err)
}

// RowsAt is Rows for a read through one node.
func (c *Client) RowsAt(ctx context.Context, n *Node, sql string) ([][]string, error) {
	answer, err := c.repeat(ctx, func() *Node { return n }, blackbox.Request{SQL: sql})
	return lastRows(sql, answer, err)
}

func lastRows(sql string, answer *blackbox.Answer, err error) ([][]string, error) {
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", sql, err)
	case len(answer.Results) == 0:
		return nil, fmt.Errorf("%s: no result", sql)
	}
	return answer.Results[len(answer.Results)-1].Strings(), nil
}
