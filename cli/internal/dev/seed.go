package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/localserver"
	"github.com/kalamdb/kalamdb-go/cli/shell"
)

// applySeed runs seed.sql if the database is new, and returns a line to append to the report.
func (s *session) applySeed(ctx context.Context) (report string, err error) {
	done := s.db.dir.path("data", seededName) // in the snapshot, so it is rolled back with the rows
	edited := s.files.seed != s.seed
	s.seed = s.files.seed
	switch {
	case exists(done) && edited:
		return "\n" + seedFile + " runs only on a new database; start one with kalam dev --reset", nil
	case exists(done):
		return "", nil
	case !exists(filepath.Join(s.Project, seedFile)):
		return "", os.WriteFile(done, nil, 0o600)
	}
	text, err := s.readSQL(seedFile)
	if err != nil || strings.TrimSpace(text) == "" && edited { // it is about to be rewritten
		return "", err
	}
	err = s.db.atomically(ctx, func() error {
		messages, err := RunSeed(ctx, s.db.server, text)
		if err != nil {
			return err
		}
		for line := range strings.Lines(messages) {
			s.printf("%s: %s", seedFile, strings.TrimSpace(line))
		}
		return os.WriteFile(done, nil, 0o600)
	})
	if err != nil {
		return "", err
	}
	return "\napplied " + seedFile, nil
}

// errorLine matches the place that the shell prints below a statement's error.
var errorLine = regexp.MustCompile(`(?m)^(?:in the statement at )?line (\d+)`)

// RunSeed runs the text of seed.sql as kalam -f does, and returns its warnings.
func RunSeed(ctx context.Context, server *localserver.Server, text string) (string, error) {
	var messages strings.Builder
	lines := &countedLines{Lines: shell.NewText(strings.NewReader(text), nil)}
	sh := shell.New(shell.Options{Lines: lines, Out: io.Discard, Err: &messages,
		Target: shell.Target{URL: server.URL},
		Connect: func(_ context.Context, t shell.Target) (*client.Client, error) {
			if t.URL != server.URL {
				return nil, errors.New(`a seed can't use another server; remove \connect`)
			}
			return server.Root.Acting(t.As, nil)
		}})
	if errors.Join(sh.Run(ctx), sh.Close()) != nil { // the shell has put the error into messages
		line := strconv.Itoa(lines.count)
		if match := errorLine.FindStringSubmatch(messages.String()); match != nil {
			line = match[1]
		}
		return "", fmt.Errorf("%s:%s: %s", seedFile, line, strings.TrimSpace(messages.String()))
	}
	return messages.String(), nil
}

// countedLines counts the lines that were read.
type countedLines struct {
	shell.Lines
	count int
}

// ReadLine implements shell.Lines.
func (l *countedLines) ReadLine(prompt string) (string, error) {
	line, err := l.Lines.ReadLine(prompt)
	if err == nil {
		l.count++
	}
	return line, err
}
