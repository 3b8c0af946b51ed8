package main

import (
	"fmt"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// subject is a heading in a module's list of packages.
type subject struct {
	title string
	// folders are separated by spaces, and include their subfolders. "." is any other package.
	folders string
}

// subjects has the headings of each module's README. Released packages can't move into the folder
// of their subject, so they are named here.
var subjects = map[string][]subject{
	"commons": {{"Packages", "."}},
	"store": {
		{"Engines", "pebblekv badgerkv rediskv memkv storetest"},
		{"Cold rows and files", "segment manifest cold object arrowio"},
		{"Partitions and tables", "."},
	},
	"sql": {
		{"Statements and definitions", "dialect ddl catalog"},
		{"Values and functions", "function window jsonpath exact internal/builtin internal/collation " +
			"internal/decimal internal/jsondoc internal/mysqlfunc internal/pattern internal/vector"},
		{"The query engine", "engine plan predicate result writeset internal"},
	},
	"live": {{"Packages", "."}},
	"core": {
		{"Opening a database", "engine backend internal/wiring internal/enginetest internal/upgrade"},
		{"Requests", "exec session reading bound internal/request"},
		{"Statements", "statement"},
		{"The write path", "commit command replica apply feed"},
		{"Accounts and rights", "access auth secrets internal/accounts internal/issuer internal/oauth"},
		{"Groups", "group internal/groups"},
		{"Tables", "indexing check retention cleanup system listing internal/tables"},
		{"Owners and backups", "owner erasure backup internal/owners internal/storedstate"},
		{"Files and cold rows", "files flush cold storage internal/files"},
		{"Shards and clusters", "cluster member placement raft recovery remote route internal/shards"},
		{"Limits", "limit internal/limits"},
		{"Outside services", "internal/integrations internal/webhook"},
		{"Background work", "job schedule maintenance"},
		{"Monitoring", "action activity audit figures histogram trace"},
	},
	"flows": {{"Packages", "."}},
	"server": {
		{"The process", "cmd app config logfile metrics servertest internal/mailer"},
		{"Connections", "front certs caller internal/connlimit internal/devhost"},
		{"Protocols", "httpapi ws uploads reply rowform sqljson internal/mysql internal/mcpserver"},
		{"Web pages", "internal/console internal/hosting"},
		{"Between nodes", "peer former internal/forwarded internal/nodecalls"},
	},
	"cli": {{"The client", "client internal/connpool internal/sqltext"}, {"The commands", "."}},
	"internal": {
		{"Text", "text"},
		{"Stored SQL and records", "storedsql records"},
		{"Identity, errors and privacy", "identity detail privacy"},
		{"Networking", "outbound transport retry"},
		{"Resources and health", "fair liveshare memory textcache disk doctor"},
		{"Time", "timeguard futuretime"},
		{"Testing", "testkit testhook lint"},
	},
	"tests": {
		{"One server, from outside", "e2e"},
		{"Clusters and faults", "system"},
		{"SQL", "sql"},
		{"Other programs", "clients conformance"},
		{"Releases", "release"},
		{"Benchmarks and tools", "bench tools"},
	},
}

// packageTables returns a table for each subject of a module. It fails for a package without one.
func packageTables(root, module string) (string, error) {
	synopses, err := packageSynopses(filepath.Join(root, module))
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for _, s := range subjects[module] {
		fmt.Fprintf(&b, "\n| %s | |\n|---|---|\n", s.title)
		for _, folder := range strings.Fields(s.folders) {
			for _, dir := range slices.Sorted(maps.Keys(synopses)) {
				if folder == "." || strings.HasPrefix(dir+"/", folder+"/") {
					fmt.Fprintf(&b, "| [`%s`](%s) | %s |\n", path.Join(module, dir), dir, synopses[dir])
					delete(synopses, dir)
				}
			}
		}
	}
	if len(synopses) > 0 {
		return "", fmt.Errorf("%s: move %s into the folder of a subject, or name one in "+
			"tests/tools/docgen/packages.go", module, slices.Sorted(maps.Keys(synopses)))
	}
	return b.String() + "\n", nil
}

// packageSynopses returns the first sentence of each package's comment, after the package's name.
func packageSynopses(module string) (map[string]string, error) {
	synopses := map[string]string{}
	markdown := strings.NewReplacer("|", `\|`, "*", `\*`, "$", `\$`)
	err := fs.WalkDir(os.DirFS(module), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == "testdata" || d.Name() == "node_modules":
			return fs.SkipDir
		case path.Ext(name) != ".go",
			strings.HasSuffix(name, "_test.go") && synopses[path.Dir(name)] != "":
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(module, name), nil,
			parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			return err
		}
		words := strings.SplitN(new(doc.Package).Synopsis(f.Doc.Text()), " ", 3)
		if len(words) == 3 && (words[0] == "Package" || words[0] == "Command") {
			synopses[path.Dir(name)] = markdown.Replace(strings.TrimRight(words[2], ".:"))
		}
		return nil
	})
	return synopses, err
}
