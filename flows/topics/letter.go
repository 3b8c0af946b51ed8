package topics

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// bury returns the writes that keep messages as dead letters, with shorten without their
// large payloads.
func (p *partition) bury(group string, dead []item, shorten bool) (
	writes []writeset.Write, err error,
) {
	if len(dead) == 0 {
		return nil, nil
	}
	v := p.DB.View()
	defer v.Release()
	found := make(map[int64]stored, len(dead))
	if err := p.visit(v, dead, func(it *item, m *stored) { found[it.offset] = *m }); err != nil {
		return nil, err
	}
	letters := catalog.KeptTopicLetters.On(p.shard)
	for i := range dead {
		it := &dead[i]
		name := p.letter(it.offset, group)
		l := letterDoc{stored: found[it.offset], Group: group}
		seq, err := letters.Get(p.DB, v, name, &l) // a letter outlives its message
		if err != nil {
			return nil, err
		}
		gone, err := p.erased(l.Owner, l.Seq) // the erasure may be past the dead letters already
		if err != nil {
			return nil, err
		}
		if gone || l.Seq == 0 {
			continue
		}
		if shorten {
			l.cut()
		}
		l.Tries, l.At, l.Again = it.tries, p.Now().UTC(), false
		w, err := letters.Put(name, l, seq)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	return writes, nil
}

// mostRetried is how many dead letters of a partition one request delivers again.
const mostRetried = 1000

// retry delivers dead letters of a group again, in as many commands as their size takes.
func (p *partition) retry(ctx context.Context, r *retried, id *requestID) (count int, err error) {
	from, to := p.prefix(), behind(p.prefix())
	if r.Offset >= 0 {
		from, to = p.at(r.Offset), p.at(r.Offset+1)
	}
	for from != "" && count < mostRetried {
		var step struct {
			Count int    `json:"count"`
			Next  string `json:"next"`
		}
		once := id.newRecord()
		if once != nil { // each command has its own record
			once.ID += "/" + strconv.Itoa(count)
		}
		err = p.withOnce(ctx, r.Group, once, func(g *group, _ bool) (bool, []writeset.Write, error) {
			if count == 0 && len(g.items) > mostOpen {
				return false, nil, fault.New(fault.QuotaExceeded,
					"group %s has more than %d unacknowledged messages; let its consumers catch "+
						"up first", r.Group, mostOpen)
			}
			writes, next, err := p.revive(g, r.Group, from, to, mostRetried-count)
			step.Count, step.Next = len(writes), next
			if err == nil && once != nil {
				once.Result, err = json.Marshal(step)
			}
			return len(writes) > 0, writes, err
		})
		if err == nil && once != nil && once.repeat {
			err = json.Unmarshal(once.Result, &step)
		}
		if err != nil {
			return count, err
		}
		from, count = step.Next, count+step.Count
		p.tell()
	}
	return count, nil
}

// revive puts up to most dead letters between two names back into their group, and returns the
// writes that mark them. next is the name to go on with, "" at the end.
func (p *partition) revive(g *group, group, from, to string, most int) (
	writes []writeset.Write, next string, err error,
) {
	v := p.DB.View()
	defer v.Release()
	size := 0
	err = p.eachLetter(v, p.shard, from, to,
		func(name string, offset int64, seq clock.Seq, l *letterDoc) error {
			if l.Group != group || l.Again {
				return nil
			}
			if len(writes) == most || size > answerBytes {
				next = name
				return errEnough
			}
			l.Again = true
			w, err := catalog.KeptTopicLetters.Put(name, l, seq)
			writes, size = append(writes, w), size+len(l.Payload)
			g.restore(offset, l.orderKey(p.byOwner))
			return err
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return writes, next, err
}
