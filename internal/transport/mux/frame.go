// Package mux carries many concurrent requests to the SQL endpoint over one connection. Requests
// and responses that are ready at the same time share a system call, which is most of what a
// small request costs. docs/format/mux.md describes the protocol.
//
// The package adds no behaviour of its own. The [Server] passes each request to the ordinary HTTP
// handler, and refuses whatever it can't or won't carry. The client then sends that request over
// a connection of its own.
//
// Nodes of a cluster use the same frames for streams, whose responses are many messages with flow
// control of their own; see [StreamConn] and [StreamServer].
//
// Each connection has one reading and one writing goroutine at either end, and one for heartbeats
// if it carries streams. The servers also own pools of workers.
package mux

import (
	"encoding/binary"
	"errors"
	"net/http"
	"strings"
)

// Protocol is the value of the Upgrade header.
const Protocol = "kalamdb-mux/1"

// MaxRequest is the largest sum of a request's header and body, in bytes.
const MaxRequest = 16<<10 - frameHeadSize - 2

const (
	frameHeadSize = 9
	// pieceSize is the most body that a frame carries, so that a large response delays others little.
	pieceSize = 32 << 10
	// maxFrame is the largest payload that a client accepts.
	maxFrame = 128 << 10
)

type frameKind byte

const (
	requestFrame  frameKind = 1 // header length, header, body
	cancelFrame   frameKind = 2
	pieceFrame    frameKind = 3 // a part of the body that is not the last
	responseFrame frameKind = 4 // status, header length, header, the rest of the body
	refusedFrame  frameKind = 5 // the request was not run
	closingFrame  frameKind = 6 // further requests will be refused
	confirmFrame  frameKind = 7 // a piece has arrived
)

var errMalformed = errors.New("mux: malformed frame")

type frameHead struct {
	size int64 // of the payload
	id   uint32
	kind frameKind
}

func parseFrameHead(b []byte) frameHead {
	return frameHead{
		size: int64(binary.BigEndian.Uint32(b)), id: binary.BigEndian.Uint32(b[4:]),
		kind: frameKind(b[8]),
	}
}

func appendFrame(dst []byte, kind frameKind, id uint32, payload [][]byte) []byte {
	size := 0
	for _, part := range payload {
		size += len(part)
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(size))
	dst = append(binary.BigEndian.AppendUint32(dst, id), byte(kind))
	for _, part := range payload {
		dst = append(dst, part...)
	}
	return dst
}

// cutHeader splits a payload that starts with a header's length.
func cutHeader(payload []byte) (header, body []byte, err error) {
	if len(payload) < 2 {
		return nil, nil, errMalformed
	}
	end := 2 + int(binary.BigEndian.Uint16(payload))
	if end > len(payload) {
		return nil, nil, errMalformed
	}
	return payload[2:end], payload[end:], nil
}

// AppendField appends a line of a header. ok is false if value has a control character.
func AppendField(dst []byte, name, value string) (header []byte, ok bool) {
	if hasControl(value) {
		return dst, false
	}
	dst = append(append(dst, name...), ": "...)
	return append(append(dst, value...), "\r\n"...), true
}

func hasControl(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] == 0x7F {
			return true
		}
	}
	return false
}

// parseHeader reads the lines that AppendField wrote. It returns nil for anything else.
func parseHeader(text string) http.Header {
	header := make(http.Header)
	for text != "" {
		line, rest, ended := strings.Cut(text, "\r\n")
		name, value, named := strings.Cut(line, ":")
		if !ended || !named || hasControl(line) {
			return nil
		}
		header.Add(name, strings.Trim(value, " "))
		text = rest
	}
	return header
}
