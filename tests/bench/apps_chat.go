package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
)

const deliveriesPerRound = 10

// screenOpener connects one of a room's members.
type screenOpener func(ctx context.Context, u chatUser, members []chatUser) (*screen, error)

// createRoom returns the members of a new room with some messages.
func (s *appSite) createRoom(ctx context.Context, size, messages int) ([]chatUser, error) {
	users := s.newUsers(size)
	created, err := s.post(ctx, users[0], s.in("", "CREATE GROUP WITH (name = 'A room')"))
	if err != nil {
		return nil, err
	}
	room := created.Strings()[0][0]
	err = inParallel(4, size, func(i int) error {
		users[i].room = room
		err := s.exec(ctx, users[i], s.in("", "INSERT INTO profiles (name) VALUES ($1)", users[i].name))
		if err != nil || i == 0 {
			return err
		}
		return s.asRoot(ctx, "ALTER GROUP '"+room+"' ADD MEMBER '"+users[i].name+"'")
	})
	if err != nil {
		return nil, err
	}
	return users, s.addMessages(ctx, users[0], messages)
}

func (s *appSite) addMessages(ctx context.Context, u chatUser, count int) error {
	r := s.in(u.room, "INSERT INTO messages (text) VALUES (?)"+strings.Repeat(", (?)", count-1))
	for range count {
		r.Params = append(r.Params, s.nextText())
	}
	return s.exec(ctx, u, r)
}

// openRoom returns the screens of a new room. Each member writes a message before the next one
// arrives, so all timelines have different bounds.
func (s *appSite) openRoom(ctx context.Context, size int, open screenOpener) ([]*screen, error) {
	users, err := s.createRoom(ctx, size, 60)
	room := make([]*screen, size)
	for i := 0; i < size && err == nil; i++ {
		if room[i], err = open(ctx, users[i], users); err == nil {
			err = s.addMessages(ctx, users[i], 1)
		}
	}
	return room, err
}

// openPlain subscribes only to the room's messages, as a client of PocketBase does.
func (s *appSite) openPlain(ctx context.Context, u chatUser, _ []chatUser) (*screen, error) {
	messages := s.in(u.room, "SELECT * FROM messages")
	return s.openScreen(ctx, u, liveQuery{mainQuery, "id", messages, nil})
}

// openChat opens team chat with the user's room in view, which shows up to eight names.
func (s *appSite) openChat(ctx context.Context, u chatUser, members []chatUser) (*screen, error) {
	first, err := s.post(ctx, u, s.in(u.room, timelineSQL+"TRUE ORDER BY m.id DESC LIMIT 2 OFFSET 49"))
	if err != nil {
		return nil, err
	}
	queries := []liveQuery{
		{"inbox", "id", s.in("", inboxSQL), map[string]any{"last_rows": 20}},
		{"marks", "group_id", s.in("", marksSQL), nil},
		{mainQuery, "id", s.in(u.room, timelineSQL+"m.id >= "+first.Strings()[0][0]), nil},
		{"receipts", "who", s.in(u.room, receiptsSQL, u.name), nil},
		{"presence", "id", s.in(u.room, presenceSQL), nil},
		{"reactions", "message", s.in(u.room, reactionsSQL, u.name), nil},
	}
	for _, m := range members[:min(len(members), 8)] {
		queries = append(queries, liveQuery{m.name, "id", s.in("", fmt.Sprintf(profileSQL, m.name)), nil})
	}
	c, err := s.openScreen(ctx, u, queries...)
	if err != nil {
		return nil, err
	}
	entered, err := c.query(ctx, s.in(u.room, enterSQL, false), true)
	if err == nil {
		c.presence = entered[0].Rows[0][0]
	}
	return c, err
}

// awaitRoom is awaitRow for all screens that have the query.
func awaitRoom(
	ctx context.Context, room []*screen, query string, key any, column string, want any,
) error {
	for _, c := range room {
		if c.live[query] == nil {
			continue
		}
		if err := c.awaitRow(ctx, query, key, column, want); err != nil {
			return err
		}
	}
	return nil
}

