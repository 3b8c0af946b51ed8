package store

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
)

// The files of a data directory. See docs/format/datadir.md.
const (
	labelFile = "KALAMDB"
	draftFile = labelFile + ".new" // a label whose directory is not finished
	lockFile  = "LOCK"
)

// FormatVersion is the format version of the data directories that this package
// creates.
const FormatVersion = 1

// release is the newest release whose formats this package writes.
const release = "0.4"

// label is the content of the file KALAMDB.
type label struct {
	Format  int           `json:"format"`
	Engine  string        `json:"engine"`
	Shards  int           `json:"shards"`
	Hash    keyspace.Hash `json:"hash"` // "" where an earlier release made the directory
	ID      string        `json:"id"`
	Created time.Time     `json:"created"`
	Release string        `json:"release,omitempty"` // that created it; "" before 0.4
}

// home is a data directory that is locked for this process. Its methods do
// nothing on a nil home, which stands for none. One without a folder is the
// label of a remote engine, which keeps it itself; see adopt.
//
// A new directory is made in this order: draft label, engine folder with an
// engine that opens, rename of the draft. A crash in between leaves the draft,
// by which the next Open knows that it may start over.
type home struct {
	dir   string
	label label
	fresh bool
	lock  *os.File
}

// openHome checks and locks dir, and fills in what opts leaves open.
func openHome(dir string, opts Options) (*home, Options, error) {
	if opts.CloseWait == 0 {
		opts.CloseWait = closeWait
	}
	if opts.Engine == "" || strings.ContainsAny(opts.Engine, `/\.`) || opts.OpenEngine == nil {
		return nil, opts, fault.New(fault.InvalidParameter,
			"a storage engine is required; set Options.Engine to its name, and Options.OpenEngine")
	}
	if opts.Shards < 0 || opts.Shards > MaxShards {
		return nil, opts, fault.New(fault.InvalidParameter,
			"invalid number of shards %d; it must be from 1 to %d", opts.Shards, MaxShards)
	}
	if dir == "" && opts.Remote {
		return &home{}, opts, nil
	}
	if dir == "" {
		if opts.Engine != Memory {
			return nil, opts, fault.New(fault.InvalidParameter,
				"storage engine %q requires a data directory", opts.Engine)
		}
		if opts.Shards == 0 {
			opts.Shards = DefaultShards
		}
		return nil, opts, nil
	}
	h, err := lockHome(dir, opts)
	if err != nil {
		return nil, opts, err
	}
	opts.Shards = h.label.Shards
	return h, opts, nil
}

func lockHome(dir string, opts Options) (*home, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, EngineFault(err, false, "resolve the path of the data directory")
	}
	h := &home{dir: dir}
	if err := h.inspect(); err != nil { // before the lock file is made
		return nil, err
	}
	if h.lock, err = lockDir(dir); err != nil {
		return nil, err
	}
	err = h.inspect()
	if err == nil && h.fresh {
		err = h.draft(opts)
	} else if err == nil {
		err = h.match(opts)
	}
	if err == nil {
		err = writePID(h.lock)
	}
	if err != nil {
		return nil, errors.Join(err, h.unlock())
	}
	return h, nil
}

// inspect reads the label, and finds out whether the directory is new. It
// changes nothing.
func (h *home) inspect() error {
	h.fresh = false
	raw, err := os.ReadFile(filepath.Join(h.dir, labelFile))
	if err == nil {
		return h.read(raw)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.InvalidParameter, err, "can't read the data directory %s", h.dir)
	}
	entries, err := os.ReadDir(h.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fault.Wrap(fault.InvalidParameter, err, "can't read the data directory %s", h.dir)
	}
	foreign := ""
	for _, e := range entries {
		switch e.Name() {
		case draftFile:
			h.fresh = true
			return nil
		case lockFile, "lost+found":
		default:
			foreign = e.Name()
		}
	}
	if foreign != "" {
		return fault.New(fault.InvalidParameter,
			"%s is not a KalamDB data directory: it has no %s file but contains %q; choose an "+
				"empty directory",
			h.dir, labelFile, foreign)
	}
	h.fresh = true
	return nil
}

// labelPlace names the label in messages.
func (h *home) labelPlace() string {
	if h.dir == "" {
		return "the label of " + h.place()
	}
	return filepath.Join(h.dir, labelFile)
}

// place names the home in messages.
func (h *home) place() string {
	if h.dir == "" {
		return "the store in " + h.label.Engine
	}
	return "the data directory " + h.dir
}

func (h *home) read(raw []byte) error {
	if err := json.Unmarshal(raw, &h.label); err != nil || h.label.Format < 1 {
		return fault.New(fault.Corruption,
			"%s is damaged; restore it from a backup", h.labelPlace())
	}
	if h.label.Format > FormatVersion {
		return fault.New(fault.InvalidParameter,
			"%s has format version %d, but this release supports only up to %d; use a newer "+
				"release",
			h.place(), h.label.Format, FormatVersion)
	}
	return nil
}

