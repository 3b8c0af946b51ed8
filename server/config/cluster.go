package config

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/cluster"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
)

// Cluster is the place of this server among several.
type Cluster struct {
	Node   int      // its number, 0 for a server alone
	Nodes  []string // of all: see cluster.ParseNodes
	Listen string   // for the log, "" for the address of the nodes
	API    string   // for requests of other nodes, "" for the address of the nodes
	Join   bool

	AdvertiseURL string

	Secret                    string
	FormerSecrets             []string
	CAFile, CertFile, KeyFile string // absolute after Load

	Replicas       int
	Zone           string
	ReplaceAfter   time.Duration
	ReadLeases     bool
	MaxClockOffset time.Duration
	QuorumTimeout  time.Duration
	ForwardTimeout time.Duration
	StartTimeout   time.Duration
}

// On reports whether the server is one of several.
func (c Cluster) On() bool { return c.Node > 0 }

var clusterSettings = []Setting{
	{Section: "cluster", Key: "node", Default: "0", Max: 1023,
		Doc: "This server's node number in the cluster, starting at 1. A number can't be reused " +
			"after its node has left. 0 runs a single server.",
		field: func(c *Config) any { return &c.Cluster.Node }},
	{Section: "cluster", Key: "nodes",
		Doc: "All nodes, including this one, each written as 1=host:port. A node uses that port for " +
			"log replication and the next port for requests from other nodes; write 1=host:port/port to " +
			"choose the second port. Use the same list on every node. The node with the lowest number " +
			"creates the cluster.",
		field: func(c *Config) any { return &c.Cluster.Nodes }},
	{Section: "cluster", Key: "secret", Secret: true,
		Doc: "Secret that nodes use to authenticate each other: at least 16 bytes, preferably 32, " +
			"and the same on every node. The nodes' certificates and the key that encrypts their shared " +
			"secrets are derived from it.",
		field: func(c *Config) any { return &c.Cluster.Secret }},
	{Section: "cluster", Key: "former_secrets", Secret: true,
		Doc: "Additional secrets accepted from other nodes. List the old or the next secret here " +
			"while you change cluster.secret with rolling restarts.",
		field: func(c *Config) any { return &c.Cluster.FormerSecrets }},
	{Section: "cluster", Key: "ca_file", Path: true,
		Doc: "PEM file of the certificate authority that signs the nodes' certificates, which then " +
			"replace the ones derived from cluster.secret. Requires cert_file and key_file.",
		field: func(c *Config) any { return &c.Cluster.CAFile }},
	{Section: "cluster", Key: "cert_file", Path: true,
		Doc: "PEM file with this node's certificate. It must be valid for the node's host and for " +
			"the DNS name node-N.kalamdb.internal, where N is the node number. The server reloads it on " +
			"SIGHUP.",
		field: func(c *Config) any { return &c.Cluster.CertFile }},
	{Section: "cluster", Key: "key_file", Path: true,
		Doc:   "PEM file with the private key for cert_file.",
		field: func(c *Config) any { return &c.Cluster.KeyFile }},
	{Section: "cluster", Key: "listen",
		Doc: "Address to listen on for log replication. If empty, the node uses its address in " +
			"cluster.nodes.",
		field: func(c *Config) any { return &c.Cluster.Listen }},
	{Section: "cluster", Key: "api",
		Doc: "Address to listen on for requests from other nodes. If empty, the node uses its " +
			"address in cluster.nodes.",
		field: func(c *Config) any { return &c.Cluster.API }},
	{Section: "cluster", Key: "advertise_url",
		Doc: "URL at which clients can reach this node directly, such as https://db1.example.com. " +
			"Responses name it in the header X-Kalam-Node-URL when this node leads the request's shard.",
		field: func(c *Config) any { return &c.Cluster.AdvertiseURL }},
	{Section: "cluster", Key: "join", Default: "false",
		Doc: "Whether this node joins an existing cluster, through CLUSTER JOIN. If true, " +
			"cluster.nodes lists this node and at least one other.",
		field: func(c *Config) any { return &c.Cluster.Join }},
	{Section: "cluster", Key: "replicas", Default: "3", Min: 1, Max: 7,
		Doc: "Number of nodes that store each user shard, if the cluster has more nodes than that. " +
			"It can't be changed after the cluster is created.",
		field: func(c *Config) any { return &c.Cluster.Replicas }},
	{Section: "cluster", Key: "zone",
		Doc: "This node's failure domain, such as an availability zone or a rack, up to 64 bytes. " +
			"The replicas of a shard are placed in different zones. Changing it moves replicas.",
		field: func(c *Config) any { return &c.Cluster.Zone }},
	{Section: "cluster", Key: "replace_after", Default: "0s",
		Doc: "How long a node must be dead before its replicas are rebuilt on other nodes: at least " +
			"10s, or 0s for never. Use the same value on every node.",
		field: func(c *Config) any { return &c.Cluster.ReplaceAfter }},
	{Section: "cluster", Key: "read_leases", Default: "true",
		Doc: "Whether a busy replica serves reads under a lease of half a second, without asking other " +
			"nodes. Turn it off on all nodes if their machines can be paused together with their clocks.",
		field: func(c *Config) any { return &c.Cluster.ReadLeases }},
	{Section: "cluster", Key: "max_clock_offset", Default: "500ms", Min: second / 1000, Max: minute,
		Doc: "Maximum difference between the clocks of two nodes. A node that is further " +
			"from the majority uses their time, is not ready, and refuses to start.",
		field: func(c *Config) any { return &c.Cluster.MaxClockOffset }},
	{Section: "cluster", Key: "quorum_timeout", Default: "5s", Min: second / 10, Max: minute,
		Doc:   "How long a statement waits for a leader and a majority before it fails with NO_QUORUM.",
		field: func(c *Config) any { return &c.Cluster.QuorumTimeout }},
	{Section: "cluster", Key: "forward_timeout", Default: "10s", Min: second / 10, Max: 10 * minute,
		Doc: "How long a node keeps trying to forward a request to other nodes before it fails with " +
			"FORWARD_FAILED.",
		field: func(c *Config) any { return &c.Cluster.ForwardTimeout }},
	{Section: "cluster", Key: "start_timeout", Default: "5m", Min: second, Max: 1440 * minute,
		Doc:   "How long a starting node waits for enough other nodes before it gives up.",
		field: func(c *Config) any { return &c.Cluster.StartTimeout }},
}

