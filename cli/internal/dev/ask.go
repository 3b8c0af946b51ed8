package dev

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/schemadiff"
)

var (
	errSavedAgain = errors.New("a file was saved again, so that question no longer applies")
	errNoTerminal = errors.New("there is no terminal to ask at")
)

// agreeOnPlan asks about renames and losses. It also returns the renames that the user confirmed.
func (s *session) agreeOnPlan(ctx context.Context, from, to *schemadiff.Schema) (
	plan *schemadiff.Plan, answered []schemadiff.Rename, err error,
) {
	var asked, renames []schemadiff.Rename
	for {
		if plan, err = schemadiff.Compare(from, to, renames); err != nil {
			return nil, nil, err
		}
		next := slices.IndexFunc(plan.Questions, func(r schemadiff.Rename) bool {
			return !slices.Contains(asked, r)
		})
		if next < 0 {
			return plan, answered, s.confirmLosses(ctx, plan)
		}
		r := plan.Questions[next]
		yes, err := s.ask(ctx, fmt.Sprintf("Was %s renamed to %s?", r.From, r.To))
		if yes {
			answered = append(answered, r)
		} else if errors.Is(err, errNoTerminal) {
			var recorded []schemadiff.Rename
			recorded, err = schemadiff.RecordedRenames(s.Project)
			yes = slices.Contains(recorded, r)
		}
		if err != nil {
			return nil, nil, err
		}
		if asked = append(asked, r); yes {
			renames = append(renames, r)
		}
	}
}

func (s *session) confirmLosses(ctx context.Context, plan *schemadiff.Plan) error {
	if len(plan.Losses()) == 0 {
		return nil
	}
	s.printf("This change of %s can lose data. It\n  %s", schemaFile,
		strings.Join(plan.Losses(), "\n  "))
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
	for s.Answers != nil {
		select {
		case <-s.Answers: // typed before the question
		default:
		}
		s.printf("%s [y/n]", question)
		select {
		case <-ctx.Done():
			return false, ctx.Err()
		case s.files = <-s.saves:
			return false, errSavedAgain
		case line, open := <-s.Answers:
			switch line = strings.ToLower(strings.TrimSpace(line)); {
			case !open:
				s.Answers = nil
			case readVersions(s.Project) != s.files: // the save is about to be reported
			case line == "y" || line == "yes" || line == "n" || line == "no":
				return line[0] == 'y', nil
			}
		}
	}
	return false, errNoTerminal
}
