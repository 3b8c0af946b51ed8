package mysql_test

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/timelimit"
	"github.com/kalamdb/kalamdb-go/server/servertest"
)

// client sends raw packets. It shares no code with the server.
type client struct {
	t   testing.TB
	net net.Conn
	seq byte
	id  uint32
}

// The capabilities PROTOCOL_41, SSL, SECURE_CONNECTION, MULTI_RESULTS and PLUGIN_AUTH.
const baseCapabilities = 1<<9 | 1<<11 | 1<<15 | 1<<17 | 1<<19

func start(t testing.TB, env ...string) *servertest.Server {
	t.Helper()
	return servertest.WithMessages(t, append(env, "KALAMDB_MYSQL_ENABLED=true")...)
}

// dial connects without reading the greeting.
func dial(t testing.TB, s *servertest.Server) *client {
	t.Helper()
	socket, err := net.Dial("tcp", s.MySQLAddr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	if err := socket.SetDeadline(time.Now().Add(timelimit.Patience)); err != nil {
		t.Fatal(err)
	}
	return &client{t: t, net: socket}
}

// greeted connects and reads the greeting.
func greeted(t testing.TB, s *servertest.Server) *client {
	t.Helper()
	c := dial(t, s)
	version, rest, _ := bytes.Cut(c.read(), []byte{0})
	if !bytes.HasPrefix(version, []byte("\x0a8.4.")) {
		t.Fatalf("greeting %q", version)
	}
	c.id = binary.LittleEndian.Uint32(rest)
	return c
}

func handshakeHead(capabilities uint32) []byte {
	return append(binary.LittleEndian.AppendUint32(nil, capabilities), make([]byte, 28)...)
}

// tryLogin logs in over TLS, and returns the server's last packet.
func tryLogin(t testing.TB, s *servertest.Server, user, password string) (*client, reply) {
	t.Helper()
	c := greeted(t, s)
	c.write(handshakeHead(baseCapabilities))
	c.net = tls.Client(c.net, &tls.Config{InsecureSkipVerify: true})
	c.write(append(handshakeHead(baseCapabilities), user+"\x00\x00mysql_native_password\x00"...))
	return c, c.authenticate(password)
}

// authenticate answers the server's request to switch the authentication method.
func (c *client) authenticate(password string) reply {
	c.t.Helper()
	if p := c.read(); !bytes.HasPrefix(p, []byte("\xfecaching_sha2_password\x00")) {
		c.t.Fatalf("got %q instead of a switch of the method", p)
	}
	if password == "" {
		c.write(nil)
		return c.read()
	}
	c.write(bytes.Repeat([]byte{'x'}, 32))
	if p := c.read(); string(p) != "\x01\x04" {
		c.t.Fatalf("got %q instead of a request for full authentication", p)
	}
	c.write([]byte(password + "\x00"))
	return c.read()
}

func login(t testing.TB, s *servertest.Server, user, password string) *client {
	t.Helper()
	c, last := tryLogin(t, s, user, password)
	c.want(last, 0)
	return c
}

func root(t testing.TB, s *servertest.Server) *client {
	t.Helper()
	return login(t, s, "root", servertest.RootPassword)
}

func user(t testing.TB, s *servertest.Server, name string) *client {
	t.Helper()
	return login(t, s, name, servertest.Token(name, time.Hour))
}

func (c *client) writeRaw(b []byte) {
	c.t.Helper()
	if _, err := c.net.Write(b); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) write(payload []byte) {
	c.t.Helper()
	c.writeRaw(append(binary.LittleEndian.AppendUint32(nil, uint32(len(payload))|uint32(c.seq)<<24), payload...))
	c.seq++
}

func (c *client) read() reply {
	c.t.Helper()
	var header [4]byte
	if _, err := io.ReadFull(c.net, header[:]); err != nil {
		c.t.Fatal(err)
	}
	if header[3] != c.seq {
		c.t.Fatalf("sequence number %d, want %d", header[3], c.seq)
	}
	c.seq++
	payload := make([]byte, binary.LittleEndian.Uint32(header[:])&(1<<24-1))
	if _, err := io.ReadFull(c.net, payload); err != nil {
		c.t.Fatal(err)
	}
	return payload
}

// send starts a command, whose first byte is its code.
func (c *client) send(command string) {
	c.t.Helper()
	c.seq = 0
	c.write([]byte(command))
}

// command sends a command and returns the first packet of its response.
func (c *client) command(command string) reply {
	c.t.Helper()
	c.send(command)
	return c.read()
}

// exec runs a statement that returns no rows, and returns its OK packet.
func (c *client) exec(sql string) reply {
	c.t.Helper()
	r := c.command("\x03" + sql)
	c.want(r, 0)
	return r
}

// untilEOF returns the packets before the next EOF or error packet, and that packet.
func (c *client) untilEOF() (packets []reply, last reply) {
	c.t.Helper()
	for last = c.read(); last[0] != 0xfe && last[0] != 0xff; last = c.read() {
		packets = append(packets, last)
	}
	return packets, last
}

// rows reads a result set after its first packet.
func (c *client) rows(first reply) (rows []reply, last reply) {
	c.t.Helper()
	if first[0] == 0xff {
		return nil, first
	}
	c.untilEOF()
	return c.untilEOF()
}

// query returns the short values of a result with one column, separated by commas.
func (c *client) query(sql string) string {
	c.t.Helper()
	rows, last := c.rows(c.command("\x03" + sql))
	c.want(last, 0)
	var values []string
	for _, row := range rows {
		values = append(values, string(row[1:]))
	}
	return strings.Join(values, ",")
}

// prepare returns the id of a new statement as it appears in commands.
func (c *client) prepare(sql string) string {
	c.t.Helper()
	r := c.command("\x16" + sql)
	c.want(r, 0)
	for _, count := range []byte{r[7], r[5]} {
		if count > 0 {
			c.untilEOF()
		}
	}
	return string(r[1:5])
}

// want checks the error number of a packet, which is 0 for success.
func (c *client) want(r reply, number uint16) {
	c.t.Helper()
	got := uint16(0)
	if r[0] == 0xff {
		got = binary.LittleEndian.Uint16(r[1:])
	}
	if got != number {
		c.t.Fatalf("got error %d in %q, want %d", got, r, number)
	}
}

// wantClosed waits until the server closes the connection.
func (c *client) wantClosed() {
	c.t.Helper()
	if _, err := io.Copy(io.Discard, c.net); errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatal("the connection is still open")
	}
}

// reply is the payload of a packet from the server.
type reply []byte

// status returns the flags of an EOF packet, or of an OK packet with small counts.
func (r reply) status() uint16 { return binary.LittleEndian.Uint16(r[3:]) }
