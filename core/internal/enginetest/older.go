package enginetest

import (
	"errors"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/keyspace"
	"github.com/kalamdb/kalamdb-go/core/backend"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/store"
)

// Redefine changes the stored definition of an empty table and restarts the engine. It gives the
// table a form that only earlier releases create.
func (f *Fixture) Redefine(name string, change func(*ddl.Table)) {
	f.T.Helper()
	tables := f.DB.Owners().Tables
	v := tables.DB.View()
	err := catalog.KeptTables.EachNamed(tables.DB, v,
		func(_ ident.UserID, key string, seq clock.Seq, decode func(any) error) error {
			var t ddl.Table
			if err := decode(&t); err != nil || t.FullName() != name {
				return err
			}
			change(&t)
			return tables.Put(f.T.Context(), catalog.KeptTables, key, &t, seq)
		})
	if v.Release(); err != nil {
		f.T.Fatal(err)
	}
	f.Close()
	f.Open()
}

// SetBarrier overwrites the barrier of a closed data directory, as if an earlier release left it.
func SetBarrier(dir string, barrier command.Version) error {
	s, err := backend.Open(dir, backend.Options{Engine: backend.Pebble})
	if err != nil {
		return err
	}
	part, _ := s.Partition(keyspace.Shard(ident.SystemShard))
	var b store.Batch
	b.Put(part, []byte("v"), []byte{byte(barrier)})
	return errors.Join(s.Commit(&b, true), s.Close())
}
