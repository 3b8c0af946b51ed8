package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Flows and topics return with their namespace, in the command that makes its tables visible, and
// read only later changes. They get new numbers: runs, cursors and messages are stored under the
// number, and those of the dropped original may not have been removed yet.
//
// A namespace restored under another name gets none of them. Their statements name the original
// tables, and a second copy would call every webhook twice.
//
// The module flows defines these documents and imports this one, so they are edited as plain JSON;
// see docs/format/flows.md and docs/format/topics.md.

// jsonObject is a document whose unknown fields are kept.
type jsonObject map[string]any

// flowSet holds the flows and topics of one restore.
type flowSet struct {
	*restoring
	filled        *filling
	schedules     []writeset.Write      // their last times
	flows, topics map[string]jsonObject // by name
	topicIDs      map[int]int           // the new number for each old one
}

// prepare reads and adapts the definitions.
func (f *flowSet) prepare(ctx context.Context) (err error) {
	if f.flows, err = f.read(catalog.KeptFlows, "flows"); err != nil {
		return err
	}
	if f.topics, err = f.read(catalog.KeptTopics, "topics"); err != nil {
		return err
	}
	if len(f.flows) > 0 {
		byOldID := make(map[int]jsonObject)
		for _, flow := range f.flows {
			byOldID[flow.number("id")] = flow
		}
		if err := f.prepareFlows(ctx); err != nil {
			return err
		}
		if err := f.restoreRuns(ctx, byOldID); err != nil {
			return err
		}
	}
	if len(f.topics) > 0 {
		if err := f.renumberTopics(ctx); err != nil {
			return err
		}
		if err := f.restoreMessages(ctx); err != nil {
			return err
		}
	}
	f.added[catalog.KeptFlows], f.added[catalog.KeptTopics] = len(f.flows), len(f.topics)
	return f.writePositions(ctx)
}

// read returns the definitions that are restored, and names the others.
func (f *flowSet) read(k *catalog.Kept, noun string) (map[string]jsonObject, error) {
	docs, err := f.docs(k)
	if err != nil {
		return nil, err
	}
	all := make(map[string]jsonObject)
	var renamed, taken, ofErased, ofDropped []string
	for key, rec := range docs {
		name := nameOf(key.pk)
		if ns := f.Scope.Namespace; ns != "" && !strings.HasPrefix(name, string(ns)+".") {
			continue
		}
		var text json.RawMessage
		var creator struct{ By ident.UserID }
		if err := k.Decode(rec, &text); err != nil {
			return nil, err
		}
		if err := k.Decode(rec, &creator); err != nil {
			return nil, err
		}
		seq, err := f.Get(k, name, new(struct{}))
		switch gone := f.gone.at(rec.Seq); {
		case err != nil:
			return nil, err
		case k == catalog.KeptFlows && gone(creator.By) && f.gone.erased.Last(creator.By) == nil:
			ofDropped = append(ofDropped, name)
		case k == catalog.KeptFlows && gone(creator.By):
			ofErased = append(ofErased, name)
		case f.As != "" && f.As != f.Scope.Namespace:
			renamed = append(renamed, name)
		case seq > 0:
			taken = append(taken, name)
		default:
			if text, _, err = cleanup.Unsign(text, gone); err != nil {
				return nil, err
			}
			if all[name], err = parseObject(text); err != nil {
				return nil, err
			}
		}
	}
	f.noteNames("these "+noun+" are not restored under another name, because they refer to the "+
		"original tables", renamed)
	f.noteNames("these "+noun+" are not restored, because their names are taken", taken)
	f.noteNames("these "+noun+" are not restored, because their creator's id was reused", ofDropped)
	if len(ofErased) > 0 { // a name could identify its creator
		f.notef("%d %s of erased users are not restored", len(ofErased), noun)
	}
	return all, nil
}

func parseObject(text []byte) (doc jsonObject, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&doc); err != nil || doc == nil {
		return nil, fault.Wrap(fault.Corruption, err, "decode a flow or topic in the backup")
	}
	return doc, nil
}

// field decodes a field into dst, which it leaves alone if there is none.
func (o jsonObject) field(name string, dst any) error {
	text, err := json.Marshal(o[name])
	if err == nil {
		err = json.Unmarshal(text, dst)
	}
	if err != nil {
		return fault.Wrap(fault.Corruption, err, "decode field %s of a flow or topic in the backup",
			name)
	}
	return nil
}

// sources returns the sources of a topic, for editing.
func (o jsonObject) sources() []jsonObject { return o.objects("sources") }

// lowestID returns a number that no flow, topic or source of this server exceeds. New numbers are
// also ahead of the seconds since the epoch.
func (f *flowSet) lowestID(k *catalog.Kept) (int, error) {
	id := int(f.Clock.Now().Time().Unix() - clock.Epoch.Unix())
	v := f.DB.View()
	defer v.Release()
	err := k.Each(f.DB, v, func(decode func(any) error) error {
		var def struct {
			ID      int
			Sources []struct{ ID int }
		}
		err := decode(&def)
		id = max(id, def.ID)
		for _, s := range def.Sources {
			id = max(id, s.ID)
		}
		return err
	})
	return id, err
}

