package mysql

import (
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/plan"
)

// dispatch runs a command and writes its response. It returns only errors that end the connection.
func (c *conn) dispatch(command byte, args []byte) error {
	switch command { // these have no response, or replace the credentials
	case comQuit:
		return io.EOF
	case comChangeUser:
		return c.changeUser(args)
	case comStmtClose:
		c.closeStatement(args)
		return nil
	case comStmtLongData:
		c.addLongData(args)
		return nil
	}
	if err := c.checkCredentials(); err != nil {
		return err
	}
	if err := c.runCommand(command, args); err != nil {
		c.writeError(err)
	}
	return nil
}

// runCommand writes the response to a command, or returns the error to send.
func (c *conn) runCommand(command byte, args []byte) (err error) {
	switch command {
	case comQuery:
		return c.query(string(args))
	case comStmtExecute:
		return c.executeStatement(args)
	case comStmtPrepare:
		return c.prepare(string(args))
	case comFieldList:
		return c.listFields(args)
	case comSetOption:
		return c.setOption(args)
	case comStatistics:
		stats := c.server.Stats()
		c.end(fmt.Appendf(c.begin(), "Uptime: %d  Threads: %d  Questions: %d",
			int(time.Since(c.server.started).Seconds()), stats.Connections, stats.Commands))
		return nil
	case comPing:
	case comInitDB:
		err = c.useDatabase(string(args))
	case comResetConnection:
		c.session.Reset()
		c.mayHoldLocks = false
		c.closeStatements()
	case comStmtReset:
		err = c.resetStatement(args)
	case comProcessKill:
		d := decoder{rest: args}
		err = c.kill(killRequest{id: d.uint(4)})
	case comStmtFetch:
		err = fault.New(fault.InvalidParameter, "the statement has no open cursor; its rows were "+
			"sent when it was executed").WithMySQL(fault.MySQLNoOpenCursor)
	default:
		err = fault.New(fault.Unsupported, "command 0x%02x is not supported", command).
			WithMySQL(fault.MySQLUnknownCommand)
	}
	if err == nil {
		c.writeOK()
	}
	return err
}

func (c *conn) query(sql string) error {
	if req, ok := parseKill(sql); ok {
		err := c.kill(req)
		if err == nil {
			c.writeOK()
		}
		return err
	}
	return c.execute(sql, nil, false)
}

// execute runs statements and writes their results, as binary rows for a prepared statement.
func (c *conn) execute(sql string, params []value.Value, prepared bool) error {
	req := c.request(sql)
	req.Params, req.OneStatement = params, prepared || !c.multiStatements
	c.response = response{binary: prepared}
	if isAlterUser(sql) {
		c.altersUser.Store(true)
	}
	err := c.run(req, c.sink)
	c.endResponse(err)
	c.markUsed(sql)
	return err
}

func (c *conn) request(sql string) engine.Request {
	return engine.Request{SQL: sql, Session: c.session, Remote: c.host, OneStatement: true}
}

// run executes a request within the user's limit on concurrent statements. The last packet is no
// longer valid afterwards.
func (c *conn) run(req engine.Request, sink engine.Sink) error {
	c.startWatch()
	defer c.stopWatch()
	// The user's other statements may hold all slots while they wait for this transaction's locks.
	if !c.session.EndsTransaction(req.SQL) {
		slot, err := c.acquireSlot()
		if err != nil {
			return err
		}
		defer slot.Release()
	}
	return c.server.opts.Engine.Execute(c.ctx, c.who, req, sink)
}

func (c *conn) acquireSlot() (fair.Slot, error) {
	return c.server.opts.Slots.Acquire(c.ctx,
		fair.Claim{User: c.who.Caller, Role: c.who.Role, Unshared: true})
}

// isAlterUser reports whether sql is a single ALTER USER statement.
func isAlterUser(sql string) bool {
	const keyword, longest = "ALTER", 4 << 10
	sql = strings.TrimSpace(sql)
	if len(sql) < len(keyword) || len(sql) > longest ||
		!strings.EqualFold(sql[:len(keyword)], keyword) {
		return false
	}
	return plan.Summarize(sql).Is("ALTER", "USER")
}

