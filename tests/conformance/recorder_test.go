package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// recorder plays the client's part of a scenario to a real server.
type recorder struct {
	url       string
	root      *blackbox.Client
	batchSize int
	choice    int // the index of the alternatives to send
	user      string

	// The scenarios share a server, so each gets its own namespace, user and groups. The names
	// keep their length, and with it the positions in errors.
	toServer, fromServer *strings.Replacer
	// The server's seqs and cursors, and its tokens, by their names in the scenario.
	actual, tokens map[string]string
	logins         int

	token    string // the name of the newest access token
	request  object // is sent when its response is due
	conn     *websocket.Conn
	ids      map[string]string // of the open subscriptions, by their names in the scenario
	accepted map[string]bool   // by id; an error ends only a subscription that is not accepted yet
	lastID   int
	unread   []object // frames of other subscriptions than the awaited one
}

var recordings atomic.Int64

// record returns the scenario with the server's frames and responses, and with its own values
// for the seqs and cursors in all steps. choice selects among alternatives.
func record(ctx context.Context, root *blackbox.Client, s *scenario, choice int) (*scenario, error) {
	r := &recorder{url: root.URL, root: root, batchSize: s.BatchSize, choice: choice,
		token:  firstAccess,
		logins: 1, actual: map[string]string{}, tokens: map[string]string{},
		ids: map[string]string{}, accepted: map[string]bool{}}
	var forth, back []string
	number := strconv.FormatInt(36+recordings.Add(1)%1000, 36) // two digits
	for _, name := range []string{"app.", user, "room-"} {
		own := name[:1] + number + name[3:]
		forth, back = append(forth, name, own), append(back, own, name)
	}
	r.toServer, r.fromServer = strings.NewReplacer(forth...), strings.NewReplacer(back...)
	r.user = r.toServer.Replace(user)
	defer r.disconnect()
	if err := r.prepare(ctx, s); err != nil {
		return nil, err
	}
	recorded := *s
	recorded.Steps = slices.Clone(s.Steps)
	for i := range recorded.Steps {
		if err := r.perform(ctx, &recorded.Steps[i]); err != nil {
			return nil, fmt.Errorf("step %d, %s: %w", i+1, encode(s.Steps[i]), err)
		}
	}
	return &recorded, r.checkNothingFollows(ctx)
}

// prepare creates the namespace and the first login. Hashing a password is slow, so only a
// scenario that refreshes its login gets an account.
func (r *recorder) prepare(ctx context.Context, s *scenario) error {
	setup := "CREATE NAMESPACE " + strings.TrimSuffix(r.toServer.Replace("app."), ".")
	if _, err := r.root.SQL(ctx, setup); err != nil {
		return err
	}
	r.tokens[firstAccess] = r.signToken(time.Hour)
	if !slices.ContainsFunc(s.Steps, func(s step) bool { return s.Request["path"] == pathRefresh }) {
		return nil
	}
	create := fmt.Sprintf("CREATE USER '%s' WITH PASSWORD '%s' ROLE user", user, password)
	if _, err := r.root.SQL(ctx, r.toServer.Replace(create)); err != nil {
		return err
	}
	response, err := r.post(ctx,
		object{"path": pathLogin, "body": object{"user": user, "password": password}})
	r.logins = 0
	r.nameTokens(field[object](response, "body"))
	return err
}

func (r *recorder) signToken(lifetime time.Duration) string {
	issued := time.Now().Add(lifetime - time.Hour)
	return blackbox.Sign(blackbox.AccessClaims(r.user, issued), blackbox.JWTSecret)
}

