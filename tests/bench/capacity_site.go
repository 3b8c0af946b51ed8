package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/bench/results"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// site is one server or a cluster, with its users connected. Each user has a live query on their
// room.
type site struct {
	opts   *capacityOptions
	route  string
	env    *harness.Env
	nodes  []*harness.Node
	users  []chatUser
	shards int // of users

	lastID    atomic.Int64 // of numbered requests and new users
	delivered atomic.Int64 // rows, to all users
	listeners sync.WaitGroup

	mu      sync.Mutex
	hints   map[string]int // node numbers by owner
	idle    map[int][]*blackbox.Wire
	sockets []*blackbox.Socket
}

func newSite(route string) *site {
	return &site{route: route, hints: map[string]int{}, idle: map[int][]*blackbox.Wire{}}
}

type chatUser struct{ name, room, authorization string }

func newUser(name, room string) chatUser {
	claims := blackbox.AccessClaims(name, time.Now())
	claims.ExpiresAt += 24 * 3600
	return chatUser{name, room, "Bearer " + blackbox.Sign(claims, blackbox.JWTSecret)}
}

// startSite returns a site that has been warmed up. The caller must close it, also after an error.
func (b *bench) startSite(ctx context.Context, binary string, nodes int, route string) (
	s *site, err error,
) {
	o := &b.capacityOptions
	s = newSite(route)
	s.opts = o
	var settings []string
	if o.shards > 0 {
		settings = append(settings, fmt.Sprint("KALAMDB_STORAGE_SHARDS=", o.shards))
	}
	if s.env, err = launchNodes(ctx, binary, nodes, chatSchema, settings...); err != nil {
		return s, err
	}
	shards, err := s.env.Client("root", "").Rows(ctx,
		"SELECT shard FROM system.shards WHERE holds = 'users'")
	if s.shards = len(shards); err != nil {
		return s, err
	}
	s.nodes = s.env.Members()
	for i := range o.users / roomSize * roomSize {
		s.users = append(s.users, newUser(fmt.Sprint("user", i), fmt.Sprint("room", i/roomSize)))
	}
	const workers = 16
	err = inParallel(workers, len(s.users)/roomSize, func(i int) error {
		return s.fillRoom(ctx, s.users[i*roomSize:][:roomSize])
	})
	if err == nil {
		err = inParallel(workers, len(s.users), func(i int) error { return s.connect(ctx, s.users[i]) })
	}
	if err == nil {
		_, _, err = s.load(ctx, mixes["chat"], min(b.duration, 2*time.Second))
	}
	return s, err
}

func (s *site) fillRoom(ctx context.Context, members []chatUser) error {
	room := members[0].room
	root, member := s.env.Client(room, ""), s.env.Client(room+" members", "")
	if _, err := root.Ask(ctx, "CREATE GROUP '"+room+"'"); err != nil {
		return err
	}
	for _, u := range members {
		member.Authorization = u.authorization
		if _, err := member.Ask(ctx, "INSERT INTO chat.profiles VALUES (1, $1)", u.name); err != nil {
			return err
		}
		if _, err := root.Ask(ctx, "ALTER GROUP '"+room+"' ADD MEMBER '"+u.name+"'"); err != nil {
			return err
		}
	}
	member.Group = room
	_, err := member.Ask(ctx,
		"INSERT INTO chat.messages (text) VALUES ($1)"+strings.Repeat(", ($1)", 59), messageText)
	return err
}

// connect gets a user's hints, and opens their live query.
func (s *site) connect(ctx context.Context, u chatUser) error {
	personal := ping
	personal.personal = true
	if err := errors.Join(s.send(ctx, ping, u), s.send(ctx, personal, u)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, harness.Patience)
	defer cancel()
	header := http.Header{"Authorization": {u.authorization}}
	socket, err := blackbox.Dial(ctx, s.nodeFor(u.room).URL, header)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.sockets = append(s.sockets, socket)
	s.mu.Unlock()
	err = socket.Send(map[string]any{"type": "subscribe", "subscription": map[string]any{
		"id": "1", "sql": "SELECT id, sender, text FROM chat.messages", "group": u.room,
		"options": map[string]any{"last_rows": 1},
	}})
	for m := new(blackbox.Message); err == nil && m.Type != "initial_data_batch"; {
		if m, err = socket.Read(ctx); err == nil && m.Type == "error" {
			err = fmt.Errorf("subscribe: %s", m.Raw)
		}
	}
	if err == nil {
		s.listeners.Go(func() { s.listen(socket) })
	}
	return err
}

// listen counts deliveries until the socket ends. If that is too early, load misses them.
func (s *site) listen(socket *blackbox.Socket) {
	for {
		var m struct {
			Type string
			Rows []json.RawMessage
		}
		data, err := socket.ReadRaw()
		if err != nil || json.Unmarshal(data, &m) != nil {
			return
		}
		if m.Type == "change" {
			s.delivered.Add(int64(len(m.Rows)))
		}
	}
}

// nodeFor returns the node for an owner's next request.
func (s *site) nodeFor(owner string) *harness.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id := s.hints[owner]; id > 0 && s.route == results.Hint {
		return s.nodes[id-1]
	}
	return s.nodes[rand.IntN(len(s.nodes))]
}

func (s *site) close() error {
	for _, socket := range s.sockets {
		_ = socket.Close() // the servers are killed next
	}
	s.listeners.Wait()
	s.closeIdle()
	return s.env.Close()
}
