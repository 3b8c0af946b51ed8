package engine

import "github.com/kalamdb/kalamdb-go/core/exec"

type (
	// MySQLOptions describes the connection that a MySQL session belongs to.
	MySQLOptions = exec.MySQLOptions
	// SessionStatus is the state of a MySQL session that its protocol needs.
	SessionStatus = exec.SessionStatus
)

// NewMySQLSession returns a session that follows MySQL's rules: it has variables, a current
// database and autocommit, and its writes wait for locked rows. Pass it in Request.Session, and
// close it before closing the engine. Request.Namespace is ignored in such a session.
func (e *Engine) NewMySQLSession(opts MySQLOptions) *Session { return e.exec.NewMySQLSession(opts) }
