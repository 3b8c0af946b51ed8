package ddl

import (
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// FlushPolicy controls when a table's rows are automatically flushed to the cold tier.
// The zero value means that the server's settings apply.
type FlushPolicy struct {
	Rows     int64         `json:"rows,omitempty"`     // flush at this many hot rows; 0 disables
	Interval time.Duration `json:"interval,omitempty"` // flush this often; 0 disables
	Never    bool          `json:"never,omitempty"`    // flush only on request

	// Keep is the number of each owner's newest rows that an automatic flush leaves hot. HasKeep
	// distinguishes "keep:0" from a policy without that part.
	Keep    int  `json:"keep,omitempty"`
	HasKeep bool `json:"has_keep,omitempty"`
}

const maxKeepRows = 100_000

// MaxFlushRows is the maximum value of FlushPolicy.Rows.
const MaxFlushRows = 1_000_000_000

// What a flush policy is that names no rows and no interval.
const (
	flushDefault = "default"
	flushNone    = "none"
)

// ParseFlushPolicy parses "rows:n,interval:s,keep:n", any of those parts, "none" or
// "default". The interval has the format of [ParseSpan]. Any other input fails with
// fault.InvalidParameter.
func ParseFlushPolicy(s string) (p FlushPolicy, err error) {
	switch s = strings.ToLower(strings.TrimSpace(s)); s {
	case flushDefault:
		return p, nil
	case flushNone:
		return FlushPolicy{Never: true}, nil
	}
	for part := range strings.SplitSeq(s, ",") {
		name, text, _ := strings.Cut(part, ":")
		text = strings.TrimSpace(text)
		switch name = strings.TrimSpace(name); {
		case name == "rows" && p.Rows == 0:
			p.Rows, err = strconv.ParseInt(text, 10, 64)
			if err != nil || p.Rows < 1 || p.Rows > MaxFlushRows {
				return FlushPolicy{}, fault.New(fault.InvalidParameter,
					"the row count of a flush policy must be an integer from 1 to %d", MaxFlushRows)
			}
		case name == "interval" && p.Interval == 0:
			if p.Interval, err = ParseSpan("the interval of a flush policy", text); err != nil {
				return FlushPolicy{}, err
			}
		case name == "keep" && !p.HasKeep:
			p.HasKeep = true
			p.Keep, err = strconv.Atoi(text)
			if err != nil || p.Keep < 0 || p.Keep > maxKeepRows {
				return FlushPolicy{}, fault.New(fault.InvalidParameter,
					"keep in a flush policy must be an integer from 0 to %d", maxKeepRows)
			}
		default:
			return FlushPolicy{}, fault.New(fault.InvalidParameter,
				"invalid flush policy; use 'rows:1000', 'interval:5m', 'keep:200', "+
					"several of them separated by commas, 'none' or 'default'")
		}
	}
	return p, nil
}

// String formats p for [ParseFlushPolicy].
func (p FlushPolicy) String() string {
	var parts []string
	if p.Rows > 0 {
		parts = append(parts, "rows:"+strconv.FormatInt(p.Rows, 10))
	}
	if p.Interval > 0 {
		parts = append(parts, "interval:"+FormatTTL(p.Interval))
	}
	if p.HasKeep {
		parts = append(parts, "keep:"+strconv.Itoa(p.Keep))
	}
	switch {
	case p.Never:
		return flushNone
	case len(parts) == 0:
		return flushDefault
	}
	return strings.Join(parts, ",")
}

func (p FlushPolicy) validate() error {
	if p.Rows < 0 || p.Rows > MaxFlushRows || p.Keep < 0 || p.Keep > maxKeepRows ||
		p.Never && (p.Rows > 0 || p.Interval > 0 || p.HasKeep) {
		return fault.New(fault.InvalidParameter, "the flush policy is out of range")
	}
	if p.Interval == 0 {
		return nil
	}
	return checkSpan("the interval of a flush policy", p.Interval)
}

// HasColdTier reports whether the table's rows can be flushed to the cold tier.
func (t *Table) HasColdTier() bool { return t.Kind == UserTable || t.Kind == SharedTable }

// validateTier checks what says how and where rows go cold.
func (t *Table) validateTier() error {
	given := t.Storage != "" || t.UserStorage || t.Flush != FlushPolicy{} || t.DeletedRetention != 0
	switch {
	case given && !t.HasColdTier():
		return t.invalid(fault.InvalidParameter, "is a %s table, which has no cold tier; "+
			"STORAGE, FLUSH and DELETED_RETENTION apply only to USER and SHARED tables", t.Kind)
	case t.UserStorage && t.Kind != UserTable:
		return t.invalid(fault.InvalidParameter,
			"is a %s table; USE_USER_STORAGE applies only to USER tables", t.Kind)
	}
	if err := t.Flush.validate(); err != nil || t.DeletedRetention == 0 {
		return err
	}
	return checkSpan("DELETED_RETENTION", t.DeletedRetention)
}
