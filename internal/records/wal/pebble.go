package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
)

// After a power loss, any part of a log's unsynced end may be missing, and the holes hold what a
// reused file had there. So an intact record after a broken one proves nothing. Instead, each sync
// is followed by a mark in a second file, which says how much of the log is durable. The mark is
// never synced itself: an outdated or missing one is still a true lower bound.

// MarkFile is the file in a Pebble folder that holds the mark; see docs/format/datadir.md.
const MarkFile = "SYNCED"

const (
	markVersion = 1
	markSize    = 1 + 8 + 8 + 4 // version, log number, offset, checksum
)

var (
	castagnoli   = crc32.MakeTable(crc32.Castagnoli)
	littleEndian = binary.LittleEndian
)

// LogNumber returns the number in the name of a Pebble log, or 0 for any other file.
func LogNumber(path string) uint64 {
	digits, ok := strings.CutSuffix(filepath.Base(path), ".log")
	n, err := strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil {
		return 0
	}
	return n
}

// Marker writes the marks of one log. It is not safe for concurrent use.
type Marker struct {
	File io.WriterAt // the MarkFile
	Log  uint64      // the log's number

	buf [markSize]byte
}

// Synced records that the first size bytes of the log are durable.
func (m *Marker) Synced(size int64) {
	b := littleEndian.AppendUint64(append(m.buf[:0], markVersion), m.Log)
	b = littleEndian.AppendUint64(b, uint64(size))
	b = littleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	_, _ = m.File.WriteAt(b, 0) // the batch is durable regardless, and the previous mark stays true
}

// Pebble is the folder of a closed Pebble database.
type Pebble struct {
	Dir  string
	List func(dir string) ([]string, error)
	Open func(path string) (io.ReadCloser, error)
}

// Check returns the damage in the newest log, or nil. Pebble reports damage in the other logs
// itself; see [IsReplayError]. Remove the MarkFile before opening the database, which deletes logs.
func (p Pebble) Check() (*Damage, error) {
	number, synced, err := p.readMark()
	if err != nil || number == 0 {
		return nil, err
	}
	end, intact, err := p.Scan(number)
	if err != nil || len(end.Later) > 0 || intact >= synced {
		return nil, err
	}
	return end, nil
}

// IsReplayError reports whether Pebble failed to open because of a broken record in a log.
func IsReplayError(err error) bool {
	var ioErr *fs.PathError
	return err != nil && strings.Contains(err.Error(), "error when replaying WAL") &&
		!errors.As(err, &ioErr)
}

// readMark returns the number 0 if there is no valid mark.
func (p Pebble) readMark() (number uint64, synced int64, err error) {
	f, err := p.Open(filepath.Join(p.Dir, MarkFile))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, 0, nil
	} else if err != nil {
		return 0, 0, err
	}
	b, err := io.ReadAll(io.LimitReader(f, markSize))
	if err = errors.Join(err, f.Close()); err != nil || len(b) != markSize || b[0] != markVersion ||
		crc32.Checksum(b[:markSize-4], castagnoli) != littleEndian.Uint32(b[markSize-4:]) {
		return 0, 0, err
	}
	return littleEndian.Uint64(b[1:]), int64(littleEndian.Uint64(b[9:])), nil
}

// Scan returns where a log stops being readable. intact is the length of its valid chunks, which
// may include the start of an unfinished batch.
func (p Pebble) Scan(number uint64) (end *Damage, intact int64, err error) {
	end = &Damage{File: filepath.Join(p.Dir, fmt.Sprintf("%06d.log", number))}
	names, err := p.List(p.Dir)
	if err != nil {
		return nil, 0, err
	}
	for _, name := range names {
		if LogNumber(name) > number {
			end.Later = append(end.Later, filepath.Join(p.Dir, name))
		}
	}
	f, err := p.Open(end.File)
	if errors.Is(err, fs.ErrNotExist) {
		return end, 0, nil
	} else if err != nil {
		return nil, 0, err
	}
	end.Offset, intact, err = scanChunks(f, uint32(number))
	return end, intact, errors.Join(err, f.Close())
}

// A log is a series of blocks, which hold chunks. A chunk's header has a checksum (4 bytes), the
// payload's length (2), the type (1), the log's number (4) and, in the long form, an offset (8).
// Each form has four types: a whole batch, and the first, a middle and the last part of one.
const (
	blockSize   = 32 << 10
	shortHeader = 11
	longHeader  = 19
	firstShort  = 5
	firstLong   = 9
	lastLong    = 12
)

func scanChunks(r io.Reader, number uint32) (batchesEnd, intact int64, err error) {
	block := make([]byte, blockSize)
	for {
		n, err := io.ReadFull(r, block)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, 0, err
		}
		rest := block[:n]
		for size := chunkSize(rest, number); size > 0; size = chunkSize(rest, number) {
			intact += int64(size)
			if part := (rest[6] - firstShort) % 4; part == 0 || part == 3 {
				batchesEnd = intact
			}
			rest = rest[size:]
		}
		trailer := littleEndian.AppendUint32([]byte{6: firstShort}, number+1) // of a closed log
		if bytes.HasPrefix(rest, trailer) {
			return batchesEnd, intact + shortHeader, nil
		}
		if n < blockSize || len(rest) >= longHeader || len(bytes.TrimLeft(rest, "\x00")) > 0 {
			return batchesEnd, intact, nil
		}
		intact += int64(len(rest)) // padding
	}
}

// chunkSize returns the size of the chunk at the start of b, or 0 if there is no valid one.
func chunkSize(b []byte, number uint32) int {
	if len(b) < shortHeader || b[6] < firstShort || b[6] > lastLong ||
		littleEndian.Uint32(b[7:]) != number {
		return 0
	}
	size := shortHeader + int(littleEndian.Uint16(b[4:]))
	if b[6] >= firstLong {
		size += longHeader - shortHeader
	}
	if size > len(b) {
		return 0
	}
	sum := crc32.Checksum(b[6:size], castagnoli)
	if (sum>>15|sum<<17)+0xa282ead8 != littleEndian.Uint32(b) { // LevelDB's masked checksum
		return 0
	}
	return size
}
