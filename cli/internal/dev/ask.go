package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/cli/internal/migrate"
	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
)

var (
	errSavedAgain = errors.New("a file was saved again, so that question no longer applies")
	errNoTerminal = errors.New("there is no terminal to ask at")
)

// agreeOnPlan asks about renames and losses.
func (s *session) agreeOnPlan(ctx context.Context, from, to *schemadiff.Schema, next *release) (
	*schemadiff.Plan, error,
) {
	var asked []schemadiff.Rename
	for {
		plan, err := schemadiff.CompareWithFill(from, to, slices.Concat(next.known, next.answered),
			next.fill)
		if err != nil {
			return nil, err
		}
		at := slices.IndexFunc(plan.Questions, func(r schemadiff.Rename) bool {
			return !slices.Contains(asked, r)
		})
		if at < 0 {
			return plan, s.confirmLosses(ctx, plan, next.fill != "")
		}
		r := plan.Questions[at]
		yes, err := s.ask(ctx, fmt.Sprintf("Was %s renamed to %s?", r.From, r.To))
		if yes { // remember it even if this save fails
			next.answered = append(next.answered, r)
			next.record.Remember(r)
			err = next.record.Write(s.Project)
		}
		if err != nil && !errors.Is(err, errNoTerminal) {
			return nil, err
		}
		asked = append(asked, r)
	}
}

func (s *session) confirmLosses(ctx context.Context, plan *schemadiff.Plan, hasFill bool) error {
	if len(plan.Losses()) == 0 {
		return nil
	}
	s.printf("This change of %s can lose data. It\n  %s", schemaFile,
		strings.Join(plan.Losses(), "\n  "))
	if !hasFill && plan.Questions != nil {
		s.printf("To move the values first, save an UPDATE in %s.", migrate.FillFile)
	}
	yes, err := s.ask(ctx, "Apply it?")
	if err == nil && !yes {
		return errors.New("restore that part of " + schemaFile + ", or save it to be asked again")
	}
	if !errors.Is(err, errNoTerminal) {
		return err
	}
	advice := ""
	for _, r := range plan.Questions {
		advice += fmt.Sprintf("\n  to rename, add the line %s to %s", r, schemadiff.RenamesFile)
	}
	if hasFill {
		advice += "\n  to try the fill, keep the old definitions until it has run"
	}
	for _, step := range plan.Steps {
		if step.Loss != "" {
			advice += "\n  to accept the loss, run this in kalam: " + step.SQL
		}
	}
	return fmt.Errorf("%w; run kalam dev in one, or start empty with --reset, or do the following "+
		"and save again:%s", err, advice)
}

// ask waits for yes or no. A save withdraws the question.
func (s *session) ask(ctx context.Context, question string) (bool, error) {
	// Discard what was typed before the question.
	for line, err := s.typedLine(); line != "" || err != nil; line, err = s.typedLine() {
		if err != nil {
			return false, err
		}
	}
	s.printf("%s [y/n]", question)
	for {
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case s.files = <-s.saves:
			return false, errSavedAgain
		case <-time.After(pollInterval):
		}
		line, err := s.typedLine()
		switch answer := strings.ToLower(strings.TrimSpace(line)); {
		case err != nil:
			return false, err
		case line == "" || readVersions(s.Project) != s.files: // that save is about to be reported
		case slices.Contains([]string{"y", "yes", "n", "no"}, answer):
			return answer[0] == 'y', nil
		default:
			s.printf("type y or n")
		}
	}
}

// typedLine returns "" rather than wait for a line, because a read could not be cancelled.
func (s *session) typedLine() (string, error) {
	if s.Terminal == nil {
		return "", errNoTerminal
	}
	if ready, err := hasInput(s.Terminal); !ready {
		return "", err
	}
	line := make([]byte, 4096)
	n, err := s.Terminal.Read(line)
	if errors.Is(err, io.EOF) {
		err = errors.New("the question was not answered")
	}
	return string(line[:n]), err
}
