package topics

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/internal/records/topicdoc"
	"github.com/kalamdb/kalamdb-go/sql/catalog"
	"github.com/kalamdb/kalamdb-go/store"
)

func (at place) prefix() string { return topicdoc.Prefix(at.topic, at.partition) }

// behind is greater than all names with a prefix.
func behind(prefix string) string { return prefix[:len(prefix)-1] + "0" }

func (at place) at(offset int64) string { return fmt.Sprintf("%s%016d", at.prefix(), offset) }

// placeOf returns the partition that the name of a document is about.
func placeOf(name string) (at place, rest string, err error) {
	topic, partition, rest, ok := topics.PlaceOf(name)
	if !ok {
		err = fmt.Errorf("topics: document %q does not belong to any partition", name)
	}
	return place{topic, partition}, rest, err
}

// endDoc says where a partition ends: KeptTopicEnds has it under the partition's prefix.
type endDoc struct {
	Next  int64 `json:"next"`            // offset of the next message
	Level int   `json:"level,omitempty"` // the highest of its marks
	Start int64 `json:"start,omitempty"` // where new groups begin, after a restore with UNTIL
}

// batchDoc are messages that came at once. KeptTopicMessages has it under the first offset.
type batchDoc struct {
	Time     time.Time `json:"time"` // when they came
	Messages []stored  `json:"messages"`
}

// stored is a message as it is kept. The offset is that of its batch and its place there.
type stored struct {
	Key     string          `json:"key,omitempty"`
	Source  string          `json:"source,omitempty"`
	Op      string          `json:"op,omitempty"`
	Owner   ident.UserID    `json:"owner,omitempty"`
	Seq     clock.Seq       `json:"seq,omitempty"` // of the change; 0 for a message that was erased
	Payload json.RawMessage `json:"payload,omitempty"`
}

func (m *stored) message(offset int64) topics.Message {
	return topics.Message{Offset: offset, Key: m.Key, Source: m.Source, Op: m.Op, User: m.Owner,
		Time: m.Seq.Time().UTC(), Payload: m.Payload}
}

// letterDoc is a dead letter of a consumer group. KeptTopicLetters has it under the message's name,
// a slash and the group.
type letterDoc struct {
	stored
	Group string    `json:"group"`
	Tries int       `json:"tries"`
	At    time.Time `json:"at"`
	Again bool      `json:"again,omitempty"` // it is delivered again
}

func (at place) letter(offset int64, group string) string { return at.at(offset) + "/" + group }

var errEnough = errors.New("topics: limit reached")

// each calls f with the messages of a partition from an offset on, until that returns false. Those
// that were erased are left out.
func (at place) each(
	db *store.DB, v *store.View, k *catalog.Kept, from int64, f func(offset int64, m *stored) bool,
) error {
	first := at.at(from)
	err := k.Between(db, v, at.prefix(), at.at(from+1), true,
		func(name string, _ clock.Seq, _ func(any) error) error {
			first = name
			return errEnough
		})
	if err != nil && !errors.Is(err, errEnough) {
		return err
	}
	err = k.Between(db, v, first, behind(at.prefix()), false,
		func(name string, _ clock.Seq, decode func(any) error) error {
			offset, err := strconv.ParseInt(name[len(at.prefix()):], 10, 64)
			if err != nil {
				return err
			}
			var b batchDoc
			if err := decode(&b); err != nil {
				return err
			}
			for i := range b.Messages {
				o := offset + int64(i)
				if o >= from && b.Messages[i].Seq > 0 && !f(o, &b.Messages[i]) {
					return errEnough
				}
			}
			return nil
		})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return err
}
