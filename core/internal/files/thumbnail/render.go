package thumbnail

import (
	"bytes"
	"context"
	"image"
	"image/jpeg"
	"image/png"
	"io"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/fair"
)

const (
	maxPixels = 64_000_000
	maxSide   = 1 << 15
	// maxAspect bounds a thumbnail's height, as a multiple of the requested width.
	maxAspect   = 3
	jpegQuality = 82
	// outputBytesPerPixel covers a thumbnail's pixels, and its encoding in a buffer that doubles.
	outputBytesPerPixel = 20
	// codecBytes covers the codecs' tables and windows, and the buffers for a few rows.
	codecBytes = 3 << 20
	// readBytes is how much a decoder gets between two chances for other users to run.
	readBytes = 1 << 10
)

// render returns the thumbnail of an encoded image, and charges space for the memory it needs.
func render(ctx context.Context, data []byte, width int, space *workspace) (Image, error) {
	f := formatOf(data)
	if f == nil {
		return Image{}, fault.New(fault.Unsupported,
			"the file is not a JPEG, PNG, GIF or WebP image; request it without w")
	}
	config, err := f.decodeConfig(&yieldingReader{ctx, data})
	if err != nil {
		return Image{}, errUndecodable(f, err)
	}
	size := image.Pt(config.Width, config.Height)
	if size.X < 1 || size.Y < 1 {
		return Image{}, fault.New(fault.InvalidParameter,
			"the image has no pixels; upload another one")
	}
	if max(size.X, size.Y) > maxSide || pixels(size) > maxPixels {
		return Image{}, fault.New(fault.FileTooLarge, "the image has %d x %d pixels, and thumbnails "+
			"are made of images up to %d pixels and %d on a side; request it without w",
			size.X, size.Y, maxPixels, maxSide)
	}
	h := f.inspect(data, config)
	turn := orientationOf(h.exif)
	target := fit(turn.apply(size), width)
	const padding = 32 // decoders round the size up to whole blocks
	decoded := h.bytesPerPixel * pixels(size.Add(image.Pt(padding, padding)))
	if err := space.grow(decoded + outputBytesPerPixel*pixels(target) + codecBytes); err != nil {
		return Image{}, err
	}
	src, err := f.decode(&yieldingReader{ctx, data})
	if err != nil {
		return Image{}, errUndecodable(f, err)
	}
	small, err := shrink(ctx, src, size, target, turn)
	if err != nil {
		return Image{}, err
	}
	return encode(ctx, small, f.photo && small.Opaque())
}

func pixels(size image.Point) int64 { return int64(size.X) * int64(size.Y) }

func errUndecodable(f *format, err error) error {
	return fault.New(fault.InvalidParameter, "the server can't decode the %s image, which is "+
		"either damaged or valid with an unsupported feature (%v); request it without w", f.name, err)
}

// fit returns the size of a thumbnail. It keeps the aspect ratio and never enlarges.
func fit(size image.Point, width int) image.Point {
	scale := min(1, float64(width)/float64(size.X), float64(maxAspect*width)/float64(size.Y))
	scaled := func(n int) int { return max(1, int(float64(n)*scale+0.5)) }
	return image.Pt(scaled(size.X), scaled(size.Y))
}

func encode(ctx context.Context, img image.Image, lossy bool) (out Image, err error) {
	w := &yieldingWriter{ctx: ctx}
	if lossy {
		out.Type, err = "image/jpeg", jpeg.Encode(w, img, &jpeg.Options{Quality: jpegQuality})
	} else {
		out.Type, err = "image/png", png.Encode(w, img)
	}
	if err != nil {
		return Image{}, fault.Wrap(fault.Internal, err, "encode a thumbnail")
	}
	out.Content = bytes.Clone(w.data) // without the buffer's spare capacity
	return out, nil
}

// yieldingReader makes a decoder, which takes no context, share the processor and stop in time.
type yieldingReader struct {
	ctx  context.Context
	data []byte
}

// Read implements io.Reader.
func (r *yieldingReader) Read(p []byte) (int, error) {
	if err := fair.Yield(r.ctx); err != nil {
		return 0, err
	}
	if len(r.data) == 0 {
		return 0, io.EOF
	}
	n := copy(p[:min(len(p), readBytes)], r.data)
	r.data = r.data[n:]
	return n, nil
}

// yieldingWriter is yieldingReader for an encoder.
type yieldingWriter struct {
	ctx  context.Context
	data []byte
}

// Write implements io.Writer.
func (w *yieldingWriter) Write(p []byte) (int, error) {
	if err := fair.Yield(w.ctx); err != nil {
		return 0, err
	}
	w.data = append(w.data, p...)
	return len(p), nil
}
