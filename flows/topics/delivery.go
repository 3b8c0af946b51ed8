package topics

import (
	"context"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/applied"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

var _ topics.Deliveries = (*Service)(nil)

// maxHidden is the longest time for which one request can hide a message.
const maxHidden = 30 * 24 * time.Hour

// deferral is an EXTEND or a NACK: both set the time of a message's next delivery.
type deferral struct {
	Group  string        `json:"group"`
	Offset int64         `json:"offset"`
	For    time.Duration `json:"for,omitempty"`

	Request *requestID `json:"request,omitempty"` // of a NACK that may be repeated
	Release bool       `json:"release,omitempty"` // see topics.NackOptions
}

func checkHidden(name string, d time.Duration) error {
	if d < 0 || d > maxHidden {
		return fault.New(fault.InvalidParameter, "%s is out of range; use 0 to 30 days, not %s", name, d)
	}
	return nil
}

func (s *Service) checkVisibility(n *ast.Consume) error {
	switch {
	case n.Visibility == 0:
		return nil
	case n.Group == "":
		return fault.New(fault.InvalidParameter,
			"a visibility timeout needs a consumer group; without one, no message is hidden")
	}
	return checkHidden("the visibility timeout", n.Visibility)
}

// Extend implements topics.Deliveries.
func (s *Service) Extend(ctx context.Context, n *ast.Extend) error {
	if err := checkHidden("the extension", n.By); err != nil {
		return err
	}
	_, err := s.askAbout(ctx, &n.Delivery, &request{Extend: &deferral{Group: n.Group, Offset: n.Offset,
		For: n.By}})
	return err
}

// Nack implements topics.Deliveries.
func (s *Service) Nack(ctx context.Context, n *ast.Nack, o topics.NackOptions) (
	dead bool, err error,
) {
	if err := checkHidden("the delay", n.Delay); err != nil {
		return false, err
	}
	d := &deferral{Group: n.Group, Offset: n.Offset, For: n.Delay, Release: o.Release}
	if o.Request != nil {
		d.Request = &requestID{[]byte(o.Request.ID), o.Request.Hash}
	}
	a, err := s.askAbout(ctx, &n.Delivery, &request{Nack: d})
	return a.Count > 0, err
}

// askAbout sends a request to the leader of a delivered message's partition.
func (s *Service) askAbout(ctx context.Context, d *ast.Delivery, r *request) (response, error) {
	t, err := s.find(ctx, d.Topic, d.Partition)
	if err != nil {
		return response{}, err
	}
	if d.Partition < 0 && t.Partitions > 1 {
		return response{}, needsPartition(t, d.Offset)
	}
	return s.askPartition(ctx, t, max(d.Partition, 0), r)
}

func (s *Service) askPartition(ctx context.Context, t *Topic, partition int, r *request) (
	response, error,
) {
	r.Topic, r.Partition = t.ID, partition
	if of := applied.RequestOf(ctx); of != nil { // partitions may share a shard
		r.ID = &requestID{[]byte(of.PartID("p" + strconv.Itoa(partition))), of.Hash}
	}
	return s.ask(ctx, topics.ShardOf(t.ID, partition, s.DB.Shards()), r)
}

func needsPartition(t *Topic, offset int64) error {
	return fault.New(fault.InvalidParameter, "each partition of topic %s has its own "+
		"offsets; specify the PARTITION that offset %d belongs to", t.Name, offset)
}

func notDelivered(group string, offset int64) error {
	return fault.New(fault.OffsetOutOfRange,
		"offset %d is out of range; it has not been delivered to group %s", offset, group)
}

// find returns the item that a request refers to, which a consumer has been given.
func (d *deferral) find(g *group) (*item, error) {
	i, found := g.search(d.Offset)
	switch {
	case found && g.items[i].claim != 0:
		return &g.items[i], nil
	case found || d.Offset >= g.next:
		return nil, notDelivered(d.Group, d.Offset)
	}
	return nil, fault.New(fault.NotFound, "group %s no longer holds offset %d; the message was "+
		"acknowledged, skipped or became a dead letter, so stop processing it", d.Group, d.Offset)
}

func (p *partition) extend(ctx context.Context, d *deferral, r *record) error {
	return p.withOnce(ctx, d.Group, r, func(g *group, _ bool) (bool, []writeset.Write, error) {
		it, err := d.find(g)
		if err != nil {
			return false, nil, err
		}
		if g.nacked(it) {
			return false, nil, fault.New(fault.NotFound, "group %s no longer holds offset %d; the "+
				"message was given back with NACK, so stop processing it", d.Group, d.Offset)
		}
		return g.extend(it, p.Now().Add(d.For)), nil, nil
	})
}

// nack gives a message back, and returns 1 if it became a dead letter.
func (p *partition) nack(ctx context.Context, d *deferral) (buried int, err error) {
	var repeated bool
	record := d.Request.newRecord()
	for _, shorten := range []bool{false, true} { // see give
		err = p.withOnce(ctx, d.Group, record, func(g *group, _ bool) (bool, []writeset.Write, error) {
			it, err := d.find(g)
			if err != nil {
				return false, nil, err
			}
			record.setResult(0)
			if buried, repeated = 0, g.nacked(it); d.Release && !repeated {
				it.tries--
			}
			if d.Release || it.tries < p.opts.Deliveries {
				g.nack(it, p.Now().Add(d.For))
				return true, nil, nil
			}
			letters, err := p.bury(d.Group, []item{*it}, shorten)
			g.remove(func(it *item) bool { return it.offset == d.Offset })
			buried = len(letters)
			record.setResult(buried)
			return true, letters, err
		})
		if !fault.Is(err, fault.PayloadTooLarge) {
			break
		}
	}
	if err != nil {
		return 0, err
	}
	if record != nil && record.repeat {
		return record.result()
	}
	if !repeated && !d.Release {
		p.counters.failed.Add(1)
	}
	p.counters.givenUp.Add(int64(buried))
	p.tell()
	return buried, nil
}

// extend hides an item's claim until a time, and reports whether that is later than before. It also
// renews a claim that has timed out, since no other consumer has taken the item.
func (g *group) extend(it *item, until time.Time) bool {
	c := g.claims[it.claim]
	if !until.After(c.Until) {
		return false
	}
	c.Until = until
	return true
}

// nack moves an item to a claim of its own, which ends at a time. That claim follows the old one,
// so an ACK of the item's offset still covers the messages before it in the response.
func (g *group) nack(it *item, until time.Time) {
	if g.nacked(it) {
		g.claims[it.claim].Until = until
		return
	}
	g.last++
	g.claims[g.last] = &topicdoc.Claim{ID: g.last, Prev: it.claim, End: it.offset + 1, Until: until,
		Solo: true, Nacked: true}
	it.claim = g.last
	g.forget()
}

// nacked reports whether an item was given back, and has not been delivered since.
func (g *group) nacked(it *item) bool {
	c := g.claims[it.claim]
	return c != nil && c.Nacked
}

// heldEndingAt returns a claim that ends at an offset and that a consumer still holds, or nil.
func (g *group) heldEndingAt(offset int64, now time.Time) *topicdoc.Claim {
	for _, c := range g.claims {
		if c.End == offset && !c.Nacked && now.Before(c.Until) {
			return c
		}
	}
	return nil
}

func countTimeouts(items []item) (n int) {
	for i := range items {
		if items[i].timedOut {
			n++
		}
	}
	return n
}