// match compares a directory that is there with what is asked for.
func (h *home) match(opts Options) error {
	l := h.label
	if l.Engine != opts.Engine {
		return fault.New(fault.InvalidParameter,
			"%s was created with engine %q, not %q; set storage.engine to %q or use another "+
				"location",
			h.place(), l.Engine, opts.Engine, l.Engine)
	}
	if opts.Shards != 0 && opts.Shards != l.Shards {
		return fault.New(fault.InvalidParameter,
			"%s was created with %d shards, not %d; set storage.shards to %d or use another "+
				"location",
			h.place(), l.Shards, opts.Shards, l.Shards)
	}
	if l.Shards < 1 || l.Shards > MaxShards {
		return fault.New(fault.Corruption,
			"%s is damaged: invalid number of shards %d; restore it from a backup",
			h.labelPlace(), l.Shards)
	}
	if l.Hash != "" && l.Hash != keyspace.XXHash64 {
		return fault.New(fault.InvalidParameter,
			"%s maps users to shards with hash %q, but this release uses %q; use a release that "+
				"supports that hash", h.place(), l.Hash, keyspace.XXHash64)
	}
	if h.dir == "" {
		return nil
	}
	if _, err := os.Stat(h.engineDir()); err != nil {
		return fault.Wrap(fault.Corruption, err,
			"the data directory %s is missing its subdirectory %s; restore it from a backup",
			h.dir, l.Engine)
	}
	return nil
}

// begin makes the label of a new store.
func (h *home) begin(opts Options) error {
	id, err := uuid.NewRandom()
	if err != nil {
		return EngineFault(err, false, "generate an id for the store")
	}
	h.label = label{
		Format: FormatVersion, Engine: opts.Engine, Shards: opts.Shards, Hash: keyspace.XXHash64,
		ID: id.String(), Created: time.Now().UTC().Truncate(time.Second), Release: release,
	}
	if h.label.Shards == 0 {
		h.label.Shards = DefaultShards
	}
	return nil
}

// adopt reads the label that a remote engine keeps, and makes it in an empty one.
func (h *home) adopt(e Engine, opts *Options) error {
	h.label.Engine = opts.Engine // for messages
	raw, found, err := e.Get(root.physical(dirLabel))
	switch {
	case err != nil:
		return err
	case found:
		if err := h.read(raw); err != nil {
			return err
		}
		if err := h.match(*opts); err != nil {
			return err
		}
	default:
		if err := h.begin(*opts); err != nil {
			return err
		}
		if raw, err = json.Marshal(h.label); err != nil {
			return EngineFault(err, false, "write the label of the store")
		}
		var b Batch
		b.Put(root, dirLabel, raw)
		if err := e.Apply(&b, true); err != nil {
			return err
		}
	}
	opts.Shards = h.label.Shards
	return nil
}

// draft begins a new directory.
func (h *home) draft(opts Options) error {
	if err := h.begin(opts); err != nil {
		return err
	}
	if err := h.writeDraft(); err != nil {
		return EngineFault(err, false, "write the label of the data directory")
	}
	// What an unfinished start left holds nothing.
	err := os.RemoveAll(h.engineDir())
	if err == nil {
		err = durable.MkdirAll(h.engineDir(), 0o700)
	}
	return EngineFault(err, false, "create the data directory")
}

func (h *home) writeDraft() error {
	raw, err := json.MarshalIndent(h.label, "", "  ")
	if err != nil {
		return err
	}
	return writeSynced(filepath.Join(h.dir, draftFile), append(raw, '\n'))
}

// finish makes a new directory a complete one. The label of an earlier release gets the
// name of the hash.
func (h *home) finish() error {
	switch {
	case h == nil || !h.fresh && h.label.Hash != "":
		return nil
	case !h.fresh:
		h.label.Hash = keyspace.XXHash64
		err := EngineFault(h.writeDraft(), false, "write the label of the data directory")
		if fault.Is(err, fault.StorageFull) {
			return nil // such a directory opens too; a later start writes the name
		}
		if err != nil {
			return err
		}
	}
	err := durable.Rename(filepath.Join(h.dir, draftFile), filepath.Join(h.dir, labelFile))
	return EngineFault(err, false, "finish creating the data directory")
}

func (h *home) engineDir() string {
	if h == nil || h.dir == "" {
		return ""
	}
	return filepath.Join(h.dir, h.label.Engine)
}

func (h *home) unlock() error {
	if h == nil || h.lock == nil {
		return nil
	}
	return EngineFault(h.lock.Close(), false, "unlock the data directory")
}

func writeSynced(name string, content []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
