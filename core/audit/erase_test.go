package audit_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/audit"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

func TestLog_Erase_keepsEntriesThatMayBeAGroups(t *testing.T) {
	const minute, hash = "20260102T030000.000000Z-", "0123456789abcdef0123456789abcdef"
	for erased, want := range map[ident.UserID]string{
		"room":                        "DELETE (erased),DELETE bob,INSERT (erased)",
		ident.GroupID("room").Owner(): "ALTER TABLE room,DELETE (erased),DELETE bob,INSERT (erased),SELECT room",
	} {
		l := open(t, time.Now, func(*command.Command) error { return nil })
		for id, members := range map[string]string{ // as release 0.3 wrote them
			minute + hash:       `"kind":"INSERT","acting_for":"room","request_id":"room-1","count":1`,
			minute + hash[:26]:  `"kind":"ALTER TABLE","acting_for":"room","count":1`,
			minute + hash[1:27]: `"kind":"DELETE","minute":29455380,"users":[{"u":"room","n":1},{"u":"bob","n":1}]`,
		} {
			doc := `{"id":"` + id + `","actor":"app","object":"a.t","outcome":"success",` + members + `}`
			if err := l.Tables.Put(t.Context(), catalog.KeptAudit, id, json.RawMessage(doc), 0); err != nil {
				t.Fatal(err)
			}
		}
		l.Act(t.Context(), audit.Entry{Actor: "app", ActingFor: "room", Kind: "SELECT", Object: "a.t"})
		for pass := range 2 {
			if n, err := l.Erase(t.Context(), erased); err != nil || (n == 0) != (pass == 1) {
				t.Fatalf("pass %d changed %d documents: %v", pass, n, err)
			}
		}
		rows, err := l.Rows(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range rows {
			got = append(got, r[4].Text()+" "+r[3].Text())
			for _, v := range r {
				if !v.IsNull() && (v.Text() == "room-1" || strings.HasSuffix(v.Text(), hash)) {
					t.Errorf("%s is left", v.Text())
				}
			}
		}
		if slices.Sort(got); strings.Join(got, ",") != want {
			t.Errorf("without %q the log has %q, want %q", erased, got, want)
		}
	}
}
