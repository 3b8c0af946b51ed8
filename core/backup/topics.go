package backup

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/commit"
	"github.com/kalamdb/kalamdb-go/core/feed"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/writeset"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// restoreMessages has flows/topics write the partitions of the renumbered topics.
func (f *flowSet) restoreMessages(ctx context.Context) (err error) {
	var service any
	if f.Owners.Topics != nil {
		if service, err = f.Owners.Topics(ctx); err != nil {
			return err
		}
	}
	p, err := f.positions()
	module, ok := service.(interface {
		Restore(context.Context, *topics.Backup) error
	})
	if err != nil || p == nil || !ok {
		f.notef("topics are restored without their dead letters and messages, even unacknowledged " +
			"ones, because the full backup was made before release 0.5 or CLUSTER UPGRADE, or this " +
			"program lacks the flows module")
		return err
	}
	b := &topics.Backup{IDs: f.topicIDs, Layout: p.layout, Tables: f.tables,
		Hold: !f.Until.IsZero(), Read: f.eachTopicDocument, Notef: f.notef}
	b.Pending = func(do func(*feed.Change) error) error { return f.eachUnfed(p, do) }
	b.Write = func(k *catalog.Kept, s ident.ShardID, writes []writeset.Write) error {
		return f.writeDocuments(ctx, k, s, writes)
	}
	b.Omits = func(owner ident.UserID, seq clock.Seq) bool {
		s := p.layout.Shared()
		if owner != "" {
			s = p.layout.Of(owner)
		}
		// A cluster's backup may have read the partition's shard a moment after the row's.
		return seq > f.last().To[s] || f.gone.at(seq)(owner)
	}
	before := f.gone
	if !before.none() {
		b.Alias = before.alias
	}
	if err := module.Restore(ctx, b); err != nil {
		return err
	}
	_, err = f.addNewErasures(ctx)
	if err == nil && (len(f.gone.erased.Erased) > len(before.erased.Erased) ||
		!maps.Equal(f.gone.reused, before.reused)) {
		err = fault.New(fault.TransactionConflict, "a user was erased during the restore; try again")
	}
	return err
}

// eachUnfed calls do with the changes after the topics' positions, and names the topics for which
// the restore does not have them all.
func (f *flowSet) eachUnfed(p *positions, do func(*feed.Change) error) error {
	byTable := make(map[string][]*topicdoc.Definition)
	var incomplete []string
	err := f.eachTopicDocument(catalog.KeptTopics, func(name string, decode func(any) error) error {
		topic := new(topicdoc.Definition)
		if err := decode(topic); err != nil || f.topics[name] == nil {
			return err
		}
		for _, source := range topic.Tables() {
			byTable[source] = append(byTable[source], topic)
			was := f.tables[source]
			if was == nil || was.Kind == ddl.StreamTable ||
				slices.ContainsFunc(was.ShardsIn(p.layout), func(s ident.ShardID) bool {
					_, lags := p.shards[s].Topics[topic.ID]
					return lags && p.ofTopic(topic, s) < f.filled.historyFrom(was)
				}) {
				incomplete = append(incomplete, name+" ("+source+")")
			}
		}
		return nil
	})
	aliased, failed := f.aliasOrigins()
	if err = errors.Join(err, failed); err != nil {
		return err
	}
	f.noteNames("warning: these topics may lack the last changes of a source", incomplete)
	return f.filled.eachPending(func(was *ddl.Table, owner ident.UserID) clock.Seq {
		after := clock.MaxSeq
		for _, topic := range byTable[was.FullName()] {
			after = min(after, p.ofTopic(topic, p.shardOf(was, owner)))
		}
		return after
	}, func(was *ddl.Table, c *feed.Change) error {
		if originOf(aliased, p.origin(p.shardOf(was, c.Owner), c.Seq), c.Seq).hides(c) {
			return nil
		}
		return do(c)
	})
}

// aliasOrigins returns the sorted origins of the changes that replaced an author by an alias.
func (c *chain) aliasOrigins() (list []changeOrigin, err error) {
	err = c.eachMark(func(name string, rec row.Record) (err error) {
		if name == originMark {
			o := changeOrigin{last: rec.Seq}
			if err = catalog.KeptRuns.Decode(rec, &o); o.Depth == commit.AliasDepth {
				list = append(list, o)
			}
		}
		return err
	})
	slices.SortFunc(list, changeOrigin.compare)
	return list, err
}

// eachTopicDocument is like docs, but reads the chain twice instead of holding a week of messages
// in memory. A partition appends its messages and expires them in order, so the first pass has to
// remember only where they begin, and the few that an erasure has rewritten.
func (c *chain) eachTopicDocument(k *catalog.Kept,
	do func(name string, decode func(any) error) error,
) error {
	partitionOf := func(name string) string {
		_, _, rest, _ := topics.PlaceOf(name)
		return name[:len(name)-len(rest)]
	}
	highest, expired := make(map[string]string), make(map[string]string) // names, by partition
	rewritten := make(map[string]clock.Seq)
	err := c.eachVersion(k, func(name string, rec row.Record) error {
		switch p := partitionOf(name); {
		case rec.Deleted && k == catalog.KeptTopicMessages:
			expired[p] = max(expired[p], name)
		case name > highest[p]:
			highest[p] = name
		default:
			rewritten[name] = rec.Seq
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.eachVersion(k, func(name string, rec row.Record) error {
		if rec.Deleted || rec.Seq < rewritten[name] || name <= expired[partitionOf(name)] {
			return nil
		}
		return do(name, func(doc any) error { return k.Decode(rec, doc) })
	})
}
