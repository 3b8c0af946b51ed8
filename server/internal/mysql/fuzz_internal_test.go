package mysql

// These tests are in the package because they feed its parsers directly.

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/internal/memory"
	"github.com/kalamdb/kalamdb-go/sql/result"
)

// bufferConn is a connection that reads back what was written to it.
type bufferConn struct {
	net.Conn
	data *bytes.Buffer
}

func (c bufferConn) Read(p []byte) (int, error)     { return c.data.Read(p) }
func (c bufferConn) Write(p []byte) (int, error)    { return c.data.Write(p) }
func (bufferConn) SetReadDeadline(time.Time) error  { return nil }
func (bufferConn) SetWriteDeadline(time.Time) error { return nil }

func streamOver(data []byte) *stream {
	s := new(stream)
	s.attach(bufferConn{data: bytes.NewBuffer(data)})
	return s
}

func TestStream_splitsAndJoinsFrames(t *testing.T) {
	for _, size := range []int{0, 1, readBufferSize, readBufferSize + 1, flushSize, maxFrame - 1, maxFrame, maxFrame + 1} {
		s := streamOver(nil)
		packets := [][]byte{[]byte("before"), bytes.Repeat([]byte("abcdefg"), size/7+1)[:size], []byte("after")}
		for _, p := range packets {
			s.end(append(s.begin(), p...))
		}
		if err := s.flush(); err != nil {
			t.Fatal(err)
		}
		s.seq = 0
		for i, want := range packets {
			if got, err := s.read(2 * maxFrame); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("size %d, packet %d: got %d bytes, %v", size, i, len(got), err)
			}
		}
	}
}

func TestStream_headerAloneReservesLittle(t *testing.T) {
	s := streamOver([]byte{0xfe, 0xff, 0xff, 0, 'x'})
	s.memory.Open(memory.NewBudget(memory.Limits{}), memory.PayerOf("ana", ident.RoleUser, ""))
	defer s.memory.Close()
	if _, err := s.read(maxFrame); err == nil {
		t.Error("a cut packet was read")
	}
	if used := s.memory.Used(); used == 0 || used > memory.Allowance {
		t.Errorf("reserved %d bytes", used)
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte("\x01\x00\x00\x00\x0e\x00\x00\x00\x01"))
	f.Add([]byte("\xff\xff\xff\x00abc"))
	f.Add(append([]byte("\x01\x10\x00\x00"), make([]byte, 5000)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		const limit = 8 << 10
		for s, total := streamOver(data), 0; ; {
			packet, err := s.read(limit)
			if err != nil {
				return
			}
			if total += headerSize + len(packet); len(packet) > limit || total > len(data) {
				t.Fatalf("read a packet of %d bytes, and %d of %d in total", len(packet), total, len(data))
			}
		}
	})
}

func FuzzLogin(f *testing.F) {
	f.Add(append(append([]byte{0x08, 0x82, 0x28, 0}, make([]byte, 28)...), "root\x00\x02abchat\x00caching_sha2_password\x00"...))
	f.Add(append(append([]byte{0, 0x82, 0x28, 0}, make([]byte, 28)...), "\x00\xfe\xff\xff\xff\xff\xff\xff\xff\xff"...))
	f.Add([]byte("ana\x00\x01xchat\x00"))
	f.Add([]byte("/* x */ KILL QUERY 12;"))
	f.Fuzz(func(t *testing.T, packet []byte) {
		isSSLRequest(packet)
		parseKill(string(packet))
		if req, err := parseHandshake(packet); err == nil && req.capabilities&^serverCapabilities != 0 {
			t.Errorf("accepted the capabilities %x", req.capabilities)
		}
		if req, err := parseChangeUser(packet, 0); err == nil && len(req.user)+len(req.database) > len(packet) {
			t.Errorf("got %+v", req)
		}
	})
}

// FuzzParams checks that every accepted parameter is a valid value, and survives a round trip
// through the binary encoding of a result.
func FuzzParams(f *testing.F) {
	f.Add([]byte{0, 0}, []byte("\x00\x01\x08\x80\xfd\x00\xff\xff\xff\xff\xff\xff\xff\xff\x02hi"))
	f.Add([]byte{0}, []byte("\x00\x01\x0c\x00\x0b\xea\x07\x02\x1c\x17\x3b\x3b\x01\x00\x00\x00"))
	f.Add([]byte{0}, []byte("\x00\x01\x0b\x00\x0c\x01\x02\x00\x00\x00\x03\x04\x05\x06\x00\x00\x00"))
	f.Add([]byte{5}, []byte("\x00\x01\x05\x00\x00\x00\x00\x00\x00\x00\x24\x40"))
	f.Add([]byte{0}, []byte("\x00\x01\xf6\x00\x041.50"))
	f.Add([]byte{0}, []byte("\x01\x00"))
	f.Fuzz(func(t *testing.T, hints, packet []byte) {
		st := new(statement)
		for _, h := range hints {
			st.hints = append(st.hints, value.Kind(h)%(value.File+1))
		}
		params, _ := st.readParams(&decoder{rest: packet}) // none after an error
		for _, v := range params {
			if err := v.Check(); err != nil {
				t.Fatalf("%v: %v", v, err)
			}
			if v.IsNull() {
				continue
			}
			format := formatOf(&result.Column{Kind: v.Kind()})
			appendText(nil, v, format, time.UTC)
			encoded, err := appendBinary(nil, v, format, time.UTC)
			if err != nil {
				t.Fatalf("%v: %v", v, err)
			}
			hint := value.Null
			if v.Kind() == value.Bytes {
				hint = value.Bytes
			}
			d := decoder{rest: encoded}
			back, err := readParam(&d, format.typ, format.flags&flagUnsigned != 0, hint)
			if err != nil || d.failed || len(d.rest) > 0 || back != v {
				t.Fatalf("%v came back as %v, %v", v, back, err)
			}
		}
	})
}
