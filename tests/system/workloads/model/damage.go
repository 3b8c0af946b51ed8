package model

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// damage is a backup object that was deleted, cut or changed. A nil *damage is no damage.
type damage struct {
	path        string // below the storage's folder
	how         string
	deletedTail bool      // it was deleted, and no backup was written after it
	traceless   bool      // it was a deleted increment that no other object builds on
	reported    bool      // a trial restore has named it
	healed      time.Time // backups from this moment on don't depend on it; zero if unknown
}

func (d *damage) isBackup() bool { return strings.HasSuffix(d.path, ".backup") }

// affects reports whether a restore to a moment may need the object.
func (d *damage) affects(moment time.Time) bool {
	return d != nil && (d.healed.IsZero() || moment.Before(d.healed))
}

var backupID = regexp.MustCompile(`[0-9A-Z]{26}`)

// namedIn reports whether an error contains the object's file name or a backup id from that name.
func (d *damage) namedIn(err error) bool {
	names := append(backupID.FindAllString(d.path, -1), filepath.Base(d.path))
	return slices.ContainsFunc(names, func(n string) bool { return strings.Contains(err.Error(), n) })
}

// noteBackup records whether a new backup must be free of the damage. A full backup needs no
// earlier one, but reuses files unless a trial has found them damaged. An increment must not build
// on a backup that failed its trial. An older continuous backup keeps extending the damaged chain.
func (d *damage) noteBackup(kind string, at time.Time, hasSeries bool) {
	if d == nil || !d.healed.IsZero() || hasSeries && kind != continuous {
		return
	}
	if d.reported || kind != incremental && d.isBackup() {
		d.healed = at
	}
}

// damageObject damages a random object in a path, unless it already has damage or no objects.
func (a *actor) damageObject(r *rand.Rand, storage string, p *backupPath) {
	if p.damage != nil || p.empty() {
		return
	}
	objects, newest := a.listObjects(filepath.Join(storage, p.name))
	path, how := pick(r, objects), pick(r, []string{"deleted", "cut", "flipped"})
	err := damageFile(path, how, r.Uint64())
	if errors.Is(err, fs.ErrNotExist) && p.hadSeries {
		return // a merge has replaced it
	}
	a.check(err)
	p.damage = &damage{path: strings.TrimPrefix(path, storage+"/"), how: how,
		deletedTail: how == "deleted" && slices.Contains(newest, path),
		traceless:   how == "deleted" && endsChain(path, objects)}
	a.logf("-- %s: %s", how, p.damage.path)
	a.count("damaged objects")
}

// endsChain reports whether an object is an increment whose id is in no other object's name.
func endsChain(path string, objects []string) bool {
	id, _, isIncrement := strings.Cut(filepath.Base(path), "-incremental-")
	return isIncrement && !slices.ContainsFunc(objects,
		func(other string) bool { return other != path && strings.Contains(other, id) })
}

// listObjects returns the backups and files in a folder, and the backups that were written last.
func (a *actor) listObjects(folder string) (objects, newest []string) {
	var latest time.Time
	a.check(filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		switch {
		case errors.Is(err, fs.ErrNotExist): // a merge has replaced it
		case err != nil:
			return err
		case info.IsDir() || strings.HasPrefix(info.Name(), "."):
		case strings.HasSuffix(path, ".backup"):
			if info.ModTime().After(latest) {
				latest, newest = info.ModTime(), nil
			}
			if objects = append(objects, path); info.ModTime().Equal(latest) {
				newest = append(newest, path)
			}
		case strings.HasPrefix(path, filepath.Join(folder, "files")+"/"):
			objects = append(objects, path)
		}
		return nil
	}))
	if len(objects) == 0 {
		a.fail("no objects", "a backup has completed, but %s is empty", folder)
	}
	return objects, newest
}

func damageFile(path, how string, random uint64) error {
	if how == "deleted" {
		return os.Remove(path)
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	at := random / 8 % uint64(len(content))
	if how == "cut" {
		return os.Truncate(path, int64(at))
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte{content[at] ^ 1<<(random%8)}, int64(at))
	return errors.Join(err, f.Close())
}
