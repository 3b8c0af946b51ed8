package backup_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/core/apply"
	"github.com/kalamdb/kalamdb-go/core/engine"
	"github.com/kalamdb/kalamdb-go/core/internal/enginetest"
)

const (
	deviceWrite    = "INSERT INTO a.t (s) VALUES ('x')"
	inserted       = "1" + "1 row inserted" // the count and the message
	alreadyApplied = string(fault.AlreadyApplied)
)

// sends sends a device's write with a number, and checks the answer or the error code.
func (s *server) sends(who engine.Identity, device string, number int, want string) {
	s.t.Helper()
	if got := s.retry(who, fmt.Sprintf("kalam-seq:%s:%d", device, number), deviceWrite); got != want {
		s.t.Errorf("write %d of %s's %s: got %s, want %s", number, who.Caller, device, got, want)
	}
}

// Whatever brings back a device's write also brings the number that makes its retry harmless.
func TestRestore_numbersOfAPart(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ backUp, prepare, restore, answer string }{
		{"DATABASE", "", "NAMESPACE a", alreadyApplied},
		{"DATABASE", "CREATE NAMESPACE a", "TABLE a.t", alreadyApplied},
		{"DATABASE", countingTable, "USER 'ann'", alreadyApplied},
		{"DATABASE", countingTable, "SHARD 1", inserted}, // it has the recorded answer
		{"NAMESPACE a", "", "NAMESPACE a", alreadyApplied},
		{"USER 'ann'", countingTable, "USER 'ann'", alreadyApplied},
	} {
		t.Run(c.restore+" from "+c.backUp, func(t *testing.T) {
			t.Parallel()
			safe, ann, backUp := t.TempDir(), user("ann"), "BACKUP "+c.backUp+" TO STORAGE safe"
			s := start(t, safe, engine.Options{Shards: 3})
			s.script(root, countingTable)
			s.sends(ann, "phone", 1, inserted)
			s.job(backUp)
			s.sends(ann, "laptop", 1, inserted)
			s.job(backUp + " INCREMENTAL")
			s.stop()

			s = start(t, safe, engine.Options{Shards: 1})
			if c.prepare != "" {
				s.script(root, c.prepare)
			}
			s.job(backUpAll + " PATH 'next'")
			s.job("RESTORE " + c.restore + " FROM STORAGE safe PATH 'backups'")
			s.job(backUpAll + " PATH 'next' INCREMENTAL")
			next := start(t, safe, engine.Options{Shards: 2})
			next.job(restoreEverything + " PATH 'next'")
			for _, s := range []*server{s, next} {
				s.sends(ann, "phone", 1, c.answer)
				s.sends(ann, "laptop", 1, c.answer)
				s.sends(ann, "phone", 2, inserted)
				s.expect(ann, "SELECT COUNT(*) FROM a.t", "3")
			}
		})
	}
}

// An owner's backup and restore have the numbers of that user or of the group's members, and no others.
func TestRestore_numbersOfAnOwner(t *testing.T) {
	t.Parallel()
	const schema = countingTable + "; CREATE GROUP 'team'; ALTER GROUP 'team' ADD MEMBER 'ann'"
	ann, bob := user("ann"), user("bob")
	inTeam := ann
	inTeam.Group = "team"
	for owner, writer := range map[string]engine.Identity{"ann": ann, "team": inTeam} {
		for _, scope := range []string{"DATABASE", "USER '" + owner + "'"} {
			safe := t.TempDir()
			s := start(t, safe, engine.Options{Shards: 1})
			s.script(root, schema)
			s.sends(writer, "phone", 1, inserted)
			s.sends(bob, "phone", 1, inserted)
			s.job("BACKUP " + scope + " TO STORAGE safe")
			s = start(t, safe, engine.Options{Shards: 1})
			s.script(root, schema)
			s.job("RESTORE USER '" + owner + "' FROM STORAGE safe")
			s.sends(writer, "phone", 1, alreadyApplied)
			s.sends(bob, "phone", 1, inserted)
		}
	}
}

// An increment of several days has only the numbers of its earlier writes, as of its end.
func TestRestore_numbersUntil(t *testing.T) {
	t.Parallel()
	safe, ann := t.TempDir(), user("ann")
	now, move := enginetest.Clock(time.Now())
	o := engine.Options{Now: now, Shards: 1, HistoryRetention: 7 * 24 * time.Hour}
	s := start(t, safe, o)
	s.script(root, countingTable)
	s.job(backUpAll)
	s.sends(ann, "phone", 1, inserted)
	move(48 * time.Hour)
	until := now().UTC().Format(time.DateTime)
	move(time.Hour)
	s.sends(ann, "laptop", 1, inserted)
	s.job(backUpAll + " INCREMENTAL")
	s = start(t, safe, o)
	s.job(restoreEverything + " UNTIL '" + until + "'")
	s.sends(ann, "phone", 1, alreadyApplied)
	s.sends(ann, "laptop", 1, inserted)
	s.expect(ann, "SELECT COUNT(*) FROM a.t", "2")
}

// An erasure removes the answers that name the user, but not the numbers of those who got them.
func TestRestore_numberOfAnErasedAnswer(t *testing.T) {
	t.Parallel()
	const id, namesBob = "kalam-seq:phone:1", "INSERT INTO a.t (s) VALUES ('bob') RETURNING s"
	for _, order := range [][]string{{"back up", "erase"}, {"erase", "back up"}} {
		safe := t.TempDir()
		s := start(t, safe, engine.Options{})
		s.script(root, countingTable)
		s.run(user("bob"), deviceWrite)
		s.job(backUpAll)
		s.retry(user("ann"), id, namesBob)
		for _, step := range order {
			if step == "erase" {
				s.eraseUser("bob")
			} else {
				s.job(backUpAll + " INCREMENTAL")
			}
		}
		s = start(t, safe, engine.Options{})
		s.job(restoreEverything)
		if got := s.retry(user("ann"), id, namesBob); got != alreadyApplied {
			t.Errorf("%v: the retry answers %s", order, got)
		}
	}
}

// A number's key has its sender's id, so that of an erased user stays out. A copy brings no numbers.
func TestRestore_numbersLeftOut(t *testing.T) {
	t.Parallel()
	safe, ann, bob := t.TempDir(), user("ann"), user("bob")
	now, move := enginetest.Clock(time.Now())
	o := engine.Options{Now: now, Shards: 1}
	s := start(t, safe, o)
	s.script(root, countingTable)
	s.sends(bob, "phone", 1, inserted)
	move(48 * time.Hour)
	s.sends(bob, "laptop", 1, inserted)
	s.sends(ann, "phone", 1, inserted)
	s.job("BACKUP NAMESPACE a TO STORAGE safe")
	move(time.Minute)
	s.eraseUser("bob")

	s = start(t, safe, o)
	s.job("RESTORE NAMESPACE a FROM STORAGE safe")
	s.sends(ann, "phone", 1, alreadyApplied)
	v := s.Owners().DB.View()
	defer v.Release()
	part, ok := v.Partition("shard.1")
	if !ok {
		t.Fatal("the shard has no partition")
	}
	if keys, err := apply.Naming(v, part, "bob"); len(keys) > 0 || err != nil {
		t.Errorf("keys that name the erased user: %q, %v", keys, err)
	}

	s = start(t, safe, o)
	s.job("RESTORE NAMESPACE a AS b FROM STORAGE safe")
	s.script(root, countingTable)
	s.sends(ann, "phone", 1, inserted)
}