func (c *conn) useDatabase(name string) error {
	return c.run(c.request("USE "+quoteName(name)), func(*engine.Result) error { return nil })
}

func quoteName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

func (c *conn) describe(sql string) (engine.Description, error) {
	slot, err := c.acquireSlot()
	if err != nil {
		return engine.Description{}, err
	}
	defer slot.Release()
	return c.server.opts.Engine.Describe(c.ctx, c.who, c.request(sql))
}

// listFields handles COM_FIELD_LIST, which the mysql shell uses to complete column names.
func (c *conn) listFields(args []byte) error {
	d := decoder{rest: args}
	table := d.terminated()
	if pattern := d.terminated(); pattern != "" && pattern != "%" {
		return fault.New(fault.Unsupported,
			"COM_FIELD_LIST does not support patterns; use SHOW COLUMNS ... LIKE")
	}
	description, err := c.describe("SELECT * FROM " + quoteName(table))
	if err != nil {
		return err
	}
	for i := range description.Columns {
		column := &description.Columns[i]
		c.end(append(appendColumn(c.begin(), column, formatOf(column)), nullValue)) // no default
	}
	c.writeEOF(c.status())
	return nil
}

// setOption handles COM_SET_OPTION, which turns multi-statements on (0) or off (1).
func (c *conn) setOption(args []byte) error {
	d := decoder{rest: args}
	option := d.uint(2)
	if d.failed || option > 1 {
		return errMalformed
	}
	c.multiStatements = option == 0
	c.writeEOF(c.status())
	return nil
}

// killRequest is KILL [CONNECTION | QUERY] with a connection id. The engine handles the forms of
// KILL that take a string.
type killRequest struct {
	id        uint64
	queryOnly bool
}

// maxKillText bounds the statements that parseKill looks at, so that others don't pay for it.
const maxKillText = 256

func parseKill(sql string) (req killRequest, ok bool) {
	if len(sql) > maxKillText || !containsKill(sql) {
		return req, false
	}
	tokens, err := dialect.Lex(sql, dialect.Limits{}.WithDefaults())
	if n := len(tokens); n > 0 && tokens[n-1].Kind == dialect.Semicolon {
		tokens = tokens[:n-1]
	}
	if err != nil || len(tokens) < 2 || len(tokens) > 3 || !tokens[0].Is(sql, "KILL") {
		return req, false
	}
	req.queryOnly = tokens[1].Is(sql, "QUERY")
	if len(tokens) == 3 && !req.queryOnly && !tokens[1].Is(sql, "CONNECTION") {
		return req, false
	}
	req.id, err = strconv.ParseUint(tokens[len(tokens)-1].Text(sql), 10, 64)
	return req, err == nil
}

func containsKill(sql string) bool {
	for i := 0; i+len("kill") <= len(sql); i++ {
		if sql[i]|0x20 == 'k' && strings.EqualFold(sql[i:i+len("kill")], "kill") {
			return true
		}
	}
	return false
}

// kill ends another connection or its running statement. A connection that the caller may not
// kill is reported as unknown.
func (c *conn) kill(req killRequest) error {
	unknown := fault.New(fault.NotFound, "connection %d does not exist on this node; see "+
		"system.sessions", req.id).WithMySQL(fault.MySQLUnknownConnection)
	target := c.server.find(uint32(req.id))
	if target == nil || req.id > math.MaxUint32 {
		return unknown
	}
	allowed, err := c.server.opts.Engine.AuthorizeKill(c.ctx, c.who, target.identity().Caller, c.host)
	switch {
	case err != nil:
		return err
	case !allowed:
		return unknown
	case target == c:
		if !req.queryOnly {
			c.closeWhenIdle()
		}
		return fault.New(fault.QueryKilled, "the statement was cancelled by KILL")
	case req.queryOnly:
		target.interrupt()
	default:
		target.abort()
	}
	return nil
}
