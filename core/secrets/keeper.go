// Package secrets stores the generated secrets: the key that signs tokens, the key that encrypts
// credentials, and root's initial password.
//
// A server alone has them in files of its data directory, readable by its owner only, or
// with its data where these are elsewhere. The nodes of a cluster share them: sealed with
// cluster.secret, in the system group. The package owns no goroutine.
package secrets

import (
	"context"
	"path/filepath"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/core/system"
	"github.com/kalamdb/kalamdb-go/internal/disk/durable"
	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
)

// The secrets, by the names of their files.
const (
	Tokens       = "jwt_secret"    // signs tokens
	Storages     = "storage_key"   // encrypts the credentials of storages
	Erasures     = "erasure_key"   // tells who was erased, and signs receipts; see InData
	rootPassword = "root_password" // a generated one
	// Inherited has the hash keys of erasures that were restored from other databases; see Update.
	Inherited = "inherited_erasure_keys"
)

// all are the secrets that the nodes of a cluster share.
var all = []string{Tokens, Storages}

// Keeper keeps the secrets of a database.
type Keeper struct {
	Dir    string // the data directory, "" for none
	Tables *system.Tables
	// WithData says that a server alone keeps them with its data.
	WithData bool

	Shared bool            // by the nodes of a cluster
	Sealer *cluster.Sealer // of these; nil when all secrets are configured
	Leads  func() bool     // reports whether this node leads the system tables
}

// document is what the system tables keep of a secret.
type document struct {
	Sealed []byte `json:"sealed"`
	Text   string `json:"text,omitempty"` // in place of Sealed, where nothing seals
}

// Get returns a secret: the configured one, else that which is kept. It makes one when there
// is none. In a cluster the first leader shares the one of its own file, so a data directory
// that is moved to a cluster keeps what was made with it; the other nodes wait for it until
// ctx ends. What is sealed with a former cluster.secret is sealed again with the present one.
func (k *Keeper) Get(ctx context.Context, name, configured string) (string, error) {
	switch {
	case configured != "":
		return configured, nil
	case !k.Shared && k.WithData:
		return k.InData(ctx, name, true)
	case !k.Shared:
		return inFile(k.Dir, name)
	case k.Sealer == nil:
		return "", fault.New(fault.InvalidParameter, "the secret %s can't be shared between "+
			"nodes without cluster.secret; configure it on every node", name)
	}
	for {
		var doc document
		seq, err := k.Tables.Get(catalog.KeptSecrets, name, &doc)
		if err != nil {
			return "", err
		}
		text := ""
		if seq > 0 {
			text, err = k.Sealer.Open(name, doc.Sealed)
			if err != nil || !k.Sealer.Stale(name, doc.Sealed) {
				return text, err
			}
		} else if k.Leads() {
			if text, err = inFile(k.Dir, name); err != nil {
				return "", err
			}
		}
		if text == "" {
			_ = retry.Sleep(ctx, pauseTime) // the loop checks ctx
		} else if err := k.share(ctx, name, text, seq); system.Again(err) {
			_ = retry.Sleep(ctx, pauseTime) // the loop checks ctx
		} else if err != nil {
			return "", err
		}
		if ctx.Err() != nil {
			return "", fault.New(fault.NoQuorum, "the secret %s was not received from a cluster "+
				"leader within cluster.start_timeout; check that a majority of the nodes are "+
				"running and can reach each other", name)
		}
	}
}

// share stores a secret, sealed with the cluster's own, over the row of a seq.
func (k *Keeper) share(ctx context.Context, name, text string, seq clock.Seq) error {
	sealed, err := k.Sealer.Seal(name, text)
	if err != nil {
		return err
	}
	return k.Tables.Put(ctx, catalog.KeptSecrets, name, document{Sealed: sealed}, seq)
}

// Check finds out whether the secrets that the nodes of a cluster share can be read.
func (k *Keeper) Check() error {
	for _, name := range all {
		if _, _, err := k.shared(name); err != nil {
			return err
		}
	}
	for _, name := range alwaysInData {
		if _, _, _, err := k.inData(name); err != nil {
			return err
		}
	}
	return nil
}

// Unshare moves the secrets of a cluster to where a server alone keeps them.
func (k *Keeper) Unshare(ctx context.Context) error {
	for _, name := range all {
		text, seq, err := k.shared(name)
		if err != nil {
			return err
		}
		if seq == 0 {
			continue
		}
		path := filepath.Join(k.Dir, name)
		if err := durable.WriteFile(path, []byte(text+"\n")); err != nil {
			return fault.Wrap(fault.Internal, err, "write %s", path)
		}
		if err := k.Tables.Write(ctx, catalog.KeptSecrets.Delete(name, seq)); err != nil {
			return err
		}
	}
	alone := *k
	alone.Shared = false
	return alone.Reseal(ctx)
}

var errNoSecret = fault.New(fault.InvalidParameter,
	"the cluster's secrets can't be decrypted without cluster.secret; set it to its previous value")

// shared returns a secret that the nodes share and its seq, 0 for none.
func (k *Keeper) shared(name string) (text string, seq clock.Seq, err error) {
	var doc document
	seq, err = k.Tables.Get(catalog.KeptSecrets, name, &doc)
	if err != nil || seq == 0 {
		return "", 0, err
	}
	if k.Sealer == nil {
		return "", 0, errNoSecret
	}
	text, err = k.Sealer.Open(name, doc.Sealed)
	return text, seq, err
}

// pauseTime is between two looks at what other nodes do.
const pauseTime = 50 * time.Millisecond
