package textindex_test

import (
	"slices"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/text/textindex"
	"github.com/kalamdb/kalamdb-go/internal/text/textsearch"
)

func english(t *testing.T, version int) *textsearch.Analyzer {
	t.Helper()
	a, err := textsearch.ForVersion("english", version)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// The entries are stored, so a change to them needs a new version.
func TestEntries_keepTheirFormat(t *testing.T) {
	var got []string
	for _, e := range textindex.Entries(english(t, 1), []byte("k"), []string{"Cats", "a cat"}) {
		got = append(got, string(e))
	}
	want := []string{"\x00d\x8b\x51\xfa\xab\xf1\x45\x2e\x60\x01\x03\x04\x05",
		"\x01cats\x00\x8b\x51\x01\x03", "a\x00\x8b\x51\x01\x03", "cat\x00\x8b\x51\x02\x03"}
	if !slices.Equal(got, want) {
		t.Errorf("the entries are %q, want %q", got, want)
	}
	document := textindex.Entries(english(t, 2), []byte("k"), []string{"Cats", "a cat"})[0]
	if _, err := textindex.ParseDocument(document); err != nil || document[10] != 2 {
		t.Errorf("the document entry of version 2 is %q: %v", document, err)
	}
	document[10] = textsearch.LatestVersion + 1
	if _, err := textindex.ParseDocument(document); err == nil {
		t.Error("an entry of a later version was accepted")
	}
}

func FuzzEntries(f *testing.F) {
	f.Add("running cats", " 東京")
	f.Add("maxRows in .NET 🎉 résumés", "_")
	f.Add("\x00d12345678\x01\x02\x03", "cat\x00ab\x01\x01")
	f.Fuzz(func(t *testing.T, text, appended string) {
		if doc, err := textindex.ParseDocument([]byte(text)); err == nil {
			_, _ = doc.Indexed([]string{appended}) // it must not panic
		}
		if p, err := textindex.ParsePosting([]byte(appended)); err == nil {
			p.IsTerm()
		}
		entries := textindex.Entries(english(t, 1+len(appended)%2), []byte("k"), []string{text})
		doc, err := textindex.ParseDocument(entries[0])
		if err != nil {
			t.Fatal(err)
		}
		if indexed, err := doc.Indexed([]string{text + appended}); err != nil || indexed[0] != text {
			t.Fatalf("the indexed text is %q, %v", indexed, err)
		}
		words := 0
		for _, e := range entries[1:] {
			p, err := textindex.ParsePosting(e)
			if err != nil || p.Length != doc.Length || p.ShortHash != textindex.ShortHash(doc.Hash) {
				t.Fatalf("posting %q is %+v, %v", e, p, err)
			}
			if p.IsTerm() {
				words += p.Count
			}
		}
		if words != doc.Length {
			t.Errorf("the postings have %d words, want %d", words, doc.Length)
		}
	})
}
