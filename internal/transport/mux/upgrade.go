package mux

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

const maxUpgradeBytes = 64 << 10

// ErrNoUpgrade means that a server has responded, but did not switch protocols.
var ErrNoUpgrade = errors.New("mux: the upgrade was refused")

// dialUpgraded opens a connection with dial, and asks the server at url to switch to a protocol.
func dialUpgraded(
	ctx context.Context, url, protocol string, dial func(context.Context) (net.Conn, error),
) (net.Conn, *bufio.Reader, error) {
	socket, err := dial(ctx)
	if err != nil {
		return nil, nil, err
	}
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	in, err := handshake(socket, url, protocol)
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		socket.Close()
		return nil, nil, err
	}
	return socket, in, nil
}

func handshake(socket net.Conn, url, protocol string) (*bufio.Reader, error) {
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {protocol}}
	if err := req.Write(socket); err != nil {
		return nil, err
	}
	limited := &io.LimitedReader{R: socket, N: maxUpgradeBytes}
	in := bufio.NewReaderSize(limited, clientBuffer)
	resp, err := http.ReadResponse(in, req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusSwitchingProtocols || resp.Header.Get("Upgrade") != protocol {
		return nil, fmt.Errorf("%w with %s", ErrNoUpgrade, resp.Status)
	}
	limited.N = math.MaxInt64
	return in, nil
}

// asksFor reports whether r is a valid request to switch to a protocol.
func asksFor(r *http.Request, protocol string) bool {
	return r.Proto == "HTTP/1.1" && r.ContentLength == 0 && r.Header.Get("Upgrade") == protocol &&
		strings.EqualFold(r.Header.Get("Connection"), "upgrade")
}

// switchProtocols takes over the connection of w and accepts the upgrade. It returns neither a
// socket nor an error if the client has gone away, or did not wait for the response.
func switchProtocols(w http.ResponseWriter, protocol string, timeout time.Duration) (
	net.Conn, error,
) {
	socket, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "take over the connection")
	}
	_, _ = buffered.WriteString("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n" +
		"Upgrade: " + protocol + "\r\n\r\n") // Flush returns any error
	err = errors.Join(socket.SetWriteDeadline(time.Now().Add(timeout)), buffered.Flush())
	if err != nil || buffered.Reader.Buffered() > 0 {
		socket.Close()
		return nil, nil
	}
	return socket, nil
}