// deliver sends a message, and returns its id once it is in every timeline and inbox.
func (s *appSite) deliver(
	ctx context.Context, room []*screen, from *screen, text string,
) (any, error) {
	u := from.chatUser
	sent, err := s.post(ctx, u, s.queued(u, s.in(u.room, sendSQL, text, nil)))
	if err != nil {
		return nil, err
	}
	id := sent.Rows[0][0]
	if err := awaitRoom(ctx, room, mainQuery, id, "text", text); err != nil {
		return nil, err
	}
	return id, awaitRoom(ctx, room, "inbox", id, "text", text)
}

// typeAndDeliver is deliver between the sender's two changes of the typing indicator.
func (s *appSite) typeAndDeliver(ctx context.Context, room []*screen, from *screen) (any, error) {
	setTyping := func(on bool) error {
		if _, err := from.query(ctx, s.in(from.room, typingSQL, on, from.presence), false); err != nil {
			return err
		}
		return awaitRoom(ctx, room, "presence", from.presence, "typing", on)
	}
	if err := setTyping(true); err != nil {
		return nil, err
	}
	id, err := s.deliver(ctx, room, from, s.nextText())
	if err != nil {
		return nil, err
	}
	return id, setTyping(false)
}

// acknowledge writes a reader's mark and receipt, and waits until the screens show them.
func (s *appSite) acknowledge(ctx context.Context, room []*screen, reader *screen, id any) error {
	u := reader.chatUser
	writes := []appRequest{s.in("", markSQL, u.room, id), s.in(u.room, receiptSQL, id)}
	err := together(len(writes), func(i int) error { return s.exec(ctx, u, s.queued(u, writes[i])) })
	if err != nil {
		return err
	}
	return cmp.Or(reader.awaitRow(ctx, "marks", u.room, "id", id),
		awaitRoom(ctx, othersIn(room, reader), "receipts", u.name, "message", id))
}

func othersIn(room []*screen, c *screen) []*screen {
	return slices.DeleteFunc(slices.Clone(room), func(other *screen) bool { return other == c })
}

func anyOf(room []*screen) *screen { return room[rand.IntN(len(room))] }

// afterSilence sends a message with typing, which all others acknowledge at once, 16 at a time.
func (s *appSite) afterSilence(ctx context.Context, room []*screen) error {
	from := anyOf(room)
	id, err := s.typeAndDeliver(ctx, room, from)
	for readers := range slices.Chunk(othersIn(room, from), 16) {
		if err == nil {
			err = together(len(readers), func(i int) error {
				return s.acknowledge(ctx, room, readers[i], id)
			})
		}
	}
	return err
}

// readersAfter returns how many screens write a receipt in the first seconds of a conversation with
// a message a second. Each does so once per readingInterval, or per message if that is longer. The
// result is rounded up, so a run of any length has at least its share of the deferred writes.
func readersAfter(seconds, members int) int {
	return int(math.Ceil(float64(seconds*members) / max(readingInterval(members).Seconds(), 1)))
}

