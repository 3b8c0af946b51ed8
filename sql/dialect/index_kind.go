package dialect

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
)

// indexKind consumes [UNIQUE | FULLTEXT | VECTOR].
func (p *parser) indexKind(x *indexDef) {
	switch {
	case p.accept("FULLTEXT"):
		x.kind, x.language = ddl.FullTextIndex, ddl.DefaultLanguage
	case p.accept("VECTOR"):
		x.kind = ddl.VectorIndex
	default:
		x.unique = p.accept("UNIQUE")
	}
}

// searchOptions consumes what follows WITH in a full-text or vector index.
func (p *parser) searchOptions(x *indexDef) error {
	if p.is("PARSER") {
		return p.unsupported("WITH PARSER is not supported; remove it, since the built-in parser " +
			"also splits Chinese, Japanese and Korean text")
	}
	options, err := p.options()
	if err != nil {
		return err
	}
	for _, o := range options {
		if x.kind != ddl.FullTextIndex || o.name != "language" {
			return p.at(o.at, fault.New(fault.InvalidParameter, "a %s index has no option %s; "+
				"remove it", x.kind.SQL(), strings.ToUpper(fault.Excerpt(o.name, maxExcerpt))))
		}
		x.language = strings.ToLower(o.value)
	}
	return nil
}
