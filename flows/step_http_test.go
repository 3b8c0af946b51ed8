package flows_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/flows"
	"github.com/kalamdb/kalamdb-go/internal/outbound"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// mockAPI is a service that records its calls, and a shop whose flows may call it.
type mockAPI struct {
	*shop
	url string

	mu    sync.Mutex
	calls []apiCall
}

type apiCall struct {
	*http.Request
	body string
	at   time.Time
}

// openAPI starts a mockAPI. handle gets the number of the call to its path, from 1.
func openAPI(t *testing.T, handle func(w http.ResponseWriter, r *http.Request, n int)) *mockAPI {
	t.Helper()
	a := new(mockAPI)
	url, host := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		a.mu.Lock()
		a.calls = append(a.calls, apiCall{r, string(body), time.Now()})
		a.mu.Unlock()
		if handle != nil {
			handle(w, r, len(a.callsTo(r.URL.Path)))
		}
	})
	a.url, a.shop = url, openShop(t, flows.Options{Hosts: []string{host}})
	return a
}

// callsTo returns the calls whose path has a prefix.
func (a *mockAPI) callsTo(prefix string) []apiCall {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.calls), func(c apiCall) bool { return !strings.HasPrefix(c.URL.Path, prefix) })
}

// define runs a statement in which API stands for the service's address.
func (a *mockAPI) define(sql string) {
	a.t.Helper()
	a.run(root, strings.ReplaceAll(sql, "API", a.url))
}

func TestCall_values(t *testing.T) {
	t.Parallel()
	a := openAPI(t, nil)
	a.define(`CREATE FLOW shop.f ON INSERT OF shop.orders DO (HTTP PUT CONCAT('API/${path}/', NEW.state, '?key=${key}&q=', NEW.state)
		HEADERS (authorization = 'Bearer ${key}', x_state = CONCAT('is ', NEW.state), x_none = NEW.n) BODY NEW.id)`)
	a.run(root, "ALTER FLOW shop.f SET (secret_path = 'T1/B 2', secret_key = 'k&y')")
	a.run(user("alice"),
		"INSERT INTO shop.orders (id, state) VALUES (1, 'a/b ?&#${key}'), (2, '..'), (3, NULL), (4, ''), (5, 'a\nb'), (6, 'z')")
	a.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status ORDER BY status", "completed|2 failed|4")
	calls := a.callsTo("/")
	const escaped = "a%2Fb%20%3F%26%23%24%7Bkey%7D"
	if c := calls[0]; len(calls) != 2 || c.RequestURI != "/T1/B%202/"+escaped+"?key=k%26y&q="+escaped || c.body != "1" ||
		c.Header.Get("Authorization") != "Bearer k&y" || c.Header.Get("X-State") != "is a/b ?&#${key}" ||
		c.Header["X-None"] != nil || c.Header["X-Idempotency-Key"] != nil {
		t.Fatalf("%d calls, the first to %s with %v", len(calls), c.RequestURI, c.Header)
	}
	if calls[0].RemoteAddr != calls[1].RemoteAddr {
		t.Error("the second call did not use the connection of the first")
	}
}

func TestCall_refusedDefinitions(t *testing.T) {
	t.Parallel()
	a := openAPI(t, nil)
	for _, rest := range []string{
		"CONCAT('API', NEW.state))", "CONCAT('API', '0/', NEW.state))", "CONCAT('http://', NEW.state))", "'API${port}/')",
		"CONCAT('API/%', NEW.state))", "'API/' HEADERS (x = CONCAT('${key}', NEW.id)))",
		"'API/' STREAM '$.a[*]' INTO mails.text WHERE id = 1)", "'API/' STREAM 'a' INTO mails.text WHERE id = 1)",
		"'API/') WITH (final = '200')", "'API/') WITH (final = '499-400')", "'API/') WITH (final = '4xx')",
		"'API/') WITH (rate = '10')", "'API/') WITH (rate = '0/s')", "'API/') WITH (rate = '1/week')",
	} {
		a.refuses(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (HTTP GET "+strings.ReplaceAll(rest, "API", a.url),
			fault.InvalidParameter)
	}
	for _, rest := range []string{"CONCAT('API/', NEW.x)", "'API' HEADERS (x = NEW.x)", "'API' STREAM '$' INTO mails.text WHERE id = NEW.x"} {
		a.refuses(root, "CREATE FLOW shop.f ON INSERT OF shop.orders DO (HTTP GET "+strings.ReplaceAll(rest, "API", a.url)+")",
			fault.ColumnNotFound)
	}
}

func TestCall_hidesSecrets(t *testing.T) {
	t.Parallel()
	other, otherHost := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		if text := fmt.Sprint(r.Header); strings.Contains(text, "hush") || strings.Contains(text, "X-Run") {
			t.Errorf("another host got %s", text)
		}
	})
	a := openAPI(t, func(w http.ResponseWriter, r *http.Request, _ int) {
		switch r.URL.Path {
		case "/refuse":
			w.WriteHeader(http.StatusUnauthorized)
		case "/drop":
			panic(http.ErrAbortHandler)
		case "/get":
			http.Redirect(w, r, "/echo?"+r.URL.RawQuery, http.StatusFound)
		case "/away":
			http.Redirect(w, r, other, http.StatusTemporaryRedirect)
		}
		fmt.Fprint(w, r.RequestURI, r.Header.Get("X-Key"))
	})
	a.opts.Hosts = append(a.opts.Hosts, otherHost)
	a.restart()
	for _, path := range []string{"echo", "refuse", "drop", "get", "away"} {
		a.define("CREATE FLOW shop.to_" + path + " ON RUN DO (HTTP POST 'API/" + path + "?k=${key}' " +
			"HEADERS (x_key = '${key}', x_run = RUN.id)) WITH (retries = 0)")
		a.run(root, "ALTER FLOW shop.to_"+path+" SET (secret_key = 'hush hush/+')")
		a.run(root, "RUN FLOW shop.to_"+path)
	}
	a.eventually(root, "SELECT status FROM system.flow_runs ORDER BY flow", "completed failed completed failed failed")
	for _, table := range []string{"flow_runs", "flow_steps", "flow_dead_letters"} {
		if text := a.text(root, "SELECT * FROM system."+table); strings.Contains(text, "hush") || !strings.Contains(text, "${key}") {
			t.Errorf("%s: %s", table, text)
		}
	}
}

