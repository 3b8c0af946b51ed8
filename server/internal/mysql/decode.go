package mysql

import (
	"bytes"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

var (
	errMalformed    = fault.New(fault.MalformedRequest, "the packet is malformed")
	errBadHandshake = fault.New(fault.MalformedRequest, "the handshake is malformed; connect "+
		"with a client that supports MySQL 8").WithMySQL(fault.MySQLBadHandshake)
)

// decoder reads the fields of a packet. Reading past the end returns zero values and sets failed,
// so the caller only needs to check once.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) bytes(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.rest, d.failed = nil, true
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

// uint reads a little-endian integer of up to 8 bytes.
func (d *decoder) uint(size uint64) (n uint64) {
	for i, b := range d.bytes(size) {
		n |= uint64(b) << (8 * i)
	}
	return n
}

// length reads a length-encoded integer.
func (d *decoder) length() uint64 {
	switch first := d.uint(1); first {
	case 0xfc:
		return d.uint(2)
	case 0xfd:
		return d.uint(3)
	case 0xfe:
		return d.uint(8)
	case nullValue, 0xff:
		d.rest, d.failed = nil, true
		return 0
	default:
		return first
	}
}

// terminated reads a string that ends with a zero byte or with the packet.
func (d *decoder) terminated() string {
	s, rest, _ := bytes.Cut(d.rest, []byte{0})
	d.rest = rest
	return string(s)
}

// loginRequest is a handshake response or a COM_CHANGE_USER.
type loginRequest struct {
	capabilities uint32 // only those that the server has too
	user         string
	database     string
	plugin       string
	program      string // the connection attribute program_name
	noPassword   bool
}

// sslRequestSize is the size of a handshake response that only asks for TLS.
const sslRequestSize = 32

func isSSLRequest(packet []byte) bool {
	d := decoder{rest: packet}
	return len(packet) == sslRequestSize && d.uint(4)&capSSL != 0
}

// parseHandshake parses a handshake response. It ignores the character set.
func parseHandshake(packet []byte) (loginRequest, error) {
	d := decoder{rest: packet}
	req := loginRequest{capabilities: uint32(d.uint(4)) & serverCapabilities}
	d.bytes(sslRequestSize - 4)
	req.user = d.terminated()
	if req.capabilities&capLongAuthData != 0 {
		req.noPassword = isEmptyPassword(d.bytes(d.length()))
	} else {
		req.noPassword = isEmptyPassword(d.bytes(d.uint(1)))
	}
	if req.capabilities&capConnectWithDB != 0 {
		req.database = d.terminated()
	}
	if req.capabilities&capPluginAuth != 0 {
		req.plugin = d.terminated()
	}
	if d.failed || req.capabilities&capProtocol41 == 0 {
		return loginRequest{}, errBadHandshake
	}
	if req.capabilities&capConnectAttrs != 0 {
		req.program = findAttribute(d.bytes(d.length()), "program_name")
	}
	return req, nil
}

// findAttribute returns the value of a connection attribute, or "" if it is missing or malformed.
func findAttribute(attributes []byte, name string) string {
	for d := (decoder{rest: attributes}); len(d.rest) > 0; {
		if key, text := d.bytes(d.length()), d.bytes(d.length()); string(key) == name {
			return string(text)
		}
	}
	return ""
}

// parseChangeUser parses the arguments of COM_CHANGE_USER. It leaves the plugin empty, because
// clients expect the authentication to start again.
func parseChangeUser(args []byte, capabilities uint32) (loginRequest, error) {
	d := decoder{rest: args}
	req := loginRequest{capabilities: capabilities, user: d.terminated()}
	d.bytes(d.uint(1))
	if req.database = d.terminated(); d.failed {
		return loginRequest{}, errMalformed
	}
	return req, nil
}

// isEmptyPassword reports whether a client's scrambled password stands for no password.
func isEmptyPassword(b []byte) bool { return len(b) == 0 || len(b) == 1 && b[0] == 0 }
