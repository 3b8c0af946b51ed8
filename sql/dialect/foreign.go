package dialect

import (
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// What ORMs and migrations for MySQL write into a CREATE TABLE without need of it is
// taken, with a warning that says what it does not do.

// foreignOptions are table options of MySQL that say how its storage works, in lower case.
var foreignOptions = map[string]bool{
	"engine": true, "row_format": true, "key_block_size": true,
	"stats_persistent": true, "stats_auto_recalc": true, "stats_sample_pages": true, "pack_keys": true,
	"checksum": true, "delay_key_write": true, "avg_row_length": true,
	"max_rows": true, "min_rows": true,
}

// foreignOption consumes the value of a table option that has no effect, if name is one.
func (b *tableBuilder) foreignOption(name string) (bool, error) {
	if name == "default" {
		name = strings.ToLower(b.word())
		b.next()
	}
	switch {
	case name == "character":
		if err := b.expect("SET"); err != nil {
			return true, err
		}
		fallthrough
	case name == "charset", name == "collate":
		b.acceptOperator("=")
		return true, b.textRules()
	case name == "auto_increment":
		var err error
		b.n.CounterStart, err = b.counterStart()
		return true, err
	case !foreignOptions[name]:
		return false, nil
	}
	b.acceptOperator("=")
	if _, err := b.optionValue(); err != nil {
		return true, err
	}
	b.warn("%s is accepted for compatibility and has no effect", strings.ToUpper(name))
	return true, nil
}

// textRules consumes the name of a character set or of a collation.
func (p *parser) textRules() error {
	name, err := p.optionValue()
	if err != nil {
		return err
	}
	name = strings.ToLower(name)
	if !strings.HasPrefix(name, "utf8") || strings.HasSuffix(name, "_ci") {
		p.warn("%s has no effect: text is always UTF-8, and comparisons are case-sensitive",
			fault.Excerpt(name, maxExcerpt))
	}
	return nil
}
