package topics

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/system"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/result"
	"github.com/kalamdb/kalamdb-go/store"
)

// listed is a consumer group of a partition, or a dead letter.
type listed struct {
	Topic     int        `json:"topic"`
	Partition int        `json:"partition"`
	Group     string     `json:"group"`
	Acked     int64      `json:"acked,omitempty"`
	Next      int64      `json:"next,omitempty"`
	InFlight  int        `json:"in_flight,omitempty"`
	Backlog   *int64     `json:"backlog,omitempty"` // nil from a node of release 0.2
	Updated   time.Time  `json:"updated"`
	Offset    int64      `json:"offset,omitempty"`
	Letter    *letterDoc `json:"letter,omitempty"`
}

// Bounds of what one shard lists.
const (
	mostListed  = 10_000
	listedBytes = 32 << 20 // of the payloads of dead letters
)

// Rows implements topics.Topics.
func (s *Service) Rows(ctx context.Context, t system.Table) (rows [][]value.Value, err error) {
	all := s.list()
	if t == system.Topics {
		for _, t := range all {
			rows = append(rows, t.row(s.trouble(ctx, t)))
		}
		return rows, nil
	}
	names, shards := make(map[int]string), make(map[ident.ShardID]bool)
	for _, t := range all {
		names[t.ID] = t.Name
		for p := range t.Partitions {
			shards[topics.ShardOf(t.ID, p, s.DB.Shards())] = true
		}
	}
	var found []listed
	for on := range shards {
		a, err := s.ask(ctx, on, &request{List: string(t)})
		if err != nil {
			return nil, err
		}
		found = append(found, a.Rows...)
	}
	slices.SortFunc(found, func(a, b listed) int {
		return cmp.Or(cmp.Compare(names[a.Topic], names[b.Topic]), cmp.Compare(a.Group, b.Group),
			cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	for i := range found {
		if names[found[i].Topic] != "" { // else it was dropped
			rows = append(rows, found[i].row(names[found[i].Topic]))
		}
	}
	return rows, nil
}

func (t *Topic) row(message string) []value.Value {
	sources := make([]json.RawMessage, 0, len(t.Sources))
	for i := range t.Sources {
		src := &t.Sources[i]
		text, err := json.Marshal(struct {
			On      []string `json:"on"`
			Payload string   `json:"payload"`
			Table   string   `json:"table"`
			Where   string   `json:"where,omitempty"`
		}{src.Ops, src.Payload, src.table(), src.Where})
		if err == nil { // there is nothing that has no JSON
			sources = append(sources, text)
		}
	}
	text, err := json.Marshal(sources)
	if err != nil {
		text = []byte("[]")
	}
	ordering := "row"
	if t.ByOwner {
		ordering = "owner"
	}
	return []value.Value{result.Text(t.Name), value.NewInt(value.Int32, int64(t.Partitions)),
		value.NewString(value.JSON, string(text)), result.TextOrNull(message), result.Text(t.By),
		result.Time(t.Created), result.Text(ordering)}
}

func (l *listed) row(topic string) []value.Value {
	row := []value.Value{result.Text(topic), result.Text(l.Group),
		value.NewInt(value.Int32, int64(l.Partition))}
	if d := l.Letter; d != nil {
		return append(row, value.NewBigInt(l.Offset), result.TextOrNull(d.Key),
			value.NewString(value.JSON, string(d.Payload)), result.TextOrNull(d.Owner.Shown()),
			result.Text(d.Op), result.Text(d.Source), value.NewInt(value.Int32, int64(d.Tries)),
			result.Time(d.At))
	}
	acked := value.NullValue
	if l.Acked >= 0 {
		acked = value.NewBigInt(l.Acked)
	}
	backlog := value.NullValue
	if l.Backlog != nil {
		backlog = value.NewBigInt(*l.Backlog)
	}
	return append(row, acked, value.NewBigInt(l.Next), value.NewBigInt(int64(l.InFlight)),
		result.Time(l.Updated), backlog)
}

// listHere returns what a system table has of a shard that this node leads.
func (s *Service) listHere(on ident.ShardID, table string) (rows []listed, err error) {
	v := s.DB.View()
	defer v.Release()
	if table == string(system.TopicLetters) {
		size := 0
		err = s.eachLetter(v, on, "", behindAll, func(name string, offset int64, _ clock.Seq,
			l *letterDoc,
		) error {
			at, _, err := placeOf(name)
			if err != nil || l.Again {
				return err
			}
			rows = append(rows, listed{Topic: at.topic, Partition: at.partition, Group: l.Group,
				Offset: offset, Letter: l})
			if size += len(l.Payload); len(rows) == mostListed || size > listedBytes {
				return errEnough
			}
			return nil
		})
		if errors.Is(err, errEnough) {
			err = nil
		}
		return rows, err
	}
	now := s.Now()
	err = catalog.KeptTopicGroups.On(on).Between(s.DB, v, "", behindAll, false,
		func(name string, _ clock.Seq, decode func(any) error) error {
			var d topicdoc.Group
			at, group, err := placeOf(name)
			if err == nil {
				err = decode(&d)
			}
			if err != nil {
				return err
			}
			first, end, err := s.storedRange(v, on, at)
			if err != nil {
				return err
			}
			g := groupOf(&d)
			backlog, _ := g.backlog(first, end)
			rows = append(rows, listed{Topic: at.topic, Partition: at.partition, Group: group,
				Acked: g.acked(), Next: end, InFlight: g.inFlight(now), Updated: d.Updated,
				Backlog: &backlog})
			if len(rows) == mostListed {
				return errEnough
			}
			return nil
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return rows, err
}

// behindAll is greater than the names of all documents.
const behindAll = ":"

// eachLetter calls f with the dead letters whose names are from lo to below hi.
func (s *Service) eachLetter(v *store.View, on ident.ShardID, lo, hi string,
	f func(name string, offset int64, seq clock.Seq, l *letterDoc) error,
) error {
	return catalog.KeptTopicLetters.On(on).Between(s.DB, v, lo, hi, false,
		func(name string, seq clock.Seq, decode func(any) error) error {
			_, rest, err := placeOf(name)
			if err != nil {
				return err
			}
			number, _, _ := strings.Cut(rest, "/")
			offset, err := strconv.ParseInt(number, 10, 64)
			if err != nil {
				return fault.Wrap(fault.Corruption, err, "read dead letter %.100q", name)
			}
			l := new(letterDoc)
			if err := decode(l); err != nil {
				return err
			}
			return f(name, offset, seq, l)
		})
}