// perform runs a step, and updates it.
func (r *recorder) perform(ctx context.Context, s *step) (err error) {
	old := *s
	switch {
	case s.Invented:
		if seq := field[string](s.Server, "seq"); integer(seq) > 0 && integer(seq) < inventedSeqs &&
			r.actual[seq] == "" {
			return fmt.Errorf("use a seq that the server has sent, or one above %d", inventedSeqs)
		}
		if s.Close != nil {
			r.disconnect()
		} else if s.Server["type"] == "unsubscribed" || s.Server["type"] == "error" {
			delete(r.ids, field[string](s.Server, "subscription_id"))
		}
	case s.Root != "":
		_, err = r.root.SQL(ctx, r.toServer.Replace(s.Root))
	case s.SQL != "":
		err = r.runAsUser(ctx, s)
	case s.Client != nil:
		err = r.sendFrame(ctx, s.Client)
	case s.Server != nil:
		s.Server, err = r.receive(ctx, field[string](s.Server, "subscription_id"), s.Server["type"])
		r.learn(old.Server, s.Server)
		return err
	case s.Close != nil:
		s.Close, err = r.receiveClose(ctx)
	case s.Request != nil:
		r.request = s.Request
	case s.Response != nil:
		s.Response, err = r.post(ctx, r.request)
		r.learn(old.Response, s.Response)
		r.nameTokens(field[object](s.Response, "body"))
		return err
	case s.Fault != "":
		err = r.injectFault(ctx, s.Fault)
	}
	s.transform(r.actualValue)
	return err
}

// nameTokens replaces the tokens in a response with the next names, such as access-2.
func (r *recorder) nameTokens(body object) {
	if body["access_token"] == nil {
		return
	}
	r.logins++
	for _, kind := range []string{"refresh", "access"} {
		r.token = fmt.Sprintf("%s-%d", kind, r.logins)
		r.tokens[r.token], body[kind+"_token"] = field[string](body, kind+"_token"), r.token
	}
}

func (r *recorder) runAsUser(ctx context.Context, s *step) error {
	body := object{"sql": s.SQL, "group": s.Group}
	dropEmpty(body)
	response, err := r.post(ctx, object{"path": pathSQL, "body": body})
	if err == nil && integer(response["status"]) != http.StatusOK {
		return errors.New(encode(response))
	}
	return err
}

func (r *recorder) injectFault(ctx context.Context, fault string) (err error) {
	switch fault {
	case loseSocket:
		r.disconnect()
	case loseResponse:
		_, err = r.post(ctx, r.request)
	case expireToken:
		r.tokens[r.token] = r.signToken(-time.Hour)
	case shortenToken:
		err = r.write(ctx,
			object{"type": "authenticate", "method": "jwt", "token": r.signToken(5 * time.Second)})
		if err == nil {
			_, err = r.receive(ctx, "", "auth_success")
		}
	default:
		err = errors.New("unknown fault")
	}
	return err
}

// learn notes the server's values for the names in a step that it has answered.
func (r *recorder) learn(old, current any) {
	switch old := old.(type) {
	case []any:
		list, _ := current.([]any)
		for i := range min(len(old), len(list)) {
			r.learn(old[i], list[i])
		}
	case object:
		for key, v := range old {
			if name, ok := v.(string); ok && variableKinds[key] != "" {
				r.actual[name] = field[string](current, key)
			}
			r.learn(v, field[any](current, key))
		}
	}
}

func (r *recorder) actualValue(key string, v any) any {
	if name, ok := v.(string); ok && variableKinds[key] != "" {
		return cmp.Or(r.actual[name], name)
	}
	return v
}

// choose returns the recording's choice among a value's alternatives.
func (r *recorder) choose(v any) any {
	if options := field[[]any](v, either); options != nil {
		return options[min(r.choice, len(options)-1)]
	}
	return v
}

// wireText returns a frame or body as the server gets it.
func (r *recorder) wireText(o object) string {
	o = transform(o, func(_ string, v any) any {
		if list, ok := v.([]any); ok {
			for i := range list {
				list[i] = r.choose(list[i])
			}
		}
		return r.choose(v)
	})
	o = transform(o, func(_ string, v any) any {
		if text, ok := v.(string); ok {
			return cmp.Or(r.tokens[text], r.toServer.Replace(text))
		}
		return v
	})
	return encode(transform(o, r.actualValue))
}

func (r *recorder) parse(data []byte) (object, error) {
	var o object
	err := decode(data, &o)
	return transform(o, func(key string, v any) any {
		if text, ok := v.(string); ok && key != "cursor" && !strings.HasSuffix(key, "_token") {
			return r.fromServer.Replace(text)
		}
		return v
	}), err
}

