// Package nodecalls carries the calls of one node to another over a single connection, as streams
// of package mux. Calls and steps that are ready together share a system call.
// docs/format/streams.md describes the messages.
//
// Calls that it can't carry are left to package peer, which sends each as an HTTP request.
package nodecalls

import (
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/transport/fields"
)

// path is where a node accepts the connection.
const path = "/v1/node/streams"

// headerRoom is the size in bytes that the fields of most messages stay below.
const headerRoom = 32

func callFields(c *fields.Codec, call *remote.Call) {
	fields.Group(c, func(c *fields.Codec) {
		fields.String(c, &call.Func)
		fields.List(c, &call.Shards, fields.Int[ident.ShardID])
		fields.Int(c, &call.Term)
		fields.Bytes(c, &call.Args)
	})
}

func encodeCall(call *remote.Call) ([]byte, error) {
	c := fields.Writer(make([]byte, 0, headerRoom+len(call.Args)+len(call.Data)))
	callFields(c, call)
	header, err := c.Result()
	return append(header, call.Data...), err
}

// decodeCall returns a call that refers to message.
func decodeCall(message []byte) (call *remote.Call, err error) {
	c, call := fields.Reader(message), new(remote.Call)
	callFields(c, call)
	call.Data, err = c.Result()
	return call, err
}

// stepMessage is a step, or the refusal of a whole call.
type stepMessage struct {
	remote.Step
	refused bool // nothing was done, and Error is the reason
}

func (m *stepMessage) fields(c *fields.Codec) {
	fields.Group(c, func(c *fields.Codec) {
		fields.Flags(c, &m.Done, &m.refused)
		fields.Int(c, &m.Shard)
		fields.Bytes(c, &m.Value)
		fields.JSON(c, &m.Error)
	})
}

func (m *stepMessage) append(dst []byte) ([]byte, error) {
	c := fields.Writer(dst)
	m.fields(c)
	header, err := c.Result()
	return append(header, m.Data...), err
}

// decodeStep returns a step that refers to message.
func decodeStep(message []byte) (m *stepMessage, err error) {
	c, m := fields.Reader(message), new(stepMessage)
	m.fields(c)
	if m.Data, err = c.Result(); len(m.Data) == 0 {
		m.Data = nil
	}
	if err == nil && m.refused && m.Error == nil {
		err = fields.ErrMalformed
	}
	return m, err
}
