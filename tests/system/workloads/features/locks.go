package features

import (
	"cmp"
	"errors"
	"strings"

	"github.com/go-sql-driver/mysql"
)

// Errors of the MySQL protocol.
const (
	transactionRolledBack = 1213
	rowIsLocked           = 3572
)

// locks checks that a lock needs the rights of a write, and ends with them. Ana takes the locks,
// and the group's admin Ben looks for them with NOWAIT. Ana is a reader during the faults.
func locks(root *actor) script {
	l := &locker{root: root, ana: root.newUser("ana"), ben: root.newUser("ben")}
	root.exec("CREATE TABLE @.seats (id INT PRIMARY KEY)")
	root.exec("CREATE GROUP '@_room'")
	root.exec("ALTER GROUP '@_room' ADD MEMBER '@_ana' ROLE reader")
	root.exec("ALTER GROUP '@_room' ADD MEMBER '@_ben' ROLE admin")
	const setRole = "ALTER GROUP '@_room' SET MEMBER '@_ana' ROLE "
	const grant = "GRANT UPDATE, DELETE ON @.seats TO writer"
	return script{
		during: func() {
			root.eventually(l.lockWithoutRights)
		},
		after: func() {
			root.eventually(l.lockWithoutRights)
			root.once(setRole + "writer")
			root.eventually(func() error {
				root.once(grant)
				return l.lockUntil("REVOKE UPDATE, DELETE ON @.seats FROM writer")
			})
			root.eventually(l.lockWithoutRights)
			root.once(grant)
			root.eventually(func() error {
				root.once(setRole + "writer")
				return l.lockUntil(setRole + "reader")
			})
		},
	}
}

// locker makes the attempts of the feature locks. They return an error if a fault or a change of
// leader may have spoiled them. Each has a new row, since the locks of a broken connection linger.
type locker struct {
	root, ana, ben *actor
	seat           int // the row of the current attempt
}

func (l *locker) lockWithoutRights() error {
	ana := l.lockNewSeat()
	defer ana.close()
	if ana.err != nil {
		return ana.err
	}
	locked, err := l.isLocked()
	if locked {
		l.root.failf("row %d is locked by a member who may not write it", l.seat)
	}
	return err
}

// lockUntil checks that Ana's lock holds until a statement takes her rights away, and no longer.
func (l *locker) lockUntil(statement string) error {
	ana := l.lockNewSeat()
	defer ana.close()
	if locked, err := l.isLocked(); !locked {
		return cmp.Or(ana.err, err, errors.New("a writer's FOR UPDATE did not lock the row"))
	}
	l.root.once("%s", statement)
	locked, err := l.isLocked()
	if locked {
		l.root.failf("row %d is still locked after %s", l.seat, statement)
	}
	if err != nil {
		return err
	}
	if ana.exec("COMMIT"); errors.Is(ana.err, &mysql.MySQLError{Number: transactionRolledBack}) {
		l.root.env.Count("features: locks that ended with their rights", 1)
		return nil
	}
	return cmp.Or(ana.err, errors.New("a transaction committed although it had lost its lock"))
}

func (l *locker) lockNewSeat() *mysqlSession {
	l.seat++
	l.ben.inGroup("@_room").exec("INSERT INTO @.seats VALUES (%d)", l.seat)
	s := l.begin(l.ana, "@_ana")
	s.exec("SELECT id FROM seats WHERE id = ? FOR UPDATE", l.seat)
	return s
}

// isLocked reports whether Ben meets a lock on the current row. He leaves none behind.
func (l *locker) isLocked() (bool, error) {
	s := l.begin(l.ben, "@_ben")
	defer s.close()
	s.exec("SELECT id FROM seats WHERE id = ? FOR UPDATE NOWAIT", l.seat)
	if errors.Is(s.err, &mysql.MySQLError{Number: rowIsLocked}) {
		return true, nil
	}
	s.exec("ROLLBACK")
	return false, s.err
}

// begin connects to any node with a user's token, and begins a transaction in the group.
func (l *locker) begin(a *actor, user string) *mysqlSession {
	token := strings.TrimPrefix(a.client.Authorization, "Bearer ")
	s := a.connectMySQL(a.client.AnyNode(), a.expand("%s", user), token)
	s.exec("BEGIN")
	s.exec("SET kalam_group = ?", a.expand("@_room"))
	return s
}
