package member

import (
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

func TestPlanFollowers(t *testing.T) {
	type ids = []ident.NodeID
	for name, tt := range map[string]struct {
		zones                      string // one letter for each node; a space is none
		leader                     ident.NodeID
		before, silent, dead, want ids
	}{
		"five nodes":                 {zones: "     "},
		"no zones":                   {zones: "       ", want: ids{6, 7}},
		"they stay":                  {zones: "       ", before: ids{2, 3}, want: ids{2, 3}},
		"three zones":                {zones: "aaabbbccc", want: ids{3, 6, 8, 9}},
		"the leader votes":           {zones: "      ", leader: 6, before: ids{6}, want: ids{5}},
		"a silent voter stays":       {zones: "      ", before: ids{6}, silent: ids{2}, want: ids{6}},
		"a dead voter goes":          {zones: "      ", before: ids{6}, silent: ids{2}, dead: ids{2}, want: ids{2}},
		"not for a silent successor": {zones: "      ", before: ids{6}, silent: ids{2, 6}, dead: ids{2}, want: ids{6}},
		"a dead zone": {zones: "aaabbbccc", before: ids{3, 6, 8, 9}, silent: ids{7, 8, 9}, dead: ids{7, 8, 9},
			want: ids{6, 7, 8, 9}},
		"it returns": {zones: "aaabbbccc", before: ids{6, 7, 8, 9}, want: ids{3, 6, 8, 9}},
	} {
		var st state
		var all ids
		for i, zone := range tt.zones {
			n := Node{ID: ident.NodeID(i + 1), State: Present}
			if zone != ' ' {
				n.Zone = string(zone)
			}
			st.nodes, all = append(st.nodes, n), append(all, n.ID)
		}
		for id := range ident.ShardID(3) {
			st.shards = append(st.shards, Shard{ID: id, Wanted: all, Has: all, Leader: max(tt.leader, 1)})
		}
		st.shards[0].Followers, st.shards[2].Followers = tt.before, tt.before
		h := health{
			answers: func(n ident.NodeID) bool { return !slices.Contains(tt.silent, n) },
			dead:    func(n ident.NodeID) bool { return slices.Contains(tt.dead, n) },
			leader:  func(ident.ShardID) ident.NodeID { return 1 },
		}
		st.planFollowers(h)
		if got := st.shards[0].Followers; !slices.Equal(got, tt.want) || !slices.Equal(st.shards[2].Followers, got) ||
			len(st.shards[1].Followers) > 0 {
			t.Errorf("%s: the shards are %+v, want the followers %v", name, st.shards, tt.want)
		}
		if st.planFollowers(h) {
			t.Errorf("%s: a second plan has the followers %v", name, st.shards[0].Followers)
		}
	}
}
