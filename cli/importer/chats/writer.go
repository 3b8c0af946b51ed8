package chats

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/cli/importer"
	"github.com/kalamdb/kalamdb-go/cli/internal/sqltext"
	"github.com/kalamdb/kalamdb-go/commons/clock"
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/records/importmark"
)

// Bounds of one INSERT.
const (
	maxRows  = 500
	maxBytes = 1 << 20
)

// importsTable has the group of each conversation that the user has imported.
const importsTable = "imports"

// origin is the column `imported` of a message: who wrote it, and where it was.
type origin struct {
	By      string          `json:"by,omitempty"` // "" for the user
	Service importer.Format `json:"from"`
	ID      string          `json:"id"`
	Thread  string          `json:"thread,omitempty"` // the id of the message that begins it
}

// writer sends what an export has.
type writer struct {
	ctx     context.Context
	o       *Options
	service importer.Format
	all     *survey
	report  Report
	begun   time.Time

	imports string            // the table's name
	groups  map[string]string // by source
	counted map[string]bool   // the sources in report.Rooms; several workspaces can share a channel

	source, name string // of the conversation
	group        string
	rows         []any
	bytes        int
	sent         int64
}

// open checks that the tables are there, and reads which conversations have a group.
func (w *writer) open() error {
	parts := sqltext.NameParts(w.o.Table)
	if len(parts) != 2 {
		return fault.New(fault.InvalidParameter,
			"the table name must include its namespace, as in chat.messages")
	}
	w.imports = sqltext.Ident(parts[0]) + "." + importsTable
	w.groups, w.counted, w.begun = make(map[string]string), make(map[string]bool), time.Now()
	if err := w.belongs(); err != nil {
		return err
	}
	_, err := w.query("", "SELECT id, sent_at, text, edited, imported FROM "+w.o.Table+" LIMIT 0")
	var known *client.Result
	if err == nil {
		known, err = w.query("", "SELECT source, group_id FROM "+w.imports)
	}
	if fault.Is(err, fault.ColumnNotFound) || fault.Is(err, fault.TableNotFound) {
		return fault.Wrap(fault.CodeOf(err), err,
			"importing chats requires the tables in examples/team-chat/migrations/0001_messages.sql")
	}
	if err != nil {
		return err
	}
	for _, r := range known.Rows {
		source, err := r.String("source")
		if err != nil {
			return err
		}
		if w.groups[source], err = r.String("group_id"); err != nil {
			return err
		}
	}
	return nil
}

// belongs refuses callers who would not belong to the groups that they make.
func (w *writer) belongs() error {
	me, err := w.o.Client.Login(w.ctx)
	if err != nil || me.Role == ident.RoleUser {
		return err
	}
	who, err := w.query("", "SELECT CURRENT_USER_ID() AS id")
	if err != nil {
		return err
	}
	id, err := who.Rows[0].String("id")
	if err == nil && id == string(me.ID) {
		err = fault.New(fault.UserRequired, "groups created by a %s account have no members; "+
			"import the chats as the user who should own them, for example with --as alice",
			me.Role)
	}
	return err
}

func (w *writer) query(group, sql string, params ...any) (*client.Result, error) {
	return w.do(client.Request{SQL: sql, Params: params, Group: group,
		RequestID: importmark.RequestPrefix + rand.Text()})
}

func (w *writer) do(r client.Request) (*client.Result, error) {
	rs, err := w.o.Client.Do(w.ctx, r)
	if err != nil {
		return nil, err
	}
	return rs.Results[0], nil
}

func (w *writer) left(string, int64) {} // they were counted

func (w *writer) room(id, name string) error {
	if err := w.flush(); err != nil {
		return err
	}
	w.source, w.name = string(w.service)+"/"+id, name
	w.group = w.groups[w.source]
	w.counted[w.source] = true
	w.report.Rooms = len(w.counted)
	if w.group == "" {
		return w.create()
	}
	return nil
}

// maxName bounds the name of a group, in bytes.
const maxName = 256

