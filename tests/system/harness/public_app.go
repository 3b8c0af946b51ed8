package harness

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

// PublicAppSettings returns the settings of the manual's section "A public app" as environment
// variables, so that a test can't differ from the advice.
func PublicAppSettings() (env []string, err error) {
	root, err := testkit.Root()
	if err != nil {
		return nil, err
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "operate", "running.md"))
	if err != nil {
		return nil, err
	}
	block := regexp.MustCompile("(?s)\n## A public app\n.*?```toml\n(.*?)```").FindSubmatch(page)
	if block == nil {
		return nil, errors.New(`docs/operate/running.md has no settings under "A public app"`)
	}
	var section string
	for line := range strings.Lines(string(block[1])) {
		line, _, _ = strings.Cut(line, "#")
		if key, value, ok := strings.Cut(line, "="); ok {
			name := strings.ToUpper(strings.ReplaceAll(section+"."+strings.TrimSpace(key), ".", "_"))
			env = append(env, "KALAMDB_"+name+"="+strings.Trim(value, "\" \n"))
		} else if strings.HasPrefix(line, "[") {
			section = strings.Trim(line, "[] \n")
		}
	}
	return env, nil
}
