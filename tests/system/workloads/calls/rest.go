package calls

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// publish adds the model's results to the subscribers' histories, and reports whether one differs
// from the previous step's.
func (r *run) publish() (changed bool) {
	for _, s := range r.subscribers {
		e := r.evaluate(s.procedure, s.holder)
		s.mu.Lock()
		if n := len(s.history); n > 0 {
			changed = changed || s.history[n-1].result != e.result
		}
		s.history = append(s.history, e)
		s.mu.Unlock()
		for marker, lacks := range e.withheld {
			if marker > r.lastPublishedMarker {
				s.withheld[marker] = lacks
			}
		}
	}
	return changed
}

// checkAtRest waits until each subscriber has the result of its plain CALL. During a fault it does
// nothing, so that the changes go on.
func (c *changer) checkAtRest() {
	for _, s := range c.subscribers {
		if c.err == nil && !c.inFault.Load() {
			c.err = c.compare(s)
		}
	}
}

func (c *changer) compare(s *subscriber) error {
	var plain result
	rows, err := s.caller.Rows(c.ctx, s.sql, s.params...)
	if e, ok := errors.AsType[*blackbox.Error](err); ok && !errors.Is(err, harness.ErrUnknown) {
		plain.code = e.Code
	} else if err != nil {
		return err
	}
	lines := make([]string, len(rows))
	for i, row := range rows {
		lines[i] = strings.Join(row, " ")
	}
	plain.rows = formatRows(lines, s.procedure.limit > 0)
	want := c.evaluate(s.procedure, s.holder)
	if plain != want.result {
		return fmt.Errorf("%s: the plain CALL returned %+v (%v), but the model has %+v",
			s.client.Name, plain, err, want.result)
	}
	var opened evaluation
	err = harness.Eventually(c.ctx, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		opened = s.history[s.openedAt]
		if len(c.Failures()) == 0 && (s.current == nil || *s.current != plain) {
			return fmt.Errorf("%s has %+v, but its plain CALL returns %+v", s.client.Name, s.current, plain)
		}
		return nil
	})
	c.countCases(s, opened, want)
	return err
}

// countCases counts what a subscriber at rest was not sent. opened is the state in which its
// subscription began.
func (c *changer) countCases(s *subscriber, opened, now evaluation) {
	c.count("comparisons at rest")
	hasRows := markerPattern.MatchString(now.rows)
	for name, met := range map[string]bool{
		"hidden notes":                    now.hidesNote,
		"rows beyond the LIMIT":           now.hidesOlderRows,
		"late owner " + s.procedure.owner: opened.ownerMissing,
	} {
		if met && hasRows {
			c.count(name)
		}
	}
	// Only the stranger never had the share, so for the others it was revoked.
	if s.holder == stranger {
		clear(s.withheld)
	}
	for marker, lacks := range s.withheld {
		switch {
		case now.withheld[marker] == lacks:
			if s.hadRows {
				c.count("writes after a revoked " + lacks)
			}
		case hasRows:
			if !c.isStored(marker) {
				c.count("versions from before a " + lacks)
			}
			delete(s.withheld, marker)
		}
	}
	s.hadRows = s.hadRows || hasRows
}

// isStored reports whether a current row has the marker.
func (m *model) isStored(marker string) bool {
	for _, o := range m.owners {
		for _, row := range o.messages {
			if strings.Contains(row.texts["text"]+row.texts["subject"], marker) {
				return true
			}
		}
	}
	return false
}
