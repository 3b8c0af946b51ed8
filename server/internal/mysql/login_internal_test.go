package mysql

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// The test is internal because it needs a peer that is not on the loopback interface, like a pipe's.
func TestConn_requiresTLSFromOtherHosts(t *testing.T) {
	client, socket := net.Pipe()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer socket.Close()
	wg.Go(func() { _, _ = io.Copy(io.Discard, client) }) // ends with the socket
	wg.Go(func() {
		const protocol41, secureConnection = 1 << 9, 1 << 15
		login := binary.LittleEndian.AppendUint32(nil, protocol41|secureConnection)
		login = append(append(login, make([]byte, 28)...), "root\x00\x00"...)
		if _, err := client.Write(append([]byte{byte(len(login)), 0, 0, 1}, login...)); err != nil {
			t.Error(err)
		}
	})
	server := &Server{opts: Options{RequireTLS: true, LoginTimeout: time.Minute, TransferTimeout: time.Minute}}
	err := newConn(t.Context(), server, socket).handshake()
	if err == nil || fault.From(err).MySQL() != fault.MySQLInsecureTransport {
		t.Errorf("login without TLS: %v", err)
	}
}
