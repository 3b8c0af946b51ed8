package cluster_test

import (
	"strings"
	"testing"

	"github.com/kalamdb/kalamdb-go/core/cluster"
)

func TestMember_SecondClusterStopsWhenTheFirstReturns(t *testing.T) {
	s := newStreet(t, 2)
	if one, two := s.open(s.setup(1)), s.open(s.setup(2)); s.meet(one) != nil || s.meet(two) != nil {
		t.Fatal("the cluster did not form")
	}
	stray := cluster.Greeting{Cluster: "another", Node: 7}
	if _, err := s.members[1].Answer(stray); err == nil || s.members[1].Rejected() != nil {
		t.Fatalf("a stray greeting: %v, %v", err, s.members[1].Rejected())
	}

	s.dirs[1] = t.TempDir()
	wiped := s.setup(1)
	var reported error
	wiped.Nodes, wiped.NewID = s.nodes[:1], cluster.NewID
	wiped.OnRejected = func(err error) { reported = err }
	if err := s.meet(s.open(wiped)); err != nil {
		t.Fatal(err)
	}
	if err := s.meet(s.open(s.setup(2))); err != nil {
		t.Errorf("the wiped node keeps node 2 from starting: %v", err)
	}
	_, restart := cluster.NewMember(wiped)
	for _, err := range []error{reported, restart} {
		if err == nil || !strings.Contains(err.Error(), "CLUSTER REPLACE 1 WITH") {
			t.Errorf("the wiped node: %v", err)
		}
	}
}
