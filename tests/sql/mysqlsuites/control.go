package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/tools/mariadb"
)

// mysqlOptions choose MySQL's own default character set, which some builds change, and turn
// durability off.
var mysqlOptions = []string{
	"--character-set-server=utf8mb4", "--collation-server=utf8mb4_0900_ai_ci", "--skip-log-bin",
	"--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0", "--performance-schema=0",
}

// onMySQL returns the results of the whole suite on MySQL, from the cache if they are there.
func (s suite) onMySQL(ctx context.Context) (string, error) {
	key, err := s.controlKey(ctx)
	if err != nil {
		return "", err
	}
	path := filepath.Join(*cache, "mysqlsuites", string(s)+"-"+key+".tsv")
	if text, err := os.ReadFile(path); !errors.Is(err, fs.ErrNotExist) {
		return string(text), err
	}
	results, err := s.runControl(ctx)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	partial := fmt.Sprintf("%s.%d", path, os.Getpid())
	if err := os.WriteFile(partial, []byte(results), 0o644); err != nil {
		return "", err
	}
	return results, os.Rename(partial, path)
}

func mysqld() string { return cmp.Or(os.Getenv("KALAM_MYSQLD"), "mysqld") }

// controlKey is a hash of what MySQL's results depend on: its version and options, the suite's
// installation, and the files of the suite's folder.
func (s suite) controlKey(ctx context.Context) (string, error) {
	version, err := exec.CommandContext(ctx, mysqld(), "--version").Output()
	if err != nil {
		return "", errors.Join(mariadb.ErrNoMySQL, err)
	}
	// The link's target ends in the hash of the installation's inputs.
	installed, err1 := os.Readlink(s.installation())
	files, err2 := os.ReadDir(s.folder())
	if err := errors.Join(err1, err2); err != nil {
		return "", err
	}
	inputs := fmt.Appendln(version, mysqlOptions, filepath.Base(installed))
	for _, f := range files {
		if f.IsDir() || f.Name() == knownFile {
			continue
		}
		text, err := os.ReadFile(filepath.Join(s.folder(), f.Name()))
		if err != nil {
			return "", err
		}
		inputs = slices.Concat(inputs, []byte(f.Name()), text)
	}
	return fmt.Sprintf("%x", sha256.Sum256(inputs))[:16], nil
}

func (s suite) runControl(ctx context.Context) (results string, err error) {
	port, err := blackbox.FreePort()
	if err != nil {
		return "", err
	}
	server, err := mariadb.StartMySQL(ctx, mysqlOptions, mariadb.ListenOn(port))
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	zones, err := timeZones(ctx)
	if err != nil {
		return "", err
	}
	db, err := server.Open("mysql?multiStatements=true")
	if err != nil {
		return "", err
	}
	defer db.Close()
	_, err = db.ExecContext(ctx, "CREATE USER tester IDENTIFIED BY '"+blackbox.RootPassword+"'; "+
		"GRANT ALL ON *.* TO tester; "+zones)
	if err != nil {
		return "", err
	}
	return s.run(ctx, "mysql", port, "tester", nil)
}

// timeZones returns the statements that teach MySQL the names of time zones. Without them, a suite
// would skip or fail the tests that use those names.
func timeZones(ctx context.Context) (string, error) {
	program := filepath.Join(".cache", "mysqlclients", "mysql", "bin", "mysql_tzinfo_to_sql")
	if _, err := os.Stat(program); err != nil {
		program = filepath.Base(program)
	}
	statements, err := exec.CommandContext(ctx, program, "/usr/share/zoneinfo").Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", program, err)
	}
	return string(statements), nil
}
