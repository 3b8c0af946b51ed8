package topics

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// restorer copies the partitions in a backup to the new numbers of their topics, and appends the
// changes that they lack according to their marks. The marks themselves are not copied: the
// restored sources begin after all of this, so the new shards need not match the old ones.
type restorer struct {
	*topics.Backup
	feed       *Feed               // only makes messages
	signatures map[*Topic][]string // of the sources of each old definition
	parts      map[place]*restoredPartition
	marks      map[string]clock.Seq

	writes                  map[writeTarget][]writeset.Write
	writeBytes, appendBytes int // buffered in writes, and in the partitions

	messages, pending, letters int
	skipped                    map[string]int // changes, by topic
}

// restoredPartition is a partition under its new number.
type restoredPartition struct {
	place
	end      endDoc
	groups   map[string]*topicdoc.Group
	appended []stored // not written yet
}

type writeTarget struct {
	table *catalog.Kept
	shard ident.ShardID
}

// Restore writes the partitions of a backup's topics, before their definitions exist. It is how
// core/backup reaches topics.
func (s *Service) Restore(ctx context.Context, b *topics.Backup) error {
	r := &restorer{Backup: b, feed: &Feed{Service: s, ctx: ctx}, skipped: make(map[string]int),
		signatures: make(map[*Topic][]string), parts: make(map[place]*restoredPartition),
		marks: make(map[string]clock.Seq), writes: make(map[writeTarget][]writeset.Write)}
	for _, k := range []*catalog.Kept{catalog.KeptTopics, catalog.KeptTopicEnds,
		catalog.KeptTopicGroups, catalog.KeptTopicLetters, catalog.KeptTopicMessages} {
		err := b.Read(k, func(name string, decode func(any) error) error {
			return r.read(k, name, decode)
		})
		if err = errors.Join(err, r.flush()); err != nil {
			return err
		}
	}
	if err := b.Pending(r.appendChange); err != nil {
		return err
	}
	if err := r.finish(); err != nil {
		return err
	}
	r.report()
	return nil
}

func (r *restorer) report() {
	next := ""
	if r.Hold && r.pending > 0 {
		next = ", which are held because of UNTIL: RETRY TOPIC delivers them to a group as dead " +
			"letters, and a new group skips them until RESET CONSUMER GROUP ... TO EARLIEST"
	}
	r.Notef("topics have %d messages and %d dead letters, with %d messages pending%s", r.messages,
		r.letters, r.pending, next)
	for _, name := range slices.Sorted(maps.Keys(r.skipped)) {
		r.Notef("warning: topic %s lacks the messages of up to %d changes, because a source was "+
			"blocked; see SHOW TOPICS", name, r.skipped[name])
	}
}

func (r *restorer) partition(old place) *restoredPartition {
	if r.parts[old] == nil {
		r.parts[old] = &restoredPartition{place: place{r.IDs[old.topic], old.partition},
			groups: make(map[string]*topicdoc.Group)}
	}
	return r.parts[old]
}

// read handles one document of the backup.
func (r *restorer) read(k *catalog.Kept, name string, decode func(any) error) error {
	if k == catalog.KeptTopics {
		t := new(Topic)
		err := decode(t)
		if r.IDs[t.ID] != 0 {
			r.signatures[t] = t.signatures()
		}
		return err
	}
	topic, partition, rest, ok := topics.PlaceOf(name)
	if !ok || r.IDs[topic] == 0 {
		return nil
	}
	switch p := r.partition(place{topic, partition}); {
	case k == catalog.KeptTopicEnds && rest == "":
		return decode(&p.end)
	case k == catalog.KeptTopicEnds:
		var mark takenDoc
		err := decode(&mark)
		r.marks[name] = mark.Seq
		return err
	case k == catalog.KeptTopicGroups:
		p.groups[rest] = new(topicdoc.Group)
		return decode(p.groups[rest])
	case k == catalog.KeptTopicLetters:
		var l letterDoc
		if err := cmp.Or(decode(&l), r.redact(&l.stored)); err != nil || l.Seq == 0 {
			return err
		}
		r.letters++
		l.Again = l.Again && !r.Hold
		return r.put(k, p, p.prefix()+rest, &l)
	default:
		var batch batchDoc
		first, err := strconv.ParseInt(rest, 10, 64)
		if err = errors.Join(err, decode(&batch)); err != nil {
			return err
		}
		return r.putBatch(p, first, &batch)
	}
}

