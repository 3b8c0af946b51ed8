package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const (
	pocketAdmin = "admin@example.com"

	// Each member has one room, which gives PocketBase its cheapest rule for membership.
	pocketMembers = `{"name": "members", "type": "auth", "fields": [{"name": "room", "type": "text"},
		{"name": "password", "type": "password", "system": true, "cost": 4}]}`
	pocketMessages = `{"name": "messages", "listRule": "room = @request.auth.room",
		"createRule": "room = @request.auth.room && sender = @request.auth.id",
		"fields": [{"name": "room", "type": "text"}, {"name": "sender", "type": "text"},
		{"name": "text", "type": "text"}, {"name": "sent_at", "type": "autodate", "onCreate": true}]}`
)

// pocketBase is a client of a PocketBase on loopback.
type pocketBase struct{ url string }

// pocketReply has the fields that we read from any response or event.
type pocketReply struct {
	ID, Token, ClientID string
	Record              struct{ Text string }
}

// pocketMember is a user with a subscription to the messages.
type pocketMember struct {
	id, token string
	events    *bufio.Scanner
}

func (s *appSite) comparePocketBase(ctx context.Context) error {
	cost, err := s.pocketBaseCost(ctx)
	return s.reportCost("pocketbase", cost, err)
}

// pocketBaseCost returns PocketBase's microseconds for a message to all members of a room.
func (b *appsBench) pocketBaseCost(ctx context.Context) (_ float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*harness.Patience) // also ends the subscriptions
	defer cancel()
	port, err := blackbox.FreePort()
	if err != nil {
		return 0, err
	}
	dir, err := os.MkdirTemp("", "kalamdb-bench-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	command := func(args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, b.appsOptions.pocketBase,
			append(args, "--dev=false", "--dir", filepath.Join(dir, "data"))...)
	}
	out, err := command("superuser", "create", pocketAdmin, blackbox.RootPassword).CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	host := fmt.Sprint("127.0.0.1:", port)
	server, p := command("serve", "--http", host), pocketBase{"http://" + host + "/api/"}
	if err := server.Start(); err != nil {
		return 0, err
	}
	defer func() {
		cancel()
		_ = server.Wait() // it was killed
	}()
	room, err := p.openRoom(ctx, b.appsOptions.members)
	if err != nil {
		return 0, err
	}
	meter := cpuMeter{pids: []int{server.Process.Pid}}
	return meter.medianCost(ctx, b.scaled(deliveriesPerRound), 1, func(int) error {
		return p.deliver(ctx, room, b.nextText())
	})
}

// openRoom creates the collections and the members.
func (p pocketBase) openRoom(ctx context.Context, size int) ([]pocketMember, error) {
	var admin pocketReply
	err := harness.Eventually(ctx, func() (err error) {
		admin, err = p.call(ctx, "POST collections/_superusers/auth-with-password", "",
			map[string]any{"identity": pocketAdmin, "password": blackbox.RootPassword})
		return err
	})
	for _, step := range [][2]string{
		{"PATCH settings", `{"logs": {"maxDays": 0}}`}, // KalamDB stores no log of requests either
		{"POST collections", pocketMembers}, {"POST collections", pocketMessages},
	} {
		if err == nil {
			_, err = p.call(ctx, step[0], admin.Token, json.RawMessage(step[1]))
		}
	}
	room := make([]pocketMember, size)
	for i := 0; i < size && err == nil; i++ {
		room[i], err = p.join(ctx, admin.Token, fmt.Sprintf("user%d@example.com", i))
	}
	return room, err
}

func (p pocketBase) join(ctx context.Context, admin, email string) (m pocketMember, _ error) {
	user, err := p.call(ctx, "POST collections/members/records", admin,
		map[string]any{"email": email, "password": email, "passwordConfirm": email, "room": "room"})
	if err != nil {
		return m, err
	}
	login, err := p.call(ctx, "POST collections/members/impersonate/"+user.ID, admin, struct{}{})
	if err != nil {
		return m, err
	}
	stream, err := p.send(ctx, "GET realtime", "", nil) // closed when ctx ends
	if err != nil {
		return m, err
	}
	m = pocketMember{user.ID, login.Token, bufio.NewScanner(stream.Body)}
	hello, err := m.nextEvent()
	if err == nil {
		_, err = p.call(ctx, "POST realtime", m.token,
			map[string]any{"clientId": hello.ClientID, "subscriptions": []string{"messages/*"}})
	}
	return m, err
}

// deliver sends a message, and checks that it is every member's next event.
func (p pocketBase) deliver(ctx context.Context, room []pocketMember, text string) error {
	_, err := p.call(ctx, "POST collections/messages/records", room[0].token,
		map[string]any{"room": "room", "sender": room[0].id, "text": text})
	if err != nil {
		return err
	}
	return together(len(room), func(i int) error {
		event, err := room[i].nextEvent()
		if err == nil && event.Record.Text != text {
			err = fmt.Errorf("received %q instead of %q", event.Record.Text, text)
		}
		return err
	})
}

func (m pocketMember) nextEvent() (event pocketReply, err error) {
	for m.events.Scan() {
		if data, ok := bytes.CutPrefix(m.events.Bytes(), []byte("data:")); ok {
			err = json.Unmarshal(data, &event)
			return event, err
		}
	}
	return event, cmp.Or(m.events.Err(), io.ErrUnexpectedEOF)
}

// call sends JSON to a route such as "POST realtime".
func (p pocketBase) call(
	ctx context.Context, route, token string, body any,
) (r pocketReply, _ error) {
	data, err := json.Marshal(body)
	if err != nil {
		return r, err
	}
	response, err := p.send(ctx, route, token, data)
	if err != nil {
		return r, err
	}
	defer response.Body.Close()
	data, err = io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusBadRequest {
		return r, fmt.Errorf("%s: %s", route, data)
	}
	if err == nil && len(data) > 0 {
		err = json.Unmarshal(data, &r)
	}
	return r, err
}

func (p pocketBase) send(
	ctx context.Context, route, token string, body []byte,
) (*http.Response, error) {
	method, path, _ := strings.Cut(route, " ")
	r, err := http.NewRequestWithContext(ctx, method, p.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header = http.Header{"Authorization": {token}, "Content-Type": {"application/json"}}
	return http.DefaultClient.Do(r)
}
