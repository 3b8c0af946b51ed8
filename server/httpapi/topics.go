package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/access"
	"github.com/kalamdb/kalamdb-go/core/replica"
	"github.com/kalamdb/kalamdb-go/core/statement/topics"
	"github.com/kalamdb/kalamdb-go/server/reply"
	"github.com/kalamdb/kalamdb-go/sql/dialect"
	"github.com/kalamdb/kalamdb-go/sql/dialect/ast"
)

// The requests and answers about topics have the shapes of the public KalamDB, whose clients use
// them, errors included.

// consumeRequest asks for messages.
type consumeRequest struct {
	Topic     string    `json:"topic_id"`
	Group     string    `json:"group_id"` // "" reads without one
	Start     startFrom `json:"start"`
	Limit     *int64    `json:"limit"` // 100; from 1 to 1000
	Partition int       `json:"partition_id"`
	Timeout   int64     `json:"timeout_seconds"` // how long to wait for a first message

	Visibility float64 `json:"visibility_seconds"` // 0 for the server's default
}

// startFrom is "Earliest", "Latest" or {"Offset": n}, in any case.
type startFrom struct{ offset int64 }

// UnmarshalJSON implements json.Unmarshaler.
func (s *startFrom) UnmarshalJSON(text []byte) error {
	var word string
	var at map[string]int64
	switch {
	case json.Unmarshal(text, &word) == nil && word != "":
		switch strings.ToLower(word) {
		case "earliest":
			s.offset = ast.TopicEarliest
			return nil
		case "latest":
			s.offset = ast.TopicLatest
			return nil
		}
	case json.Unmarshal(text, &at) == nil:
		for name, offset := range at {
			if strings.EqualFold(name, "offset") && len(at) == 1 && offset >= 0 {
				s.offset = offset
				return nil
			}
		}
		if at == nil { // null
			return nil
		}
	}
	return fault.New(fault.InvalidParameter,
		`start is "Earliest", "Latest" or {"Offset": n}, not %.40s`, text)
}

// topicMessage is a message as clients get it.
type topicMessage struct {
	Topic     string `json:"topic_id"`
	Partition int    `json:"partition_id"`
	Offset    int64  `json:"offset"`
	Payload   []byte `json:"payload"` // JSON, in base64
	Key       string `json:"key"`
	Time      int64  `json:"timestamp_ms"`
	User      string `json:"user,omitempty"`
	Op        string `json:"op"` // Insert, Update or Delete
	Source    string `json:"source_table"`
}

type consumeAnswer struct {
	Messages []topicMessage `json:"messages"`
	Next     int64          `json:"next_offset"`
	More     bool           `json:"has_more"`
}

type ackRequest struct {
	Topic     string `json:"topic_id"`
	Group     string `json:"group_id"`
	Partition int    `json:"partition_id"`
	Offset    *int64 `json:"upto_offset"`
}

type ackAnswer struct {
	Success bool  `json:"success"`
	Offset  int64 `json:"acknowledged_offset"`
}

type topicPartition struct {
	Topic     string `json:"topic_id"`
	Partition int    `json:"partition_id"`
}

type offsetsRequest struct {
	Partitions []topicPartition `json:"partitions"`
}

type partitionEnd struct {
	topicPartition
	Next int64  `json:"next_offset"`
	Last *int64 `json:"last_offset"` // null for no message
}

type offsetsAnswer struct {
	Offsets []partitionEnd `json:"offsets"`
}

// topicError is how errors about topics are answered.
type topicError struct {
	Error string `json:"error"`
	Code  string `json:"code"`
}

// topic serves who may use topics, and answers errors in their shape.
func (a *API) topic(f endpoint) endpoint {
	return func(x *exchange) error {
		id, err := x.Callers.Identify(x.r)
		if err == nil {
			x.chargeTo(id)
			err = access.MayRun(id.Role, dialect.Consume, access.Makers, "")
		}
		if err == nil && x.r.URL.Path != wire.PathOffsets {
			err = id.CheckWrite("consuming a topic")
		}
		if err == nil && x.Topics == nil {
			err = topics.Missing()
		}
		if err == nil {
			x.r = x.r.WithContext(topics.WithConsumerCheck(x.r.Context(),
				func() error { return x.Callers.Auth.Current(id) }))
			err = f(x)
		}
		if err == nil {
			return nil
		}
		err = replica.NotForwarded(err)
		a.logFailure(x.w, x.r, err)
		e := fault.From(err)
		code := string(e.Code)
		if e.Code == fault.PermissionDenied {
			code = "FORBIDDEN"
		}
		a.sent(x.r, reply.JSON(x.w, statusOf(x.w, err), topicError{e.Message, code}, reply.NoTook))
		return nil
	}
}

