package inbox_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/groups/inbox"
)

func TestChoose(t *testing.T) {
	// Groups are listed in the order of joining. The letter is the inviter, T for a trusted one, and
	// a higher digit was active later.
	for _, c := range []struct {
		name, groups string
		limit        int
		want         string
	}{
		{"all groups fit", "a1 T2", 3, "T2 a1"},
		{"trusted groups go by activity", "T3 T1 T2 s9", 2, "T2 T3"},
		{"an inviter's groups go by activity", "a1 a3 a2", 2, "a2 a3"},
		{"a flood leaves older groups alone", "T0 a1 a2 s5 s6 s7 s8", 4, "T0 a1 a2 s8"},
		{"many accounts leave older groups alone", "a1 a2 s5 t6 u7 v8", 4, "a1 a2 s5 t6"},
		{"a flood yields to a later inviter", "s5 s6 s7 s8 s9 a1", 4, "a1 s7 s8 s9"},
		{"later inviters take turns", "s1 s2 s3 s4 t5 t6 t7 a0", 4, "a0 s3 s4 t7"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var groups []inbox.Group
			for i, g := range strings.Fields(c.groups) {
				groups = append(groups, inbox.Group{ID: ident.GroupID(g), Joined: time.Unix(int64(i), 0),
					Inviter: ident.UserID(g[:1]), Trusted: g[0] == 'T', Active: clock.Seq(g[1])})
			}
			var got []string
			for _, id := range inbox.Choose(groups, c.limit) {
				got = append(got, string(id))
			}
			if slices.Sort(got); strings.Join(got, " ") != c.want {
				t.Errorf("got %v, want %s", got, c.want)
			}
		})
	}
}
