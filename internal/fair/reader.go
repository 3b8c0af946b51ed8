package fair

import (
	"context"
	"io"
)

// Reader returns a reader on which the task yields after each read, so that the work on a long
// stream, such as the checksum of an upload, takes turns with other users' work.
func (t *Task) Reader(ctx context.Context, r io.ReadCloser) io.ReadCloser {
	return &yieldingReader{ReadCloser: r, ctx: ctx, task: t}
}

type yieldingReader struct {
	io.ReadCloser
	ctx  context.Context
	task *Task
}

// Read implements io.Reader.
func (r *yieldingReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p)
	if err != nil {
		r.task.Pause()
	} else {
		r.task.Yield(r.ctx)
	}
	return n, err
}
