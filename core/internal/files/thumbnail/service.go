// Package thumbnail scales JPEG, PNG, GIF and WebP images down, and caches the results in memory.
//
// Images come from users, so every cost is bounded before it is paid: the size of the file before
// it is read, and the number of pixels and the decoder's memory before it is decoded. An owner's
// images are scaled one at a time, and owners take turns.
//
// Thumbnails are never written to a disk or a storage, so backups, quotas and erasures need not
// know of them. The package checks no rights: the caller looks the file up before each Get. It
// starts no goroutines.
package thumbnail

import (
	"context"
	"errors"
	"io"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
)

const (
	maxFileBytes = 64 << 20
	// maxWorkers bounds the images that are scaled at once, however many processors there are.
	maxWorkers = 8
	// slotWait is how long a request waits for its turn.
	slotWait = 30 * time.Second
	// renderTime bounds the decoding, scaling and encoding of one image.
	renderTime = 20 * time.Second
)

// widths is a fixed list, so that an image has only a few thumbnails to compute and cache.
var widths = []int{64, 160, 320, 640, 1280}

// ParseWidth parses the width of a thumbnail, which must be in the fixed list.
func ParseWidth(text string) (int, error) {
	for _, w := range widths {
		if text == strconv.Itoa(w) {
			return w, nil
		}
	}
	return 0, fault.New(fault.InvalidParameter,
		"%.16q is not a supported thumbnail width; set w to one of %v", text, widths)
}

// Source identifies an image by its owner and the SHA-256 of its content.
type Source struct {
	Owner ident.UserID `json:"owner"`
	Sum   string       `json:"sha256,omitempty"`
}

// Image is an encoded thumbnail.
type Image struct {
	Type    string
	Content []byte // shared; must not be modified
}

// Options are the dependencies of a Service.
type Options struct {
	Memory    *memory.Budget // nil for no limit
	Scheduler *fair.Scheduler
	Now       func() time.Time
}

// Service makes and caches thumbnails. It is safe for concurrent use.
type Service struct {
	opts  Options
	slots *fair.Slots
	cache *cache

	working atomic.Int64 // bytes of all workspaces
}

// NewService returns a Service with an empty cache.
func NewService(o Options) *Service {
	return &Service{opts: o, cache: newCache(cacheBytes, o.Now), slots: fair.NewSlots(fair.Limits{
		// At least two, so that one owner never takes the only slot.
		Shared: min(max(runtime.GOMAXPROCS(0), 2), maxWorkers), PerUser: 1,
	})}
}

// Get returns a thumbnail. If it is not cached, Get reads size bytes of the image from content.
// The owner is charged for the result until release is called, because a slow download holds it
// after the cache has dropped it.
func (s *Service) Get(ctx context.Context, src Source, content io.Reader, size int64, width int) (
	image Image, release func(), err error,
) {
	if _, err := ParseWidth(strconv.Itoa(width)); err != nil {
		return Image{}, nil, err
	}
	k := key{src, width}
	image, cached := s.cache.get(k)
	if !cached {
		if image, err = s.make(ctx, k, content, size); err != nil {
			return Image{}, nil, err
		}
	}
	account := new(memory.Account)
	account.Open(s.opts.Memory, memory.PayerOf(src.Owner, ident.RoleUser, ""))
	if err := account.Grow(int64(len(image.Content))); err != nil {
		account.Close()
		return Image{}, nil, err
	}
	return image, account.Close, nil
}

// make waits for the owner's turn, and then renders and caches a thumbnail.
func (s *Service) make(ctx context.Context, k key, content io.Reader, size int64) (Image, error) {
	if size > maxFileBytes {
		return Image{}, fault.New(fault.FileTooLarge, "the file has %d bytes, and thumbnails are "+
			"made of files up to %d; request it without w", size, maxFileBytes)
	}
	pending := s.cache.reserve(k)
	defer s.cache.cancel(pending)
	slot, err := s.waitForTurn(ctx, k.Owner)
	if err != nil {
		return Image{}, err
	}
	defer slot.Release()
	if image, cached := s.cache.get(k); cached { // made by a request that was ahead in the queue
		return image, nil
	}
	space := s.newWorkspace(k.Owner)
	defer space.close() // before the owner's next image needs the memory
	if err := space.grow(size); err != nil {
		return Image{}, err
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(content, data); err != nil {
		return Image{}, fault.From(err)
	}

	running, task := s.opts.Scheduler.Start(ctx, k.Owner)
	defer task.Pause()
	running, cancel := context.WithTimeout(running, renderTime)
	defer cancel()
	image, err := render(running, data, k.width, space)
	switch {
	case err == nil:
		s.cache.fill(pending, image)
	case ctx.Err() != nil:
		err = fault.From(ctx.Err())
	case errors.Is(running.Err(), context.DeadlineExceeded):
		err = fault.New(fault.StatementTimeout, "making the thumbnail took longer than %s; request "+
			"the file without w, or try again when the server is less busy", renderTime)
	}
	return image, err
}

// waitForTurn does not use fair.Limits.Wait, whose short queue per user would refuse most images of
// a gallery. The caller's limit on downloads bounds the number of waiting requests.
func (s *Service) waitForTurn(ctx context.Context, owner ident.UserID) (fair.Slot, error) {
	waiting, cancel := context.WithTimeout(ctx, slotWait)
	defer cancel()
	slot, err := s.slots.Acquire(waiting, fair.Claim{User: owner, Role: ident.RoleUser})
	switch {
	case err == nil:
		return slot, nil
	case ctx.Err() != nil:
		return slot, fault.From(ctx.Err())
	}
	return slot, fault.New(fault.RateLimitExceeded,
		"too many thumbnails are waiting to be made; request fewer at once, or try again")
}

// Forget removes the thumbnails of images, and keeps those that are being made out of the cache.
// A Source without a Sum stands for all images of its owner.
func (s *Service) Forget(sources []Source) {
	for _, src := range sources {
		s.cache.forget(src)
	}
}

// CachedBytes returns the size of the cache.
func (s *Service) CachedBytes() int {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	return s.cache.bytes
}

// Expire removes the thumbnails that have not been requested for an hour.
func (s *Service) Expire() { s.cache.expire() }
