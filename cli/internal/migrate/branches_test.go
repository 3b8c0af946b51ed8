package migrate

// This test is inside the package because it builds files without statements.

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
)

func TestFile_unknownAmong(t *testing.T) {
	// Each file is followed by the one that it was written after. The last is the one that asks.
	for folder, want := range map[string]string{
		"1_init 2_a<1_init 3_b<2_a":                      "",
		"1_init 2_a<1_init 2_b<1_init":                   "2_a",
		"1_init 2_a<1_init 3_b<1_init":                   "2_a",
		"1_init 2_a<1_init 2_b<1_init 3_c<2_b":           "2_a",
		"1_init 2_a<1_init 3_b<1_init 4_c<2_b":           "2_a",
		"1_init 2_a<1_init 3_b<2_a 4_c<2_b":              "2_a", // b was written again
		"1_init 2_a<1_init 3_b<1_init 4_c<2_a":           "3_b",
		"1_init 2_a<1_init 3_b<1_init 4_c<3_b":           "", // c was written after the merge
		"1_init 2_a 3_z 4_b<1_init 5_c<2_b 6_d<3_c":      "2_a 3_z",
		"1_init 2_a 2_handwritten":                       "2_a",
		"1_init 2_a 3_handwritten":                       "",
		"1_init 2_x<1_init 3_x<2_x 4_other<3_x 5_x<3_x":  "4_other",
		"1_init 2_a<1_init 3_joined<2_a 4_c<2_forgotten": "3_joined",
	} {
		var files []*File
		for entry := range strings.FieldsSeq(folder) {
			name, previous, isGenerated := strings.Cut(entry, "<")
			f := &File{Name: name}
			if f.Number, _ = splitName(name); isGenerated {
				f.text = schemadiff.AfterPrefix + previous
			}
			files = append(files, f)
		}
		var got []string
		for _, f := range files[len(files)-1].unknownAmong(files[:len(files)-1]) {
			got = append(got, f.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %q", folder, got, want)
		}
	}
}