func TestCall_statuses(t *testing.T) {
	t.Parallel()
	a := openAPI(t, func(w http.ResponseWriter, r *http.Request, _ int) {
		var status int
		if _, err := fmt.Sscanf(r.URL.Path, "/%d", &status); err == nil {
			w.Header().Set("Location", "/result")
			w.WriteHeader(status)
		}
		if strings.HasSuffix(r.URL.Path, "large") {
			fmt.Fprint(w, strings.Repeat("x", 2<<20))
		}
	})
	cases := []struct {
		path, rest, want string
		calls            int
	}{
		{"410", ")", "failed", 1},
		{"303", ")", "completed", 1},
		{"200large", "; SELECT STEP.a.status)", "completed", 1},
		{"201large", "; SELECT STEP.a.body)", "failed", 1},
		{"404", "ACCEPT (404, 410); SELECT STEP.a.status)", "completed", 1},
		{"302", "ACCEPT (302))", "completed", 1},
		{"400", ")", "failed", 3},
		{"422", ")", "failed", 1},
		{"501", ")", "failed", 1},
		{"500", ")", "failed", 3},
	}
	for _, c := range cases {
		a.define("CREATE FLOW shop.f" + c.path + " ON RUN DO (STEP a HTTP POST 'API/" + c.path + "' " + c.rest +
			" WITH (retries = 2, backoff = '1ms', final = '401-428, 501')")
		a.run(root, "RUN FLOW shop.f"+c.path)
	}
	for _, c := range cases {
		a.eventually(root, "SELECT status FROM system.flow_runs WHERE flow = 'shop.f"+c.path+"'", c.want)
		if got := len(a.callsTo("/" + c.path)); got != c.calls {
			t.Errorf("%s was called %d times, want %d", c.path, got, c.calls)
		}
	}
	a.define("CREATE FLOW shop.busy ON RUN DO (HTTP POST 'API/429') WITH (retries = 0, backoff = '1ms')")
	a.run(root, "RUN FLOW shop.busy")
	a.eventually(root, "SELECT status FROM system.flow_runs WHERE flow = 'shop.busy'", "failed")
	if got := len(a.callsTo("/429")); got != 11 {
		t.Errorf("a busy service was called %d times, want 11", got)
	}
	if len(a.callsTo("/result")) > 0 {
		t.Error("a redirect was followed")
	}
}

