package thumbnail_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"image"
	"image/color"
	"image/draw"
	"image/gif"
	"image/jpeg"
	"image/png"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/core/internal/files/thumbnail"
	"github.com/kalamdb/kalamdb-go/internal/fair"
	"github.com/kalamdb/kalamdb-go/internal/memory"
)

func newService(budget *memory.Budget) *thumbnail.Service {
	return thumbnail.NewService(thumbnail.Options{Memory: budget, Scheduler: fair.NewScheduler(), Now: time.Now})
}

// scale returns the decoded thumbnail of data, and its content type.
func scale(t testing.TB, budget *memory.Budget, data []byte, width int) (image.Image, string, error) {
	t.Helper()
	src := thumbnail.Source{Owner: "ana", Sum: "sum"}
	out, release, err := newService(budget).Get(t.Context(), src, bytes.NewReader(data), int64(len(data)), width)
	if err != nil {
		return nil, "", err
	}
	defer release()
	img, format, err := image.Decode(bytes.NewReader(out.Content))
	if err != nil || "image/"+format != out.Type {
		t.Fatalf("the thumbnail of type %s is decoded as %s: %v", out.Type, format, err)
	}
	return img, out.Type, nil
}

// quadrants returns an image that is red and green at the top, and blue and white at the bottom.
func quadrants(w, h int) image.Image {
	img := image.NewRGBA(image.Rect(0, 0, w, h))
	for i, c := range []color.RGBA{{255, 0, 0, 255}, {0, 255, 0, 255}, {0, 0, 255, 255}, {255, 255, 255, 255}} {
		draw.Draw(img, image.Rect(i%2*w/2, i/2*h/2, w, h), image.NewUniform(c), image.Point{}, draw.Src)
	}
	return img
}

// describe returns the size of an image and the colours of its corners, row by row.
func describe(img image.Image) string {
	size := img.Bounds().Size()
	text := fmt.Sprintf("%dx%d ", size.X, size.Y)
	for i := range 4 {
		r, g, b, _ := img.At(i%2*(size.X-1), i/2*(size.Y-1)).RGBA()
		text += string("-RG?B??W"[r>>15|g>>15<<1|b>>15<<2])
	}
	return text
}

func encoded(t testing.TB, format string, img image.Image) []byte {
	t.Helper()
	var b bytes.Buffer
	var err error
	switch format {
	case "jpeg":
		err = jpeg.Encode(&b, img, nil)
	case "gif":
		err = gif.Encode(&b, img, &gif.Options{NumColors: 256, Drawer: draw.Src})
	default:
		err = png.Encode(&b, img)
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func exif(order binary.AppendByteOrder, orientation uint16) []byte {
	b := []byte("MM\x00*")
	if order == binary.LittleEndian {
		b = []byte("II*\x00")
	}
	b = order.AppendUint16(order.AppendUint32(b, 8), 1)
	b = order.AppendUint32(order.AppendUint16(order.AppendUint16(b, 0x0112), 3), 1)
	return append(order.AppendUint16(b, orientation), 0, 0, 0, 0, 0, 0)
}

func jpegWithExif(data, exif []byte) []byte {
	segment := append([]byte("Exif\x00\x00"), exif...)
	return slices.Concat(data[:2], []byte{0xFF, 0xE1, 0, byte(len(segment) + 2)}, segment, data[2:])
}

func pngChunk(kind string, content []byte) []byte {
	b := slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(content))), []byte(kind), content)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[4:]))
}

// pngClaiming returns a small PNG file whose header claims a size.
func pngClaiming(t testing.TB, w, h uint32) []byte {
	t.Helper()
	data := encoded(t, "png", quadrants(2, 2))
	header := append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, w), h), data[24:29]...)
	return slices.Concat(data[:8], pngChunk("IHDR", header), data[33:])
}

// blankWebP returns a lossless, transparent WebP file. Its pixels take no bits, whatever their number.
func blankWebP(w, h uint32, exif []byte) []byte {
	size := binary.LittleEndian.AppendUint32(nil, (w-1)|(h-1)<<14|1<<28)
	body := slices.Concat([]byte("WEBPVP8L\x0d\x00\x00\x00\x2f"), size, []byte("\x07\x10\x11\x11\x88\x88\xfe\x07\x00"))
	if exif != nil {
		body = slices.Concat(body, binary.LittleEndian.AppendUint32([]byte("EXIF"), uint32(len(exif))), exif)
	}
	return append(binary.LittleEndian.AppendUint32([]byte("RIFF"), uint32(len(body))), body...)
}

