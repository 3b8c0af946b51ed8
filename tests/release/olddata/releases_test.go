// Package olddata_test opens the data directories that earlier releases left
// behind, and compares what the server answers with what they did.
package olddata_test

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// All directories open at once, since their old flow runs check their conditions only once a minute.
func TestMain(m *testing.M) { testkit.Main(m) }

// Each folder of testdata/releases is a release; see its README.
const folder = "../../../testdata/releases"

func TestDirectories_answerAsTheirReleaseDid(t *testing.T) {
	t.Parallel()
	archives, err := filepath.Glob(filepath.Join(folder, "*", "*.tgz"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("no data directories in %s: %v", folder, err)
	}
	for _, archive := range archives {
		release, engine := filepath.Split(strings.TrimSuffix(archive, ".tgz"))
		t.Run(filepath.Base(release)+" "+engine, func(t *testing.T) {
			t.Parallel()
			want, later := recorded(t, release, engine)
			dir := unpacked(t, archive)
			s := start(t, dir, append(settings(t, release), "KALAMDB_STORAGE_ENGINE="+engine,
				"KALAMDB_AUTH_JWT_SECRET=")...) // the stored secret, which signed the saved tokens
			name := filepath.Base(release)
			additions, known := laterQuestions[name]
			if !known {
				t.Fatalf("add release %s to laterQuestions", name)
			}
			s.onlyCodes = len(additions) > 1 // as recorded since 0.3
			compare(t, s.answers(), want)
			var got strings.Builder
			for _, answers := range additions {
				got.WriteString(answers(s))
			}
			compare(t, got.String(), later)
		})
	}
}

// laterQuestions ask about the features that each release has beyond those of 0.1.
var laterQuestions = map[string][]func(*server) string{
	"18c7545":  nil,
	"45871678": {(*server).laterAnswers},
	"d955520c": {(*server).laterAnswers, answersOf03},
	"95c1744f": {(*server).laterAnswers, answersOf03, answersOf04},
	"96d54b54": {(*server).laterAnswers, answersOf03, answersOf04, answersOf05},
}

// settings returns the environment variables with which a release's data was made.
func settings(t *testing.T, release string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(release, "settings"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	return strings.Fields(string(text))
}

// recorded returns a release's answers: those to the questions that release 0.1 could answer, and
// those about later features.
func recorded(t *testing.T, release, engine string) (first, later string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(release, engine+".answers"))
	if errors.Is(err, os.ErrNotExist) { // both engines gave the same
		text, err = os.ReadFile(filepath.Join(release, "answers"))
	}
	if err != nil {
		t.Fatal(err)
	}
	first, later, _ = strings.Cut(reworded.Replace(string(text)), "-- groups and files\n")
	return first, later
}

// reworded translates the recorded error messages whose wording has changed since their release.
var reworded = strings.NewReplacer(
	"has a row with uq = one already, in", "already has a row with uq = one in",
	"has a row with conversation = a, id = 1 already", "already has a row with conversation = a, id = 1",
	"breaks CHECK", "violates CHECK",
)

// compare tells the lines that differ.
func compare(t *testing.T, got, want string) {
	t.Helper()
	g, w := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range max(len(g), len(w)) {
		var now, then string
		if i < len(g) {
			now = g[i]
		}
		if i < len(w) {
			then = w[i]
		}
		if now != then {
			t.Errorf("line %d of the answers:\n got %s\nwant %s", i+1, now, then)
		}
	}
}

// questions are asked as each of the two users, and refusedWrites are tried as alice.
var (
	questions = []string{
		"SELECT conversation, id, sender, content, sent_at, meta, edited, stars FROM chat.messages",
		"SELECT id, content FROM chat.messages WHERE sender = 'alice' ORDER BY id DESC",
		"SELECT k,b,ti,si,i,bi,ubi,f,d,n,t,`by`,j,da,tm,dt,ts,u,e,em,uq FROM chat.every_type",
		"SELECT COUNT(*), SUM(id) FROM chat.messages",
	}
	refusedWrites = []string{
		"INSERT INTO chat.every_type (k, uq) VALUES (9, 'one')",        // the unique index
		"INSERT INTO chat.every_type (k, i) VALUES (9, -5000)",         // the check
		"INSERT INTO chat.messages (conversation, id) VALUES ('a', 1)", // the key of a cold row
	}
)

// userAnswers returns the answers to questions for a user.
func (s *server) userAnswers(user string) string {
	out := "-- " + user + "\n"
	for _, q := range questions {
		out += s.ask(q, "--as", user)
	}
	return out
}

// answers asks everything with the shell, whose output the releases left.
func (s *server) answers() string {
	var out strings.Builder
	out.WriteString(s.userAnswers("alice") + s.userAnswers("carol"))
	out.WriteString(s.ask("SELECT id, name FROM chat.plans"))
	out.WriteString(s.askIfYounger(364, `{"room":7,"who":"alice"}`, "SELECT room, who FROM chat.typing"))
	for _, sql := range refusedWrites {
		out.WriteString(s.ask(sql, "--as", "alice"))
	}
	for line := range strings.Lines(s.ask("CHECK TABLE chat.messages")) {
		if !strings.Contains(line, `"status":"ok"`) {
			out.WriteString(line)
		}
	}
	out.WriteString(s.shell("Alice-pass-3141", "-u", "alice", "-c", "SELECT COUNT(*) FROM chat.messages"))
	return out.String()
}

// unpacked returns a temporary folder with the files of a .tgz.
func unpacked(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	if err := unpack(archive, dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

// unpack writes the files of a .tgz into dir.
func unpack(archive, dir string) error {
	f, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer f.Close()
	plain, err := gzip.NewReader(f)
	if err != nil {
		return err
	}
	for r := tar.NewReader(plain); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		name := filepath.Join(dir, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(name, 0o700)
		} else {
			err = write(name, r)
		}
		if err != nil {
			return err
		}
	}
}

func write(name string, content io.Reader) error {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}
