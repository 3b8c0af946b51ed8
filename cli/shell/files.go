package shell

import (
	"context"
	"strings"

	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// FilesQuery returns the statement that lists the files of a place, which is written as
// namespace/path, and its parameters.
func FilesQuery(place string) (sql string, params []string, err error) {
	name, path, _ := strings.Cut(place, "/")
	ns, err := ident.ParseNamespaceID(name)
	if err != nil {
		return "", nil, err
	}
	return "SELECT path, size, content_type, updated_at FROM " + sqltext.Ident(string(ns)) +
			".user_files WHERE path >= $1 AND path < $2 ORDER BY path",
		[]string{path, path + "\U0010FFFF"}, nil
}

// metaFiles lists files, by default of the namespace of USE.
func (s *Shell) metaFiles(ctx context.Context, place string) error {
	if place == "" {
		place = s.namespace
	}
	if place == "" {
		return s.refuse(fault.New(fault.InvalidParameter,
			`a namespace is required: \files namespace, or \files namespace/folder`))
	}
	sql, texts, err := FilesQuery(place)
	if err != nil {
		return s.refuse(err)
	}
	q := query{sql: sql}
	for _, text := range texts {
		q.params = append(q.params, text)
	}
	return s.run(ctx, q)
}