// create makes the group of the conversation. The request is named by what it is for, so that an
// import that was cut off behind it gets the same group again.
func (w *writer) create() error {
	name := strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, w.name)
	for len(name) > maxName {
		_, size := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-size]
	}
	sum := sha256.Sum256([]byte(w.source + "\x00" + name + "\x00" + w.group))
	create := client.Request{RequestID: "import-group-" + hex.EncodeToString(sum[:16]),
		SQL: "CREATE GROUP WITH (name = ?)", Params: []any{name}}
	made, err := w.do(create)
	if fault.Is(err, fault.AlreadyExists) { // it was cut off more than a day ago
		create.RequestID = ""
		made, err = w.do(create)
	}
	if err != nil {
		return err
	}
	if w.group, err = made.Rows[0].String("id"); err != nil {
		return err
	}
	w.groups[w.source] = w.group
	_, err = w.query("", "REPLACE INTO "+w.imports+" (source, group_id) VALUES (?, ?)", w.source,
		w.group)
	return err
}

func (w *writer) message(m *message) error {
	o := origin{By: m.by, Service: w.service, ID: m.id}
	if m.thread != nil {
		o.Thread = strconv.FormatInt(w.key(m.thread), 10)
	}
	w.rows = append(w.rows, w.key(m), m.sent, m.text, m.edited, o)
	if w.bytes += len(m.text); w.bytes < maxBytes && len(w.rows) < columns*maxRows {
		return nil
	}
	return w.flush()
}

// key returns the id of a message, which is the same whenever it is imported. Like those that the
// server makes it begins with the time in milliseconds, so that messages are in order. Before 2020
// it is negative.
func (w *writer) key(m *message) int64 {
	sum := sha256.Sum256([]byte(w.source + "\x00" + m.id))
	micro := m.order.Sub(clock.Epoch).Microseconds()
	milli := micro / 1000
	if micro %= 1000; micro < 0 {
		milli, micro = milli-1, micro+1000
	}
	return milli<<22 | micro<<12 | (int64(binary.BigEndian.Uint16(sum[:]))+int64(m.twin))&0xfff
}

// columns is how many values a row has.
const columns = 5

// flush sends the rows that wait. Those that are there stay as they are.
func (w *writer) flush() error {
	n := int64(len(w.rows) / columns)
	if n == 0 {
		return nil
	}
	sql := "INSERT INTO " + w.o.Table + " (id, sent_at, text, edited, imported) VALUES (?,?,?,?,?)" +
		strings.Repeat(",(?,?,?,?,?)", int(n-1)) + " ON CONFLICT DO NOTHING"
	done, err := w.query(w.group, sql, w.rows...)
	if fault.Is(err, fault.GroupNotFound) { // the user has dropped or left it
		if err = w.create(); err == nil {
			done, err = w.query(w.group, sql, w.rows...)
		}
	}
	if err != nil {
		return err
	}
	w.report.Messages += done.RowCount
	w.report.There += n - done.RowCount
	if done.RowCount < n {
		if err := w.countDifferent(); err != nil {
			return err
		}
	}
	w.sent += n
	w.rows, w.bytes = w.rows[:0], 0
	if w.o.Progress != nil {
		w.o.Progress(importer.Stage{Sending: true, Rows: w.sent, Total: w.all.messages,
			Bytes: w.all.bytes, Since: w.begun})
	}
	return nil
}

// countDifferent counts the rows just sent for which the table has another text. They are not
// updated, because the user may have edited them here, or the export may be the older one.
func (w *writer) countDifferent() error {
	var ids []any
	for row := range slices.Chunk(w.rows, columns) {
		ids = append(ids, row[0])
	}
	stored, err := w.query(w.group, "SELECT id, text FROM "+w.o.Table+" WHERE id IN (?"+
		strings.Repeat(",?", len(ids)-1)+")", ids...)
	if err != nil {
		return err
	}
	texts := make(map[string]string, len(stored.Rows))
	for _, r := range stored.Rows {
		texts[r.Text(0)] = r.Text(1)
	}
	for row := range slices.Chunk(w.rows, columns) {
		if text, ok := texts[fmt.Sprint(row[0])]; ok && text != row[2] {
			w.report.Differ++
		}
	}
	return nil
}
