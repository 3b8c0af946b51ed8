package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// historyTable has a row for each file that was started; see docs/format/migrations.md.
const historyTable = "kalam_migrate.history"

// refuseUploads closes the file table that every namespace has. SELECT stays granted, or every
// user's export would report the table as withheld.
const refuseUploads = "REVOKE INSERT, UPDATE, DELETE ON kalam_migrate.user_files " +
	"FROM user, writer, admin"

const createHistory = `CREATE NAMESPACE IF NOT EXISTS kalam_migrate; ` + refuseUploads + `;
CREATE SHARED TABLE IF NOT EXISTS ` + historyTable + ` (
  project TEXT, ordinal INT, number BIGINT NOT NULL, file TEXT NOT NULL, state TEXT NOT NULL,
  steps_done INT NOT NULL, checksum TEXT NOT NULL, step_checksum TEXT NOT NULL,
  request_id TEXT NOT NULL, error TEXT NOT NULL, revision BIGINT NOT NULL,
  updated_by TEXT NOT NULL, updated_at TIMESTAMP NOT NULL, PRIMARY KEY (project, ordinal)
) WITH (FLUSH_POLICY = 'none', COMMENT = 'Progress of kalam migrate')`

// The states of a record.
const (
	statePartial = "partial" // the next step has not been started
	stateSent    = "sent"    // the next step may or may not have taken effect
	stateFailed  = "failed"  // the next step failed
	stateApplied = "applied"
)

// record is a row of historyTable.
type record struct {
	// Ordinal counts a project's files from 1, in the order they were started. It is the key, so
	// runs with different files can't both start their next one.
	Ordinal      int    `json:"ordinal"`
	Number       int64  `json:"number,string"`
	File         string `json:"file"`
	State        string `json:"state"`
	StepsDone    int    `json:"steps_done"`
	Checksum     string `json:"checksum"`      // of the done steps; of the file once it is applied
	StepChecksum string `json:"step_checksum"` // of the step that was sent or failed
	RequestID    string `json:"request_id"`    // with which that step was sent
	Error        string `json:"error"`
	Revision     int64  `json:"revision,string"` // 0 if the row does not exist yet
	UpdatedBy    string `json:"updated_by"`
	UpdatedAt    string `json:"updated_at"`
	AgeHours     int64  `json:"age_hours,string"` // by the server's clock
	// Ran has the fingerprints of the handwritten steps that have changed rows, but don't count as
	// done. It is stored after StepChecksum, in the same column.
	Ran []string `json:"-"`
}

// hadNoEffect reports whether the record can be reused for another file.
func (r *record) hadNoEffect() bool { return r.State == stateFailed && r.StepsDone == 0 }

// with returns the next revision of r: for the file f, of which stepsDone steps are done.
func (r *record) with(f *File, stepsDone int) record {
	next := record{Ordinal: r.Ordinal, Revision: r.Revision + 1, Number: f.Number, File: f.Name,
		State: statePartial, StepsDone: stepsDone, Checksum: f.checksumOf(stepsDone)}
	if stepsDone == len(f.steps) {
		next.State, next.Checksum = stateApplied, f.checksum
	}
	return next
}

// errOvertaken means that another run changed the record first.
var errOvertaken = errors.New("migrate: the record was changed by another run")

// history reads and writes the records of one project.
type history struct {
	client  *client.Client
	project string
}

// load returns the records from an ordinal on. It returns none if the table does not exist.
func (h *history) load(ctx context.Context, from int) ([]record, error) {
	res, err := h.client.Query(ctx, "SELECT *, TIMESTAMPDIFF(HOUR, updated_at, NOW()) AS age_hours "+
		"FROM "+historyTable+" WHERE project = $1 AND ordinal >= $2 ORDER BY ordinal", h.project, from)
	if fault.Is(err, fault.TableNotFound) || fault.Is(err, fault.NamespaceNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	records := make([]record, len(res.Rows))
	for i, row := range res.Rows {
		r := &records[i]
		err := json.Unmarshal(row.AppendJSON(nil), r)
		states := []string{statePartial, stateSent, stateFailed, stateApplied}
		if err != nil || r.StepsDone < 0 || r.Revision < 1 || !slices.Contains(states, r.State) {
			return nil, fault.New(fault.Unsupported, "cannot read the row of %s in %s; it was "+
				"edited, or written by a newer release of kalam", r.File, historyTable)
		}
		sums := strings.Split(r.StepChecksum, " ")
		r.StepChecksum, r.Ran = sums[0], sums[1:]
	}
	return records, nil
}

// reload returns the current revision of a record, which is 0 if there is no such row.
func (h *history) reload(ctx context.Context, ordinal int) (record, error) {
	records, err := h.load(ctx, ordinal)
	if len(records) == 0 || records[0].Ordinal != ordinal {
		return record{Ordinal: ordinal}, err
	}
	return records[0], nil
}

// saveSQL returns a statement that stores r. The statement fails unless the row has the revision
// before r's, and thereby aborts a transaction that it is part of: a first revision violates the
// primary key, and a later one sets a NOT NULL column to NULL.
func (h *history) saveSQL(r record) string {
	text := sqltext.String
	r.StepChecksum = strings.Join(append([]string{r.StepChecksum}, r.Ran...), " ")
	if r.Revision == 1 {
		return fmt.Sprintf("INSERT INTO %s (project, ordinal, number, file, state, steps_done, "+
			"checksum, step_checksum, request_id, error, revision, updated_by, updated_at) "+
			"VALUES (%s, %d, %d, %s, %s, %d, %s, %s, %s, %s, 1, CURRENT_USER(), NOW())",
			historyTable, text(h.project), r.Ordinal, r.Number, text(r.File), text(r.State),
			r.StepsDone, text(r.Checksum), text(r.StepChecksum), text(r.RequestID), text(r.Error))
	}
	return fmt.Sprintf("UPDATE %s SET number = %d, file = %s, state = %s, steps_done = %d, "+
		"checksum = %s, step_checksum = %s, request_id = %s, error = %s, "+
		"revision = CASE WHEN revision = %d THEN %d END, updated_by = CURRENT_USER(), "+
		"updated_at = NOW() WHERE project = %s AND ordinal = %d",
		historyTable, r.Number, text(r.File), text(r.State), r.StepsDone, text(r.Checksum),
		text(r.StepChecksum), text(r.RequestID), text(r.Error), r.Revision-1, r.Revision,
		text(h.project), r.Ordinal)
}

// save stores r, or returns errOvertaken.
func (h *history) save(ctx context.Context, r record) error {
	res, err := h.client.Query(ctx, h.saveSQL(r))
	if err != nil {
		return h.explain(ctx, r, err)
	}
	return checkSaved(r, res)
}

// explain returns errOvertaken if that is why a request that stores r failed, and otherwise err.
func (h *history) explain(ctx context.Context, r record, err error) error {
	if errors.Is(err, client.ErrUnreachable) {
		return err
	}
	if now, failed := h.reload(ctx, r.Ordinal); failed == nil && now.Revision >= r.Revision {
		return errOvertaken
	}
	return err
}

// checkSaved checks the result of saveSQL.
func checkSaved(r record, res *client.Result) error {
	if res.RowCount == 1 {
		return nil
	}
	return fault.New(fault.NotFound, "the row of %s was deleted from %s while the file was being "+
		"applied; check the schema before you run kalam migrate again", r.File, historyTable)
}