// redact applies the erasures since the backup to a message. Only the hashes of erased ids are
// known, so it looks up each value that may be the author.
func (r *restorer) redact(m *stored) error {
	if r.Omits(m.Owner, m.Seq) {
		*m = stored{}
	}
	if _, ofGroup := m.Owner.Group(); !ofGroup || r.Alias == nil {
		return nil
	}
	var columns map[string]json.RawMessage
	if err := json.Unmarshal(m.Payload, &columns); err != nil {
		return fault.Wrap(fault.Corruption, err, "decode a topic's message in the backup")
	}
	texts := strings.Split(m.Key, ",")
	for _, v := range columns {
		if text := ""; json.Unmarshal(v, &text) == nil {
			texts = append(texts, text)
		}
	}
	for _, text := range texts {
		if alias := r.Alias(ident.UserID(text), m.Seq); alias != "" {
			if _, err := m.replaceAuthor(r.Tables[m.Source], ident.UserID(text), alias); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaits reports whether a group has neither acknowledged a message nor given up on it.
func awaits(d *topicdoc.Group, offset int64) bool {
	i, _ := slices.BinarySearchFunc(d.Open, offset,
		func(s topicdoc.Span, offset int64) int { return cmp.Compare(s.To, offset) })
	return offset >= d.Next || i < len(d.Open) && d.Open[i].From <= offset && !d.Open[i].Letter
}

// putBatch writes messages, and with Hold a dead letter for each group that awaits one.
func (r *restorer) putBatch(p *restoredPartition, first int64, batch *batchDoc) error {
	for i := range batch.Messages {
		m, offset := &batch.Messages[i], first+int64(i)
		if err := r.redact(m); err != nil {
			return err
		} else if m.Seq == 0 {
			continue
		}
		pending := len(p.groups) == 0
		for name, g := range p.groups {
			awaited := awaits(g, offset)
			if pending = pending || awaited; awaited && r.Hold {
				l := &letterDoc{stored: *m, Group: name, At: r.feed.Now().UTC()}
				if err := r.put(catalog.KeptTopicLetters, p, p.letter(offset, name), l); err != nil {
					return err
				}
			}
		}
		if r.messages++; pending {
			r.pending++
		}
	}
	return r.put(catalog.KeptTopicMessages, p, p.at(first), batch)
}

// appendChange adds the messages of a change to the partitions that lack them.
func (r *restorer) appendChange(c *feed.Change) error {
	for t, signatures := range r.signatures {
		list, err := r.feed.messages(t, signatures, c)
		if err != nil {
			if r.feed.ctx.Err() != nil || fault.CodeOf(err).Info().Retryable {
				return err
			}
			r.skipped[t.Name]++ // a feed would wait for the source's repair, which a restore can't
		}
		for i := range list {
			m := &list[i]
			old := place{t.ID, t.partitionOf(&m.stored)}
			p, isNew := r.partition(old), true
			for level := range p.end.Level + 1 {
				isNew = isNew && m.Seq > r.marks[old.markName(r.Layout, r.Layout.Shared(), m, level)]
			}
			if isNew {
				p.appended = append(p.appended, m.stored)
				r.appendBytes += max(m.size(), batchBytes/batchMessages)
			}
		}
	}
	if r.appendBytes < batchBytes {
		return nil
	}
	return r.putAppended()
}

func (r *restorer) putAppended() error {
	r.appendBytes = 0
	for _, p := range r.parts {
		if len(p.appended) == 0 {
			continue
		}
		if err := r.putBatch(p, p.end.Next, &batchDoc{r.feed.Now().UTC(), p.appended}); err != nil {
			return err
		}
		p.end.Next, p.appended = p.end.Next+int64(len(p.appended)), nil
	}
	return nil
}

// finish writes the last messages, the groups and the ends of the partitions.
func (r *restorer) finish() error {
	if err := r.putAppended(); err != nil {
		return err
	}
	for _, p := range r.parts {
		if p.end.Level = 0; r.Hold {
			p.end.Start = p.end.Next
		}
		for name, g := range p.groups {
			if r.Hold {
				g.Next, g.Open, g.Claims = p.end.Next, nil, nil
			}
			if err := r.put(catalog.KeptTopicGroups, p, p.prefix()+name, g); err != nil {
				return err
			}
		}
		if err := r.put(catalog.KeptTopicEnds, p, p.prefix(), p.end); err != nil {
			return err
		}
	}
	return r.flush()
}

// put buffers a document. A large one is written at once, and cut if the log refuses it.
func (r *restorer) put(k *catalog.Kept, p *restoredPartition, name string, doc any) error {
	to := writeTarget{k, topics.ShardOf(p.topic, p.partition, r.feed.DB.Shards())}
	w, err := k.Put(name, doc, 0)
	if err != nil {
		return err
	}
	if len(w.Payload) > largeMessage {
		err := r.Write(k, to.shard, []writeset.Write{w})
		if d, ok := doc.(interface{ cut() bool }); ok && fault.Is(err, fault.PayloadTooLarge) && d.cut() {
			return r.put(k, p, name, doc)
		}
		return err
	}
	r.writes[to] = append(r.writes[to], w)
	if r.writeBytes += len(w.Payload); r.writeBytes < batchBytes/2 {
		return nil
	}
	return r.flush()
}

func (b *batchDoc) cut() (changed bool) {
	for i := range b.Messages {
		changed = b.Messages[i].cut() || changed
	}
	return changed
}

func (r *restorer) flush() error {
	for to, writes := range r.writes {
		if err := r.Write(to.table, to.shard, writes); err != nil {
			return err
		}
	}
	clear(r.writes)
	r.writeBytes = 0
	return nil
}
