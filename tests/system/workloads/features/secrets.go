package features

import (
	"fmt"
	"net/http"
	"strings"
)

// secrets checks that whichever node runs a flow can decrypt its latest secret, and shows it to
// nobody but the service that it calls.
func secrets(root *actor) script {
	const prefix = "a-secret-of-phase-"
	root.serve(root.env.Webhook, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, strings.Replace(r.Header.Get("X-Key"), prefix, "phase ", 1))
	}))
	root.exec("CREATE TABLE @.calls (id INT PRIMARY KEY, response TEXT)")
	root.exec(`CREATE FLOW @.notify ON INSERT OF @.calls DO (
		STEP hook HTTP POST 'http://%s/' HEADERS (x_key = '${key}') BODY 'hello';
		UPDATE @.calls SET response = STEP.hook.body WHERE id = NEW.id
	) WITH (retries = 20, backoff = '100ms')`, root.env.Webhook)
	return script{
		before: func() { root.exec("ALTER FLOW @.notify SET (secret_key = '%s%d')", prefix, root.phase) },
		after: func() {
			root.exec("INSERT INTO @.calls (id) VALUES (%d)", root.phase)
			root.await(0, "SELECT COUNT(*) FROM @.calls WHERE response IS NULL")
			root.expect(row("phase", root.phase), "SELECT response FROM @.calls WHERE id = %d", root.phase)
		},
		last: func() {
			for _, table := range []string{"flows", "flow_steps", "slow_queries"} {
				if strings.Contains(root.exec("SELECT * FROM system.%s", table).text(), prefix) {
					root.failf("system.%s shows a secret", table)
				}
			}
		},
	}
}
