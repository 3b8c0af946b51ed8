package files

import (
	"encoding/binary"
	"hash/crc32"
)

// blockBytes is the length of the blocks of a part that have their own checksum. It is part of the
// stored format.
const blockBytes = 1 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blockSums computes part.Blocks from the bytes that are written to it.
type blockSums struct {
	sums []byte
	free int // bytes that the last block still takes
}

// Write implements io.Writer.
func (b *blockSums) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if b.free == 0 {
			b.sums, b.free = binary.BigEndian.AppendUint32(b.sums, 0), blockBytes
		}
		n, last := min(len(rest), b.free), b.sums[len(b.sums)-crc32.Size:]
		sum := crc32.Update(binary.BigEndian.Uint32(last), castagnoli, rest[:n])
		binary.BigEndian.PutUint32(last, sum)
		rest, b.free = rest[n:], b.free-n
	}
	return len(p), nil
}

// block is a section of a content within one part.
type block struct {
	part       int
	start, end int64
	sum        []byte // nil if the part has no checksums of blocks
}

// blockAt returns the block that contains an offset.
func (c *Content) blockAt(offset int64) block {
	var start int64
	for i, p := range c.Parts {
		end := start + p.Size
		if offset >= end {
			start = end
			continue
		}
		n := (offset - start) / blockBytes
		if int64(len(p.Blocks)) < (n+1)*crc32.Size {
			return block{i, start, end, nil}
		}
		start += n * blockBytes
		return block{i, start, min(end, start+blockBytes), p.Blocks[n*crc32.Size:][:crc32.Size]}
	}
	return block{start: start, end: c.Size}
}
