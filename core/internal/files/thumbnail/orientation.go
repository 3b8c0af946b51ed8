package thumbnail

import (
	"bytes"
	"encoding/binary"
	"image"
)

// orientation turns stored pixels upright: first by swapping the axes, then by mirroring.
type orientation struct{ transpose, mirrorX, mirrorY bool }

// orientations is indexed by the value of the EXIF tag Orientation.
var orientations = [...]orientation{
	2: {mirrorX: true},
	3: {mirrorX: true, mirrorY: true},
	4: {mirrorY: true},
	5: {transpose: true},
	6: {transpose: true, mirrorX: true},
	7: {transpose: true, mirrorX: true, mirrorY: true},
	8: {transpose: true, mirrorY: true},
}

// orientationOf reads the orientation from EXIF data, which is a TIFF header and its directories.
// Missing or malformed data means upright, as it does to browsers.
func orientationOf(exif []byte) orientation {
	const headerBytes, entryBytes, tagOrientation, typeShort = 8, 12, 0x0112, 3
	exif = bytes.TrimPrefix(exif, []byte(exifPrefix))
	if len(exif) < headerBytes {
		return orientation{}
	}
	var order binary.ByteOrder
	switch string(exif[:4]) {
	case "II*\x00":
		order = binary.LittleEndian
	case "MM\x00*":
		order = binary.BigEndian
	default:
		return orientation{}
	}
	directory := int64(order.Uint32(exif[4:]))
	if directory+2 > int64(len(exif)) {
		return orientation{}
	}
	entries := exif[directory+2:]
	for n := order.Uint16(exif[directory:]); n > 0 && len(entries) >= entryBytes; n-- {
		tag, kind, v := order.Uint16(entries), order.Uint16(entries[2:]), order.Uint16(entries[8:])
		if tag == tagOrientation && kind == typeShort && int(v) < len(orientations) {
			return orientations[v]
		}
		entries = entries[entryBytes:]
	}
	return orientation{}
}

// apply converts between the stored size and the upright size of an image.
func (o orientation) apply(size image.Point) image.Point {
	if o.transpose {
		return image.Pt(size.Y, size.X)
	}
	return size
}

// position returns where a stored pixel belongs in an upright image of the given size.
func (o orientation) position(stored, upright image.Point) image.Point {
	p := o.apply(stored)
	if o.mirrorX {
		p.X = upright.X - 1 - p.X
	}
	if o.mirrorY {
		p.Y = upright.Y - 1 - p.Y
	}
	return p
}
