package backup

import (
	"context"
	"crypto/sha256"
	"io"
	"slices"
)

// FileCopies returns a function for each place in this database's backups that may have the segment
// or upload with the given checksum, newest first. A function returns NOT_FOUND if the file is not
// there. The caller must verify what it reads.
func (b *Backups) FileCopies(ctx context.Context, sum [sha256.Size]byte) (
	copies []func() (io.Reader, error), err error,
) {
	records, err := b.records()
	if err != nil {
		return nil, err
	}
	// A backup may be from before backup.key was set.
	names := slices.Compact([]string{fileName(sum, b.opts.Key), fileName(sum, "")})
	seen := make(map[location]bool)
	for _, r := range slices.Backward(records) {
		if seen[r.location()] {
			continue
		}
		seen[r.location()] = true
		for _, name := range names {
			copies = append(copies, func() (io.Reader, error) {
				at, err := b.at(ctx, r.Storage, r.Folder, false)
				if err != nil {
					return nil, err
				}
				return (&chain{place: at}).openFile(ctx, name)
			})
		}
	}
	return copies, nil
}
