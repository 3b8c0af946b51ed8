package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cleanup"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/core/storage"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/records/flowrun"
	"github.com/kalamdb/kalamdb-go/internal/records/jsondoc"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
)

// Flows and topics return with their namespace, in the command that makes its tables visible, and
// read only later changes. They get new numbers: runs, cursors and messages are stored under the
// number, and those of the dropped original may not have been removed yet.
//
// A namespace restored under another name gets none of them. Their statements name the original
// tables, and a second copy would call every webhook twice.

type (
	storedFlow  = jsondoc.Lossless[flowrun.Definition]
	storedTopic = jsondoc.Lossless[topicdoc.Definition]
)

// flowSet holds the flows and topics of one restore.
type flowSet struct {
	*restoring
	filled    *filling
	tables    map[string]*ddl.Table   // as they were, by full name
	schedules []writeset.Write        // their last times
	flows     map[string]*storedFlow  // by name
	topics    map[string]*storedTopic // by name
	topicIDs  map[int]int             // the new number for each old one
}

// prepare reads and adapts the definitions.
func (f *flowSet) prepare(ctx context.Context) (err error) {
	f.tables = make(map[string]*ddl.Table)
	for _, t := range f.filled.tables {
		def := *t.was
		if later := f.filled.authors.columns[t]; def.Author == 0 && len(later) > 0 {
			def.Author = later[0]
		}
		f.tables[def.FullName()] = &def
	}
	if f.flows, err = readDefinitions[storedFlow](f, catalog.KeptFlows, "flows"); err != nil {
		return err
	}
	if f.topics, err = readDefinitions[storedTopic](f, catalog.KeptTopics, "topics"); err != nil {
		return err
	}
	if len(f.flows) > 0 {
		byOldID := make(map[int]*storedFlow)
		for _, flow := range f.flows {
			byOldID[flow.Value.ID] = flow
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

// readDefinitions returns the definitions that are restored, and names the others.
func readDefinitions[T any](f *flowSet, k *catalog.Kept, noun string) (map[string]*T, error) {
	docs, err := decodeDocs[json.RawMessage](f.chain, k, f.hasDocument)
	if err != nil {
		return nil, err
	}
	all := make(map[string]*T)
	var renamed, taken, ofErased, ofDropped []string
	for _, d := range docs {
		name, text := nameOf(d.pk), *d.value
		var flow flowrun.Definition // stays empty for a topic, which outlives its creator
		if k == catalog.KeptFlows {
			if err := json.Unmarshal(text, &flow); err != nil {
				return nil, fault.Wrap(fault.Corruption, err, "decode %s in the backup", name)
			}
		}
		seq, err := f.Get(k, name, new(struct{}))
		switch gone := f.gone.at(d.seq); {
		case err != nil:
			return nil, err
		case gone(flow.By) && f.gone.erased.Last(flow.By) == nil:
			ofDropped = append(ofDropped, name)
		case gone(flow.By):
			ofErased = append(ofErased, name)
		case f.As != "" && f.As != f.Scope.Namespace:
			renamed = append(renamed, name)
		case seq > 0:
			taken = append(taken, name)
		default:
			if text, _, err = cleanup.Unsign(text, gone); err != nil {
				return nil, err
			}
			all[name] = new(T)
			if err := json.Unmarshal(text, all[name]); err != nil {
				return nil, fault.Wrap(fault.Corruption, err, "decode %s in the backup", name)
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

// lowestID returns a number that no flow, or no topic or source, of this server exceeds. New
// numbers are also ahead of the seconds since the epoch.
func (f *flowSet) lowestID(k *catalog.Kept) (int, error) {
	id := int(f.Clock.Now().Time().Unix() - clock.Epoch.Unix())
	v := f.DB.View()
	defer v.Release()
	err := k.Each(f.DB, v, func(decode func(any) error) error {
		var def topicdoc.Definition // a flow has its number in the same member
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
		lowest, err := f.lowestID(catalog.KeptFlows)
		if err != nil {
			return err
		}
		var last int
		seq, err := f.Get(catalog.KeptCursors, flowrun.LastFlowName, &last)
		if err != nil {
			return err
		}
		last = max(last, lowest)
		for _, name := range names {
			last++
			f.flows[name].Value.ID = last
		}
		return f.Tables.Put(ctx, catalog.KeptCursors, flowrun.LastFlowName, last, seq)
	})
	if err != nil {
		return err
	}
	var orphans []string
	for _, name := range names {
		by := f.flows[name].Value.By
		account, _, err := f.Owners.Accounts.Account(by)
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
		secrets := flow.Value.Secrets
		for secret, sealed := range secrets {
			label := "flow:" + name + "/" + secret
			text, ok := unseal(append(keys, f.Storages.Key), sealed, label)
			if !ok {
				locked = append(locked, fmt.Sprintf("secret_%s of %s", secret, name))
			} else if secrets[secret], err = f.Storages.Seal(text, label); err != nil {
				return err
			}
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
		oldIDs[name] = topic.Value.ID
	}
	f.topicIDs = make(map[int]int)
	return system.Retry(ctx, func() error {
		lowest, err := f.lowestID(catalog.KeptTopics)
		if err != nil {
			return err
		}
		var n topicdoc.Numbers
		seq, err := f.Get(catalog.KeptTopicEnds, topicdoc.NumbersName, &n)
		if err != nil {
			return err
		}
		n.Last = max(n.Last, lowest)
		for name, topic := range f.topics {
			n.Last++
			topic.Value.ID, f.topicIDs[oldIDs[name]] = n.Last, n.Last
			for i := range topic.Value.Sources {
				n.Last++
				topic.Value.Sources[i].ID = n.Last
			}
		}
		return f.Tables.Put(ctx, catalog.KeptTopicEnds, topicdoc.NumbersName, n, seq)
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
			var doc any = new(json.RawMessage)
			var group jsondoc.Lossless[topicdoc.Group]
			if k == catalog.KeptTopicGroups {
				doc = &group
			}
			if err := k.Decode(rec, doc); err != nil {
				return err
			}
			group.Value.Open, group.Value.Claims = nil, nil // without messages, or it would exist
			w, err := k.Put(topicdoc.Prefix(id, partition)+rest, doc, 0)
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
func (f *flowSet) definitions() (writes []writeset.Write, err error) {
	now, writes := f.Clock.Now(), slices.Clone(f.schedules)
	for name, flow := range f.flows {
		def := &flow.Value
		def.Begun, def.Replay, def.Replayed, def.ReplayedAt = now, 0, 0, 0
		for _, v := range def.Versions() {
			v.From = now
		}
		w, err := catalog.KeptFlows.Put(name, flow, 0)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	for name, topic := range f.topics {
		for i := range topic.Value.Sources {
			topic.Value.Sources[i].Begun = now
		}
		w, err := catalog.KeptTopics.Put(name, topic, 0)
		if err != nil {
			return nil, err
		}
		writes = append(writes, w)
	}
	return writes, nil
}
