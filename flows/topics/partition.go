package topics

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// partition is a partition of a topic on the node that leads its shard. What counts is stored; here
// is who waits.
type partition struct {
	*Service
	place
	shard ident.ShardID
	turn  chan struct{} // has a token while messages are written

	byOwner  bool // see Topic.ByOwner
	counters counters

	mu      sync.Mutex
	waiting []*arrival    // one for each sender that waits
	news    chan struct{} // closed when a consumer may get something
	members map[string]*member
}

// parcel is what the leader of a shard of rows sends to a partition, in the order of seqs.
type parcel struct {
	Shard    ident.ShardID `json:"shard"`
	Messages []sent        `json:"messages"`
	Level    int           `json:"level,omitempty"` // of the shard; see marks.go
}

// sent is a message on its way.
type sent struct {
	stored
	From int `json:"from"` // number of the source
}

// arrival is a parcel that is not written yet.
type arrival struct {
	*parcel
	done chan error
}

// Bounds of one command. One message may be larger.
const (
	batchMessages = 1000
	batchBytes    = 1 << 20
)

// send adds messages to the partition, and returns when they are durable. Those that are there
// already are left out. Parcels of several shards that wait are written together.
func (p *partition) send(ctx context.Context, all *parcel) error {
	a := &arrival{all, make(chan error, 1)}
	p.mu.Lock()
	p.waiting = append(p.waiting, a)
	p.mu.Unlock()
	select {
	case err := <-a.done:
		return err
	case p.turn <- struct{}{}:
	case <-ctx.Done():
		p.mu.Lock()
		p.waiting = slices.DeleteFunc(p.waiting, func(other *arrival) bool { return other == a })
		p.mu.Unlock()
		return fault.From(ctx.Err()) // it may be written, and is left out when it comes again
	}
	defer func() { <-p.turn }()
	for {
		select {
		case err := <-a.done:
			return err
		default:
		}
		round := p.round()
		err := system.Retry(ctx, func() error { return p.write(ctx, round) })
		for _, a := range round {
			a.done <- err
		}
	}
}

// round takes parcels that go into one command.
func (p *partition) round() (round []*arrival) {
	p.mu.Lock()
	defer p.mu.Unlock()
	count, size := 0, 0
	for len(p.waiting) > 0 {
		a := p.waiting[0]
		for i := range a.Messages {
			size += a.Messages[i].size()
		}
		if count += len(a.Messages); len(round) > 0 && (count > batchMessages || size > batchBytes) {
			break
		}
		round = append(round, a)
		p.waiting[0] = nil
		p.waiting = p.waiting[1:]
	}
	return round
}

// write gives messages their offsets.
func (p *partition) write(ctx context.Context, round []*arrival) error {
	if err := p.check(); err != nil {
		return err
	}
	v := p.DB.View()
	defer v.Release()
	var end endDoc
	seq, err := catalog.KeptTopicEnds.On(p.shard).Get(p.DB, v, p.prefix(), &end)
	if err != nil {
		return err
	}
	known := marks{partition: p, view: v, byName: make(map[string]*mark)}
	batch := batchDoc{Time: p.Now().UTC()}
	for _, a := range round {
		end.Level = max(end.Level, a.Level)
		for i := range a.Messages {
			m := &a.Messages[i]
			gone, err := p.erased(m.Owner, m.Seq)
			isNew := false
			if err == nil && !gone {
				isNew, err = known.take(a.parcel, m, end.Level)
			}
			if err != nil {
				return err
			}
			if isNew {
				batch.Messages = append(batch.Messages, m.stored)
			}
		}
	}
	if len(batch.Messages) == 0 {
		return nil
	}
	first := end.Next
	end.Next += int64(len(batch.Messages))
	var writes []writeset.Write
	put := func(k *catalog.Kept, name string, doc any, seq clock.Seq) {
		w, failed := k.Put(name, doc, seq)
		if failed != nil {
			err = failed
		}
		writes = append(writes, w)
	}
	put(catalog.KeptTopicEnds, p.prefix(), end, seq)
	put(catalog.KeptTopicMessages, p.at(first), batch, 0)
	for name, m := range known.byName {
		if m.raised {
			put(catalog.KeptTopicEnds, name, m.takenDoc, m.stored)
		}
	}
	if err != nil {
		return err
	}
	if err := p.On(p.shard).Write(ctx, writes...); err != nil {
		return err
	}
	p.counters.stored.Add(int64(len(batch.Messages)))
	p.tell()
	return p.forget(ctx, first, batch)
}

// forget removes messages about users who were erased while the messages were written. What looks
// for those that are there may have come before.
func (p *partition) forget(ctx context.Context, first int64, batch batchDoc) error {
	changed := false
	for i := range batch.Messages {
		m := &batch.Messages[i]
		gone, err := p.erased(m.Owner, m.Seq)
		if err != nil {
			return err
		}
		if gone {
			*m, changed = stored{}, true
		}
	}
	if !changed {
		return nil
	}
	on := p.On(p.shard)
	return system.Retry(ctx, func() error {
		seq, err := on.Get(catalog.KeptTopicMessages, p.at(first), new(batchDoc))
		if err != nil || seq == 0 {
			return err
		}
		return on.Put(ctx, catalog.KeptTopicMessages, p.at(first), batch, seq)
	})
}

// tell wakes consumers who wait.
func (p *partition) tell() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.news)
	p.news = make(chan struct{})
}

func (p *partition) listen() chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.news
}

// end returns the offset of the next message.
func (p *partition) end() (int64, error) {
	v := p.DB.View()
	defer v.Release()
	var end endDoc
	_, err := catalog.KeptTopicEnds.On(p.shard).Get(p.DB, v, p.prefix(), &end)
	return end.Next, err
}

// check returns an error if the topic was dropped, or if this node no longer leads the shard.
func (p *partition) check() error {
	if p.Service.topic(p.place.topic) == nil {
		return errDropped
	}
	if !p.Leads(p.shard) {
		return replica.NotLeading(p.shard)
	}
	return nil
}

// lookAgain is how often who waits makes sure that this node still leads the shard.
const lookAgain = time.Second