const (
	topicBody  = 1 << 20
	longestAsk = time.Minute // that a request waits for messages
)

// checkPartition refuses a partition that no topic can have.
func checkPartition(topic string, partition int) error {
	if topic == "" {
		return fault.New(fault.InvalidParameter, "topic_id is required")
	}
	if partition < 0 {
		return fault.New(fault.InvalidParameter, "partition_id must be 0 or greater")
	}
	return nil
}

// consume answers with messages. One that waits is not among the requests in flight.
func (a *API) consume(x *exchange) error {
	req := consumeRequest{Start: startFrom{ast.TopicEarliest}}
	err := decode(x, topicBody, &req)
	if err == nil {
		err = checkPartition(req.Topic, req.Partition)
	}
	group := strings.TrimSpace(req.Group)
	if err == nil && group != "" {
		err = dialect.CheckConsumerGroup(group)
	}
	if err != nil {
		return err
	}
	limit := int64(100)
	if req.Limit != nil {
		limit = min(max(*req.Limit, 1), dialect.MostConsumed)
	}
	ctx, cancel := context.WithCancel(x.r.Context())
	defer cancel()
	if req.Timeout > 0 {
		x.end()
		ended := make(chan struct{})
		defer func() { <-ended }()
		defer cancel()
		go func() { // is waited for above
			defer close(ended)
			select {
			case <-a.stopping:
				cancel()
			case <-ctx.Done():
			}
		}()
	}
	b, err := x.Topics.Consume(ctx, &ast.Consume{
		TopicRef: ast.TopicRef{Topic: strings.ToLower(req.Topic)}, Group: group,
		Partition: req.Partition, From: req.Start.offset, Limit: int(limit),
		Visibility: fromSeconds(req.Visibility),
		Wait:       min(time.Duration(min(max(req.Timeout, 0), 3600))*time.Second, longestAsk),
	})
	if err != nil {
		if stopped := a.serving(); stopped != nil {
			err = stopped
		}
		return err
	}
	out := consumeAnswer{Messages: make([]topicMessage, len(b.Messages)), Next: b.Next, More: b.More}
	for i := range b.Messages {
		m := &b.Messages[i]
		out.Messages[i] = topicMessage{Topic: m.Topic, Partition: m.Partition, Offset: m.Offset,
			Payload: m.Payload, Key: m.Key, Time: m.Time.UnixMilli(), User: m.User.Shown(),
			Op: m.Op[:1] + strings.ToLower(m.Op[1:]), Source: m.Source}
	}
	a.sent(x.r, reply.JSON(x.w, http.StatusOK, out, reply.NoTook))
	return nil
}

func (a *API) ack(x *exchange) error {
	var req ackRequest
	err := decode(x, topicBody, &req)
	if err == nil {
		err = checkPartition(req.Topic, req.Partition)
	}
	if err == nil {
		err = dialect.CheckConsumerGroup(req.Group)
	}
	if err != nil {
		return err
	}
	if req.Offset == nil || *req.Offset < 0 {
		return fault.New(fault.InvalidParameter, "upto_offset is required and must be 0 or greater")
	}
	err = x.Topics.Ack(x.r.Context(), &ast.Ack{
		TopicRef: ast.TopicRef{Topic: strings.ToLower(req.Topic)}, Group: strings.TrimSpace(req.Group),
		Partition: req.Partition, Offset: *req.Offset,
	})
	if err == nil {
		a.sent(x.r, reply.JSON(x.w, http.StatusOK, ackAnswer{true, *req.Offset}, reply.NoTook))
	}
	return err
}

// mostEnds is how many partitions one request may be about.
const mostEnds = 1000

func (a *API) latestOffsets(x *exchange) error {
	var req offsetsRequest
	if err := decode(x, topicBody, &req); err != nil {
		return err
	}
	if len(req.Partitions) > mostEnds {
		return fault.New(fault.InvalidParameter, "partitions has more than %d entries", mostEnds)
	}
	slices.SortFunc(req.Partitions, func(a, b topicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	out := offsetsAnswer{Offsets: []partitionEnd{}}
	for _, p := range slices.Compact(req.Partitions) {
		if err := checkPartition(p.Topic, p.Partition); err != nil {
			return err
		}
		next, err := x.Topics.Next(x.r.Context(), p.Topic, p.Partition)
		if err != nil {
			return err
		}
		end := partitionEnd{topicPartition: p, Next: next}
		if next > 0 {
			last := next - 1
			end.Last = &last
		}
		out.Offsets = append(out.Offsets, end)
	}
	a.sent(x.r, reply.JSON(x.w, http.StatusOK, out, reply.NoTook))
	return nil
}
