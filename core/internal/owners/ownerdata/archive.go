package ownerdata

import (
	"archive/zip"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
)

// Names of an archive's fixed entries.
const (
	manifestName = "manifest.json"
	readmeName   = "README.txt"
	sumsName     = "SHA256SUMS"
)

// Writer writes an archive.
type Writer struct {
	zip      *zip.Writer
	modified time.Time
	sums     []byte
}

// NewWriter returns a Writer whose entries have the given modification time.
func NewWriter(to io.Writer, modified time.Time) *Writer {
	return &Writer{zip: zip.NewWriter(to), modified: modified}
}

// Entry adds an entry and records its checksum.
func (w *Writer) Entry(name string, compress bool, write func(io.Writer) error) error {
	header := &zip.FileHeader{Name: name, Method: zip.Store, Modified: w.modified}
	if compress {
		header.Method = zip.Deflate
	}
	to, err := w.zip.CreateHeader(header)
	if err != nil {
		return err
	}
	sum := sha256.New()
	if err := write(io.MultiWriter(to, sum)); err != nil {
		return err
	}
	w.sums = append(hex.AppendEncode(w.sums, sum.Sum(nil)), "  "+name+"\n"...)
	return nil
}

// Close adds the manifest, the README and the checksums, and ends the archive.
func (w *Writer) Close(manifest any, readme string) error {
	doc, err := json.MarshalIndent(manifest, "", "  ")
	if err != nil {
		return fault.Wrap(fault.Internal, err, "write the manifest of an export")
	}
	if err := w.Entry(manifestName, true, Bytes(doc)); err != nil {
		return err
	}
	if err := w.Entry(readmeName, true, Bytes([]byte(readme))); err != nil {
		return err
	}
	return errors.Join(w.Entry(sumsName, true, Bytes(w.sums)), w.zip.Close())
}

// Bytes returns a function for Entry that writes content.
func Bytes(content []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}
}

// Reader reads an archive, which may come from anywhere.
type Reader struct {
	raw     io.ReaderAt
	entries map[string]*zip.File
}

// Invalid returns the error for a file that is not a well-formed archive.
func Invalid(format string, args ...any) error {
	return fault.New(fault.InvalidParameter, "the file is not a valid KalamDB export: "+format,
		args...)
}

// The manifest is read into memory, so its size is limited. Above smallManifest, so is its
// compression ratio.
const (
	maxManifest   = 256 << 20
	smallManifest = 1 << 20
	maxRatio      = 100
)

// NewReader opens an archive and decodes its manifest.
func NewReader(raw io.ReaderAt, size int64, manifest any) (*Reader, error) {
	z, err := zip.NewReader(raw, size)
	if err != nil {
		return nil, Invalid("%v", err)
	}
	r := &Reader{raw: raw, entries: make(map[string]*zip.File, len(z.File))}
	for _, f := range z.File {
		r.entries[f.Name] = f
	}
	f := r.entries[manifestName]
	if f == nil {
		return nil, Invalid("it has no %s", manifestName)
	}
	if f.UncompressedSize64 > max(smallManifest, maxRatio*f.CompressedSize64) {
		return nil, Invalid("its manifest unpacks to more than %d times its size", maxRatio)
	}
	doc, err := f.Open()
	if err != nil {
		return nil, Invalid("%v", err)
	}
	defer doc.Close()
	if err := json.NewDecoder(io.LimitReader(doc, maxManifest)).Decode(manifest); err != nil {
		return nil, Invalid("its manifest can't be read: %v", err)
	}
	return r, nil
}

// Open returns the content of an entry that is stored without compression.
func (r *Reader) Open(name string) (*io.SectionReader, error) {
	e := r.entries[name]
	if e == nil {
		return nil, Invalid("%.200s is missing", name)
	}
	if e.Method != zip.Store || e.CompressedSize64 != e.UncompressedSize64 {
		return nil, Invalid("%.200s was compressed; import the file as it was exported", name)
	}
	at, err := e.DataOffset()
	if err != nil {
		return nil, Invalid("%v", err)
	}
	return io.NewSectionReader(r.raw, at, int64(e.UncompressedSize64)), nil
}

// Verify reads an entry that Open accepts, and compares it with the zip file's checksum.
func (r *Reader) Verify(name string) error {
	content, err := r.entries[name].Open()
	if err != nil {
		return Invalid("%v", err)
	}
	defer content.Close()
	_, err = io.Copy(io.Discard, content)
	if errors.Is(err, zip.ErrChecksum) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fault.New(fault.Corruption, "%.200s is damaged in the export; download it again", name)
	}
	return err
}
