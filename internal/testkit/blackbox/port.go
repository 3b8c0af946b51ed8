package blackbox

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
)

// The ports that FreePort chooses from. They lie below the range that Linux, macOS and Windows
// take from for outgoing connections and for listeners on port 0.
const (
	firstPort = 20000
	lastPort  = 32767
)

// claims holds the UDP sockets of the latest ports. When it is full, the oldest claim ends.
var claims = make(chan *net.UDPConn, 256)

// FreePort returns a TCP port on loopback that stays free until a server listens on it, and while
// that server restarts. It binds the UDP port of the same number, which keeps other callers off it,
// in any process.
func FreePort() (port int, err error) {
	for range 100 {
		port = firstPort + rand.IntN(lastPort-firstPort+1)
		if err = claim(port); err == nil {
			return port, nil
		}
	}
	return 0, fmt.Errorf("find a free port: %w", err)
}

func claim(port int) error {
	loopback := net.IPv4(127, 0, 0, 1)
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: loopback, Port: port})
	if err != nil {
		return err
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: loopback, Port: port})
	if err != nil {
		return errors.Join(err, c.Close())
	}
	err = l.Close()
	for {
		select {
		case claims <- c:
			return err
		default:
		}
		select {
		case old := <-claims:
			err = errors.Join(err, old.Close())
		default:
		}
	}
}
