// Package rafttest runs dragonboat without KalamDB, as a baseline for benchmarks of the Raft log.
package rafttest

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/kalamdb/kalamdb-go/commons/ident"
)

// Bare is a dragonboat node whose state machines store nothing.
type Bare struct {
	Node    ident.NodeID
	Members map[ident.NodeID]string // the address of each node
	Secret  string                  // seed of the TLS key, the same on all nodes
	Dir     string
	Groups  int
	Clients []ident.ShardID // for each concurrent client, the group that it proposes to, from 0
	Bytes   int             // size of a proposal
	For     time.Duration
}

// Run starts the node, prints "ready" once all groups have a leader, and waits for
// a line of input. It then proposes for n.For, prints the number of committed
// proposals, and returns when the input ends.
func (n *Bare) Run(in io.Reader, out io.Writer) error {
	host, err := n.start()
	if err != nil {
		return err
	}
	defer host.Close()
	for g := range ident.ShardID(n.Groups) {
		if err := n.propose(host, g, time.Now().Add(time.Minute)); err != nil {
			return err
		}
	}
	input := bufio.NewReader(in)
	if _, err := fmt.Fprintln(out, "ready"); err != nil {
		return err
	}
	if _, err := input.ReadString('\n'); err != nil {
		return err
	}
	var done atomic.Int64
	var wg sync.WaitGroup
	end := time.Now().Add(n.For)
	for _, g := range n.Clients {
		wg.Go(func() {
			for n.propose(host, g, end) == nil {
				done.Add(1)
			}
		})
	}
	wg.Wait()
	if _, err := fmt.Fprintln(out, done.Load()); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, input) // keep serving until the other nodes have finished
	return err
}

// start starts dragonboat with a server's settings: one log store for all groups,
// mutual TLS, and the same numbers of workers.
func (n *Bare) start() (*dragonboat.NodeHost, error) {
	if err := os.MkdirAll(n.Dir, 0o700); err != nil {
		return nil, err
	}
	cert, key, err := n.certificate()
	if err != nil {
		return nil, err
	}
	store := config.GetTinyMemLogDBConfig()
	store.Shards, store.KVWriteBufferSize = 1, 16<<20
	store.KVTargetFileSizeBase, store.KVTargetFileSizeMultiplier = 4<<20, 1
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir: filepath.Join(n.Dir, "raft"), RTTMillisecond: 100, RaftAddress: n.Members[n.Node],
		MutualTLS: true, CAFile: cert, CertFile: cert, KeyFile: key,
		Expert: config.ExpertConfig{LogDB: store, Engine: config.EngineConfig{
			ExecShards: 2, CommitShards: 2, ApplyShards: 4, SnapshotShards: 2, CloseShards: 2,
		}},
	})
	if err != nil {
		return nil, err
	}
	members := make(map[uint64]string)
	for id, address := range n.Members {
		members[uint64(id)] = address
	}
	for g := range uint64(n.Groups) {
		err := host.StartOnDiskReplica(members, false,
			func(uint64, uint64) statemachine.IOnDiskStateMachine { return noop{} },
			config.Config{ReplicaID: uint64(n.Node), ShardID: g + 1, CheckQuorum: true, PreVote: true,
				ElectionRTT: 8, HeartbeatRTT: 1})
		if err != nil {
			return nil, err
		}
	}
	return host, nil
}

// certificate writes the self-signed certificate and key that all nodes share.
func (n *Bare) certificate() (certFile, keyFile string, err error) {
	seed := sha256.Sum256([]byte(n.Secret))
	key := ed25519.NewKeyFromSeed(seed[:])
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "bare"},
		NotAfter: time.Date(2120, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA:     true, BasicConstraintsValid: true, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	raw, err := x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
	if err != nil {
		return "", "", err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", "", err
	}
	certFile, keyFile = filepath.Join(n.Dir, "cert.pem"), filepath.Join(n.Dir, "key.pem")
	return certFile, keyFile, errors.Join(
		os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}), 0o600),
		os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600))
}

// propose retries one proposal until it commits. It fails only once end has passed.
func (n *Bare) propose(host *dragonboat.NodeHost, g ident.ShardID, end time.Time) error {
	ctx, cancel := context.WithDeadline(context.Background(), end)
	defer cancel()
	session := host.GetNoOPSession(uint64(g) + 1)
	for {
		_, err := host.SyncPropose(ctx, session, make([]byte, n.Bytes))
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

type noop struct{}

func (noop) Open(<-chan struct{}) (uint64, error) { return 0, nil }

func (noop) Update(list []statemachine.Entry) ([]statemachine.Entry, error) { return list, nil }

func (noop) Lookup(any) (any, error) { return nil, nil }

func (noop) Sync() error { return nil }

func (noop) PrepareSnapshot() (any, error) { return nil, nil }

func (noop) SaveSnapshot(any, io.Writer, <-chan struct{}) error { return nil }

func (noop) RecoverFromSnapshot(io.Reader, <-chan struct{}) error { return nil }

func (noop) Close() error { return nil }