// converse sends a message a second, as in the middle of a long conversation. The screens'
// intervals end at different times, which is the expensive case: no two receipts share a commit.
// The senders take turns, so coalescing saves none of their typing updates.
func (s *appSite) converse(ctx context.Context, room []*screen, seconds int) error {
	began, readers := time.Now(), 0
	for second := range seconds {
		if err := retry.Sleep(ctx, time.Duration(second)*time.Second-time.Since(began)); err != nil {
			return err
		}
		id, err := s.typeAndDeliver(ctx, room, room[len(room)-1-second%len(room)])
		for ; readers < readersAfter(second+1, len(room)) && err == nil; readers++ {
			err = s.acknowledge(ctx, room, room[readers%len(room)], id)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// measureDelivery measures a message without typing and receipts.
func (s *appSite) measureDelivery(ctx context.Context, name string, room []*screen) error {
	cost, err := s.medianCost(ctx, s.scaled(deliveriesPerRound), 1, func(int) error {
		_, err := s.deliver(ctx, room, anyOf(room), s.nextText())
		return err
	})
	return s.reportCost(name, cost, err)
}

func (s *appSite) plainRoom(ctx context.Context) error {
	room, err := s.openRoom(ctx, s.appsOptions.members, s.openPlain)
	if err != nil {
		return err
	}
	return s.measureDelivery(ctx, "plain", room)
}

// fullRoom measures a message in the large room: alone, after a silence, and in a conversation.
func (s *appSite) fullRoom(ctx context.Context) error {
	room, err := s.openRoom(ctx, s.appsOptions.members, s.openChat)
	if err == nil && len(s.nodes) > 1 {
		err = s.measureIdle(ctx, 2*s.duration)
	}
	if err != nil {
		return err
	}
	if err := s.measureDelivery(ctx, "delivery", room); err != nil {
		return err
	}
	err = s.afterSilence(ctx, room) // gives every member a receipt
	if err == nil && len(s.nodes) == 1 {
		err = s.measureFloor(ctx, "delivery", len(room))
	}
	if err == nil && len(s.nodes) == 1 {
		var cost float64
		cost, err = s.cost(ctx, s.scaled(5), 1, func(int) error { return s.afterSilence(ctx, room) })
		err = s.reportCost("silence", cost, err)
	}
	if err != nil {
		return err
	}
	seconds := s.scaled(12)
	cost, err := s.cost(ctx, 1, 1, func(int) error { return s.converse(ctx, room, seconds) })
	cost /= float64(seconds)
	if err := s.reportCost("activity", cost, err); err != nil {
		return err
	}
	return s.reportUsers("activity_users", cost)
}

// reportUsers reports how many users a core serves if each sends a message a minute.
func (s *appSite) reportUsers(name string, messageCost float64) error {
	return s.figure(name, float64(time.Minute.Microseconds())/messageCost, "users per core")
}

// smallRooms measures rooms in which active users' messages are too far apart for coalescing.
func (s *appSite) smallRooms(ctx context.Context, size, count int) error {
	rooms := make([][]*screen, count)
	err := together(count, func(i int) (err error) {
		rooms[i], err = s.openRoom(ctx, size, s.openChat)
		return err
	})
	if err != nil {
		return err
	}
	cost, err := s.medianCost(ctx, s.scaled(5), count, func(i int) error {
		return s.afterSilence(ctx, rooms[i])
	})
	if err != nil {
		return err
	}
	return s.reportUsers(fmt.Sprint("users_", size), cost)
}

// resumeTimeline measures the bytes for resuming a timeline of 400 rows after one missed message.
func (s *appSite) resumeTimeline(ctx context.Context) error {
	users, err := s.createRoom(ctx, 2, 400)
	if err != nil {
		return err
	}
	timeline := liveQuery{mainQuery, "id", s.in(users[0].room, timelineSQL+"TRUE"), nil}
	c, err := s.openScreen(ctx, users[0], timeline)
	if err := cmp.Or(err, s.closeScreens(ctx), s.settle(ctx)); err != nil {
		return err
	}
	if err := s.addMessages(ctx, users[1], 1); err != nil {
		return err
	}
	stored, before := c.live[mainQuery], s.received.Load()
	timeline.options = map[string]any{"from": stored.cursor}
	if c, err = s.openScreen(ctx, users[0]); err != nil {
		return err
	}
	// closeScreens waits for the missed message.
	if err := cmp.Or(c.subscribe(ctx, timeline, stored.rows), s.closeScreens(ctx)); err != nil {
		return err
	}
	return s.figure("resume", float64(s.received.Load()-before)/1000, "KB")
}
