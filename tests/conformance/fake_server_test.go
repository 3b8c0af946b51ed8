package conformance

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
)

// fakeServer is the server of one scenario. It handles what the protocol leaves to the client: the
// first login, probes, pings, and the way in which a token reaches a socket. It passes everything
// else to the player, in a form without optional or empty fields.
type fakeServer struct {
	*httptest.Server
	ctx      context.Context
	arrivals chan<- arrival
	handlers sync.WaitGroup // httptest does not wait for those of WebSockets
	loggedIn atomic.Bool
	expired  sync.Map    // of access tokens
	denied   atomic.Bool // the client may check with one refresh whether its login has ended
}

// arrival is an event of the adapter, or a frame or request of the client.
type arrival struct {
	event, frame, request object
	closed                bool  // the socket has ended
	err                   error // the client broke the protocol

	socket *socket
	token  string        // with which the frame or request was sent
	reply  chan<- object // takes the response to a request; nil loses it
	at     time.Time
}

type socket struct {
	*websocket.Conn
	shortAppends atomic.Bool
}

func startFakeServer(ctx context.Context, arrivals chan<- arrival) *fakeServer {
	s := &fakeServer{ctx: ctx, arrivals: arrivals}
	s.Server = httptest.NewServer(s)
	return s
}

// stop must be called after the end of the server's context.
func (s *fakeServer) stop() {
	s.Close()
	s.handlers.Wait()
}

func (s *fakeServer) report(a arrival) {
	a.at = time.Now()
	select {
	case s.arrivals <- a:
	case <-s.ctx.Done():
	}
}

func (s *fakeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.handlers.Add(1)
	defer s.handlers.Done()
	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	switch r.URL.Path {
	case "/v1/ws":
		s.serveSocket(w, r, token)
	case "/v1/mux":
		http.NotFound(w, r)
	case "/healthz", "/v1/api/healthcheck":
		respond(w, object{"body": object{"status": "healthy", "api_version": "v1"}})
	case "/v1/api/auth/me":
		respond(w, object{"body": account()})
	default:
		s.serveRequest(w, r, token)
	}
}

func account() object { return object{"id": user, "role": "user"} }

func (s *fakeServer) serveRequest(w http.ResponseWriter, r *http.Request, token string) {
	request, err := readRequest(r, token)
	login := object{"path": pathLogin, "body": object{"user": user, "password": password}}
	check := object{"path": pathRefresh, "body": object{"refresh_token": firstRefresh}}
	if matches(login, request, sameJSON) && !s.loggedIn.Swap(true) ||
		matches(check, request, sameJSON) && s.denied.Swap(false) {
		respond(w, object{"body": object{"access_token": firstAccess, "refresh_token": firstRefresh,
			"expires_at": "", "refresh_expires_at": "", "user": account()}})
		return
	}
	reply := make(chan object, 1)
	s.report(arrival{request: request, err: err, token: token, reply: reply})
	select {
	case response := <-reply:
		if response != nil {
			respond(w, response)
			return
		}
	case <-s.ctx.Done():
	}
	panic(http.ErrAbortHandler) // closes the connection without a response
}

func readRequest(r *http.Request, token string) (object, error) {
	var body object
	data, err := io.ReadAll(r.Body)
	if err != nil || decode(data, &body) != nil || body == nil || r.Method != http.MethodPost {
		return nil, fmt.Errorf("unexpected request %s %s with the body %q", r.Method, r.URL, data)
	}
	request := object{"path": r.URL.Path, "body": body}
	alternative := func(key, value string) { body[key] = cmp.Or(field[string](body, key), value) }
	switch r.URL.Path {
	case pathRefresh:
		alternative("refresh_token", token)
		delete(body, "refresh_id")
	case pathSQL:
		alternative("request_id", r.Header.Get("Idempotency-Key"))
		alternative("group", r.Header.Get("X-Group-ID"))
		request["retry"] = r.Header.Get("X-Retry") == "true"
		for _, statement := range field[[]any](body, "statements") {
			dropEmpty(field[object](statement))
		}
		if list := field[[]any](body, "statements"); len(list) == 1 && body["atomic"] != true {
			delete(body, "statements")
			maps.Copy(body, field[object](list[0]))
		}
	}
	dropEmpty(body)
	dropEmpty(request)
	return request, nil
}

