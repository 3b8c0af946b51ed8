package importer_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// The server's own files of cold rows come back as the rows that they were, in every type.
func TestRun_reads_the_files_of_the_cold_tier_system(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	const columns = `(id BIGINT PRIMARY KEY, i8 TINYINT, u32 INT UNSIGNED, u64 BIGINT UNSIGNED, f FLOAT,
		d DOUBLE, p DECIMAL(10, 2), p38 DECIMAL(30, 5), p60 DECIMAL(60, 4), s TEXT, b BYTES, j JSON, u UUID,
		e ENUM('a', 'b'), v EMBEDDING(2), day DATE, t TIME, at TIMESTAMP, dt DATETIME, o BOOLEAN)`
	from, to := p.table("cold", columns), p.table("back", columns)
	testkit.Must(t, p.server.Root(), "INSERT INTO "+from+` VALUES
		(1, -128, 4294967295, 18446744073709551615, 0.1, 1e300, -12.5, 1234567890123456789012345.67891,
		12345678901234567890123456789012345678901234567890.1234, 'NULL', X'00ff', '{"a": [1, "x"]}',
		'01890a5d-ac96-774b-bcce-b302099a8057', 'b', '[1.5, -2]', '0001-01-01', '-800:00:00.5',
		'2026-04-13 08:30:00.123456', '9999-12-31', TRUE),
		(2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, '', '', 'null', NULL, NULL, NULL, NULL, NULL, NULL,
		NULL, FALSE)`)
	testkit.Must(t, p.server.Root(), "FLUSH TABLE "+from)
	var file string
	testkit.Eventually(t, "a file of cold rows", func() bool {
		err := filepath.WalkDir(p.server.Process(t).DataDir(), func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, ".parquet") {
				file = path
			}
			return err
		})
		return file != "" && (err == nil || os.IsNotExist(err))
	})
	r, notes, err := p.runFile(importer.Options{Table: to, File: file})
	if err != nil || r.Rows != 2 {
		t.Fatalf("%+v, %v\n%s", r, err, notes)
	}
	if got, want := p.rows(to), p.rows(from); !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = p.run("half.parquet", string(text[:len(text)/2]), importer.Options{Table: to})
	if err == nil || !strings.Contains(err.Error(), "not a valid Parquet file") {
		t.Errorf("half of it: %v", err)
	}
}
