package topics_test

import (
	"testing"

	"github.com/kalamdb/kalamdb-go/flows/topics"
)

func TestRetry_waitsForOwner(t *testing.T) {
	t.Parallel()
	b := newBench(t, topics.Options{Deliveries: 1})
	b.run(root, "CREATE TOPIC turns WITH (order = 'owner')")
	b.run(root, "ALTER TOPIC turns ADD SOURCE chat.messages ON INSERT")
	f := b.open(b.own, nil)
	b.insert(0, 2)
	f.copy()
	const next = "CONSUME FROM turns GROUP 'w' LIMIT 1"
	b.want(next, "0", "offset")
	b.run(root, "NACK turns GROUP 'w' OFFSET 0")
	b.want(next, "1", "offset")
	b.run(root, "RETRY TOPIC turns GROUP 'w'")
	b.want(next, "", "offset")
	b.reload()
	b.want(next, "", "offset")
	b.run(root, "ACK turns GROUP 'w' UPTO OFFSET 1")
	b.want(next, "0", "offset")
	b.want(next, "", "offset")
	b.run(root, "ACK turns GROUP 'w' UPTO OFFSET 0")
	b.want(next, "2", "offset")
}
