package app_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/server/metrics"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

const shipped = "../../packaging/files/monitoring/"

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// queries returns what the dashboard asks for, with values for its variables.
func queries(t *testing.T) (all []string) {
	t.Helper()
	var board struct {
		Panels []struct {
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(readFile(t, shipped+"dashboard.json")), &board); err != nil {
		t.Fatal(err)
	}
	known := strings.NewReplacer("$__rate_interval", "1m", "$job", ".*", "$instance", ".*")
	for _, p := range board.Panels {
		for _, one := range p.Targets {
			all = append(all, known.Replace(one.Expr))
		}
	}
	return all
}

// scrape returns the metrics of three servers: one alone, whose storage fails, a node of a cluster,
// and one with a certificate.
func scrape(t *testing.T) (texts []string) {
	t.Helper()
	alone := servertest.Start(t, "KALAMDB_STORAGE_ENGINE=pebble")
	alone.MustSQL(t, servertest.Root(), "CREATE TOPIC news")
	cold := filepath.Join(t.TempDir(), "cold")
	alone.MustSQL(t, servertest.Root(),
		"CREATE STORAGE archive TYPE filesystem WITH (uri = '"+cold+"')")
	if err := os.Rename(cold, cold+"-away"); err != nil {
		t.Fatal(err)
	}
	alone.SQL(t, servertest.Root(), wire.SQLRequest{SQL: "CHECK STORAGE archive"})
	for _, s := range []*servertest.Server{alone, servertest.StartNodes(t, 1)[0]} {
		status, text := get(t, s.URL+wire.PathMetrics, nil)
		if status != 200 {
			t.Fatalf("metrics are %d %s", status, text)
		}
		texts = append(texts, text)
	}
	secure := servertest.Start(t, servertest.NewAuthority(t).Pair(t, time.Now().Add(time.Hour)).Env()...)
	_, text := secure.Do(t, "GET", wire.PathMetrics, nil)
	return append(texts, string(text))
}

// TestMonitoring_describesEachMetric compares what servers say with the reference.
func TestMonitoring_describesEachMetric(t *testing.T) {
	t.Parallel()
	listed, described := map[string]metrics.Metric{}, map[string]string{}
	for _, s := range metrics.Reference() {
		for _, m := range s.Metrics {
			if _, twice := listed[m.Name]; twice {
				t.Errorf("%s is in the reference twice", m.Name)
			}
			if !strings.HasSuffix(m.Help, ".") {
				t.Errorf("%s needs a sentence that describes it, and has %q", m.Name, m.Help)
			} else if other, same := described[m.Help]; same {
				t.Errorf("%s has the same description as %s", m.Name, other)
			}
			listed[m.Name], described[m.Help] = m, m.Name
		}
	}
	family := regexp.MustCompile(`(?m)^# TYPE (kalamdb_\w+) (\w+)\n(.+)`) // with its first sample
	label := regexp.MustCompile(`(\w+)="`)
	for _, text := range scrape(t) {
		served := family.FindAllStringSubmatch(text, -1)
		if len(served) == 0 {
			t.Fatalf("no metrics are in\n%s", text)
		}
		for _, f := range served {
			name, kind := f[1], f[2]
			m, ok := listed[name]
			if !ok {
				t.Errorf("%s is served, but is not in the reference", name)
				continue
			}
			if !strings.Contains(text, "# HELP "+name+" "+m.Help+"\n") {
				t.Errorf("%s is served without its description %q", name, m.Help)
			}
			var labels []string
			for _, l := range label.FindAllStringSubmatch(f[3], -1) {
				if l[1] != "le" {
					labels = append(labels, l[1])
				}
			}
			if kind != m.Type || !slices.Equal(labels, slices.Sorted(slices.Values(m.Labels))) {
				t.Errorf("%s is a %s with %v, and the reference has %+v", name, kind, labels, m)
			}
		}
	}
}

// TestMonitoring_namesMetricsThatExist compares the alert rules and the dashboard with what servers
// say.
func TestMonitoring_namesMetricsThatExist(t *testing.T) {
	t.Parallel()
	there := map[string]bool{"up": true} // which Prometheus makes itself
	sample := regexp.MustCompile(`(?m)^[a-z_]+`)
	for _, text := range scrape(t) {
		for _, name := range sample.FindAllString(text, -1) {
			there[name] = true
		}
	}
	named := regexp.MustCompile(`\b(kalamdb|process|go)_[a-z_]+`)
	for _, text := range append(queries(t), readFile(t, shipped+"alerts.yml")) {
		for _, name := range named.FindAllString(text, -1) {
			if !there[name] {
				t.Errorf("no server has %s", name)
			}
		}
	}
}

func TestMonitoring_saysWhatToDo(t *testing.T) {
	t.Parallel()
	rules, page := readFile(t, shipped+"alerts.yml"), readFile(t, "../../docs/operate/monitoring.md")
	alerts := regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	links := regexp.MustCompile(`runbook_url: \S+/docs/operate/monitoring\.md#(\w+)`).
		FindAllStringSubmatch(rules, -1)
	headings := regexp.MustCompile(`(?m)^### (\w+)`).FindAllStringSubmatch(page, -1)
	if len(alerts) == 0 || len(alerts) != len(links) || len(alerts) != len(headings) {
		t.Fatalf("%d alerts, %d links, %d headings", len(alerts), len(links), len(headings))
	}
	for i, a := range alerts {
		if links[i][1] != strings.ToLower(a[1]) || headings[i][1] != a[1] {
			t.Errorf("%s links to %s, and the page has %s", a[1], links[i][1], headings[i][1])
		}
	}
}

// TestMonitoring_parses_packages has promtool read the rules, and the queries of the dashboard as rules.
func TestMonitoring_parses_packages(t *testing.T) {
	t.Parallel()
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool is not installed; the package prometheus has it")
	}
	asked := queries(t)
	slices.Sort(asked)
	var rules strings.Builder
	rules.WriteString("groups:\n  - name: dashboard\n    rules:\n")
	for _, q := range slices.Compact(asked) {
		text, err := json.Marshal(q) // which is YAML, too
		if err != nil {
			t.Fatal(err)
		}
		rules.WriteString("      - record: asked\n        expr: " + string(text) + "\n")
	}
	board := filepath.Join(t.TempDir(), "dashboard.yml")
	if err := os.WriteFile(board, []byte(rules.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{shipped + "alerts.yml", board} {
		out, err := exec.CommandContext(t.Context(), promtool, "check", "rules", "--lint=none", file).
			CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", file, err, out)
		}
	}
}
