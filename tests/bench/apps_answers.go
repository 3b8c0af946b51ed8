package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi"
	"github.com/kalamdb/kalamdb-go/internal/outbound/modelapi/modeltest"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// The mock model's answer has 1.5 KB and takes 6 seconds.
const (
	answerTokens = 300
	tokenBytes   = 5
	tokenGap     = 20 * time.Millisecond
)

// scriptAnswer sets b.answer, and makes the model stream it.
func (b *appsBench) scriptAnswer() {
	nonASCII := regexp.MustCompile(`[^[:ascii:]]`) // so that no token ends within a character
	for len(b.answer) < answerTokens*tokenBytes {
		b.answer += nonASCII.ReplaceAllString(b.nextText(), "")
	}
	b.answer = b.answer[:answerTokens*tokenBytes]
	gap := min(tokenGap, b.duration/50) // shorter with a -time under a second
	reply := modeltest.Reply{Before: func(int) { time.Sleep(gap) }}
	for token := range slices.Chunk([]byte(b.answer), tokenBytes) {
		reply.Text = append(reply.Text, string(token))
	}
	b.model.Respond(func(modeltest.Request) modeltest.Reply { return reply })
}

// awaitAnswer waits until a screen has a finished row with the model's answer.
func (s *appSite) awaitAnswer(
	ctx context.Context, c *screen, textColumn, stateColumn string,
) error {
	return c.await(ctx, "the model's answer", func() bool {
		for _, row := range c.live[mainQuery].rows {
			if row[stateColumn] == "done" && row[textColumn] == s.answer {
				return true
			}
		}
		return false
	})
}

// streamedAnswer measures an answer in a room of ten, and the bytes that each member receives.
func (s *appSite) streamedAnswer(ctx context.Context) error {
	flow, err := os.ReadFile(filepath.Join(s.app.dir, "scripts", "assistant.sql"))
	if err != nil {
		return err
	}
	settings := strings.NewReplacer("{{model}}", "'mock'",
		"{{url}}", "'"+s.model.URL(modelapi.OpenAI)+"/chat/completions'")
	err = s.asRoot(ctx, strings.TrimRight(settings.Replace(s.adapt(flow)), ";\n"),
		"ALTER FLOW chat.assistant SET (secret_key = '"+modeltest.Secret+"')")
	if err != nil {
		return err
	}
	room, err := s.openRoom(ctx, 10, s.openChat)
	if err := cmp.Or(err, s.settle(ctx)); err != nil {
		return err
	}
	before := s.received.Load()
	cost, err := s.cost(ctx, 1, 1, func(int) error {
		if _, err := s.deliver(ctx, room, room[0], "@assistant hello"); err != nil {
			return err
		}
		return together(len(room), func(i int) error {
			return s.awaitAnswer(ctx, room[i], "text", "assistant")
		})
	})
	if err := s.reportCost("answer", cost, err); err != nil {
		return err
	}
	return cmp.Or(s.figure("stream", float64(s.received.Load()-before)/float64(len(room))/1000, "KB"),
		s.measureFloor(ctx, "answer", len(room)))
}

// assistantAnswers measures ten concurrent answers in the assistant template.
func (s *appSite) assistantAnswers(ctx context.Context) error {
	err := s.asRoot(ctx, "GRANT INSERT ON app.turns TO user") // for the earlier turns
	if err != nil {
		return err
	}
	users := s.newUsers(10)
	err = together(len(users), func(i int) error { return s.openAssistant(ctx, users[i]) })
	if err != nil {
		return err
	}
	cost, err := s.cost(ctx, 1, len(users), func(i int) error {
		c, question := s.screens[i], s.in("", askSQL, map[string]any{
			"prompt": s.nextText(), "chat_id": 1, "attachment": nil, "replaces": nil})
		question.RequestID = ordinaryID()
		if err := s.exec(ctx, c.chatUser, question); err != nil {
			return err
		}
		return s.awaitAnswer(ctx, c, "answer", "state")
	})
	if err := s.reportCost("assistant", cost, err); err != nil {
		return err
	}
	return s.measureFloor(ctx, "assistant", len(users))
}

// openAssistant gives a user ten earlier turns, and opens their screen.
func (s *appSite) openAssistant(ctx context.Context, u chatUser) error {
	const insert = "INSERT INTO turns (chat, question, answer, state, cost) " +
		"VALUES (1, ?, ?, 'done', 1)"
	err := s.exec(ctx, u, s.in("", openWalletSQL))
	for i := 0; i < 10 && err == nil; i++ {
		err = s.exec(ctx, u, s.in("", insert, s.nextText(), "Earlier: "+s.answer))
	}
	if err != nil {
		return err
	}
	err = harness.Eventually(ctx, func() error {
		missing, err := s.post(ctx, u, s.in("", "SELECT id FROM turns WHERE meaning IS NULL"))
		if err == nil && len(missing.Rows) > 0 {
			err = fmt.Errorf("%d turns have no embedding", len(missing.Rows))
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = s.openScreen(ctx, u, liveQuery{mainQuery, "id", s.in("", turnsSQL, 1), nil},
		liveQuery{"chats", "id", s.in("", chatsSQL, 100), nil},
		liveQuery{"title", "id", s.in("", chatTitleSQL, 1), nil},
		liveQuery{"wallet", "id", s.in("", walletSQL), nil},
		liveQuery{"notes", "id", s.in("", notesSQL), nil})
	return err
}