func (f *flowSet) prepareFlows(ctx context.Context) error {
	names := slices.Sorted(maps.Keys(f.flows))
	err := system.Retry(ctx, func() error {
		const counter = "last_flow"
		lowest, err := f.lowestID(catalog.KeptFlows)
		if err != nil {
			return err
		}
		var last int
		seq, err := f.Get(catalog.KeptCursors, counter, &last)
		if err != nil {
			return err
		}
		last = max(last, lowest)
		for _, name := range names {
			last++
			f.flows[name]["id"] = last
		}
		return f.Tables.Put(ctx, catalog.KeptCursors, counter, last, seq)
	})
	if err != nil {
		return err
	}
	var orphans []string
	for _, name := range names {
		by, _ := f.flows[name]["by"].(string)
		account, _, err := f.Owners.Accounts.Account(ident.UserID(by))
		if err != nil {
			return err
		}
		if account == nil || account.Deleted != nil {
			orphans = append(orphans, fmt.Sprintf("%s (%s)", name, by))
		}
	}
	f.noteNames("these flows can't run until their creator has an account", orphans)
	return f.resealSecrets(ctx)
}

// resealSecrets seals the secrets of the flows with this server's key, and names those that no key
// opens. These stay as they are, and work once storage.credentials_key is set to the old key.
func (f *flowSet) resealSecrets(ctx context.Context) error {
	keys, err := f.sealingKeys(ctx)
	if err != nil {
		return err
	}
	var locked []string
	for name, flow := range f.flows {
		var secrets map[string][]byte
		if err := flow.field("secrets", &secrets); err != nil {
			return err
		}
		for secret, sealed := range secrets {
			label := "flow:" + name + "/" + secret
			text, ok := unseal(append(keys, f.Storages.Key), sealed, label)
			if !ok {
				locked = append(locked, fmt.Sprintf("secret_%s of %s", secret, name))
			} else if secrets[secret], err = f.Storages.Seal(text, label); err != nil {
				return err
			}
			flow["secrets"] = secrets
		}
	}
	f.noteNames("these secrets were encrypted with a different storage.credentials_key, so set "+
		"them again with ALTER FLOW", locked)
	return nil
}

func unseal(keys []string, sealed []byte, label string) (text string, ok bool) {
	for _, key := range keys {
		if text, err := storage.UnsealWith(key, sealed, label); err == nil {
			return text, true
		}
	}
	return "", false
}

func (f *flowSet) renumberTopics(ctx context.Context) error {
	oldIDs := make(map[string]int)
	for name, topic := range f.topics {
		var id int
		if err := topic.field("id", &id); err != nil {
			return err
		}
		oldIDs[name] = id
	}
	f.topicIDs = make(map[int]int)
	return system.Retry(ctx, func() error {
		const counter = "numbers"
		lowest, err := f.lowestID(catalog.KeptTopics)
		if err != nil {
			return err
		}
		var n struct {
			Last int `json:"last"`
		}
		seq, err := f.Get(catalog.KeptTopicEnds, counter, &n)
		if err != nil {
			return err
		}
		n.Last = max(n.Last, lowest)
		for name, topic := range f.topics {
			n.Last++
			topic["id"], f.topicIDs[oldIDs[name]] = n.Last, n.Last
			for _, source := range topic.sources() {
				n.Last++
				source["id"] = n.Last
			}
		}
		return f.Tables.Put(ctx, catalog.KeptTopicEnds, counter, n, seq)
	})
}

// writePositions writes the ends of the topics' partitions and the offsets of their consumer
// groups, where these are missing. It runs before the topics exist, so that no message gets an old
// offset, and once more afterwards, because a trim in between takes them for leftovers.
func (f *flowSet) writePositions(ctx context.Context) error {
	if len(f.topicIDs) == 0 {
		return nil
	}
	for _, k := range []*catalog.Kept{catalog.KeptTopicEnds, catalog.KeptTopicGroups} {
		docs, err := f.docs(k)
		if err != nil {
			return err
		}
		byShard := make(map[ident.ShardID][]writeset.Write)
		for key, rec := range docs {
			old, partition, rest, ok := topics.PlaceOf(nameOf(key.pk))
			id, restored := f.topicIDs[old]
			if !ok || !restored || k == catalog.KeptTopicEnds && rest != "" {
				continue
			}
			var doc map[string]json.RawMessage
			if err := k.Decode(rec, &doc); err != nil {
				return err
			}
			delete(doc, "open") // without messages, or the group would exist
			delete(doc, "claims")
			w, err := k.Put(fmt.Sprintf("%010d/%03d/%s", id, partition, rest), doc, 0)
			if err != nil {
				return err
			}
			s := topics.ShardOf(id, partition, f.DB.Shards())
			byShard[s] = append(byShard[s], w)
		}
		for s, writes := range byShard {
			if err := f.writeDocuments(ctx, k, s, writes); err != nil {
				return err
			}
		}
	}
	return nil
}

// definitions returns the writes that create the flows and topics as of now.
func (f *flowSet) definitions(context.Context) (writes []writeset.Write, err error) {
	now, writes := f.Clock.Now(), slices.Clone(f.schedules)
	for name, flow := range f.flows {
		flow["begun"], flow["from"] = now, now
		for _, replay := range []string{"replay", "replayed", "replayed_at"} {
			delete(flow, replay)
		}
		past, _ := flow["past"].([]jsonObject) // those that restored runs need
		for _, version := range past {
			version["from"] = now
		}
		w, err := catalog.KeptFlows.Put(name, flow, 0)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	for name, topic := range f.topics {
		for _, source := range topic.sources() {
			source["begun"] = now
		}
		w, err := catalog.KeptTopics.Put(name, topic, 0)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	return writes, nil
}
