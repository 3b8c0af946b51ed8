package packages_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/tests/e2e/quickstart"
)

// asContainer gives a folder what an engine of containers puts into each.
const asContainer = `
mkdir "$1/proc" "$1/dev"
mount -t proc proc "$1/proc"
mount --bind /dev "$1/dev"
echo "127.0.0.1 localhost" > "$1/etc/hosts"
`

// imageConfig is what an engine reads of the image's config. See the OCI Image Format,
// https://github.com/opencontainers/image-spec/blob/main/config.md
type imageConfig struct {
	Architecture string
	Config       struct {
		User         string
		Env          []string
		Entrypoint   []string
		WorkingDir   string
		Volumes      map[string]struct{}
		ExposedPorts map[string]struct{}
	}
}

func TestImage_runsWhatTheReadmeSays(t *testing.T) {
	image := native(t, "kalamdb-*-image-ARCH.tar")
	began := time.Now()
	unpacked, root := t.TempDir(), t.TempDir()
	untar(t, image, unpacked)
	var manifest []struct {
		Config           string
		RepoTags, Layers []string
	}
	readJSON(t, filepath.Join(unpacked, "manifest.json"), &manifest)
	if len(manifest) != 1 || len(manifest[0].RepoTags) != 1 {
		t.Fatalf("the image has the manifest %+v", manifest)
	}
	var c imageConfig
	readJSON(t, filepath.Join(unpacked, manifest[0].Config), &c)
	const data = "/var/lib/kalamdb"
	_, volume := c.Config.Volumes[data]
	_, port8080 := c.Config.ExposedPorts["8080/tcp"]
	if !volume || !port8080 || c.Config.User == "" || c.Config.User == "0:0" {
		t.Errorf("the image has the config %+v", c)
	}
	for _, layer := range manifest[0].Layers {
		untar(t, filepath.Join(unpacked, layer), root)
	}
	if _, err := os.Stat(filepath.Join(root, "etc/ssl/certs/ca-certificates.crt")); err != nil {
		t.Error(err)
	}

	r := newRoom(t, root, asContainer)
	port := quickstart.FreePort(t)
	words := r.words(t, c.Config.User, c.Config.Entrypoint...)
	server := exec.Command(words[0], words[1:]...)
	page := quickstart.NewPage(t)
	server.Env = append(c.Config.Env, "KALAMDB_SERVER_PORT="+port,
		"KALAMDB_AUTH_ALLOWED_ORIGINS="+page.Origin)
	p := quickstart.Place{Dir: t.TempDir(), URL: "http://localhost:" + port, Began: began,
		Kalam:    strings.Join(r.words(t, c.Config.User, "/usr/bin/kalam"), " "),
		Password: r.path(data + "/root_password")}
	quickstart.Serve(t, server, p.URL)
	quickstart.Try(t, p)
	page.FollowLoggedIn(t, p)
}

// untar unpacks with the owners that the file names.
func untar(t *testing.T, name, dir string) {
	t.Helper()
	out, err := exec.Command("tar", "-xpf", name, "--numeric-owner", "-C", dir).CombinedOutput()
	if err != nil {
		t.Fatalf("unpack %s: %v\n%s", name, err, out)
	}
}

func readJSON(t *testing.T, name string, into any) {
	t.Helper()
	text, err := os.ReadFile(name)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}
