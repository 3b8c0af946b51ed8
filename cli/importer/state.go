package importer

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/records/importmark"
)

// stateVersion is that of the file. Version 1 has the same fields, but its program split a refused
// request differently. Others are refused.
const stateVersion = 2

// stateLife is how long requests of an import that was cut off can be repeated: less than the 24
// hours for which the server knows their ids.
const stateLife = 23 * time.Hour

// state is how far an import came, as the state file has it.
type state struct {
	Version  int       `json:"version"`
	ID       string    `json:"id"`        // the ids of its requests begin with it
	Rows     int64     `json:"rows"`      // of the file that are done, from the first on
	Digest   string    `json:"digest"`    // of these rows; "" for any
	Attempt  int       `json:"attempt"`   // how often the row behind them was refused
	Running  bool      `json:"running"`   // requests behind them may have arrived
	Saved    time.Time `json:"saved"`     // when Rows was right
	Left     int64     `json:"left"`      // rows that were left out,
	LeftFile string    `json:"left_file"` // the file that has them,
	LeftEnd  int64     `json:"left_end"`  // and its length
	Existing int64     `json:"existing"`  // rows that were in the table already

	Table string `json:"table"` // its number
	// Ahead has the rows after Rows that arrived before the server refused another of their batch.
	Ahead rowSet `json:"ahead,omitempty"`

	path string
}

// loadState returns the state of an earlier run that did not come to its end, or a new one.
func loadState(o *Options, table string) (*state, error) {
	fresh := &state{Version: stateVersion, ID: importmark.RequestPrefix + rand.Text(), Table: table,
		path: o.State}
	if o.From > 0 {
		fresh.Rows = o.From - 1
		return fresh, nil
	}
	if o.State == "" {
		return fresh, nil
	}
	data, err := os.ReadFile(o.State)
	if errors.Is(err, fs.ErrNotExist) {
		return fresh, nil
	}
	if err != nil {
		return nil, readError(o.State, err)
	}
	s := &state{path: o.State}
	if err := json.Unmarshal(data, s); err != nil || s.Version < 1 || s.Version > stateVersion {
		return nil, fault.New(fault.InvalidParameter, "cannot read %s, the progress file of an "+
			"earlier import; check how many rows were imported, then resume with --from ROW",
			o.State)
	}
	if s.Table != table {
		return fresh, nil // the rows went with the table that it was about
	}
	return s, nil
}

func (s *state) addAhead(rows []batchRow) {
	if s.Ahead == nil {
		s.Ahead = make(rowSet)
	}
	for _, r := range rows {
		s.Ahead[r.hash]++
	}
}

// changed is the error of a file whose first rows are not those that were sent.
func (s *state) changed(file string) error {
	return fault.New(fault.InvalidParameter, "an earlier import from %s stopped after row %d, "+
		"and the rows up to that one have since changed; use --from 1 to import all rows, or "+
		"--from %d to import the rest",
		file, s.Rows, s.Rows+1)
}

// lost is the error of an import that can't go on by itself any more, if it is one.
func (s *state) lost(generated bool) error {
	switch {
	case !s.Running || !generated:
		return nil
	case s.Version < stateVersion:
		return fault.New(fault.InvalidParameter, "an earlier release of kalam was interrupted after "+
			"row %d, and this one cannot detect which later rows have arrived; resume with that "+
			"release, or check the table and resume with --from ROW", s.Rows)
	case time.Since(s.Saved) < stateLife:
		return nil
	}
	return fault.New(fault.InvalidParameter, "the import stopped after row %d more than a day "+
		"ago, so the server can no longer detect which later rows it already has; check the "+
		"table, then resume with --from ROW", s.Rows)
}

// save replaces the file whole, and returns when the disk has it.
func (s *state) save() error {
	if s.path == "" {
		return nil
	}
	s.Version, s.Saved = stateVersion, time.Now()
	err := s.write()
	if err != nil {
		return fault.Wrap(fault.StorageUnavailable, err, "cannot save the import's progress: %v",
			err)
	}
	return nil
}

func (s *state) write() error {
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.path), 0o700); err != nil {
		return err
	}
	next := s.path + ".new"
	file, err := os.OpenFile(next, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(next, s.path)
}

// remove ends the state of an import that is done.
func (s *state) remove() error {
	if s.path == "" {
		return nil
	}
	if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the import's progress file: %w", err)
	}
	return nil
}