func TestService_Get(t *testing.T) {
	t.Parallel()
	photo, drawing := encoded(t, "jpeg", quadrants(200, 100)), encoded(t, "png", quadrants(200, 100))
	check := func(name string, data []byte, width int, want string) {
		t.Helper()
		img, kind, err := scale(t, nil, data, width)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := kind + " " + describe(img); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	check("JPEG", photo, 160, "image/jpeg 160x80 RGBW")
	check("PNG", drawing, 64, "image/png 64x32 RGBW")
	check("GIF", encoded(t, "gif", quadrants(200, 100)), 64, "image/png 64x32 RGBW")
	check("WebP", blankWebP(200, 100, nil), 64, "image/png 64x32 ----")
	check("a small image", drawing, 320, "image/png 200x100 RGBW")
	check("a tall image", encoded(t, "png", quadrants(100, 1920)), 64, "image/png 10x192 RGBW")
	check("a line", blankWebP(16000, 1, nil), 64, "image/png 64x1 ----")
	check("a turned PNG", slices.Concat(drawing[:33], pngChunk("eXIf", exif(binary.BigEndian, 6)), drawing[33:]), 64,
		"image/png 64x128 BRWG")
	check("a turned WebP", blankWebP(200, 100, exif(binary.LittleEndian, 8)), 64, "image/png 64x128 ----")
	for orientation, want := range []string{"64x32 RGBW", "64x32 RGBW", "64x32 GRWB", "64x32 WBGR", "64x32 BWRG",
		"64x128 RBGW", "64x128 BRWG", "64x128 WGBR", "64x128 GWRB", "64x32 RGBW"} {
		for _, order := range []binary.AppendByteOrder{binary.BigEndian, binary.LittleEndian} {
			check(fmt.Sprint("orientation ", orientation), jpegWithExif(photo, exif(order, uint16(orientation))), 64, "image/jpeg "+want)
		}
	}
}

func TestService_Get_keepsAnEvenColour(t *testing.T) {
	t.Parallel()
	want := color.NRGBA{255, 0, 0, 128}
	src := image.NewNRGBA(image.Rect(0, 0, 101, 77))
	draw.Draw(src, src.Rect, image.NewUniform(want), image.Point{}, draw.Src)
	img, _, err := scale(t, nil, encoded(t, "png", src), 64)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 64 * 49 {
		if got := img.At(i%64, i/64); got != want {
			t.Fatalf("pixel %d is %v, want %v", i, got, want)
		}
	}
}

func TestService_Get_keepsTheColoursOfLossyWebP(t *testing.T) {
	t.Parallel()
	for want, file := range map[color.NRGBA]string{
		{20, 20, 20, 255}:    "UklGRiYAAABXRUJQVlA4IBoAAAAwAQCdASoQABAAAAAAJaQAA3AA/v/dVSAAAA==",
		{250, 250, 250, 255}: "UklGRiYAAABXRUJQVlA4IBoAAAAwAQCdASoQABAAAAAAJaQAA3AA/v/eMPQAAA==",
		{220, 30, 60, 128}: "UklGRmYAAABXRUJQVlA4WAoAAAAQAAAADwAADwAAQUxQSAoAAAABB1DAiAhERP8DVlA4IDYAAAAQAgCdASoQABAAAA" +
			"AAJaACdLoB+AH4AAPIAP7+yPT/93mwBhL/i9//469/469/469//HLAAAA=",
	} {
		data, err := base64.StdEncoding.DecodeString(file)
		if err != nil {
			t.Fatal(err)
		}
		img, _, err := scale(t, nil, data, 64)
		if err != nil {
			t.Fatal(err)
		}
		got := color.NRGBAModel.Convert(img.At(8, 8)).(color.NRGBA)
		near := func(a, b uint8) bool { return max(a, b)-min(a, b) <= 3 }
		if !near(got.R, want.R) || !near(got.G, want.G) || !near(got.B, want.B) || got.A != want.A {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestService_Get_drawsFromTheServersBudget(t *testing.T) {
	t.Parallel()
	budget := memory.NewBudget(memory.Limits{Total: 16 << 20, User: 1 << 20})
	s, photo := newService(budget), encoded(t, "jpeg", quadrants(800, 600))
	get := func(owner ident.UserID, content io.Reader, size int) error {
		_, release, err := s.Get(t.Context(), thumbnail.Source{Owner: owner, Sum: "sum"}, content, int64(size), 64)
		if err == nil {
			release()
		}
		return err
	}
	slow, feed := io.Pipe()
	var wg sync.WaitGroup
	wg.Go(func() { _ = get("bob", slow, 6<<20) })
	if _, err := feed.Write([]byte{0}); err != nil { // bob's file is charged by now
		t.Fatal(err)
	}
	if err := get("ana", bytes.NewReader(photo), len(photo)); !fault.Is(err, fault.RateLimitExceeded) {
		t.Errorf("beside a large image: %v", err)
	}
	feed.CloseWithError(io.ErrClosedPipe)
	wg.Wait()
	if err := get("ana", bytes.NewReader(photo), len(photo)); err != nil || budget.Stats().Used != 0 {
		t.Errorf("alone: %v, and %d bytes stay charged", err, budget.Stats().Used)
	}
}

func TestService_Get_refusals(t *testing.T) {
	t.Parallel()
	budget := memory.NewBudget(memory.Limits{Total: 64 << 20, User: 32 << 20})
	photo := encoded(t, "jpeg", quadrants(200, 100))
	for name, c := range map[string]struct {
		data []byte
		want fault.Code
	}{
		"a billion pixels":        {pngClaiming(t, 32000, 32000), fault.FileTooLarge},
		"a large WebP":            {blankWebP(16384, 16384, nil), fault.FileTooLarge},
		"a large GIF":             {[]byte("GIF89a\xff\xff\xff\xff\x00\x00\x00"), fault.FileTooLarge},
		"a long line":             {pngClaiming(t, 60_000_000, 1), fault.FileTooLarge},
		"over half of the budget": {pngClaiming(t, 3000, 3000), fault.FileTooLarge},
		"no pixels":               {[]byte("GIF89a\x00\x00\x00\x00\x00\x00\x00"), fault.InvalidParameter},
		"half a file":             {photo[:len(photo)/2], fault.InvalidParameter},
		"SVG":                     {[]byte("<svg/>"), fault.Unsupported},
		"an empty file":           {nil, fault.Unsupported},
	} {
		if _, _, err := scale(t, budget, c.data, 320); !fault.Is(err, c.want) {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}
	unread := iotest.ErrReader(io.ErrClosedPipe)
	if _, _, err := newService(nil).Get(t.Context(), thumbnail.Source{}, unread, 1<<30, 320); !fault.Is(err, fault.FileTooLarge) {
		t.Errorf("a large file: %v", err)
	}
	if _, _, err := scale(t, budget, photo, 320); err != nil || budget.Stats().Used != 0 {
		t.Errorf("afterwards %d bytes are charged: %v", budget.Stats().Used, err)
	}
}

func TestService_Get_ownersTakeTurns(t *testing.T) {
	data := encoded(t, "png", quadrants(20, 10))
	synctest.Test(t, func(t *testing.T) {
		s := newService(nil)
		get := func(ctx context.Context, owner ident.UserID, content io.Reader) {
			_, release, err := s.Get(ctx, thumbnail.Source{Owner: owner, Sum: "sum"}, content, int64(len(data)), 64)
			if err != nil {
				t.Errorf("%s: %v", owner, err)
				return
			}
			release()
		}
		slow, feed := io.Pipe()
		var wg sync.WaitGroup
		wg.Go(func() { get(t.Context(), "ana", slow) })
		synctest.Wait()
		for range 20 { // these wait, and then find the result in the cache
			wg.Go(func() { get(t.Context(), "ana", iotest.ErrReader(io.ErrClosedPipe)) })
		}
		synctest.Wait()
		get(t.Context(), "bob", bytes.NewReader(data))
		if _, err := feed.Write(data); err != nil {
			t.Error(err)
		}
		wg.Wait()
	})
}

func FuzzService_Get(f *testing.F) {
	small := quadrants(70, 9)
	f.Add(jpegWithExif(encoded(f, "jpeg", small), exif(binary.BigEndian, 6)))
	f.Add(encoded(f, "png", small))
	f.Add(encoded(f, "gif", small))
	f.Add(blankWebP(70, 9, exif(binary.LittleEndian, 7)))
	f.Fuzz(func(t *testing.T, data []byte) {
		img, _, err := scale(t, memory.NewBudget(memory.Limits{Total: 8 << 20}), data, 64)
		if fault.Is(err, fault.Internal) || err == nil && img.Bounds().Dx() > 64 {
			t.Errorf("the thumbnail is too wide, or the error internal: %v", err)
		}
	})
}
