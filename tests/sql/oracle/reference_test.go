package oracle_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/tests/sql/oracle"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

// referenceServer is the database that KalamDB is compared with.
type referenceServer struct {
	db        *sql.DB
	isMariaDB bool
}

// startReference starts MariaDB or MySQL. It returns nil if that server is not installed.
func startReference(t *testing.T, isMariaDB bool) *referenceServer {
	common := []string{"--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0", "--innodb-file-per-table=0",
		"--innodb-stats-persistent=0", "--skip-log-bin", "--performance-schema=0"}
	// MariaDB's ONLY_FULL_GROUP_BY rejects valid queries.
	start, collation := mariadb.Start, "utf8mb4_nopad_bin"
	settings := []string{"--max-statement-time=5", "--sql-mode=TRADITIONAL"}
	if !isMariaDB {
		start, collation = mariadb.StartMySQL, "utf8mb4_0900_bin"
		settings = []string{"--max-execution-time=5000", "--sql-mode=TRADITIONAL,ONLY_FULL_GROUP_BY"}
		common = append(common, "--innodb-flush-method=nosync")
	}
	server, err := start(t.Context(), common,
		append(settings, "--character-set-server=utf8mb4", "--collation-server="+collation, "--default-time-zone=+00:00"))
	if errors.Is(err, mariadb.ErrMissing) || errors.Is(err, mariadb.ErrNoMySQL) {
		t.Log(err)
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := server.Close(); err != nil {
			t.Error(err)
		}
	})
	r := &referenceServer{isMariaDB: isMariaDB}
	if r.db, err = server.Open("?clientFoundRows=true&charset=utf8mb4&collation=" + collation); err != nil {
		t.Fatal(err)
	}
	r.db.SetMaxIdleConns(0) // every round gets a new session
	t.Cleanup(func() {
		if err := r.db.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

// reference is a session on the reference server, with a database of its own.
type reference struct {
	*referenceServer
	conn     *sql.Conn
	database string
}

func (r *referenceServer) open(ctx context.Context, round int) (*reference, error) {
	conn, err := r.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	s := &reference{r, conn, fmt.Sprintf("round%d", round)}
	if err := errors.Join(s.exec(ctx, "CREATE DATABASE "+s.database).err, s.exec(ctx, "USE "+s.database).err); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return s, nil
}

func (r *reference) close(ctx context.Context) error {
	return errors.Join(r.exec(ctx, "DROP DATABASE "+r.database).err, r.conn.Close())
}

// exec and query ignore cancellation, for which the driver would switch goroutines several times in each statement. The server
// has a timeout.
func (r *reference) exec(ctx context.Context, statement string) (a answer) {
	result, err := r.conn.ExecContext(context.WithoutCancel(ctx), statement)
	if err != nil {
		return answer{err: err}
	}
	a.affected, a.err = result.RowsAffected()
	return a
}

func (r *reference) query(ctx context.Context, statement string) (a answer) {
	rows, err := r.conn.QueryContext(context.WithoutCancel(ctx), statement)
	if err != nil {
		return answer{err: err}
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	if err != nil {
		return answer{err: err}
	}
	values, targets, cells := make([]sql.NullString, len(types)), make([]any, len(types)), make([]string, len(types))
	for i := range values {
		targets[i] = &values[i]
	}
	for rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return answer{err: err}
		}
		for i, v := range values {
			if cells[i] = "NULL"; v.Valid {
				cells[i] = oracle.ReferenceCell(v.String, types[i].DatabaseTypeName())
			}
		}
		a.rows = append(a.rows, strings.Join(cells, ", "))
	}
	a.err = rows.Err()
	return a
}

// secondOpinions runs a query again with optimizations turned off. Random queries also find faults in MySQL's optimizer; if
// one of these answers differs from the first, the reference contradicts itself.
func (r *reference) secondOpinions(ctx context.Context, s *oracle.Statement) ([]answer, error) {
	const rewrites = "semijoin=off,materialization=off,"
	switches := []string{rewrites + "derived_merge=off,derived_condition_pushdown=off,hash_set_operations=off",
		rewrites + "derived_condition_pushdown=off", "derived_merge=off,firstmatch=off,loosescan=off,block_nested_loop=off"}
	if r.isMariaDB {
		switches = []string{rewrites + "derived_merge=off,condition_pushdown_for_derived=off,subquery_cache=off," +
			"condition_pushdown_from_having=off,exists_to_in=off,split_materialized=off"}
	}
	var answers []answer
	for _, off := range switches {
		if err := r.exec(ctx, "SET optimizer_switch = 'default,"+off+"'").err; err != nil {
			return nil, err
		}
		answers = append(answers, r.query(ctx, s.ReferenceSQL(false)))
	}
	return answers, r.exec(ctx, "SET optimizer_switch = 'default'").err
}

// replay runs a query in a new database, after the statements in setup.
func (r *referenceServer) replay(ctx context.Context, round int, setup []string, query string) (a answer, err error) {
	session, err := r.open(ctx, round)
	if err != nil {
		return answer{}, err
	}
	defer func() { err = errors.Join(err, session.close(ctx)) }()
	for _, statement := range setup {
		if a := session.exec(ctx, statement); a.err != nil {
			return a, nil
		}
	}
	return session.query(ctx, query), nil
}
