package command

import (
	"encoding/binary"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/text/textblock"
)

func appendPacks(dst []byte, edits []textblock.Edit) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(edits)))
	for i := range edits {
		e := &edits[i]
		dst = binary.AppendUvarint(dst, uint64(e.Table))
		dst = binary.AppendUvarint(dst, uint64(e.Schema))
		dst = appendString(dst, string(e.Owner))
		for _, list := range e.Lists() {
			dst = binary.AppendUvarint(dst, uint64(len(*list)))
			for _, p := range *list {
				dst = appendString(appendString(dst, string(p.Key)), string(p.Value))
			}
		}
	}
	return dst
}

func (r *reader) packs() (edits []textblock.Edit) {
	for n := r.count(); n > 0 && !r.bad; n-- {
		e := textblock.Edit{Table: ident.TableID(r.uint(1<<32 - 1)),
			Schema: ident.SchemaVersion(r.uint(1<<32 - 1)), Owner: ident.UserID(r.bytes())}
		for _, list := range e.Lists() {
			for range r.count() {
				*list = append(*list, textblock.Pair{Key: r.bytes(), Value: r.bytes()})
			}
		}
		edits = append(edits, e)
	}
	return edits
}
