package owner_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/files"
)

func TestImport_longContentTypeOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	from, to := inMemory(t), inMemory(t)
	from.Run(root, "CREATE NAMESPACE a")
	to.Run(root, "CREATE NAMESPACE a")
	sent := files.Sent{Ref: files.Ref{Namespace: "a", Path: "old"}, Type: strings.Repeat("t", 60_000)}
	if _, err := from.DB.Files().Put(t.Context(), alice, sent, 1, strings.NewReader("x")); err != nil {
		t.Fatal(err)
	}
	archive := from.exportOf(alice, "")
	if said := to.wantImport(alice, archive, "failed"); !strings.Contains(said, "longer than 4096 bytes") {
		t.Errorf("the job says %q", said)
	}
	to.wantImport(root, archive, "completed")
	to.Want(root, "60000", "SELECT LENGTH(content_type) FROM a.*.user_files")
}
