package greedy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// The outcome of a request is one of these, an error code, or an HTTP status that came without one.
const (
	ok      = "ok"
	changed = "changed" // a write has reached the guest's live queries
	closed  = "closed"  // the server has ended the connection
)

// maxText is the longest text that fits into a request beside its other parts.
const maxText = 1_000_000

// textSizes are just below the limits of the various names and texts.
var textSizes = []int{60, 120, 250, 1000, 8000, 30_000, 60_000, maxText}

// object is a JSON object.
type object = map[string]any

// guest sends the requests of one kind to one node. After an error, its methods do nothing.
type guest struct {
	*run
	ctx     context.Context
	kind    string
	account account
	node    *harness.Node
	rand    *rand.Rand
	sockets []*socket
	filled  []string // tables to empty afterwards
	// preparing is set while requests are not those of the kind, so that their outcomes don't count.
	preparing bool
	err       error
}

func (r *run) newGuest(ctx context.Context, kind string, seeds ...any) *guest {
	random, nodes := r.Rand(kind, seeds), r.Members()
	return &guest{run: r, ctx: ctx, kind: kind, account: r.guest, rand: random,
		node: nodes[random.IntN(len(nodes))]}
}

func (g *guest) repeat(k kind) error {
	times := k.full
	if g.Brief {
		times = k.brief
	}
	for i := 0; i < times && g.err == nil; i++ {
		k.send(g, i)
	}
	// On a busy machine, a request may meet an election, or the remains of the previous kind.
	for i := 0; i < 10 && g.err == nil && !g.covered(k); i++ {
		g.closeSockets()
		g.fail(retry.Sleep(g.ctx, time.Duration(i)*200*time.Millisecond))
		k.send(g, 0)
	}
	return g.err
}

func (g *guest) fail(err error) { g.err = cmp.Or(g.err, err) }

func randomLetters(random *rand.Rand, n int) string {
	letters := make([]byte, n)
	for i := range letters {
		letters[i] = byte('a' + random.IntN(26))
	}
	return string(letters)
}

// unique returns a number that the run has not used yet.
func (g *guest) unique() int {
	g.serial++
	return g.serial
}

// text returns a new text of n bytes, which is also a name. Texts share no long prefix.
func (g *guest) text(n int) string {
	suffix := strconv.Itoa(g.unique())
	start := g.rand.IntN(maxText)
	return g.letters[start:start+max(1, n-len(suffix))] + suffix
}

// name returns a short text.
func (g *guest) name() string { return g.text(16) }

// long returns a text that has the largest size half of the time, and otherwise any size.
func (g *guest) long() string {
	return g.text(pick(g, maxText, pick(g, textSizes...)))
}

func pick[T any](g *guest, choices ...T) T { return choices[g.rand.IntN(len(choices))] }

// list joins n items with commas.
func list(n int, item func(i int) string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = item(i)
	}
	return strings.Join(items, ", ")
}

func (g *guest) encode(v any) []byte {
	data, err := json.Marshal(v)
	g.fail(err)
	return data
}

// pacer keeps the guest just within limits.user.requests, since a refused request tests little.
type pacer struct {
	interval time.Duration
	next     time.Time
}

func (p *pacer) wait(ctx context.Context) error {
	if earliest := time.Now().Add(-time.Second / 2); p.next.Before(earliest) {
		p.next = earliest
	}
	p.next = p.next.Add(p.interval)
	return retry.Sleep(ctx, time.Until(p.next))
}

// ready waits until the next request may be sent, and reports whether it should be.
func (g *guest) ready() bool {
	if g.err == nil {
		g.fail(g.pacer.wait(g.ctx))
	}
	return g.err == nil
}

// reply is the response to a request, or the last message about it.
type reply struct {
	outcome string
	header  http.Header
	body    []byte
}

// record counts the outcome of a request. No request may cause an internal error.
func (g *guest) record(request string, got reply) reply {
	g.Count("greedy: requests", 1)
	if got.outcome == "INTERNAL" || got.outcome == "CORRUPTION" || got.outcome == "500" {
		g.Failf("greedy: "+g.kind+": internal error", "%.300s: %.300s", request, got.body)
	}
	if g.preparing {
		return got
	}
	if g.outcomes[g.kind] == nil {
		g.outcomes[g.kind] = map[string]int{}
	}
	if g.outcomes[g.kind][got.outcome]++; g.outcomes[g.kind][got.outcome] == 1 {
		g.Logf("%s: %.200q -> %s %.300q", g.kind, request, got.outcome, got.body)
	}
	return got
}

