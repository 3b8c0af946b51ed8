package topics

import (
	"strconv"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/command"
)

// requestID identifies a statement that its sender may repeat; see command.Request.
type requestID struct {
	ID   []byte `json:"id"`
	Hash uint64 `json:"hash"`
}

// record is what a partition's shard remembers of a statement. It is nil without a request id.
type record struct {
	command.Request
	repeat bool // Result is that of an earlier copy of the request
}

func (id *requestID) newRecord() *record {
	if id == nil {
		return nil
	}
	return &record{Request: command.Request{ID: string(id.ID), Hash: id.Hash}}
}

func (r *record) request() *command.Request {
	if r == nil {
		return nil
	}
	request := r.Request
	return &request
}

func (r *record) setResult(count int) {
	if r != nil {
		r.Result = []byte(strconv.Itoa(count))
	}
}

func (r *record) result() (count int, err error) {
	if count, err = strconv.Atoi(string(r.Result)); err != nil {
		return 0, fault.Wrap(fault.Corruption, err, "read the result of a repeated request")
	}
	return count, nil
}

// recall reports whether the request was applied before, and then puts its result in r.
func (p *partition) recall(r *record) (found bool, err error) {
	if r == nil {
		return false, nil
	}
	part, err := p.Feed.Machine.Partition(p.shard)
	if err != nil {
		return false, err
	}
	v := p.DB.View()
	defer v.Release()
	out, found, err := apply.Recall(v, part, &r.Request, p.Clock.Now())
	if err != nil || !found {
		return false, err
	}
	r.repeat, r.Result = true, out.Result
	return true, out.Err
}
