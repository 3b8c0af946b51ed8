package greedy

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
)

// messages sends each type of socket message. The first call of each must succeed.
var messages = map[string]func(g *guest, i int){
	"ping": func(g *guest, _ int) {
		g.dial().ask(object{"type": "ping", g.name(): g.long()}, "pong")
	},
	"authenticate": func(g *guest, i int) {
		message := object{"type": "authenticate", "method": "jwt", "token": g.account.token,
			"on_disconnect": []string{"DELETE FROM chat.notes WHERE body = '" + g.text(16_000) + "'"}}
		g.stretch(message, i, "method", "token", "username", "password")
		if message["method"] == "jwt" && message["token"] == g.account.token && i%2 == 1 {
			message["features"] = []string{g.text(30_000)}
		}
		s := g.dial()
		g.aside(func() { s.ask(object{"type": "ping"}, "pong") }) // skips the reply to the header
		s.ask(message, "auth_success", "auth_error")
	},
	"query": func(g *guest, i int) {
		message := object{"sql": "USE chat; SELECT id AS " + g.name() + " FROM notes"}
		g.stretch(message, i, "id", "namespace_id", "group", "request_id", "label")
		g.dial().query(message)
	},
	"subscribe": func(g *guest, i int) {
		query := object{"id": g.name(), "sql": "SELECT id FROM chat.notes WHERE body = $1",
			"params": []any{g.text(pick(g, 16, 30_000))}}
		g.stretch(query, i, "id", "namespace", "group", "as")
		g.renew(i).start(object{"type": "subscribe", "subscription": query})
	},
	"unsubscribe": func(g *guest, i int) {
		message := object{"type": "unsubscribe", "subscription_id": g.pagedQuery("")}
		g.stretch(message, i, "subscription_id")
		g.socket().ask(message, "unsubscribed")
	},
	"next_batch": func(g *guest, i int) {
		message := object{"type": "next_batch", "subscription_id": g.pagedQuery("")}
		g.stretch(message, i, "subscription_id", "last_seq_id")
		g.socket().ask(message, "initial_data_batch")
	},
	"load_older": func(g *guest, i int) {
		message := object{"type": "load_older", "count": []int{900, 1 << 30}[i%2],
			"subscription_id": g.pagedQuery(" ORDER BY name LIMIT 1")}
		g.stretch(message, i, "subscription_id")
		g.socket().ask(message, "initial_data_batch", "change")
	},
}

// stretch makes a message large: through one of the members, or else through an unknown one.
func (g *guest) stretch(message object, i int, members ...string) {
	if i%3 == 0 {
		message["padding"] = g.text(maxText - 60_000)
	} else {
		message[pick(g, members...)] = g.long()
	}
}

// pagedQuery starts a live query on a new socket that has sent the first of its rows.
func (g *guest) pagedQuery(order string) string {
	if len(g.filled) == 0 {
		g.fill("marks")
		g.value("INSERT INTO chat.marks VALUES %s", g.longKeys(20, "1"))
	}
	g.closeSockets()
	id := g.text(maxID)
	message := subscription(id, "SELECT name FROM chat.marks"+order)
	message["subscription"].(object)["options"] = object{"batch_size": 1}
	g.prepare(func() reply { return g.socket().ask(message, "initial_data_batch") })
	return id
}

var messageType = regexp.MustCompile(`(?m)^\s*Type\w+ +Type = "(\w+)"`)

// messageKinds returns a kind for each type of message that a client can send.
func messageKinds() (kinds []kind, err error) {
	source, err := readProjectFile("commons/wire/client.go")
	if err != nil {
		return nil, err
	}
	var types []string
	for _, match := range messageType.FindAllSubmatch(source, -1) {
		types = append(types, string(match[1]))
	}
	entries := slices.Collect(maps.Keys(messages))
	if err := compareEntries("socket message", types, entries); err != nil {
		return nil, err
	}
	for _, name := range types {
		kinds = append(kinds, kind{fmt.Sprint("message ", name), 3, 120, succeeds, messages[name]})
	}
	return kinds, nil
}
