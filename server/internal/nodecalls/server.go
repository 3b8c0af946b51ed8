package nodecalls

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/wire"
	"github.com/kalamdb/kalamdb-go/core/remote"
	"github.com/kalamdb/kalamdb-go/internal/transport/mux"
	"github.com/kalamdb/kalamdb-go/server/reply"
)

// Server answers the calls of other nodes. It is safe for concurrent use.
type Server struct {
	answer  remote.Handler
	streams *mux.StreamServer
}

// NewServer returns a Server whose calls end with ctx. answer must not send from two goroutines at
// once. Call [Server.Shutdown] to release the Server.
func NewServer(ctx context.Context, answer remote.Handler, logger *slog.Logger) *Server {
	s := &Server{answer: answer}
	s.streams = mux.NewStreamServer(ctx, s.serve, logger)
	return s
}

// Handler accepts connections, and leaves all other requests to next. Its listener must admit only
// nodes.
func (s *Server) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path {
			next.ServeHTTP(w, r)
		} else if err := s.streams.Upgrade(w, r); err != nil {
			_ = reply.Error(w, err, reply.NoTook) // the other node has gone away
		}
	})
}

// Shutdown refuses further calls, and waits for those in progress. It cancels them when ctx ends.
func (s *Server) Shutdown(ctx context.Context) { s.streams.Shutdown(ctx) }

// serve is a mux.StreamHandler.
func (s *Server) serve(ctx context.Context, request []byte, stream *mux.Stream) []byte {
	r := &response{stream: stream}
	var err error
	if r.call, err = decodeCall(request); err != nil {
		err = fault.New(fault.MalformedRequest, "can't decode the call from another node: %v", err)
	} else {
		r.call.Lasting = stream.Lasting()
		err = s.answer(ctx, r.call, r.send)
	}
	if err != nil && !r.begun { // after that, the caller sees that the last step is missing
		refusal := stepMessage{Step: remote.Step{Error: wire.ErrorOf(err)}, refused: true}
		if message, err := refusal.append(nil); err == nil {
			return message
		}
	}
	return r.last
}

// maxIdleBuffer is the largest buffer that a call keeps between two steps, in bytes.
const maxIdleBuffer = 1 << 10

// response sends the steps of one call. It holds back the last one, so that the caller wakes up
// once for it and for the end of the call.
type response struct {
	stream *mux.Stream
	call   *remote.Call
	begun  bool // the function has tried to send a step, so it may have done something
	last   []byte
}

func (r *response) send(step *remote.Step) error {
	r.begun = true
	if held := r.last; len(held) > 0 {
		r.last = nil
		if err := r.stream.Send(held); err != nil {
			return err
		}
	}
	buffer := r.stream.Buffer()
	message, err := (&stepMessage{Step: *step}).append((*buffer)[:0])
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode a step of %s", r.call.Func)
	}
	if !r.call.Lasting || cap(message) <= maxIdleBuffer {
		*buffer = message
	}
	if r.isLast(step) {
		r.last = message
		return nil
	}
	return r.stream.Send(message)
}

func (r *response) isLast(step *remote.Step) bool {
	shards := r.call.Shards
	return !r.call.Lasting &&
		(step.Error != nil || step.Done && (len(shards) == 0 || step.Shard == shards[len(shards)-1]))
}
