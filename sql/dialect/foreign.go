package dialect

import "strings"

// What ORMs and migrations for MySQL write into a CREATE TABLE without need of it is
// taken, with a warning that says what it does not do.

// foreignOptions are table options of MySQL that say how its storage works, in lower case.
var foreignOptions = map[string]bool{
	"engine": true, "row_format": true, "key_block_size": true,
	"stats_persistent": true, "stats_auto_recalc": true, "stats_sample_pages": true, "pack_keys": true,
	"checksum": true, "delay_key_write": true, "avg_row_length": true,
	"max_rows": true, "min_rows": true, "compression": true, "insert_method": true,
	"tablespace": true, "autoextend_size": true,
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
		return true, b.textRule(&b.rules, name == "collate")
	case name == "partition":
		return true, b.unsupported("PARTITION BY is not supported; remove the clause, since rows " +
			"are already spread over shards by their owner")
	case name == "auto_increment":
		var err error
		b.n.CounterStart, err = b.counterStart()
		return true, err
	case !foreignOptions[name]:
		return false, nil
	}
	b.acceptOperator("=")
	v, err := b.optionValue()
	if err != nil || b.mysql && name == "engine" && strings.EqualFold(v, "InnoDB") {
		return true, err // MySQL's clients are told that every table has this engine
	}
	b.warn("%s is accepted for compatibility and has no effect", strings.ToUpper(name))
	return true, nil
}
