package thumbnail

import (
	"context"
	"image"
	"image/draw"

	"github.com/kalamdb/kalamdb-go/internal/fair"
)

const channels = 4 // red, green, blue and alpha, premultiplied

// shrink returns an upright image of the target size, in which each pixel is the average of the
// area that it covers. size is that of the canvas, which a frame of a GIF need not fill.
//
// It works one row at a time. The scalers of golang.org/x/image/draw can't be interrupted, and
// need 32 bytes for each pixel of the target's width times the source's height.
//
// REQUIRES: the target is not larger than the upright source in either direction.
func shrink(ctx context.Context, src image.Image, size, target image.Point, turn orientation) (
	*image.RGBA, error,
) {
	dst := image.NewRGBA(image.Rectangle{Max: target})
	small := turn.apply(target)
	line := image.NewRGBA(image.Rect(0, 0, size.X, 1))
	narrow, sums := make([]int64, channels*small.X), make([]int64, channels*small.X)
	area := pixels(size)
	for y := range size.Y {
		if err := fair.Yield(ctx); err != nil {
			return nil, err
		}
		clear(line.Pix)
		draw.Draw(line, line.Rect, src, image.Pt(0, y), draw.Src)
		shrinkLine(narrow, line.Pix)
		row, weight, completes := overlap(y, size.Y, small.Y)
		for i, v := range narrow {
			sums[i] += v * weight
		}
		if !completes {
			continue
		}
		for x := range small.X {
			p := turn.position(image.Pt(x, row), target)
			for c := range channels {
				i := channels*x + c
				dst.Pix[dst.PixOffset(p.X, p.Y)+c] = uint8((sums[i] + area/2) / area)
				sums[i] = narrow[i] * (int64(small.Y) - weight)
			}
		}
	}
	return dst, nil
}

// shrinkLine sets each pixel of dst to the weighted sum of the pixels of src that it covers.
func shrinkLine(dst []int64, src []uint8) {
	clear(dst)
	from, to := len(src)/channels, len(dst)/channels
	for x := range from {
		target, weight, _ := overlap(x, from, to)
		rest := int64(to) - weight
		for c, v := range src[channels*x : channels*(x+1)] {
			dst[channels*target+c] += int64(v) * weight
			if rest > 0 {
				dst[channels*(target+1)+c] += int64(v) * rest
			}
		}
	}
}

// overlap maps pixel i of an axis with from pixels to an axis with to pixels. In units that make
// both axes from*to long, weight of the pixel's length to falls into the pixel target, and the rest
// into the next one. completes reports whether the pixel reaches the end of target.
func overlap(i, from, to int) (target int, weight int64, completes bool) {
	start := i * to
	target = start / from
	left := (target+1)*from - start
	return target, int64(min(left, to)), left <= to
}