// aside sends requests whose outcomes don't count for the kind.
func (g *guest) aside(send func()) {
	defer func(previous bool) { g.preparing = previous }(g.preparing)
	g.preparing = true
	send()
}

// prepare repeats a request that must succeed while its error is one that passes.
func (g *guest) prepare(send func() reply) (got reply) {
	err := harness.Eventually(g.ctx, func() error {
		g.aside(func() { got = send() })
		if g.err == nil && bytes.Contains(got.body, []byte(`"retryable":true`)) {
			return fmt.Errorf("%.300s", got.body)
		}
		return nil
	})
	if got.outcome != ok {
		g.fail(errors.Join(err, fmt.Errorf("prepare a request: %s %.300s", got.outcome, got.body)))
	}
	return got
}

// value runs a statement that must succeed, and returns the first value of its result, if any.
func (g *guest) value(format string, args ...any) string {
	got := g.prepare(func() reply { return g.post(object{"sql": fmt.Sprintf(format, args...)}) })
	var answer blackbox.Answer
	if g.fail(json.Unmarshal(got.body, &answer)); g.err != nil || len(answer.Results[0].Rows) == 0 {
		return ""
	}
	return answer.Results[0].Strings()[0][0]
}

func jsonHeader() http.Header { return http.Header{"Content-Type": {"application/json"}} }

// post sends a request to /v1/api/sql.
func (g *guest) post(request object) reply {
	return g.http(http.MethodPost, "/v1/api/sql", jsonHeader(), g.encode(request))
}

// sql sends statements over HTTP or the guest's socket.
func (g *guest) sql(format string, args ...any) reply {
	return g.request(object{"sql": fmt.Sprintf(format, args...)})
}

// request is sql with the further members that HTTP and sockets have in common.
func (g *guest) request(request object) reply {
	if g.rand.IntN(3) == 0 {
		return g.socket().query(request)
	}
	return g.post(request)
}

// http sends a request to the guest's node, and follows no redirect.
func (g *guest) http(method, target string, header http.Header, body []byte) reply {
	if !g.ready() {
		return reply{}
	}
	request, err := http.NewRequestWithContext(g.ctx, method, g.node.URL+target, bytes.NewReader(body))
	if g.fail(err); err != nil {
		return reply{}
	}
	if g.account.token != "" {
		request.Header.Set("Authorization", "Bearer "+g.account.token)
	}
	maps.Copy(request.Header, header)
	client := *g.HTTP
	client.CheckRedirect = func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}
	var got reply
	response, err := client.Do(request)
	if err == nil {
		defer response.Body.Close()
		got.header = response.Header
		if response.StatusCode != http.StatusSwitchingProtocols {
			got.body, err = io.ReadAll(response.Body)
		}
	}
	if err == nil {
		got.outcome = httpOutcome(response.StatusCode, got.body)
	} else {
		got = g.broken(err)
	}
	return g.record(fmt.Sprintf("%s %.100s %.200s", method, target, body), got)
}

func httpOutcome(status int, body []byte) string {
	if status < http.StatusBadRequest {
		return ok
	}
	var answer struct{ Error struct{ Code string } }
	if json.Unmarshal(body, &answer) != nil || answer.Error.Code == "" {
		return strconv.Itoa(status)
	}
	return answer.Error.Code
}

// broken returns the reply for a connection that has failed. A server may close one instead of
// reading a request that it refuses, but it must neither hang nor end.
func (g *guest) broken(err error) reply {
	timeout, is := errors.AsType[interface {
		error
		Timeout() bool
	}](err)
	if is && timeout.Timeout() || !blackbox.Healthy(g.ctx, g.node.URL) {
		g.fail(fmt.Errorf("node %d does not answer: %.300v", g.node.ID, err))
	}
	return reply{outcome: closed, body: []byte(err.Error())}
}