func (r *recorder) post(ctx context.Context, request object) (object, error) {
	path, body := field[string](request, "path"), r.wireText(field[object](request, "body"))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if path == pathSQL {
		req.Header.Set("Authorization", "Bearer "+r.tokens[r.token])
	}
	if r.choose(request["retry"]) == true {
		req.Header.Set("X-Retry", "true")
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	response := object{"status": resp.StatusCode}
	if wait := resp.Header.Get("Retry-After"); wait != "" {
		response["headers"] = object{"Retry-After": wait}
	}
	response["body"], err = r.parse(data)
	return response, err
}

func (r *recorder) connect(ctx context.Context) (err error) {
	if r.conn, _, err = websocket.Dial(ctx, r.url+"/v1/ws", nil); err != nil {
		return err
	}
	err = r.write(ctx, object{"type": "authenticate", "method": "jwt", "token": r.token,
		"features": []any{"append"}})
	if err == nil {
		_, err = r.receive(ctx, "", "auth_success")
	}
	return err
}

func (r *recorder) disconnect() {
	if r.conn != nil {
		_ = r.conn.CloseNow() // fails if the server has closed it
	}
	r.conn, r.unread = nil, nil
	clear(r.ids)
}

func (r *recorder) write(ctx context.Context, frame object) error {
	return r.conn.Write(ctx, websocket.MessageText, []byte(r.wireText(frame)))
}

func (r *recorder) sendFrame(ctx context.Context, frame object) error {
	if r.conn == nil {
		if err := r.connect(ctx); err != nil {
			return err
		}
	}
	frame = clone(frame)
	if name := field[string](frame, "subscription_id"); name != "" {
		frame["subscription_id"] = r.ids[name]
		if frame["type"] == "unsubscribe" {
			delete(r.ids, name)
		}
	}
	if subscription := field[object](frame, "subscription"); subscription != nil {
		r.lastID++
		id := fmt.Sprint(r.lastID)
		r.ids[field[string](subscription, "id")], subscription["id"] = id, id
		if r.batchSize > 0 {
			options := object{"batch_size": r.batchSize}
			maps.Copy(options, field[object](subscription, "options"))
			subscription["options"] = options
		}
	}
	return r.write(ctx, frame)
}

// receive returns the next frame of a subscription, or of the connection if name is "". The server
// sends progress by its clock, so that is skipped unless it is the wanted type.
func (r *recorder) receive(ctx context.Context, name string, wanted any) (object, error) {
	if r.conn == nil || name != "" && r.ids[name] == "" {
		return nil, errors.New("there is no open socket or subscription")
	}
	for {
		i := slices.IndexFunc(r.unread, func(frame object) bool {
			return field[string](frame, "subscription_id") == r.ids[name]
		})
		if i < 0 {
			if err := r.read(ctx); err != nil {
				return nil, err
			}
			continue
		}
		frame := r.unread[i]
		r.unread = slices.Delete(r.unread, i, i+1)
		if frame["type"] == "progress" && wanted != "progress" {
			continue
		}
		if frame["type"] != wanted {
			return nil, fmt.Errorf("the server sent %s", encode(frame))
		}
		if name != "" {
			frame["subscription_id"] = name
		}
		if wanted == "unsubscribed" || wanted == "error" && !r.accepted[r.ids[name]] {
			delete(r.ids, name)
		}
		r.accepted[r.ids[name]] = true
		return frame, nil
	}
}

func (r *recorder) read(ctx context.Context) error {
	_, data, err := r.conn.Read(ctx)
	if err != nil {
		return err
	}
	frame, err := r.parse(data)
	r.unread = append(r.unread, frame)
	return err
}

func (r *recorder) receiveClose(ctx context.Context) (object, error) {
	defer r.disconnect()
	_, err := r.receive(ctx, "", "no frame")
	closed, ok := errors.AsType[websocket.CloseError](err)
	if !ok {
		return nil, err
	}
	reason, err := r.parse([]byte(closed.Reason))
	return object{"code": int(closed.Code), "reason": reason}, err
}

// checkNothingFollows fails if the server has more frames for a subscription than the scenario.
func (r *recorder) checkNothingFollows(ctx context.Context) error {
	for name, id := range r.ids {
		if err := r.write(ctx, object{"type": "unsubscribe", "subscription_id": id}); err != nil {
			return err
		}
		if _, err := r.receive(ctx, name, "unsubscribed"); err != nil {
			return fmt.Errorf("after the last step: %w", err)
		}
	}
	return nil
}
