package thumbnail

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/gif"
	"image/jpeg"
	"image/png"
	"io"
	"math"

	"golang.org/x/image/webp"
)

// format is a supported image format. The registry of package image is not used, because any
// package of the program can add decoders to it whose memory is unknown here.
type format struct {
	name         string
	magic        string
	photo        bool // an opaque thumbnail is encoded as JPEG
	decodeConfig func(io.Reader) (image.Config, error)
	decode       func(io.Reader) (image.Image, error)
	// inspect is called only after decodeConfig has accepted the data.
	inspect func(data []byte, config image.Config) header
}

// header is what the decoders don't report about an image.
type header struct {
	bytesPerPixel int64  // an upper estimate of the decoder's memory
	exif          []byte // nil for none
}

var formats = []format{
	{"JPEG", "\xff\xd8", true, jpeg.DecodeConfig, jpeg.Decode, inspectJPEG},
	{"PNG", pngMagic, false, png.DecodeConfig, png.Decode, inspectPNG},
	{"GIF", "GIF8", false, gif.DecodeConfig, gif.Decode, inspectGIF},
	{"WebP", "RIFF", true, webp.DecodeConfig, decodeWebP, inspectWebP},
}

const (
	pngMagic   = "\x89PNG\r\n\x1a\n"
	exifPrefix = "Exif\x00\x00"
	// riffHeader is the length of "RIFF", the size and "WEBP".
	riffHeader = 12
)

// formatOf returns the format that data starts like, or nil. A file's declared type is ignored.
func formatOf(data []byte) *format {
	if bytes.HasPrefix(data, []byte("RIFF")) &&
		(len(data) < riffHeader || string(data[8:riffHeader]) != "WEBP") {
		return nil
	}
	for i := range formats {
		if bytes.HasPrefix(data, []byte(formats[i].magic)) {
			return &formats[i]
		}
	}
	return nil
}

// inspectJPEG reads the segments before the first scan. If they are irregular, it assumes the
// most expensive kind of image.
func inspectJPEG(data []byte, config image.Config) header {
	const (
		baseline, extended, progressive = 0xC0, 0xC1, 0xC2
		firstRestart, startOfScan, app1 = 0xD0, 0xDA, 0xE1
		coefficientBytes                = 4 // per sample, for the whole of a progressive image
	)
	planes, converted := int64(3), int64(0)
	switch config.ColorModel {
	case color.GrayModel:
		planes = 1
	case color.RGBAModel, color.CMYKModel:
		planes, converted = 4, 4
	}
	var h header
	coefficients, sawFrame := coefficientBytes*planes, false
	for rest := data[2:]; len(rest) >= 4 && rest[0] == 0xFF; {
		marker, end := rest[1], 2+int(binary.BigEndian.Uint16(rest[2:]))
		if marker < baseline || marker >= firstRestart && marker <= startOfScan || marker == 0xFF ||
			end < 4 || end > len(rest) {
			break
		}
		segment := rest[4:end]
		switch {
		case marker == app1 && h.exif == nil && bytes.HasPrefix(segment, []byte(exifPrefix)):
			h.exif = segment
		case sawFrame:
		case marker == baseline || marker == extended:
			coefficients, sawFrame = 0, true
		case marker == progressive:
			sawFrame = true
			const subsampled = "\x03\x01\x22\x00\x02\x11\x01\x03\x11\x01" // the usual 4:2:0
			if bytes.HasSuffix(segment, []byte(subsampled)) && len(segment) == 5+len(subsampled) {
				coefficients /= 2
			}
		}
		rest = rest[end:]
	}
	h.bytesPerPixel = planes + converted + coefficients
	return h
}

func inspectPNG(data []byte, _ image.Config) header {
	// A chunk is a length, a type, the content and a checksum. The fields are those of IHDR.
	const chunkFrame, ihdrBytes, depthField, interlaceField = 12, 13, 8, 12
	h := header{bytesPerPixel: 16}
	for rest := data[len(pngMagic):]; len(rest) >= chunkFrame; {
		n := int64(binary.BigEndian.Uint32(rest))
		if n > int64(len(rest)-chunkFrame) {
			break
		}
		switch kind, content := string(rest[4:8]), rest[8:8+n]; {
		case kind == "eXIf":
			h.exif = content
		case kind == "IHDR" && n == ihdrBytes && len(rest) == len(data)-len(pngMagic):
			if content[depthField] <= 8 {
				h.bytesPerPixel /= 2
			}
			if content[interlaceField] == 0 { // otherwise each pass is a separate image at first
				h.bytesPerPixel /= 2
			}
		}
		rest = rest[chunkFrame+n:]
	}
	return h
}

// inspectGIF allows for a copy of an interlaced frame. Only the first frame is decoded.
func inspectGIF([]byte, image.Config) header { return header{bytesPerPixel: 2} }

// decodeWebP corrects the colours of a lossy image. WebP stores luma from 16 to 235 and chroma from
// 16 to 240, but the decoder returns an image.YCbCr, whose samples range from 0 to 255.
func decodeWebP(r io.Reader) (image.Image, error) {
	img, err := webp.Decode(r)
	planes, _ := img.(*image.YCbCr)
	if withAlpha, ok := img.(*image.NYCbCrA); ok {
		planes = &withAlpha.YCbCr
	}
	if err == nil && planes != nil {
		stretch(planes.Y, 16, 0, 235-16)
		stretch(planes.Cb, 128, 128, 240-16)
		stretch(planes.Cr, 128, 128, 240-16)
	}
	return img, err
}

// stretch scales samples so that a range of the given width becomes 255 wide, and from becomes to.
func stretch(samples []uint8, from, to, width float64) {
	var table [256]uint8
	for v := range table {
		table[v] = uint8(min(max(math.Round((float64(v)-from)*255/width+to), 0), 255))
	}
	for i, v := range samples {
		samples[i] = table[v]
	}
}

func inspectWebP(data []byte, _ image.Config) header {
	// A chunk is a type, a length and the content, padded to an even length.
	const chunkFrame = 8
	// A lossless image or alpha plane takes 4 bytes, and its transforms a copy and side tables.
	const lossless, lossy = 12, 2
	h, sawPixels := header{bytesPerPixel: lossless}, false
	for rest := data[riffHeader:]; len(rest) >= chunkFrame; {
		n := int64(binary.LittleEndian.Uint32(rest[4:]))
		if n > int64(len(rest)-chunkFrame) {
			break
		}
		switch string(rest[:4]) {
		case "EXIF":
			h.exif = rest[chunkFrame : chunkFrame+n]
		case "ALPH", "VP8L":
			sawPixels = true
		case "VP8 ":
			if !sawPixels {
				h.bytesPerPixel = lossy
			}
		}
		rest = rest[min(chunkFrame+n+n%2, int64(len(rest))):]
	}
	return h
}
