package httpapi

import (
	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/internal/transport/contact"
)

// cluster answers how the cluster is, to everybody: numbers of nodes and shards.
func (a *API) cluster(x *exchange) error {
	if x.Cluster == nil {
		return fault.New(fault.NotFound,
			"this server is not part of a cluster; set cluster.node to run it as a node")
	}
	return a.ok(x, struct {
		wire.ClusterHealth
		contact.Faults
	}{x.Cluster(), x.faults()})
}

// faults is engine.Engine.Faults, if the engine has that method.
func (p *Parts) faults() contact.Faults {
	if node, ok := p.Engine.(interface{ Faults() contact.Faults }); ok {
		return node.Faults()
	}
	return contact.Faults{}
}
