package mysql

import (
	"encoding/binary"
	"math"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

const (
	// maxStatements bounds the prepared statements of a connection. It is MySQL's default for a
	// whole server, which drivers size their caches by.
	maxStatements = 16382
	// Estimates of the memory of a statement, and of each parameter that has long data.
	statementOverhead = 160
	longDataOverhead  = 64
)

// statement is a prepared statement. It has no plan: the engine caches plans by their text, and
// checks the schema and the caller's rights at each execution.
type statement struct {
	sql      string
	database ident.NamespaceID // that was current when it was prepared
	// hints has the kind that each parameter is compared with or assigned to, or value.Null.
	hints []value.Kind
	// types has two bytes for each parameter, as the client last sent them.
	types []byte

	// longData has the parameters that were sent in pieces since the last execution.
	longData     map[int][]byte
	longDataSize int
	longDataErr  error // COM_STMT_SEND_LONG_DATA has no response, so the execution reports it
}

func (st *statement) size() int64 {
	return int64(statementOverhead + len(st.sql) + 3*len(st.hints))
}

// prepare handles COM_STMT_PREPARE.
func (c *conn) prepare(sql string) error {
	if len(c.statements) >= maxStatements {
		return fault.New(fault.RateLimitExceeded, "the connection already has %d prepared "+
			"statements; close some", maxStatements).WithMySQL(fault.MySQLTooManyStatements)
	}
	st := &statement{sql: sql, database: c.session.Status().Database}
	description, err := c.describe(st.sql)
	if err != nil {
		return err
	}
	if st.hints = description.Params; len(st.hints) > math.MaxUint16 {
		return fault.New(fault.PayloadTooLarge, "the statement has more than %d parameters; split it",
			math.MaxUint16).WithMySQL(fault.MySQLTooManyPlaceholders)
	}
	if len(description.Columns) > math.MaxUint16 {
		description.Columns = nil // each execution describes them anyway
	}
	if err := c.statementMemory.Grow(st.size()); err != nil {
		return err
	}
	c.writePrepared(c.addStatement(st), len(st.hints), description.Columns)
	return nil
}

func (c *conn) addStatement(st *statement) (id uint32) {
	if c.statements == nil {
		c.statements = make(map[uint32]*statement)
	}
	for id == 0 || c.statements[id] != nil {
		c.lastStatement++
		id = c.lastStatement
	}
	c.statements[id] = st
	return id
}

// parameterColumn describes every parameter. Clients choose the types themselves.
var parameterColumn = result.Column{Name: "?", Kind: value.Text}

func (c *conn) writePrepared(id uint32, params int, columns []result.Column) {
	b := binary.LittleEndian.AppendUint32(append(c.begin(), headerOK), id)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(columns)))
	b = binary.LittleEndian.AppendUint16(b, uint16(params))
	c.end(append(b, 0, 0, 0)) // a filler, and no warnings
	for range params {
		c.end(appendColumn(c.begin(), &parameterColumn, formatOf(&parameterColumn)))
	}
	if params > 0 {
		c.writeEOF(c.status())
	}
	for i := range columns {
		c.end(appendColumn(c.begin(), &columns[i], formatOf(&columns[i])))
	}
	if len(columns) > 0 {
		c.writeEOF(c.status())
	}
}

// findStatement reads a statement id, and returns the statement.
func (c *conn) findStatement(d *decoder) (*statement, error) {
	id := uint32(d.uint(4))
	if st := c.statements[id]; st != nil {
		return st, nil
	}
	return nil, fault.New(fault.NotFound, "prepared statement %d does not exist; prepare it again",
		id).WithMySQL(fault.MySQLUnknownStatement)
}

// executeStatement handles COM_STMT_EXECUTE. A request for a cursor is ignored, which the protocol
// allows: the client sees from the status flags that the rows follow at once.
func (c *conn) executeStatement(args []byte) error {
	d := decoder{rest: args}
	st, err := c.findStatement(&d)
	if err != nil {
		return err
	}
	defer c.dropLongData(st)
	if st.longDataErr != nil {
		return st.longDataErr
	}
	d.bytes(1 + 4) // the cursor type and the iteration count
	params, err := st.readParams(&d)
	if err != nil {
		return err
	}
	// As in MySQL, names refer to the database in which the statement was prepared.
	if current := c.session.Status().Database; current != st.database && st.database != "" {
		c.session.SetDatabase(st.database)
		defer c.restoreDatabase(current, st.database)
	}
	return c.execute(st.sql, params, true)
}

// restoreDatabase undoes a temporary change of the database, unless the statement was a USE.
func (c *conn) restoreDatabase(previous, temporary ident.NamespaceID) {
	if c.session.Status().Database == temporary {
		c.session.SetDatabase(previous)
	}
}

// addLongData handles COM_STMT_SEND_LONG_DATA.
func (c *conn) addLongData(args []byte) {
	d := decoder{rest: args}
	st, err := c.findStatement(&d)
	if err != nil || st.longDataErr != nil {
		return // the execution will fail
	}
	param, size := int(d.uint(2)), len(d.rest)
	if _, known := st.longData[param]; !known {
		size += longDataOverhead
	}
	switch limit := c.server.opts.MaxPacketBytes; {
	case d.failed || param >= len(st.hints):
		err = errMalformed
	case st.longDataSize+size > limit:
		err = fault.New(fault.PayloadTooLarge, "the parameters are larger than %d bytes "+
			"(max_allowed_packet, set by limits.body_size); send less data at once", limit)
	default:
		err = c.statementMemory.Grow(2 * int64(size)) // the execution makes a copy
	}
	if err != nil {
		c.dropLongData(st)
		st.longDataErr = err
		return
	}
	if st.longData == nil {
		st.longData = make(map[int][]byte)
	}
	st.longData[param] = append(st.longData[param], d.rest...)
	st.longDataSize += size
}

func (c *conn) dropLongData(st *statement) {
	if st.longDataSize > 0 {
		c.statementMemory.Shrink(2 * int64(st.longDataSize))
	}
	st.longData, st.longDataSize, st.longDataErr = nil, 0, nil
}

// resetStatement handles COM_STMT_RESET.
func (c *conn) resetStatement(args []byte) error {
	st, err := c.findStatement(&decoder{rest: args})
	if err == nil {
		c.dropLongData(st)
	}
	return err
}

// closeStatement handles COM_STMT_CLOSE, which ignores an unknown id.
func (c *conn) closeStatement(args []byte) {
	d := decoder{rest: args}
	id := uint32(d.uint(4))
	if st := c.statements[id]; st != nil {
		c.dropLongData(st)
		c.statementMemory.Shrink(st.size())
		delete(c.statements, id)
	}
}

func (c *conn) closeStatements() {
	c.statements = nil
	c.statementMemory.Set(0)
}
