package files

import (
	"context"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/files/thumbnail"
	"github.com/kalamdb/kalamdb-go/core/remote"
)

// Thumbnail is an encoded, scaled-down image.
type Thumbnail struct {
	Type    string // image/jpeg or image/png
	Content []byte // must not be modified
}

// ThumbnailWidth parses the width of a thumbnail. It fails unless that is one of the fixed widths.
func ThumbnailWidth(text string) (int, error) { return thumbnail.ParseWidth(text) }

// Thumbnail scales the reader's image down to a width that ThumbnailWidth has returned. The
// file's owner is charged for the thumbnail's memory until the caller calls release.
func (r *Reader) Thumbnail(width int) (t Thumbnail, release func(), err error) {
	source := thumbnail.Source{Owner: r.owner, Sum: r.c.Sum}
	image, release, err := r.f.thumbnails.Get(r.ctx, source, r.Verified(), r.c.Size, width)
	return Thumbnail(image), release, err
}

// thumbnails is this node's thumbnail service, and the means to clear those of all nodes.
type thumbnails struct {
	*thumbnail.Service
	forgetEverywhere *remote.Poll[[]thumbnail.Source, struct{}]
}

func newThumbnails(p *Parts) thumbnails {
	s := thumbnail.NewService(thumbnail.Options{
		Memory: p.Exec.Memory, Scheduler: p.Exec.Hub.Scheduler(), Now: p.Now,
	})
	forget := func(sources []thumbnail.Source) []struct{} {
		s.Forget(sources)
		return nil
	}
	return thumbnails{s, remote.NewPoll(p.Nodes, "forget thumbnails", forget)}
}

// forgetLoose removes from all nodes the thumbnails of contents that rows have given up. A node
// that can't be reached keeps them until they expire, but no longer serves them.
func (t thumbnails) forgetLoose(ctx context.Context, notes []note) {
	var sources []thumbnail.Source
	for i := range notes {
		if n := &notes[i]; n.Sum != "" {
			sources = append(sources, thumbnail.Source{Owner: n.owner, Sum: n.Sum})
		}
	}
	if sources != nil {
		t.forgetEverywhere.All(ctx, sources)
	}
}

// forgetOwner is forgetLoose for all contents of an owner.
func (t thumbnails) forgetOwner(ctx context.Context, owner ident.UserID) {
	t.forgetEverywhere.All(ctx, []thumbnail.Source{{Owner: owner}})
}

func (t thumbnails) expire(context.Context) error {
	t.Expire()
	return nil
}
