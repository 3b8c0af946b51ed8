package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
	"github.com/kalamdb/kalamdb-go/tests/system/outage"
)

// Clients is the number of this process in the network, where the nodes have their ids.
const Clients = 0

// These are added to the aims of package outage, because several scenarios share the processors.
const (
	recoverySlack = 25 * time.Second
	briefSlack    = 80 * time.Second // for CI on any machine; TCP gives up a connection later still
	copyingTime   = 30 * time.Second // nodes retry fetching files every 15 s, and count them every 5 s
)

// outageFaults returns the faults after which the time to recover is checked.
func outageFaults() []Fault {
	faults := []Fault{NewAddress}
	for _, kind := range outage.Kinds() {
		faults = append(faults, Fault(kind))
	}
	return faults
}

// HasOutage reports whether a node may be out of reach for more than a minute.
func (s Scenario) HasOutage() bool { return s.Has(outageFaults()...) }

func (s strike) causeOutage(ctx context.Context) error {
	if err := s.operate(ctx, outage.Schema); err != nil {
		return err
	}
	c := &outage.Cluster{Nodes: map[int]outage.Node{}, Network: s.network, Slack: recoverySlack,
		Copying: copyingTime, Logf: s.Logf}
	for _, n := range s.Members() {
		root := s.Root(n)
		c.Nodes[n.ID] = outage.Node{Root: root, Raft: n.Raft, API: n.API,
			Dial: func(ctx context.Context) (*blackbox.Socket, error) {
				return blackbox.Dial(ctx, n.URL, root.Header())
			}}
	}
	length := time.Minute + s.upTo(20*time.Second) // with the recovery, well below Patience
	if s.Brief {
		length, c.Slack = longestElection, briefSlack
	}
	if s.fault == NewAddress {
		return c.RunEvent(ctx, func() error { return s.Relocate(s.node) })
	}
	return c.Run(ctx, c.Draw(outage.Kind(s.fault), length, s.rand))
}

// Network returns the network of a scenario that has a fault of links.
func (e *Env) Network() outage.Network { return e.network }

// Relocate kills a node without closing its connections to the others, and launches it at a new
// address under its name. Clients keep their URL.
//
// REQUIRES: the scenario has the fault NewAddress.
func (e *Env) Relocate(n *Node) error {
	e.network.forgetNode(n.ID)
	n.Kill()
	if err := e.assignAddress(n); err != nil {
		return err
	}
	return e.launch(n)
}

// hostsFile is what the nodes see as /etc/hosts.
func (e *Env) hostsFile() string { return filepath.Join(e.Dir, "hosts") }

// assignAddress points a node's name to a new address. It overwrites the node's line in place,
// because other nodes may be reading the file.
func (e *Env) assignAddress(n *Node) error {
	address, err := e.network.newAlias(n.ID)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(e.hostsFile(), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	line := fmt.Appendf(nil, "%-15s %-15s\n", address, n.Host)
	_, err = f.WriteAt(line, int64((n.ID-1)*len(line)))
	return errors.Join(err, f.Close())
}

// withHosts is the prefix of a command that sees hostsFile, in a mount namespace of its own.
func (e *Env) withHosts() []string {
	return []string{"unshare", "--mount", "sh", "-c",
		`mount --bind "$0" /etc/hosts && exec "$@"`, e.hostsFile()}
}
