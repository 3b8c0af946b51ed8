package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

const (
	historyColumns = " (id BIGINT PRIMARY KEY, content TEXT NOT NULL)"
	withHistory    = " WITH (FLUSH_POLICY = 'none', HISTORY = '30d')"

	changesPerLabel = 10
	fewRows         = 1000
)

// history measures what HISTORY and labels add to an insert, and whether the cost of an undo
// depends on the size of the table.
func (b *bench) history(ctx context.Context) error {
	if err := b.historyInserts(ctx); err != nil {
		return err
	}
	return b.historyUndos(ctx)
}

// insertSide inserts single rows for a new user. Labels change after changesPerLabel rows.
func (s *server) insertSide(name, table, user string, labelled bool) (side, func(), error) {
	c, err := s.dial(user)
	if err != nil {
		return side{}, nil, err
	}
	var body []byte
	id, count := 0, blackbox.RowCount(1)
	return side{name, s.PID(), func(int) error {
		body = fmt.Appendf(body[:0], `{"sql":"INSERT INTO bench.%s VALUES ($1, $2)","params":[%d,%q]`,
			table, id, content)
		if labelled {
			body = fmt.Appendf(body, `,"label":"turn-%d"`, id/changesPerLabel)
		}
		id++
		return c.Ask(append(body, '}'), count)
	}}, c.Close, nil
}

// historyInserts compares inserts with those into a database in which no table has HISTORY.
func (b *bench) historyInserts(ctx context.Context) (err error) {
	const plain = "CREATE USER TABLE bench.plain" + historyColumns + hot
	without, err := b.setUp(ctx, []string{plain})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, without.close()) }()
	with, err := b.setUp(ctx,
		[]string{plain, "CREATE USER TABLE bench.kept" + historyColumns + withHistory})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, with.close()) }()
	for _, load := range []struct {
		name, table, conditions string
		labelled                bool
	}{
		{"other", "plain", "into a table without HISTORY, beside one that has it", false},
		{"kept", "kept", "into a table with HISTORY", false},
		{"labelled", "kept", "into a table with HISTORY, with a new label every ten rows", true},
	} {
		own, closeOwn, err := with.insertSide("own", load.table, load.name, load.labelled)
		if err != nil {
			return err
		}
		defer closeOwn()
		base, closeBase, err := without.insertSide("base", "plain", load.name, false)
		if err != nil {
			return err
		}
		defer closeBase()
		err = b.compareSides(ctx, Figure{Name: "history_insert_" + load.name, Durability: "sync",
			Conditions: "rows of 200 bytes " + load.conditions + "; the base has no HISTORY"}, own, base)
		if err != nil {
			return err
		}
	}
	return nil
}

// historyUndos compares undos in a large table with those in a small one.
func (b *bench) historyUndos(ctx context.Context) (err error) {
	var sides []side
	for i, rows := range []int{b.million, fewRows} {
		s, startErr := b.setUp(ctx,
			[]string{"CREATE USER TABLE bench.kept" + historyColumns + withHistory})
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, s.close()) }()
		c, err := s.dial("writer")
		if err != nil {
			return err
		}
		defer c.Close()
		step, err := prepareUndos(c, rows)
		if err != nil {
			return err
		}
		sides = append(sides, side{[]string{"many", "few"}[i], s.PID(), step})
	}
	return b.compareSides(ctx, Figure{Name: "history_undo", Durability: "sync",
		Conditions: fmt.Sprintf("%d changes among %d rows and among %d", changesPerLabel, b.million,
			fewRows)}, sides...)
}

// oldLabels is how many labels lie before all other rows.
const oldLabels = 50

// prepareUndos fills a table, first with labels and then without. The returned step undoes one of
// those labels, and then undoes that undo, so that the label can be undone again.
func prepareUndos(c *blackbox.Wire, rows int) (step func(int) error, err error) {
	insert := func(first, n int, label string) error {
		values := make([]string, n)
		for i := range values {
			values[i] = fmt.Sprintf("(%d, '%s')", first+i, content)
		}
		return c.Ask(fmt.Appendf(nil, `{"sql":"INSERT INTO bench.kept VALUES %s","label":%q}`,
			strings.Join(values, ", "), label), blackbox.RowCount(n))
	}
	for i := 0; i < oldLabels && err == nil; i++ {
		err = insert(i*changesPerLabel, changesPerLabel, fmt.Sprint("turn-", i))
	}
	const batch = 500
	for id := oldLabels * changesPerLabel; id < rows && err == nil; id += batch {
		err = insert(id, min(batch, rows-id), "")
	}
	undos := 0
	undo := func(label string) error {
		undos++
		return c.Ask(fmt.Appendf(nil, `{"sql":"UNDO CHANGES LABEL '%s'","label":"undo-%d"}`, label,
			undos), fmt.Appendf(nil, `[["undo-%d","%d","0",`, undos, changesPerLabel))
	}
	return func(int) error {
		if err := undo(fmt.Sprint("turn-", undos/2%oldLabels)); err != nil {
			return err
		}
		return undo(fmt.Sprint("undo-", undos))
	}, err
}
