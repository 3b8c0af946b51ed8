package harness

import (
	"encoding/binary"
	"maps"
	"sync"
	"syscall"

	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

// firewall decides which packets the network forwards. Between nodes, it forwards only those of
// connections whose beginning it has seen. It is safe for concurrent use.
type firewall struct {
	mu    sync.Mutex
	cut   outage.Links
	known map[[2]endpoint]bool // by source and destination
}

type endpoint struct{ node, port int }

// Cut implements outage.Network.
func (f *firewall) Cut(links outage.Links) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cut = links
}

// Forget implements outage.Network.
func (f *firewall) Forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.known)
}

func (f *firewall) forgetNode(id int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.known, func(c [2]endpoint, _ bool) bool {
		return c[0].node == id || c[1].node == id
	})
}

// allows judges an IPv4 packet. The servers need only TCP.
func (f *firewall) allows(from, to int, packet []byte) bool {
	const protocolAt, flagsAt, syn = 9, 13, 0x02
	tcp := packet[min(len(packet), int(packet[0]&0x0f)*4):]
	if packet[protocolAt] != syscall.IPPROTO_TCP || len(tcp) <= flagsAt {
		return false
	}
	source := endpoint{from, int(binary.BigEndian.Uint16(tcp))}
	destination := endpoint{to, int(binary.BigEndian.Uint16(tcp[2:]))}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.cut.Has(from, to, destination.port):
		return false
	case from == Clients || to == Clients:
		return true
	case tcp[flagsAt]&syn != 0:
		f.known[[2]endpoint{source, destination}] = true
		f.known[[2]endpoint{destination, source}] = true
	}
	return f.known[[2]endpoint{source, destination}]
}
