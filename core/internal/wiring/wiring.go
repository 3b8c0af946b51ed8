// Package wiring carries services from the engine to the code that runs statements and flows. It
// has no behaviour and no goroutines.
//
// A field of an exported Parts struct must be kept forever, so a feature adds its services here
// instead. The engine sets them in the file of their subject, before it opens the statements. A
// program that assembles the parts itself leaves them zero, which must turn the feature off.
package wiring

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/guestkeys"
	"github.com/kalamdb/kalamdb-go/core/internal/accounts/signup"
	"github.com/kalamdb/kalamdb-go/core/internal/shards/flowpause"
	"github.com/kalamdb/kalamdb-go/core/session"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/internal/records/labels"
	"github.com/kalamdb/kalamdb-go/live"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store/row"
)

// Services has a field for each subject.
type Services struct {
	Accounts Accounts
	// HasRowsOfOthers reports whether a table has rows of any owner but one, ignoring dropped ones.
	HasRowsOfOthers func(context.Context, *ddl.Table, ident.UserID) (bool, error)
	// FileCopier returns the service of COPY FILE, which is opened after the statements.
	FileCopier func() FileCopier
}

// FileCopier copies files between owners. The receiver's shard must be on this node.
type FileCopier interface {
	// Stage copies the content of a file of from.Owner() into a draft of to.Owner().
	Stage(ctx context.Context, from, to session.Identity, ns ident.NamespaceID, file string) (
		StagedFile, error)
	// Resend sends the content of a file to the current replicas of its owner's shard.
	Resend(ctx context.Context, owner ident.UserID, ns ident.NamespaceID, file string) error
}

// StagedFile is a stored content that has no row yet. Its fields are those of exec.NewFile.
type StagedFile struct {
	ID        string
	Plan      func() (insert string, params []value.Value, beside []command.Write, err error)
	Release   func(context.Context)
	Committed func(context.Context) error
}

// Accounts has the services for sign-up and sign-in.
type Accounts struct {
	// Signup keeps verified addresses unique.
	Signup *signup.Service
	// OnSignIn is the setting auth.on_sign_in.
	OnSignIn string
}

// Flush has the services of flush jobs.
type Flush struct {
	// Machine has the journals that list changed owners. Without it, flushes read more.
	Machine *apply.Machine
	// Disk has the data directory. It is nil if there is none.
	Disk DiskSpace
	// CollectReads adds the other nodes' reads of a partition to this node's, and reports whether
	// all have answered. It is nil on a single server.
	CollectReads func(ctx context.Context, partition keyspace.Name, since time.Time) bool
}

// DiskSpace reports the free and total bytes of a disk.
type DiskSpace interface {
	Free() int64
	Total() int64
}

// Owners has the services for exports, imports and erasures.
type Owners struct {
	// PurgeWords removes the words of an owner's earlier rows from full-text indexes.
	PurgeWords func(context.Context, ident.UserID) error
}

// Flows has the services that flows and topics get in engine.Host.
type Flows struct {
	// ObserveCommits sets the function that gets the changes of each later batch of a shard, in
	// order and once they are visible. It must not block, nor retain the changes.
	ObserveCommits func(func(s ident.ShardID, applied clock.Seq, changes []live.Change))
	// AskAllFlows calls Flows.Serve for the system shard on every node, and drops the responses.
	AskAllFlows func(ctx context.Context, args json.RawMessage) error
	// NoteLabel commits a note about a label, unless that is empty.
	NoteLabel func(context.Context, *row.Origin, labels.Note) error
	// Pauses must be waited for before progress is stored. Host.Run does so itself.
	Pauses *flowpause.Pauses
	// OpenFile finds a file by its id, with an identity's rights.
	OpenFile func(context.Context, session.Identity, ident.NamespaceID, string) (File, error)
	// Memory is the budget for users' work.
	Memory *memory.Budget
}

// File is a stored file. Its Content is verified as it is read.
type File struct {
	Name, Type string
	Size       int64
	Content    io.Reader
}

// Backups has the services of backups and restores.
type Backups struct {
	// GuestKeys lets guests return after a restore.
	GuestKeys *guestkeys.Ring
	// FlowPauses is nil for a single server.
	FlowPauses *flowpause.Pauses
}
