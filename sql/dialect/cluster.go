package dialect

import (
	"strconv"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/sql/ddl"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// maxAddress bounds what names a node that joins, in bytes.
const maxAddress = 300

// cluster reads CLUSTER JOIN 'n=host:port', LEAVE n, REPLACE n WITH 'm=host:port',
// TRANSFER LEADER OF s TO n, REBALANCE, RECOVER SHARD s, SPLIT, UPGRADE and SNAPSHOT.
func (p *parser) cluster() (Kind, Node, error) {
	p.next()
	switch {
	case p.accept("JOIN"):
		address, err := p.nodeAddress()
		if err != nil {
			return 0, nil, err
		}
		return p.complete(ClusterJoin, &ast.ClusterJoin{Address: address})
	case p.accept("LEAVE"):
		n, err := p.nodeID()
		if err != nil {
			return 0, nil, err
		}
		return p.complete(ClusterLeave, &ast.ClusterLeave{Node: n})
	case p.accept("REPLACE"):
		return p.clusterReplace()
	case p.accept("TRANSFER"):
		return p.clusterTransfer()
	case p.accept("REBALANCE"):
		return p.complete(ClusterRebalance, &ast.ClusterRebalance{})
	case p.accept("RECOVER"):
		return p.clusterRecover()
	case p.accept("SPLIT"):
		return p.complete(ClusterSplit, &ast.ClusterSplit{})
	case p.accept("UPGRADE"):
		return p.complete(ClusterUpgrade, &ast.ClusterUpgrade{})
	case p.accept("SNAPSHOT"):
		return p.complete(ClusterSnapshot, &ast.ClusterSnapshot{})
	}
	return 0, nil, p.object(wordCluster, []string{
		"JOIN", "LEAVE", "REPLACE", "TRANSFER", "REBALANCE", "RECOVER", "SPLIT", "UPGRADE", "SNAPSHOT",
	}, nil)
}

func (p *parser) clusterReplace() (Kind, Node, error) {
	n := &ast.ClusterReplace{}
	var err error
	if n.Node, err = p.nodeID(); err == nil {
		err = p.expect(wordWith)
	}
	if err == nil {
		n.Address, err = p.nodeAddress()
	}
	if err != nil {
		return 0, nil, err
	}
	return p.complete(ClusterReplace, n)
}

func (p *parser) clusterTransfer() (Kind, Node, error) {
	n := &ast.ClusterTransfer{}
	if err := p.expect("LEADER", "OF"); err != nil {
		return 0, nil, err
	}
	shard, err := p.small("a shard number")
	if err != nil {
		return 0, nil, err
	}
	n.Shard = ident.ShardID(shard)
	if err := p.expect("TO"); err != nil {
		return 0, nil, err
	}
	if n.To, err = p.nodeID(); err != nil {
		return 0, nil, err
	}
	return p.complete(ClusterTransfer, n)
}

func (p *parser) clusterRecover() (Kind, Node, error) {
	if err := p.expect("SHARD"); err != nil {
		return 0, nil, err
	}
	shard, err := p.small("a shard number")
	if err != nil {
		return 0, nil, err
	}
	n := &ast.ClusterRecover{Shard: ident.ShardID(shard)}
	for more := p.accept("WITHOUT"); more; more = p.acceptKind(Comma) {
		node, err := p.nodeID()
		if err != nil {
			return 0, nil, err
		}
		n.Without = append(n.Without, node)
	}
	n.Empty = len(n.Without) > 0 && p.accept("EMPTY")
	return p.complete(ClusterRecover, n)
}

func (p *parser) nodeID() (ident.NodeID, error) {
	at := p.i
	n, err := p.small("a node number")
	if err == nil && (n == 0 || ident.NodeID(n) > ident.MaxNode) {
		err = p.at(at, fault.New(fault.InvalidParameter, "the node number must be from 1 to %d",
			ident.MaxNode))
	}
	return ident.NodeID(n), err
}

// small consumes a number of at most 16 bits.
func (p *parser) small(what string) (uint16, error) {
	t := p.peek()
	if t.Kind != Number {
		return 0, p.failExpected(what)
	}
	n, err := strconv.ParseUint(t.Text(p.src), 10, 16)
	if err != nil {
		return 0, p.failExpected(what)
	}
	p.next()
	return uint16(n), nil
}

func (p *parser) nodeAddress() (string, error) {
	const what = "a node as 'number=host:port'"
	at := p.i
	s, err := p.text(what)
	if err == nil && (s == "" || len(s) > maxAddress) {
		p.i = at
		err = p.failExpected(what)
	}
	return s, err
}

// maxStaleness bounds what SET READ STALENESS allows.
const maxStaleness = time.Hour

// set reads SET READ STALENESS 's' | OFF and SET search_path TO n.
func (p *parser) set() (Kind, Node, error) {
	p.next()
	if p.accept("SEARCH_PATH") {
		return p.searchPath()
	}
	if !p.accept("READ", "STALENESS") {
		statement := wordSet
		if word := p.secondWord(wordSet); word != "" {
			statement += " " + word
		}
		return 0, nil, p.at(0, p.refuse(statement, ""))
	}
	if p.accept("OFF") {
		return p.complete(SetStaleness, &ast.SetStaleness{})
	}
	at := p.i
	s, err := p.text("a duration such as '5s', or OFF")
	if err != nil {
		return 0, nil, err
	}
	n := &ast.SetStaleness{}
	if n.Age, err = ddl.ParseSpan("READ STALENESS", s); err != nil {
		return 0, nil, p.at(at, err)
	}
	if n.Age > maxStaleness {
		return 0, nil, p.at(at, fault.New(fault.InvalidParameter,
			"READ STALENESS must be at most 1 hour"))
	}
	return p.complete(SetStaleness, n)
}
