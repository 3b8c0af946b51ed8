package ws

import (
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// The encoding of a live query's message can be far larger than its stored rows: a
// select list may repeat a column, each row repeats the names, and JSON escapes a
// control character as six bytes. So a large message is charged from before it is
// encoded until it is written. If the charge is refused, the subscription ends.

// maxEscape is the most bytes that one byte of a text takes in JSON.
const maxEscape = 6

// chargeLive charges memory for sending a live query's message m. The account is nil if m is small.
func (c *conn) chargeLive(s *sub, source *live.Subscription, m live.Message) (
	*memory.Account, error,
) {
	switch m := m.(type) {
	case live.Batch:
		if len(m.Rows) == 0 {
			return nil, nil
		}
		return c.chargeSize(rowsSize(m.Rows) + encodedSize(source.Columns(), m.Rows))
	case live.Changed:
		return c.chargeChange(s.dialect, m.Event)
	}
	return nil, nil
}

func (c *conn) chargeSize(size int64) (*memory.Account, error) {
	if size <= memory.Allowance {
		return nil, nil
	}
	account := c.openAccount(c.lastIdentity())
	return account, account.Grow(size)
}

// chargeChange encodes a large change and charges memory for it. Subscribers share the encoding, so
// only the first is charged, unless the limit on queued bytes (Options.Total) is exceeded.
func (c *conn) chargeChange(d liveDialect, e *live.Event) (account *memory.Account, err error) {
	size := changeSize(e)
	if maxEscape*size <= memory.Allowance {
		return nil, nil
	}
	body, err := e.TryEncoded(func(e *live.Event) (_ []byte, err error) {
		size += encodedSize(e.Columns, e.Rows) + encodedSize(e.OldColumns, e.Old)
		if e.Append != nil {
			size += escapedSize(e.Append.Text)
		}
		if account, err = c.chargeSize(size); err != nil {
			return nil, err
		}
		return d.encode()(e), nil
	})
	if err == nil && account == nil && c.srv.opts.Total.Over() {
		return c.chargeSize(int64(len(body)))
	}
	return account, err
}

// chargePolled charges memory for the messages of a slow poll while they wait to be written. If the
// charge is refused, it replaces them with a message that ends the subscription.
func (c *conn) chargePolled(msgs []live.Message) ([]live.Message, *memory.Account) {
	var size int64
	for _, m := range msgs {
		switch m := m.(type) {
		case live.Batch:
			size += rowsSize(m.Rows)
		case live.Changed:
			size += changeSize(m.Event)
		}
	}
	account, err := c.chargeSize(size)
	if err != nil {
		return []live.Message{live.Ended{Reason: live.Failed, Err: err}}, account
	}
	return msgs, account
}

// changeSize returns the memory of a change's values and names.
func changeSize(e *live.Event) int64 {
	size := rowsSize(e.Rows) + rowsSize(e.Old)
	for _, columns := range [...][]result.Column{e.Columns, e.OldColumns} {
		for i := range columns {
			size += int64(len(columns[i].Name))
		}
	}
	if e.Append != nil {
		size += int64(len(e.Append.Text))
	}
	return size
}

func rowsSize(rows [][]value.Value) (size int64) {
	for _, row := range rows {
		for i := range row {
			size += int64(row[i].Size())
		}
	}
	return size
}

// encodedSize estimates the size of rows as JSON objects.
func encodedSize(columns []result.Column, rows [][]value.Value) (size int64) {
	const scalarBytes, vectorGrowth = 24, 4
	for i := range columns {
		size += int64(len(rows)) * (escapedSize(columns[i].Name) + scalarBytes)
	}
	for _, row := range rows {
		for _, v := range row {
			switch n := int64(len(v.Str())); v.Kind() {
			case value.Text:
				size += escapedSize(v.Str())
			case value.Embedding:
				size += vectorGrowth * n
			case value.Bytes:
				size += n * 4 / 3
			default:
				size += n
			}
		}
	}
	return size
}

// escapedSize estimates the size of a text in JSON.
func escapedSize(text string) int64 {
	size := len(text)
	for i := range len(text) {
		if c := text[i]; c < ' ' && c != '\n' {
			size += maxEscape - 1
		}
	}
	return int64(size)
}
