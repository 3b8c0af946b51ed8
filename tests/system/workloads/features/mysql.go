package features

import (
	"database/sql"
	"errors"

	"github.com/go-sql-driver/mysql"

	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

const duplicateEntry = 1062

// mysqlProtocol checks that transactions with prepared statements and savepoints are atomic and
// durable. The protocol has no request ids, so a key keeps a repetition from being applied twice.
func mysqlProtocol(root *actor) script {
	ana := root.newUser("ana")
	key := root.field(root.once("CREATE USER '@' WITH API KEY ROLE service"), "api_key")
	root.exec("CREATE TABLE @.entries (id INT PRIMARY KEY)")
	root.exec("CREATE TABLE @.total (id INT PRIMARY KEY, n INT)")
	ana.exec("INSERT INTO @.total VALUES (1, 0)")
	const totals = "SELECT CONCAT(COUNT(*), ' ', SUM(id), ' ', (SELECT n FROM @.total)) FROM @.entries"
	return script{
		during: func() {
			inDoubt := false
			root.eventually(func() error {
				s := root.beginMySQL(root.client.AnyNode(), key)
				defer s.close()
				s.exec("INSERT INTO entries VALUES (?)", root.steps)
				if errors.Is(s.err, &mysql.MySQLError{Number: duplicateEntry}) {
					if !inDoubt {
						root.failf("entry %d exists without a COMMIT", root.steps)
					}
					return nil
				}
				s.exec("UPDATE total SET n = n + ?", root.steps)
				inDoubt = inDoubt || s.err == nil
				s.exec("COMMIT")
				return s.err
			})
		},
		after: func() {
			want := row(root.steps, sumTo(root.steps), sumTo(root.steps))
			for _, n := range root.env.Members() {
				root.eventually(func() error {
					s := root.beginMySQL(n, key)
					defer s.close()
					s.exec("SAVEPOINT intact")
					s.exec("DELETE FROM entries WHERE id = ?", root.steps)
					s.exec("ROLLBACK TO intact")
					s.exec("RELEASE SAVEPOINT intact")
					s.expect(want, totals+" WHERE id > ?", 0)
					s.exec("DELETE FROM entries")
					s.exec("ROLLBACK")
					return s.err
				})
			}
			ana.expect(want, totals)
		},
	}
}

// mysqlSession is one connection. After an error, its methods do nothing.
type mysqlSession struct {
	*feature
	node *harness.Node
	db   *sql.DB
	conn *sql.Conn
	err  error
}

// beginMySQL connects as the feature's service, and begins a transaction for @_ana.
func (f *feature) beginMySQL(n *harness.Node, key string) *mysqlSession {
	s := f.connectMySQL(n, f.expand("@"), key)
	s.exec("BEGIN")
	s.exec("SET kalam_user = ?", f.expand("@_ana"))
	return s
}

func (f *feature) connectMySQL(n *harness.Node, user, password string) *mysqlSession {
	db, err := n.OpenMySQL(user, password, f.expand("@"), f.timeout())
	f.check(err)
	s := &mysqlSession{feature: f, node: n, db: db}
	s.conn, s.err = s.db.Conn(f.ctx)
	s.exec("SET innodb_lock_wait_timeout = 2")
	return s
}

func (s *mysqlSession) close() {
	if s.conn != nil {
		_ = s.conn.Close() // a fault may have broken it
	}
	_ = s.db.Close()
}

// exec runs a statement, which the driver prepares if it has parameters.
func (s *mysqlSession) exec(statement string, params ...any) {
	if s.err != nil {
		return
	}
	if _, s.err = s.conn.ExecContext(s.ctx, statement, params...); s.err == nil {
		s.env.Executed(statement)
	}
	s.env.Logf("features mysql node %d: %q %v -> %v", s.node.ID, statement, params, s.err)
}

func (s *mysqlSession) expect(want, query string, params ...any) {
	if s.err != nil {
		return
	}
	var got sql.NullString
	s.err = s.conn.QueryRowContext(s.ctx, s.expand("%s", query), params...).Scan(&got)
	if s.err == nil && got.String != want {
		s.failf("%s on node %d: got %q, want %q", query, s.node.ID, got.String, want)
	}
}
