package mysql

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
)

// response is the state of the answer to a query.
//
// The packet that ends a result says whether another result follows, and whether a transaction is
// open. Neither is known while the engine delivers the result, and the statement may even still
// fail. So that packet is held back until the next result arrives or the request ends.
type response struct {
	binary  bool // rows are in the format of prepared statements
	results int  // complete so far; the last one lacks its final packet

	// These describe the last result.
	hasRows  bool
	affected uint64
	insertID uint64
	info     string
	status   status
}

// status is the session's state as OK and EOF packets report it.
type status struct {
	flags, warnings uint16
}

func statusOf(s engine.SessionStatus) (st status) {
	if s.InTransaction {
		st.flags |= statusInTransaction
	}
	if s.Autocommit {
		st.flags |= statusAutocommit
	}
	if s.NoBackslashEscapes {
		st.flags |= statusNoBackslashEscapes
	}
	st.warnings = uint16(min(s.Warnings, math.MaxUint16))
	return st
}

// status returns the status for a command that is not a statement, and so has no warnings.
func (c *conn) status() status { return status{flags: statusOf(c.session.Status()).flags} }

var errClientGone = fault.New(fault.Cancelled, "the client stopped reading the result")

// writeResult is the engine.Sink of a connection.
func (c *conn) writeResult(res *engine.Result) error {
	r := &c.response
	if r.results > 0 {
		c.endResult(statusMoreResults)
	}
	session := c.session.Status()
	*r = response{binary: r.binary, results: r.results, status: statusOf(session)}
	if r.hasRows = len(res.Columns) > 0; r.hasRows {
		if err := c.writeRows(res, session.TimeZone); err != nil {
			r.results = 0 // no packet is held back
			return err
		}
	} else {
		r.affected, r.insertID, r.info = uint64(max(res.Affected, 0)), res.InsertID, c.infoOf(res)
	}
	r.results++
	return nil
}

// infoOf returns the text of an OK packet. Drivers parse the number of changed rows from it.
func (c *conn) infoOf(res *engine.Result) string {
	if res.Kind != dialect.Update {
		return ""
	}
	matched := res.Affected
	if c.capabilities&capFoundRows == 0 {
		matched += res.Unchanged
	}
	return fmt.Sprintf("Rows matched: %d  Changed: %d  Warnings: %d",
		matched, matched-res.Unchanged, c.response.status.warnings)
}

// writeRows writes a result set without its final packet. Rows are sent as they are read.
func (c *conn) writeRows(res *engine.Result, zone *time.Location) error {
	var buffer [16]columnFormat
	formats := buffer[:0]
	c.end(appendLength(c.begin(), uint64(len(res.Columns))))
	for i := range res.Columns {
		formats = append(formats, formatOf(&res.Columns[i]))
		c.end(appendColumn(c.begin(), &res.Columns[i], formats[i]))
	}
	c.writeEOF(c.response.status)
	for res.Rows != nil && c.err == nil {
		row, err := res.Rows.Next(c.ctx)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var b []byte
		if !c.response.binary {
			b = appendTextRow(c.begin(), row, formats, zone)
		} else if b, err = appendBinaryRow(c.begin(), row, formats, zone); err != nil {
			return err
		}
		c.end(b)
	}
	if c.err != nil {
		return errClientGone
	}
	return nil
}

// endResponse writes the packet that was held back. The caller then writes err, if there is one.
func (c *conn) endResponse(err error) {
	r := &c.response
	switch {
	case err == nil:
		r.status = statusOf(c.session.Status())
		c.endResult(0)
	case r.results > 0 && fault.From(err).Statement > r.results:
		c.endResult(statusMoreResults)
	}
	// Otherwise the error belongs to the last result, and replaces its final packet.
}

func (c *conn) endResult(flags uint16) {
	r := &c.response
	if r.status.flags |= flags; r.hasRows {
		c.writeEOF(r.status)
		return
	}
	b := appendLength(appendLength(append(c.begin(), headerOK), r.affected), r.insertID)
	b = binary.LittleEndian.AppendUint16(b, r.status.flags)
	if b = binary.LittleEndian.AppendUint16(b, r.status.warnings); r.info != "" {
		b = appendString(b, r.info)
	}
	c.end(b)
}

func (c *conn) writeOK() {
	c.response = response{status: c.status()}
	c.endResult(0)
}

func (c *conn) writeEOF(st status) {
	b := binary.LittleEndian.AppendUint16(append(c.begin(), headerEOF), st.warnings)
	c.end(binary.LittleEndian.AppendUint16(b, st.flags))
}

// maxErrorMessage is a little less than the buffer of MySQL's C client.
const maxErrorMessage = 500

func (c *conn) writeError(err error) {
	e := fault.From(replica.NotForwarded(err))
	if e.Code == fault.Internal || e.Code == fault.Corruption {
		c.server.opts.Logger.Error("a MySQL command failed", "connection", c.id,
			"remote", c.host, "error", err)
	}
	number, message := e.MySQL(), e.MySQLMessage()
	if number == fault.MySQLUnknownError || number == fault.MySQLTemporaryError {
		message = string(e.Code) + ": " + message // many codes share these numbers
	}
	b := binary.LittleEndian.AppendUint16(append(c.begin(), headerError), uint16(number))
	if c.seq != 0 { // an error in place of the greeting has no SQLSTATE
		b = append(append(b, '#'), number.SQLState()...)
	}
	c.end(append(b, fault.Excerpt(message, maxErrorMessage)...))
}
