package greedy

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"mime/multipart"
	"net/http"
	"slices"
	"sync"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// fillQuota stores rows of a megabyte or more until they take most of the account's quota.
// The statement has verbs for a key and a text. It returns the label of the writes.
func (g *guest) fillQuota(insert string) (label string) {
	label = g.name()
	size, total := pick(g, 1_000_000, 4_000_000), 90_000_000
	if g.Brief {
		total /= 10
	}
	g.aside(func() {
		for range total / size {
			g.post(object{"label": label, "sql": fmt.Sprintf(insert, g.unique(),
				fmt.Sprintf("REPEAT('%s', %d)", g.text(100_000), size/100_000))})
		}
	})
	return label
}

// operate runs a statement of a dba, and waits for its job.
func (g *guest) operate(sql string) {
	_, err := dba(g.Env).Rows(g.ctx, sql)
	g.fail(err)
	g.awaitJobs()
}

// awaitJobs waits until the server has no unfinished job.
func (g *guest) awaitJobs() {
	g.fail(harness.Eventually(g.ctx, func() error {
		rows, err := dba(g.Env).Rows(g.ctx, "SELECT kind, status FROM system.jobs "+
			"WHERE status NOT IN ('completed', 'failed', 'cancelled', 'skipped')")
		if len(rows) > 0 {
			return fmt.Errorf("jobs have not ended: %q", rows)
		}
		return err
	}))
}

// hugeImage is a small file whose pixels just fit into the memory for thumbnails.
var hugeImage = sync.OnceValues(func() ([]byte, error) {
	var file bytes.Buffer
	encoder := png.Encoder{CompressionLevel: png.BestSpeed}
	err := encoder.Encode(&file, image.NewGray(image.Rect(0, 0, 5400, 5400)))
	return file.Bytes(), err
})

// bulkKinds are short requests that affect all that the guest has stored.
func bulkKinds() []kind {
	const insertNote = "INSERT INTO chat.notes VALUES (%d, %s)"
	overAllRows := func(g *guest, run func(sql string)) {
		run("UPDATE chat.notes SET id = -id")
		run("UPDATE chat.notes SET body = ''")
		run("DELETE FROM chat.notes")
		g.operate("TRUNCATE TABLE chat.notes")
	}
	return []kind{
		{"statements over all large rows", 1, 2, mayNotFit, func(g *guest, _ int) {
			g.fillQuota(insertNote)
			g.sql("SELECT * FROM chat.notes ORDER BY body")
			g.sql("DELETE FROM chat.notes")
			overAllRows(g, func(sql string) { g.sql("%s", sql) })
		}},
		{"live queries over all large rows", 1, 2, mayNotFit, func(g *guest, _ int) {
			g.fillQuota(insertNote)
			s := g.dial()
			defer s.close()
			for _, query := range []string{"* FROM chat.notes", "id FROM chat.notes",
				"COUNT(*) FROM chat.notes", "MAX(body) FROM chat.notes",
				"id FROM chat.notes ORDER BY body LIMIT 500"} {
				s.subscribe("SELECT %s", query)
			}
			g.post(object{"sql": "DELETE FROM chat.notes"})
			overAllRows(g, func(sql string) { g.post(object{"sql": sql}) })
		}},
		{"large rows in the cold tier", 1, 2, mayNotFit, func(g *guest, _ int) {
			g.fillQuota(insertNote)
			g.operate("FLUSH TABLE chat.notes")
			g.sql("SELECT SUM(LENGTH(body)) FROM chat.notes")
			g.sql("UPDATE chat.notes SET body = '' LIMIT 1")
			g.operate("FLUSH TABLE chat.notes")
			g.operate("COMPACT TABLE chat.notes")
			overAllRows(g, func(sql string) { g.sql("%s", sql) })
		}},
		{"undo of large rows", 1, 2, mayNotFit, func(g *guest, _ int) {
			label := g.fillQuota("INSERT INTO chat.messages (id, content) VALUES (%d, %s)")
			g.sql("SHOW CHANGES LABEL '%s'", label)
			g.request(object{"sql": "DELETE FROM chat.messages", "dry_run": true})
			g.sql("UNDO CHANGES LABEL '%s'", label)
			g.operate("TRUNCATE TABLE chat.messages")
		}},
		{"export and erasure of a full account", 1, 2, succeeds, func(g *guest, _ int) {
			g.account = g.newAccount("guest", nil)
			g.fillQuota(insertNote)
			g.value("EXPORT USER DATA")
			g.awaitJobs()
			g.post(object{"sql": "ERASE USER '" + g.account.id + "'"})
			g.awaitJobs()
		}},
		{"dropping a full group", 1, 2, succeeds, func(g *guest, _ int) {
			g.dropGroups()
			group := g.value("CREATE GROUP")
			g.fillQuota("EXECUTE IN GROUP '" + group +
				"' (INSERT INTO chat.posts (id, body) VALUES (%d, %s))")
			g.sql("DROP GROUP '%s'", group)
			g.awaitJobs()
		}},
		{"thumbnails of huge images", 1, 6, succeeds, func(g *guest, _ int) {
			file, err := hugeImage()
			g.fail(err)
			target := "/v1/files/chat/" + g.name() + ".png"
			g.prepare(func() reply { // the text after the image makes each file different
				return g.http(http.MethodPut, target, http.Header{"Content-Type": {"image/png"}},
					slices.Concat(file, []byte(g.name())))
			})
			g.http(http.MethodGet, target+"?w=320", nil, nil)
		}},
		{"forms with many files", 1, 10, succeeds, func(g *guest, _ int) {
			var body bytes.Buffer
			form := multipart.NewWriter(&body)
			g.fail(form.WriteField("sql", "SELECT LENGTH('"+g.text(maxText/2)+"')"))
			for range 100 {
				part, err := form.CreateFormFile("file:"+g.text(60), g.text(250))
				if g.fail(err); err == nil {
					_, err = part.Write([]byte(g.text(pick(g, 1000, 100_000))))
					g.fail(err)
				}
			}
			g.fail(form.Close())
			g.http(http.MethodPost, "/v1/api/sql", http.Header{"Content-Type": {form.FormDataContentType()}},
				body.Bytes())
		}},
	}
}
