// Package filelabel limits the content type and the name that a client sends with a file. No quota
// counts them during an upload. Stored files are not checked, since earlier releases had no limit.
package filelabel

import "github.com/kalamdb/kalamdb-go/commons/fault"

// MaxBytes is the limit for each of them.
const MaxBytes = 4096

// Check refuses a text that is too long. field names it in the error, such as "Content-Type".
func Check(field, text string) error {
	if len(text) <= MaxBytes {
		return nil
	}
	return fault.New(fault.InvalidParameter,
		"the file's %s has %d bytes, but the limit is %d; shorten it", field, len(text), MaxBytes)
}
