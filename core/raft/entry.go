package raft

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
)

// entry is the payload of a Raft log entry: commands to apply in order, and a ticket by
// which duplicates are detected. See docs/format/raft.md for the encoding.
type entry struct {
	apply.Ticket
	commands []*command.Command
}

const entryFormat = 1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (e *entry) append(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, entryFormat)
	dst = binary.AppendUvarint(dst, uint64(e.Node))
	dst = binary.AppendUvarint(dst, e.Run)
	dst = binary.AppendUvarint(dst, e.Number)
	dst = binary.AppendUvarint(dst, uint64(len(e.commands)))
	for _, c := range e.commands {
		at := len(dst)
		dst = append(dst, 0, 0, 0, 0) // placeholder for the command's length
		dst = c.Append(dst)
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// parseEntry decodes an entry. Its commands alias b.
func parseEntry(b []byte) (*entry, error) {
	if len(b) < 5 || b[0] != entryFormat {
		return nil, fault.New(fault.Corruption,
			"a Raft log entry has an unknown format; upgrade this node")
	}
	body, sum := b[:len(b)-4], binary.BigEndian.Uint32(b[len(b)-4:])
	if crc32.Checksum(body, castagnoli) != sum {
		return nil, fault.New(fault.Corruption, "a Raft log entry has a checksum mismatch")
	}
	e := new(entry)
	var fields [4]uint64
	rest := body[1:]
	for i := range fields {
		n, size := binary.Uvarint(rest)
		if size <= 0 {
			return nil, errMalformedEntry
		}
		fields[i], rest = n, rest[size:]
	}
	if fields[0] > uint64(ident.MaxNode) || fields[3] > uint64(len(rest)) {
		return nil, errMalformedEntry
	}
	e.Ticket = apply.Ticket{Node: ident.NodeID(fields[0]), Run: fields[1], Number: fields[2]}
	for range fields[3] {
		if len(rest) < 4 || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-4) {
			return nil, errMalformedEntry
		}
		end := 4 + int(binary.BigEndian.Uint32(rest))
		c, err := command.Parse(rest[4:end:end])
		if err != nil {
			return nil, err
		}
		e.commands, rest = append(e.commands, c), rest[end:]
	}
	if len(rest) > 0 {
		return nil, errMalformedEntry
	}
	return e, nil
}

var errMalformedEntry = fault.New(fault.Corruption, "a Raft log entry is malformed")
