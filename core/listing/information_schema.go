package listing

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/internal/tables/mysqlschema"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

func (r *Rows) lister() *mysqlschema.Lister {
	l := &mysqlschema.Lister{Rights: r.by.Rights}
	l.Views, _ = r.by.Engine.(mysqlschema.ViewDescriber)
	return l
}

// informationRows returns the rows of a table of information_schema with MySQL's columns.
func (r *Rows) informationRows(ctx context.Context, def *ddl.Table) ([][]value.Value, error) {
	return r.lister().Rows(ctx, def)
}

// views returns the views that the viewer may know of.
func (r *Rows) views() (views []*ddl.View) {
	for _, n := range r.by.Catalog.Namespaces() {
		views = append(views, r.by.Rights.Views(n)...)
	}
	return views
}
