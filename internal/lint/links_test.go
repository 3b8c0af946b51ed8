package lint_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	pageLink  = regexp.MustCompile(`\]\(([^)\s:]*)\)`)                       // of Markdown, not to the web
	named     = regexp.MustCompile(`\bdocs/[a-z0-9/-]+\.md(?:#[a-z0-9-]+)?`) // in any text
	fence     = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")                // is no link
	anchorOut = regexp.MustCompile(`[^\p{L}\p{N}\s_-]`)                      // of a heading
	ownName   = regexp.MustCompile(`<a (?:id|name)="([^"]+)"`)               // in place of a heading's
	webLink   = regexp.MustCompile(`https?://[^\s)"]+`)
	headings  = regexp.MustCompile(`(?m)^#+ +(.*?)\s*$`)
)

// TestLinks_lead has each link between pages, and each page that a message or comment names, lead
// to a file, and to a heading there.
func TestLinks_lead(t *testing.T) {
	cmd := exec.Command("git", "ls-files", "--cached", "--others", "--exclude-standard")
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	count := 0
	for name := range strings.Lines(string(out)) {
		name = strings.TrimSpace(name)
		if strings.Contains(name, "testdata/") || strings.HasPrefix(name, "internal/lint/") || isSymlink(t, name) {
			continue
		}
		var links []string
		text := read(t, name)
		if path.Ext(name) == ".md" {
			for _, m := range pageLink.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
				links = append(links, m[1])
			}
		}
		for _, m := range named.FindAllString(webLink.ReplaceAllStringFunc(text, ownAddress), -1) {
			links = append(links, "/"+m)
		}
		for _, link := range links {
			count++
			if why := leads(t, name, link); why != "" {
				t.Errorf("%s: %s %s", name, link, why)
			}
		}
	}
	if count < 100 {
		t.Errorf("there are only %d links", count)
	}
}

// ownAddress drops the addresses of other projects, whose pages can't be checked here.
func ownAddress(url string) string {
	if strings.HasPrefix(url, "https://github.com/kalamdb/kalamdb-go/") {
		return url
	}
	return ""
}

func isSymlink(t *testing.T, name string) bool {
	info, err := os.Lstat(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return info.Mode()&os.ModeSymlink != 0
}

// The site's navigation comes from the index, so a page that it lacks can't be found.
func TestManual_indexListsEveryPage(t *testing.T) {
	index := read(t, "docs/README.md")
	pages, err := fs.Glob(os.DirFS(filepath.Join(root, "docs")), "*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatal(pages, err)
	}
	for _, page := range pages {
		if !strings.Contains(index, "]("+page+")") && !strings.Contains(index, "]("+path.Dir(page)+")") {
			t.Errorf("docs/README.md does not list %s", page)
		}
	}
}

func leads(t *testing.T, from, link string) (why string) {
	to, anchor, _ := strings.Cut(link, "#")
	switch {
	case to == "":
		to = from
	case to[0] == '/':
		to = to[1:]
	default:
		to = path.Join(path.Dir(from), to)
	}
	info, err := os.Stat(filepath.Join(root, to))
	if err != nil {
		return "is no file"
	}
	if anchor == "" || info.IsDir() || path.Ext(to) != ".md" {
		return ""
	}
	text := read(t, to)
	for _, m := range ownName.FindAllStringSubmatch(text, -1) {
		if m[1] == anchor {
			return ""
		}
	}
	for _, m := range headings.FindAllStringSubmatch(text, -1) {
		plain := strings.ToLower(anchorOut.ReplaceAllString(m[1], ""))
		if strings.ReplaceAll(plain, " ", "-") == anchor {
			return ""
		}
	}
	return "is no heading"
}
