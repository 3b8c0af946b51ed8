package topics

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/command"
	"github.com/kalamdb/kalamdb-go/core/statement"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// Deliveries is an optional interface of [Topics], for messages that a consumer holds. Its methods
// return OFFSET_OUT_OF_RANGE for a message that the group has not been given, and NOT_FOUND for one
// that is no longer in flight.
type Deliveries interface {
	// Extend keeps a message, and the rest of its response, hidden for at least n.By from now.
	Extend(ctx context.Context, n *ast.Extend) error
	// Nack gives a message back to its group. dead reports that this was its last delivery, so it is
	// now a dead letter.
	Nack(ctx context.Context, n *ast.Nack, o NackOptions) (dead bool, err error)
}

// NackOptions are the options of [Deliveries.Nack].
type NackOptions struct {
	// Request, if not nil, makes a repeat return the first result and change nothing.
	Request *command.Request
	// Release takes back the delivery, so that it does not count towards a dead letter.
	Release bool
}

// DeliveriesOf returns t's Deliveries, or an error if t is nil or has none.
func DeliveriesOf(t Topics) (Deliveries, error) {
	if t == nil {
		return nil, Missing()
	}
	d, ok := t.(Deliveries)
	if !ok {
		return nil, fault.New(fault.Unsupported,
			"this implementation of topics does not support EXTEND and NACK; use the flows module")
	}
	return d, nil
}

func (t topics) extend(ctx context.Context, _ *statement.Call, n *ast.Extend) (
	*statement.Answer, error,
) {
	d, err := DeliveriesOf(t.of())
	if err == nil {
		err = d.Extend(ctx, n)
	}
	if err != nil {
		return nil, err
	}
	return said("offset %d of partition %d stays hidden for at least %s", n.Offset,
		max(n.Partition, 0), n.By), nil
}

func (t topics) nack(ctx context.Context, c *statement.Call, n *ast.Nack) (
	*statement.Answer, error,
) {
	d, err := DeliveriesOf(t.of())
	if err != nil {
		return nil, err
	}
	request, err := c.Request()
	if err != nil {
		return nil, err
	}
	dead, err := d.Nack(ctx, n, NackOptions{Request: request})
	if err != nil {
		return nil, err
	}
	outcome := "will be delivered again"
	if dead {
		outcome = "is now a dead letter"
	}
	return said("offset %d of partition %d %s", n.Offset, max(n.Partition, 0), outcome), nil
}
