package main

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The table that moves to the cold tier, and whose rows they are.
const (
	coldTable   = "bench.talk"
	coldColumns = "(conversation BIGINT NOT NULL, id BIGINT NOT NULL, author BIGINT NOT NULL, " +
		"likes BIGINT NOT NULL, content TEXT NOT NULL, PRIMARY KEY (conversation, id))"
	coldUser    = "reader0"
	mostLikes   = 1000
	manyAuthors = 977
	rounds      = 7 // runs whose median is reported
)

// message is a row of the table.
type message struct {
	conversation, id, author, likes int
	content                         string
}

// messageOf returns row n of a conversation, the same in every run.
func messageOf(conversation, n int) message {
	m := message{conversation: conversation, id: n,
		author: n * 31 % manyAuthors, likes: n * 7919 % mostLikes}
	from := n * 13 % 40
	m.content = fmt.Sprintf("%d: %s, said %d", n*7919%100_003, content[from:from+60+n%90], n%89)
	return m
}

func (b *bench) setUpCold(ctx context.Context, env ...string) (*server, error) {
	return b.setUp(ctx, []string{"CREATE USER TABLE " + coldTable + " " + coldColumns + hot}, env...)
}

// talk inserts the rows from, to of a conversation.
func (s *server) talk(ctx context.Context, conversation, from, to int) error {
	return s.talkAs(ctx, coldUser, conversation, from, to)
}

func (s *server) talkAs(ctx context.Context, who string, conversation, from, to int) error {
	const batch = 500
	user := s.root().WithUser(who)
	for at := from; at < to; at += batch {
		var rows []string
		for n := at; n < min(at+batch, to); n++ {
			m := messageOf(conversation, n)
			rows = append(rows, fmt.Sprintf("(%d, %d, %d, %d, '%s')",
				m.conversation, m.id, m.author, m.likes, m.content))
		}
		_, err := user.SQL(ctx, "INSERT INTO "+coldTable+
			" (conversation, id, author, likes, content) VALUES "+strings.Join(rows, ", "))
		if err != nil {
			return err
		}
	}
	return nil
}

// files returns the segments of the server's storage.
func (s *server) files() (paths []string, err error) {
	root := filepath.Join(s.DataDir(), "cold")
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".parquet") {
			paths = append(paths, path)
		}
		return err
	})
	return paths, err
}

// job starts work in the background and waits until it has completed.
func (s *server) job(ctx context.Context, sql string) (time.Duration, error) {
	from := time.Now()
	r, err := s.root().SQL(ctx, sql)
	if err != nil {
		return 0, err
	}
	for _, row := range r.Strings() {
		id := row[0]
		if strings.HasPrefix(sql, "BACKUP") { // whose own id is first
			id = row[1]
		}
		r, err := s.root().SQL(ctx, "WAIT FOR JOB '"+id+"' TIMEOUT '10m'")
		if err != nil {
			return 0, err
		}
		if !strings.Contains(fmt.Sprint(r.Strings()), "completed") {
			return 0, fmt.Errorf("%s: its job is %v", sql, r.Strings())
		}
	}
	return time.Since(from), nil
}

// medianTime runs something several times and returns the time in the middle.
func medianTime(run func() error) (time.Duration, error) {
	var took []time.Duration
	for range rounds {
		from := time.Now()
		if err := run(); err != nil {
			return 0, err
		}
		took = append(took, time.Since(from))
	}
	slices.Sort(took)
	return took[rounds/2], nil
}