func respond(w http.ResponseWriter, response object) {
	for name, value := range field[object](response, "headers") {
		w.Header().Set(name, fmt.Sprint(value))
	}
	body, isText := response["body"].(string)
	if !isText {
		w.Header().Set("Content-Type", "application/json")
		body = encode(withFreshTimes(field[object](response, "body")))
	}
	w.WriteHeader(cmp.Or(integer(response["status"]), http.StatusOK))
	_, _ = io.WriteString(w, body) // a client that has left fails its scenario
}

// withFreshTimes moves the ends of tokens into the future, so that no client renews by its clock.
func withFreshTimes(o object) object {
	return transform(o, func(key string, v any) any {
		if strings.HasSuffix(key, "expires_at") {
			return time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
		}
		return v
	})
}

const expiredMessage = "the token has expired"

func (s *fakeServer) serveSocket(w http.ResponseWriter, r *http.Request, token string) {
	options := &websocket.AcceptOptions{}
	for protocol := range strings.SplitSeq(r.Header.Get("Sec-WebSocket-Protocol"), ",") {
		if t, ok := strings.CutPrefix(strings.TrimSpace(protocol), "kalamdb.jwt."); ok {
			token, options.Subprotocols = t, []string{strings.TrimSpace(protocol)}
		}
	}
	if _, expired := s.expired.Load(token); expired {
		respond(w, object{"status": http.StatusUnauthorized, "body": object{"status": "error",
			"error": object{"code": "TOKEN_EXPIRED", "message": expiredMessage, "retryable": false}}})
		return
	}
	conn, err := websocket.Accept(w, r, options)
	if err != nil {
		s.report(arrival{err: err})
		return
	}
	defer conn.CloseNow()
	c := &socket{Conn: conn}
	c.shortAppends.Store(slices.Contains(r.URL.Query()["feature"], "append"))
	if token != "" {
		c.send(s.ctx, authSuccess())
	}
	for {
		_, data, err := c.Read(s.ctx)
		if err != nil {
			s.report(arrival{closed: true, socket: c})
			return
		}
		var frame object
		if err := decode(data, &frame); err != nil {
			s.report(arrival{err: fmt.Errorf("the frame %q is not a JSON object", data)})
			return
		}
		token = s.receive(c, frame, token)
	}
}

func authSuccess() object {
	return object{"type": "auth_success", "user": user, "role": "user", "expires_at": ""}
}

// receive handles a frame, and returns the socket's token after it.
func (s *fakeServer) receive(c *socket, frame object, token string) string {
	switch frame["type"] {
	case "ping":
		c.send(s.ctx, object{"type": "pong"})
		return token
	case "authenticate":
		if slices.Contains(field[[]any](frame, "features"), "append") {
			c.shortAppends.Store(true)
		}
		delete(frame, "features")
		next := field[string](frame, "token")
		if _, expired := s.expired.Load(next); expired {
			c.send(s.ctx, object{"type": "auth_error", "code": "TOKEN_EXPIRED", "message": expiredMessage})
			c.end(object{"code": 1008, "reason": object{"code": "TOKEN_EXPIRED", "reconnect": false,
				"message": expiredMessage}})
			return ""
		}
		if token == "" || token == next {
			c.send(s.ctx, authSuccess())
			return next
		}
		token = next
	case "subscribe":
		dropEmpty(field[object](frame, "subscription", "options"))
		dropEmpty(field[object](frame, "subscription"))
	case "next_batch":
		delete(frame, "last_seq_id")
	}
	dropEmpty(frame)
	s.report(arrival{frame: frame, socket: c, token: token})
	return token
}

// send ignores errors, because a client may close a socket when it has no more use for it.
func (c *socket) send(ctx context.Context, frame object) {
	_ = c.Write(ctx, websocket.MessageText, []byte(encode(withFreshTimes(frame))))
}

// end sends a close frame. Like send, it ignores errors.
func (c *socket) end(frame object) {
	reason, isText := frame["reason"].(string)
	if !isText {
		reason = encode(frame["reason"])
	}
	_ = c.Close(websocket.StatusCode(integer(frame["code"])), reason)
}
