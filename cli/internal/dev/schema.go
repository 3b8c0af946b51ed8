package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/localserver"
	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
	"github.com/kalamdb/kalamdb-go/cli/internal/secretparam"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/cli/internal/typegen"
	"github.com/kalamdb/kalamdb-go/cli/shell"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// applySchema gives the database the definitions in schema.sql. The report is empty if that failed.
func (s *session) applySchema(ctx context.Context) (report string, err error) {
	text, err := s.readSQL(schemaFile)
	if err != nil {
		return "", err
	}
	wanted, err := schemadiff.Load(ctx, s.scratch.Root, schemaFile, text)
	if err != nil {
		return "", err
	}
	if len(wanted.Namespaces()) == 0 {
		return "", errors.New(schemaFile + " is empty; start it with CREATE NAMESPACE app STRICT;")
	}
	s.warnOfNew(wanted.Warnings)
	current, err := schemadiff.Read(ctx, s.db.server.Root)
	if err != nil {
		return "", err
	}
	next, err := s.readRelease(current, wanted)
	if err != nil {
		return "", err
	}
	plan, err := s.agreeOnPlan(ctx, current, wanted, next)
	if err != nil {
		return "", err
	}
	if plan.Getenv, err = localserver.Getenv(s.Project); err != nil {
		return "", err
	}
	if err := s.applyPlan(ctx, plan, next); err != nil {
		return "", err
	}
	s.applied = wanted
	if next.forgets {
		s.printf("warning: a statement that has run on your rows is no longer in %s, so production "+
			"will not get it; keep the statements there until kalam migrate diff", migrate.FillFile)
	}
	for _, name := range next.skipped {
		s.printf("warning: the fill of %s has not run on your rows; if they need it, run its "+
			"statements in the shell, or start again with --reset", shell.Printable(name))
	}
	for _, warning := range plan.Warnings {
		if !slices.Contains(s.warned, warning) {
			s.printf("warning: %s", shell.Printable(warning))
		}
	}
	return describe(plan, current), cmp.Or(s.recordRenames(plan, next), s.setSecrets(ctx, plan.Getenv))
}

// warnOfNew prints the warnings that the previous save did not have, even on another line.
func (s *session) warnOfNew(warnings []string) {
	var texts []string
	for _, warning := range warnings {
		_, text, _ := strings.Cut(warning, ": ")
		if texts = append(texts, text); !slices.Contains(s.warned, text) {
			s.printf("warning: %s", warning)
		}
	}
	s.warned = texts
}

func (s *session) applyPlan(ctx context.Context, plan *schemadiff.Plan, next *release) error {
	plan.RunFill = func(ctx context.Context, c *client.Client, text string) error {
		return migrate.RunFill(ctx, c, next.fillName, text, false, io.Discard)
	}
	if next.fill != "" {
		if err := migrate.CheckScript(plan.Script()); err != nil {
			return err
		}
	}
	apply := func() error {
		if err := plan.Apply(ctx, s.db.server.Root); err != nil {
			return explainMissingFill(plan, err)
		}
		return s.markFilled(next)
	}
	if changes := plan.Changes(); len(changes) <= 1 && next.fill == "" &&
		!slices.ContainsFunc(changes, func(s schemadiff.Step) bool { return schemadiff.IsGuard(s.SQL) }) {
		plan.Steps = changes // a single statement is atomic, and needs no lock
		return apply()
	}
	return s.db.atomically(ctx, apply)
}

// describe lists the statements of an applied plan, unless they have created the whole schema.
func describe(plan *schemadiff.Plan, before *schemadiff.Schema) string {
	if len(plan.Changes()) == 0 {
		return schemaFile + " is up to date"
	}
	report := "applied " + schemaFile + " at " + time.Now().Format(time.TimeOnly)
	if len(before.Namespaces()) > 0 {
		for _, step := range plan.Changes() {
			sql := step.SQL
			if head, _, cut := strings.Cut(sql, "\n"); cut && strings.HasPrefix(sql, "CREATE") {
				sql = strings.TrimSuffix(head, " (")
			}
			sql = strings.Join(strings.Fields(strings.ReplaceAll(sql, "`", "")), " ")
			report += "\n  " + shell.Printable(fault.Excerpt(sql, 110))
		}
	}
	return report
}

var secretVariable = regexp.MustCompile(`^KALAM_(MODEL|WEBHOOK|FLOW)_(\w+)_SECRET`)

// setSecrets sends the secrets that the schema refers to. A plan would miss a new value, because
// the server does not reveal the old one.
func (s *session) setSecrets(ctx context.Context, getenv func(string) string) error {
	whole, err := schemadiff.Compare(new(schemadiff.Schema), s.applied, nil)
	if err != nil {
		return err
	}
	for _, step := range whole.Steps {
		variable, _ := secretparam.Find(step.SQL)
		m := secretVariable.FindStringSubmatch(variable)
		if m == nil {
			continue
		}
		sql := step.SQL
		switch {
		case getenv(variable) == "":
			if m[1] == "FLOW" { // unlike the others, it may never have had a value
				s.printf("warning: %s is not set; add it to .env", variable)
			}
			continue
		case m[1] == "MODEL":
			sql = "ALTER MODEL " + sqltext.Ident(m[2]) + " SET (secret = ?)"
		case m[1] == "WEBHOOK":
			sql = strings.Replace(step.SQL, "CREATE", "CREATE OR REPLACE", 1)
		}
		if _, err := s.db.server.Root.Exec(ctx, sql, getenv(variable)); err != nil {
			return fmt.Errorf("cannot use %s: %w", variable, err)
		}
	}
	return nil
}

// writeTypes writes the file even if it is unchanged. A page that imports it then reloads, which
// restarts the live queries that an earlier schema has refused.
func (s *session) writeTypes(ctx context.Context) error {
	if s.Types == "" && !exists(filepath.Join(s.Project, packageFile)) {
		return nil
	}
	namespace := ""
	if all := s.applied.Namespaces(); len(all) == 1 {
		namespace = all[0]
	}
	generate := typegen.TypeScriptModule
	if filepath.Ext(s.Types) == ".dart" {
		generate = typegen.DartLibrary
	}
	text, err := generate(ctx, s.db.server.Root, namespace)
	if err != nil {
		return fmt.Errorf("the types were not written: %w", err)
	}
	path := cmp.Or(s.Types, "src/schema.ts")
	if !filepath.IsAbs(path) {
		path = filepath.Join(s.Project, path)
	}
	if old, _ := os.ReadFile(path); len(old) > 0 && !generatedTypes.Match(old) {
		return fmt.Errorf("the types were not written, because kalam did not generate %s; delete "+
			"it, or name another file with --types", path)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

var generatedTypes = regexp.MustCompile(`^\W*//.*kalam schema (ts|dart)`)

func (s *session) readSQL(name string) (string, error) {
	data, err := os.ReadFile(filepath.Join(s.Project, name))
	if err != nil {
		return "", err
	}
	return migrate.Decode(name, data)
}
