package scan

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/readset"
	"github.com/kalamdb/kalamdb-go/sql/internal/syntax"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// This file records reads in Env.Validated, if the execution's reads are validated at commit.

// RecordRead records that spans of the owner's rows were read, or all rows if there are none.
func (s *Source) RecordRead(spans ...readset.Span) {
	if s.env.ValidatesReads && s.Table.Owner != syntax.AllOwners { // see recordAllOwners
		s.record(s.Table.Stored().ShardIn(s.env.Layout(), s.Owner), s.Owner, spans)
	} else if s.recordsOwnReads() {
		s.env.OwnReads.Add(s.ownTarget(), spans...)
	}
}

// RecordKey records that the row with a primary key was read.
func (s *Source) RecordKey(pk []byte) {
	if s.env.ValidatesReads {
		s.RecordRead(readset.Span{Lo: pk, Hi: append(pk[:len(pk):len(pk)], 0)})
	}
}

func (s *Source) record(shard ident.ShardID, owner ident.UserID, spans []readset.Span) {
	s.env.Validated.Add(s.target(shard, owner), spans...)
}

func (s *Source) target(shard ident.ShardID, owner ident.UserID) readset.Target {
	def := s.Table.Stored()
	return readset.Target{
		Table: def.ID, Schema: def.Version, Shard: shard, Partition: def.Partition(shard),
		Owner: owner, AnyOwner: owner == "" && def.PerUser(),
	}
}

func (c *Cursor) recordSpan(s Span) {
	if !c.frame.Env.ValidatesReads {
		return
	}
	span := c.readSpan(s)
	span.Scanned = c.spec.KeyOrder // which collects all entries first
	if c.owner.RecordRead(span); span.Index != 0 && !span.Scanned {
		c.progress = spanValidated
	}
}

// leaveValidatedSpan marks the current span as scanned if the cursor has reached its end.
func (c *Cursor) leaveValidatedSpan() {
	if c.progress = notRecording; !c.open && c.frame.Env.ValidatesReads {
		span := c.readSpan(c.span)
		span.Scanned = true
		c.owner.RecordRead(span)
	}
}

func (c *Cursor) readSpan(s Span) readset.Span {
	span := readset.Span{Lo: s.Lo, Hi: s.Hi}
	if c.spec.Index != nil {
		span.Index = c.spec.Index.ID
	}
	return span
}

// recordAllOwners records a scan of ns.*.t, which also depends on the owners that have no rows yet.
func (c *Cursor) recordAllOwners(q *result.OwnerScan) {
	s := c.source
	if !s.env.ValidatesReads || s.Table.Owner != syntax.AllOwners || len(c.spans) == 0 {
		return
	}
	spans := make([]readset.Span, len(c.spans))
	for i, span := range c.spans {
		spans[i] = c.readSpan(span)
	}
	for _, shard := range s.others.Shards() {
		if q.Only == nil {
			s.record(shard, "", spans)
		}
		for _, id := range q.Only { // which may be that of a user or of a group
			for _, owner := range [...]ident.UserID{ident.UserID(id), ident.GroupID(id).Owner()} {
				if id != "" && s.Table.Stored().ShardIn(s.env.Layout(), owner) == shard {
					s.record(shard, owner, spans)
				}
			}
		}
	}
}
