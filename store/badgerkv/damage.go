package badgerkv

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/kalamdb/kalamdb-go/internal/records/wal"
)

// Badger truncates a memtable's log at the first broken entry, and then reads the next log. But it
// syncs each transaction before it writes another, and never reuses a file. So a crash tears only
// the last transaction, and an entry of a later one proves that the broken entry was damaged.
//
// An entry has two bytes of flags, three varints (key length, value length, expiry), the key with
// its transaction's timestamp, the value and a checksum. A commit entry ends each transaction.
const (
	logHeaderSize    = 20
	timestampSize    = 8
	commitFlag       = 1 << 7
	commitKey        = "!badger!txn"
	commitHeaderSize = 5
)

// checkLogs returns an error if a log is damaged. With discard, it cuts the log there instead.
func checkLogs(dir string, discard bool) error {
	files, err := os.ReadDir(dir)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	var names []string
	for _, f := range files {
		if filepath.Ext(f.Name()) == ".mem" {
			names = append(names, filepath.Join(dir, f.Name()))
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(len(a), len(b)) })
	damage, err := findDamage(names)
	switch {
	case damage == nil:
		return err
	case discard:
		return damage.Discard()
	}
	return damage.Err()
}

func findDamage(names []string) (*wal.Damage, error) {
	var broken *wal.Damage // the first log that has anything after its last intact transaction
	for i, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		data = data[min(logHeaderSize, len(data)):]
		end, continues := scanLog(data)
		if broken != nil && end > 0 {
			return broken, nil
		}
		if rest := data[end:]; broken == nil && bytes.Count(rest, []byte{0}) < len(rest) {
			broken = &wal.Damage{File: name, Offset: int64(logHeaderSize + end), Later: names[i+1:]}
		}
		if continues {
			return broken, nil
		}
	}
	return nil, nil
}

// scanLog returns the end of the intact transactions, and whether more than one follows.
func scanLog(data []byte) (end int, continues bool) {
	at, open := 0, uint64(0) // open is the timestamp of the broken transaction, if it is known
	for size, ts := parseEntry(data); size > 0; size, ts = parseEntry(data[at:]) {
		if open = ts; data[at]&commitFlag != 0 {
			end, open = at+size, 0
		}
		at += size
	}
	for ; at+commitHeaderSize < len(data); at++ {
		skip := bytes.Index(data[at+commitHeaderSize:], []byte(commitKey))
		if skip < 0 {
			break
		}
		at += skip
		if size, ts := parseEntry(data[at:]); size > 0 {
			if _, next := parseEntry(data[at+size:]); next > ts || open != 0 && ts > open {
				return end, true
			}
			open = cmp.Or(open, ts)
		}
	}
	return end, false
}

// parseEntry returns the size and timestamp of the entry at the start of b, or zeros if broken.
func parseEntry(b []byte) (size int, ts uint64) {
	var fields [3]int
	at := min(2, len(b))
	for i := range fields {
		v, n := binary.Uvarint(b[at:])
		if n <= 0 || v > uint64(len(b)) { // no entry has an expiry
			return 0, 0
		}
		fields[i], at = int(v), at+n
	}
	end := at + fields[0] + fields[1]
	if fields[0] <= timestampSize || end+crc32.Size > len(b) ||
		crc32.Checksum(b[:end], y.CastagnoliCrcTable) != binary.BigEndian.Uint32(b[end:]) {
		return 0, 0
	}
	return end + crc32.Size, y.ParseTs(b[at : at+fields[0]])
}

var errValueLog = fmt.Errorf("badgerkv: the value log is damaged: %w", y.ErrChecksumMismatch)

// valueOf copies an item's value to dst. If Badger can't read it from the value log, it returns an
// empty value and no error.
func valueOf(item *badger.Item, dst []byte) ([]byte, error) {
	value, err := item.ValueCopy(dst)
	if err == nil && len(value) == 0 && item.ValueSize() > 0 {
		return nil, errValueLog
	}
	return value, err
}