func TestCall_retryAfter(t *testing.T) {
	t.Parallel()
	a := openAPI(t, func(w http.ResponseWriter, r *http.Request, n int) {
		if r.URL.Path == "/alice" && n == 1 {
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	a.define("CREATE FLOW shop.f ON INSERT OF shop.orders DO (HTTP POST CONCAT('API/', EVENT.owner)) " +
		"WITH (retries = 0, backoff = '1ms', concurrency = 1)")
	const states = "SELECT owner_id, status, COUNT(*) FROM system.flow_runs GROUP BY owner_id, status ORDER BY owner_id"
	a.run(user("alice"), "INSERT INTO shop.orders (id) VALUES (1)")
	a.runWhere("status = 'retrying'")
	a.run(user("bob"), "INSERT INTO shop.orders (id) VALUES (1)")
	a.eventually(root, states, "alice|retrying|1 bob|completed|1")
	a.restart()
	a.run(user("bob"), "INSERT INTO shop.orders (id) VALUES (2)")
	a.eventually(root, states, "alice|retrying|1 bob|completed|2")
	if n := len(a.callsTo("/alice")); n != 1 {
		t.Fatalf("%d calls before the time in Retry-After", n)
	}
	a.pass(time.Hour)
	a.restart()
	a.eventually(root, states, "alice|completed|1 bob|completed|2")
}

func TestCall_rate(t *testing.T) {
	t.Parallel()
	a := openAPI(t, nil)
	a.define("CREATE FLOW shop.f ON INSERT OF shop.orders DO (STEP a WHEN NEW.n IS NULL HTTP POST CONCAT('API/', EVENT.owner)) " +
		"WITH (rate = '1/h', retries = 0, concurrency = 1, owner_concurrency = 100)")
	for i := range 20 {
		a.run(user("alice"), fmt.Sprintf("INSERT INTO shop.orders (id) VALUES (%d)", i))
	}
	a.runWhere("status = 'completed'")
	a.run(user("bob"), "INSERT INTO shop.orders (id, n) VALUES (1, 1), (2, NULL)")
	a.runWhere("owner_id = 'bob' AND status = 'completed'") // so the waiting runs don't hold the concurrency
	a.explains(a.runWhere("owner_id = 'bob' AND status = 'queued'"),
		"step a has been waiting since TIME for its turn; the flow's rate is 1/h")
	if n := len(a.callsTo("/")); n != 1 {
		t.Fatalf("%d calls at a rate of 1/h", n)
	}
	began := time.Now()
	a.run(root, "ALTER FLOW shop.f SET (rate = '50/s')")
	a.eventually(root, "SELECT status, COUNT(*) FROM system.flow_runs GROUP BY status", "completed|22")
	calls := a.callsTo("/")
	if took := calls[20].at.Sub(began); took < 370*time.Millisecond {
		t.Errorf("20 calls at 50/s took %s", took)
	}
	if at := slices.IndexFunc(calls, func(c apiCall) bool { return c.URL.Path == "/bob" }); at > 5 {
		t.Errorf("bob's call came after %d of alice's", at)
	}
}

func TestCall_twoSigningSecrets(t *testing.T) {
	t.Parallel()
	a := openAPI(t, nil)
	a.define("CREATE FLOW shop.f ON RUN DO (HTTP POST 'API/' BODY 'hello')")
	a.run(root, "ALTER FLOW shop.f SET (secret_webhook = 'whsec_bmV3 whsec_b2xk')")
	a.run(root, "RUN FLOW shop.f")
	a.runWhere("status = 'completed'")
	h := a.callsTo("/")[0].Header
	sign := func(key string) string {
		return outbound.Sign([][]byte{[]byte(key)}, h.Get("webhook-id"), h.Get("webhook-timestamp"), "hello")
	}
	if got := h.Get("webhook-signature"); got != sign("new")+" "+sign("old") {
		t.Errorf("signed with %s", got)
	}
}

func TestFlow_webhookSecretForms(t *testing.T) {
	t.Parallel()
	headers := make(chan http.Header, 10)
	url, host := receiver(t, func(_ http.ResponseWriter, r *http.Request) { headers <- r.Header })
	s := openShop(t, flows.Options{Hosts: []string{host}, Secret: "c2VydmVyIGtleQ"})
	s.run(root, "CREATE FLOW shop.hook ON RUN DO (HTTP POST '"+url+"/' BODY 'hello')")
	signsWith := func(key string) {
		t.Helper()
		s.run(root, "RUN FLOW shop.hook")
		s.await("a call", func() bool { return len(headers) > 0 })
		h, mac := <-headers, hmac.New(sha256.New, []byte(key))
		fmt.Fprintf(mac, "%s.%s.hello", h.Get("webhook-id"), h.Get("webhook-timestamp"))
		if h.Get("webhook-signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
			t.Errorf("the call is not signed with %q", key)
		}
	}
	signsWith("server key")
	for _, secret := range []string{"whsec_ZmxvdyBrZXk=", "whsec_ZmxvdyBrZXk", "ZmxvdyBrZXk="} {
		s.run(root, "ALTER FLOW shop.hook SET (secret_webhook = '"+secret+"')")
		signsWith("flow key")
	}
	s.refuses(root, "ALTER FLOW shop.hook SET (secret_webhook = 'not base64')", fault.InvalidParameter)
	s.refuses(root, "ALTER FLOW shop.hook SET (secret_webhook = 'whsec_')", fault.InvalidParameter)

	// An earlier release stored any text, and signed with it.
	service := s.Flows().(*flows.Service)
	var f flows.Flow
	seq, err := service.Get(catalog.KeptFlows, "shop.hook", &f)
	if err == nil {
		f.Secrets["webhook"], err = service.Seal("not base64", "flow:shop.hook/webhook")
	}
	if err == nil {
		err = service.Put(t.Context(), catalog.KeptFlows, "shop.hook", &f, seq)
	}
	if err == nil {
		err = service.Follow()
	}
	if err != nil {
		t.Fatal(err)
	}
	signsWith("not base64")

	db, err := openEngine("", engine.Options{Storage: engine.Memory, RootPassword: "root-password",
		Flows: flows.Open(flows.Options{Secret: "not base64"})})
	if err == nil {
		db.Close()
	}
	if !fault.Is(err, fault.InvalidParameter) {
		t.Errorf("Open with an invalid secret: %v", err)
	}
}