// validateCluster checks the section cluster. Its settings say nothing to a server
// alone, but that somebody forgot its number.
func (l *Loaded) validateCluster() error {
	c := &l.Cluster
	if !c.On() {
		return l.refuse([]check{
			{len(c.Nodes) > 0,
				"cluster.nodes requires cluster.node; set it to this server's node number"},
			{c.Secret != "",
				"cluster.secret requires cluster.node; set it to this server's node number"},
			{c.Join, "cluster.join requires cluster.node; set it to this server's node number"},
		})
	}
	files := 0
	for _, name := range []string{c.CAFile, c.CertFile, c.KeyFile} {
		if name != "" {
			files++
		}
	}
	_, validURL := mux.ParseNodeURL(c.AdvertiseURL)
	err := l.refuse([]check{
		{c.AdvertiseURL != "" && !validURL,
			"cluster.advertise_url is not valid; use a URL such as https://db1.example.com, of at " +
				"most 256 ASCII characters and without credentials or a query"},
		{len(c.Nodes) == 0,
			"cluster.node requires cluster.nodes; list all nodes, including this one"},
		{len(c.Zone) > 64, "cluster.zone is longer than 64 bytes; use a shorter name"},
		{c.ReplaceAfter != 0 && c.ReplaceAfter < 10*time.Second, "cluster.replace_after is below " +
			"10s, so a restart would move replicas; use a longer time such as 30m, or 0s for never"},
		{files > 0 && files < 3,
			"cluster.ca_file, cert_file and key_file must be used together; set all three"},
		{c.Secret == "" && files == 0,
			"cluster.node requires cluster.secret; set the same 32 random bytes on every node"},
		{c.Secret != "" && len(c.Secret) < cluster.MinSecret,
			"cluster.secret is shorter than 16 bytes; use the same 32 random bytes on every node"},
		{slices.ContainsFunc(c.FormerSecrets, func(s string) bool { return len(s) < cluster.MinSecret }),
			"cluster.former_secrets contains a secret that is shorter than 16 bytes"},
		{c.Secret == "" && (l.Auth.JWTSecret == "" || l.Storage.CredentialsKey == ""),
			"cluster.cert_file is set without cluster.secret, so shared secrets can't be " +
				"encrypted; set cluster.secret too, or set auth.jwt_secret and " +
				"storage.credentials_key on every node"},
		{l.Storage.Engine == EngineMemory, "storage.engine is memory, which loses a node's data when " +
			"it stops; use pebble in a cluster"},
		{l.Storage.Engine == EngineRedis, "storage.engine is redis, which works only for a single " +
			"server; use pebble in a cluster"},
		{l.Storage.Engine == EngineBadger, "storage.engine is badger, which works only for a single " +
			"server; use pebble in a cluster"},
		{l.Storage.Durability == DurabilityInterval,
			"storage.durability is interval, but a cluster always syncs its log; set it to sync"},
	})
	if err != nil {
		return err
	}
	return l.checkNodes()
}

func (l *Loaded) checkNodes() error {
	c := &l.Cluster
	bad := func(name, message string) error {
		return fault.New(fault.InvalidParameter, "%s%s: %s", l.where(name), name, message)
	}
	nodes, err := cluster.ParseNodes(c.Nodes)
	if err != nil {
		var f *fault.Error
		if errors.As(err, &f) {
			return bad("cluster.nodes", f.Message)
		}
		return err
	}
	if _, ok := cluster.Find(nodes, ident.NodeID(c.Node)); !ok {
		return bad("cluster.nodes", "the list must include this node, number "+strconv.Itoa(c.Node))
	}
	if c.Join && len(nodes) == 1 {
		return bad("cluster.nodes",
			"with cluster.join, the list must include at least one other node")
	}
	for name, addr := range map[string]string{"cluster.listen": c.Listen, "cluster.api": c.API} {
		if addr == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return bad(name, strconv.Quote(addr)+" is not a valid host:port address")
		}
	}
	return nil
}
