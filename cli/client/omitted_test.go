package client_test

import (
	"fmt"
	"testing"

	"github.com/kalamdb/kalamdb-go/cli/client"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
)

func TestSubscription_OmittedGroups(t *testing.T) {
	t.Parallel()
	s, c := open(t, nil)
	r := subscribe(t, c, client.SubscribeOptions{})
	r.next()
	for _, want := range []int{3, 0} {
		s.Raw(fmt.Sprintf(`{"type":"progress","subscription_id":"$id","seq":"0","omitted_groups":%d}`, want))
		testkit.Eventually(t, "the number of omitted groups", func() bool { return r.sub.OmittedGroups() == want })
	}
}
