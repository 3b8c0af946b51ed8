package lint

import (
	"fmt"
	"slices"
	"strings"
)

// order lists the modules from the lowest up: each may import those before it.
var order = []string{"commons", "store", "sql", "live", "core", "flows", "server"}

// mayImport returns the modules of ours that a module may import. It is the
// one place where the direction of dependencies is written in code;
// docs/internals/modules.md says it in words.
func mayImport(module string) []string {
	switch module {
	case "cli":
		return []string{"commons", "internal"}
	case "internal":
		return []string{"commons"}
	case "tests":
		return append(slices.Clone(order), "cli", "internal")
	}
	if i := slices.Index(order, module); i >= 0 {
		return append(slices.Clone(order[:i]), "internal")
	}
	return nil
}

func moduleDirection(f *File) []Finding {
	var found []Finding
	f.imports(func(p string, line int) {
		rest, ours := strings.CutPrefix(p, Root+"/")
		if !ours {
			return
		}
		target, _, _ := strings.Cut(rest, "/")
		if target != f.Module && !slices.Contains(mayImport(f.Module), target) {
			found = append(found, f.at(line, fmt.Sprintf(
				"%s must not import %s; declare the interface you need here, or move the type down",
				f.Module, target)))
		}
	})
	return found
}

// owners names, for each heavy library, the one folder that may import it. A
// library with two rows is met in both.
var owners = []struct{ library, folder string }{
	{"github.com/cockroachdb/pebble", "store/pebblekv"},
	{"github.com/cockroachdb/pebble/vfs", "core/raft"}, // of the library's own log
	{"github.com/cockroachdb/pebble", "tests/e2e/erased"},
	{"github.com/dgraph-io/badger", "store/badgerkv"},
	{"github.com/redis/go-redis", "store/rediskv"},
	{"github.com/apache/arrow-go/v18/arrow", "store/arrowio"},
	{"github.com/apache/arrow-go/v18/parquet", "store/segment"},
	{"github.com/apache/arrow-go/v18/arrow", "store/segment/segmenttest"},
	{"github.com/klauspost/compress", "core/backup"},
	{"github.com/thejerf/suture", "core/job"},
	{"github.com/lni/dragonboat", "core/raft"},
	{"github.com/robfig/cron", "core/schedule"},
	{"github.com/pquerna/otp", "core/internal/accounts/totp"},
	{"golang.org/x/image", "core/internal/files/thumbnail"},
	{"golang.org/x/oauth2", "core/internal/oauth"},
	{"golang.org/x/oauth2", "store/object/cloud"},
	{"gocloud.dev", "store/object/cloud"},
	{"github.com/aws", "store/object/cloud"},
	{"github.com/Azure", "store/object/cloud"},
	{"cloud.google.com/go", "store/object/cloud"},
	{"github.com/dolthub/vitess", "sql/internal/syntax"},
	{"github.com/blevesearch/snowballstem", "internal/text/textsearch"},
	{"github.com/gobwas/ws", "server/ws"},
	{"github.com/gobwas/ws", "server/former"},
	{"github.com/coder/websocket", "cli/client"},
	{"github.com/coder/websocket", "tests/conformance"},
	{"github.com/prometheus/client_golang", "server/metrics"},
	{"github.com/BurntSushi/toml", "server/config"},
	{"golang.org/x/crypto/acme", "server/certs"},
	{"github.com/modelcontextprotocol/go-sdk", "server/internal/mcpserver"},
	{"github.com/modelcontextprotocol/go-sdk", "tests/e2e"},
	{"github.com/wneessen/go-mail", "server/internal/mailer"},
	{"github.com/emersion/go-smtp", "server/internal/mailer"},
	{"github.com/SherClockHolmes/webpush-go", "flows/internal/pushclient"},
	{"github.com/vmihailenco/msgpack", "commons/serde"},
	{"github.com/fxamacker/cbor", "commons/serde"},
	{"github.com/reeflective/readline", "cli/shell"},
	{"github.com/ergochat/readline", "cli/shell"},
	{"github.com/parquet-go/parquet-go", "cli/importer/parquet"},
	{"github.com/parquet-go/parquet-go", "tests/clients/foreign"},
	{"github.com/jackc/pgx", "tests"},
	{"modernc.org/sqlite", "tests/sql/oracle"},
	{"modernc.org/sqlite", "tests/sql/habits"},
	{"github.com/go-sql-driver/mysql", "tests/sql/mysqlwire"},
	{"github.com/go-sql-driver/mysql", "tests/tools/mariadb"},
	{"github.com/go-sql-driver/mysql", "tests/system/workloads/features"},
	{"github.com/go-sql-driver/mysql", "tests/system/harness"},
}

func oneImporter(f *File) []Finding {
	var found []Finding
	f.imports(func(p string, line int) {
		var missed []string
		for _, o := range owners {
			switch {
			case !within(p, o.library):
			case within(f.Path, o.folder):
				return
			default:
				missed = append(missed, o.folder)
			}
		}
		if len(missed) > 0 {
			found = append(found, f.at(line, fmt.Sprintf("%s may be imported by %s only; use that package",
				p, strings.Join(missed, " and "))))
		}
	})
	return found
}

// adapter is the query engine, and assembly lists the folders that may import it. All other
// packages receive it behind an interface, and take its types from sql/result. Tests are exempt.
const adapter = Root + "/sql/engine"

var assembly = []string{"sql/plan", "core/engine", "tests"}

func adapterHandedIn(f *File) []Finding {
	if f.Test || Root+"/"+f.Dir() == adapter {
		return nil
	}
	for _, folder := range assembly {
		if within(f.Path, folder) {
			return nil
		}
	}
	var found []Finding
	f.imports(func(p string, line int) {
		if p == adapter {
			found = append(found, f.at(line, fmt.Sprintf("%s may be imported by %s only; take the types "+
				"from sql/result, and the engine behind an interface", p, strings.Join(assembly, ", "))))
		}
	})
	return found
}

// within reports whether a path is folder or lies below it.
func within(p, folder string) bool {
	return p == folder || strings.HasPrefix(p, folder+"/")
}
