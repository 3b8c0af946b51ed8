// Package keysize limits the size of new primary keys; see docs/adr/0129-key-size.md.
package keysize

import "github.com/kalamdb/kalamdb-go/commons/fault"

const (
	// Default is the default of limits.key_size.
	Default = 8 << 10
	// Short is the size up to which a structure that holds keys may just count them. It must charge
	// a longer key by its size, or not keep it.
	Short = 256
)

// Check refuses a new encoded primary key that is longer than limit. The limit 0 means none.
func Check(pk []byte, limit int, table interface{ FullName() string }) error {
	if limit == 0 || len(pk) <= limit {
		return nil
	}
	return fault.New(fault.ValueOutOfRange, "the primary key needs %d bytes in table %s, but the "+
		"limit is %d; use a shorter key, such as a hash of the value, or raise limits.key_size",
		len(pk), table.FullName(), limit)
}
