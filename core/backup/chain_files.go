package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/store/object"
)

// eachName calls f with the names in a frame of files.
func (b *backup) eachName(body []byte, f func(name string)) error {
	r := fields{b: body}
	for len(r.b) > 0 {
		f(string(r.bytes()))
	}
	if r.bad {
		return b.damaged("its list of files is invalid")
	}
	return nil
}

// eachFile calls f with the names of the files that the links need.
func (c *chain) eachFile(f func(name string)) error {
	return c.eachFrame(0, isKind(frameFiles), func(b *backup, _ *spot, body []byte) error {
		return b.eachName(body, f)
	})
}

// listFiles returns the names of the files that the chain needs. Each maps to true unless only
// release 0.2 lists it, which also listed contents that it could not find.
func (c *chain) listFiles() (map[string]bool, error) {
	all := make(map[string]bool)
	return all, c.eachFrame(0, isKind(frameFiles), func(b *backup, _ *spot, body []byte) error {
		return b.eachName(body, func(name string) { all[name] = all[name] || b.listsOnlyStored() })
	})
}

func (b *backup) listsOnlyStored() bool { return b.version > 1 || b.Kind == Full }

func (c *chain) errMissingFile(name string) error {
	return fault.New(fault.Corruption, "the backup file %s is missing", c.Folder+filesFolder+name)
}

// file returns a reader of a segment or a file's content. It is NOT_FOUND if the content was gone
// before a backup could copy it, and CORRUPTION if the backup had it and has lost it.
func (c *chain) file(ctx context.Context, sum fileSum) (io.Reader, error) {
	needed, err := c.neededFiles()
	if err != nil {
		return nil, err
	}
	name := fileName(sum, c.key)
	if _, ok := needed[name]; !ok { // the backup is from before backup.key was set
		name = fileName(sum, "")
	}
	if _, ok := needed[name]; !ok {
		name = fileName(sum, c.key)
	}
	r, err := c.openFile(ctx, name)
	if fault.Is(err, fault.NotFound) && needed[name] {
		return nil, c.errMissingFile(name)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (c *chain) openFile(ctx context.Context, name string) (*fileReader, error) {
	path := c.Folder + filesFolder + name
	from, err := openPack(ctx, c.Bucket, path, c.key)
	if isKeyError(err) { // the key has opened the backup that needs the file
		err = damagedObject(path, "it can't be decrypted")
	}
	if err != nil {
		return nil, err
	}
	return &fileReader{frames: from.frames()}, nil
}

// fileReader reads a file of a place.
type fileReader struct {
	*frames
	next int
	left []byte
}

// Read implements io.Reader.
func (r *fileReader) Read(p []byte) (n int, err error) {
	for len(r.left) == 0 {
		if r.next == len(r.p.spots) {
			return 0, io.EOF
		}
		if r.left, err = r.frame(r.next); err != nil {
			return 0, err
		}
		r.next++
	}
	n = copy(p, r.left)
	r.left = r.left[n:]
	return n, nil
}

// checkFilesExist checks in one listing that no file of the chain is missing or marked as damaged.
func (c *chain) checkFilesExist(ctx context.Context) error {
	needed, err := c.neededFiles()
	if err != nil || len(needed) == 0 {
		return err
	}
	there, err := c.files(ctx)
	if err != nil {
		return err
	}
	for name, stored := range needed {
		if stored && !there[name] {
			return c.errMissingFile(name)
		}
		if there[name+damagedSuffix] {
			return damagedObject(c.Folder+filesFolder+name, "a trial restore could not read it")
		}
	}
	return nil
}

// checkFiles reads all files of the chain, and returns the error of one that is damaged or missing.
// With mark it marks all damaged ones, so that the next backup uploads them again.
func (c *chain) checkFiles(ctx context.Context, mark bool) error {
	needed, err := c.neededFiles()
	if err != nil {
		return err
	}
	return c.checkSomeFiles(ctx, needed, mark)
}

// checkSomeFiles is checkFiles for a subset of listFiles.
func (c *chain) checkSomeFiles(ctx context.Context, needed map[string]bool, mark bool) error {
	found, names := make(chan error, 1), slices.Sorted(maps.Keys(needed))
	err := spread(ctx, giveAll(names), func(ctx context.Context, name string) error {
		damage := c.checkFile(ctx, name)
		switch {
		case fault.Is(damage, fault.NotFound) && !needed[name]:
			return nil
		case fault.Is(damage, fault.NotFound):
			damage = c.errMissingFile(name)
		case !fault.Is(damage, fault.Corruption):
			return damage
		case mark:
			damage = errors.Join(damage, object.WriteAll(ctx, c.Bucket,
				c.Folder+filesFolder+name+damagedSuffix, []byte(damage.Error()+"\n")))
		}
		select {
		case found <- damage:
		default:
		}
		return nil
	})
	close(found)
	return errors.Join(<-found, err)
}

// checkFile reads a file and compares its content with its name.
func (c *chain) checkFile(ctx context.Context, name string) error {
	r, err := c.openFile(ctx, name)
	if err != nil {
		return err
	}
	hash := sha256.New()
	if _, err := io.Copy(hash, r); err != nil {
		return err
	}
	if sum := fileSum(hash.Sum(nil)); name != fileName(sum, c.key) && name != fileName(sum, "") {
		return r.p.damaged("its content does not match its name")
	}
	return nil
}
