package httpapi

import (
	"net/http"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/server/reply"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// deliveryRequest is the body of extend and nack.
type deliveryRequest struct {
	Topic     string  `json:"topic_id"`
	Group     string  `json:"group_id"`
	Partition *int    `json:"partition_id"`
	Offset    *int64  `json:"offset"`
	By        float64 `json:"visibility_seconds"` // for extend
	Delay     float64 `json:"delay_seconds"`      // for nack
	Release   bool    `json:"release"`            // for nack
}

type extendAnswer struct {
	Success bool `json:"success"`
}

type nackAnswer struct {
	Success bool `json:"success"`
	Dead    bool `json:"dead_letter"`
}

// fromSeconds converts without overflow. The topics check the range.
func fromSeconds(seconds float64) time.Duration {
	const limit = 1 << 32
	return time.Duration(min(max(seconds, -limit), limit) * float64(time.Second))
}

// read decodes the request and returns the message that it refers to.
func (req *deliveryRequest) read(x *exchange) (d ast.Delivery, err error) {
	if err := decode(x, topicBody, req); err != nil {
		return d, err
	}
	partition := -1 // allowed if the topic has only one
	if req.Partition != nil {
		partition = *req.Partition
		err = checkPartition(req.Topic, partition)
	} else {
		err = checkPartition(req.Topic, 0)
	}
	if err != nil {
		return d, err
	}
	if err := dialect.CheckConsumerGroup(req.Group); err != nil {
		return d, err
	}
	if req.Offset == nil || *req.Offset < 0 {
		return d, fault.New(fault.InvalidParameter, "offset is required and must be 0 or greater")
	}
	return ast.Delivery{TopicRef: ast.TopicRef{Topic: strings.ToLower(req.Topic)},
		Group: strings.TrimSpace(req.Group), Partition: partition, Offset: *req.Offset}, nil
}

func (a *API) extend(x *exchange) error {
	var req deliveryRequest
	d, err := req.read(x)
	if err != nil {
		return err
	}
	if req.By <= 0 {
		return fault.New(fault.InvalidParameter, "visibility_seconds is required and must be positive")
	}
	deliveries, err := topics.DeliveriesOf(x.Topics)
	if err == nil {
		err = deliveries.Extend(x.r.Context(), &ast.Extend{Delivery: d, By: fromSeconds(req.By)})
	}
	if err == nil {
		a.sent(x.r, reply.JSON(x.w, http.StatusOK, extendAnswer{true}, reply.NoTook))
	}
	return err
}

func (a *API) nack(x *exchange) error {
	var req deliveryRequest
	d, err := req.read(x)
	if err != nil {
		return err
	}
	deliveries, err := topics.DeliveriesOf(x.Topics)
	if err != nil {
		return err
	}
	dead, err := deliveries.Nack(x.r.Context(), &ast.Nack{Delivery: d, Delay: fromSeconds(req.Delay)},
		topics.NackOptions{Release: req.Release})
	if err == nil {
		a.sent(x.r, reply.JSON(x.w, http.StatusOK, nackAnswer{true, dead}, reply.NoTook))
	}
	return err
}
