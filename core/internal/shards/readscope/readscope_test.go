package readscope_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/readscope"
)

func TestScope_Skip(t *testing.T) {
	for name, c := range map[string]struct {
		shard   ident.ShardID
		owner   ident.UserID
		request string
		skips   bool
	}{
		"other owners":                 {1, "cy", "17", true},
		"the reader's rows":            {1, "ana", "17", false},
		"a group with the reader's id": {1, ident.GroupID("ana").Owner(), "17", false},
		"rows without an owner":        {1, "", "17", false},
		"the same request":             {1, "cy", "7", false},
		"the system shard":             {0, "", "17", true},
	} {
		s := readscope.Scope{RequestID: "7", Initial: [2]readscope.Rows{{Shard: 2}, {Shard: 3}}}
		s.Add(readscope.Rows{Shard: 1, Owner: "ana"})
		skips := s.Skip(&command.Command{Shard: c.shard, Writes: []command.Write{{User: "bo"}, {User: c.owner}},
			Request: &command.Request{ID: "ana\x00\x001\x00" + c.request}})
		if skips != c.skips || skips && !s.Blocks(readscope.Rows{Shard: c.shard}) {
			t.Errorf("%s: skipped is %v in %+v", name, skips, s)
		}
	}
}
