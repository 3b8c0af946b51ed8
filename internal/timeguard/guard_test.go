package timeguard_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/fault"
	"github.com/kalamdb/kalamdb-go/internal/testkit"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
)

func TestGuard_acceptsASleepAfterTheHold(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	m.run(time.Minute)
	m.truth = m.truth.Add(8 * time.Hour)
	m.wantNear("Now", m.Now(), 0)
	m.wantNear("Settled", m.Settled(m.Now()), -8*time.Hour)
	m.wantNear("the cutoff for hiding", m.ExpiredBefore(m.commitTime(), time.Hour), -time.Hour)
	m.wantNear("the cutoff for deleting", m.RemovableBefore(m.commitTime(), time.Hour), -9*time.Hour)
	for range 5 { // the hour is counted across restarts
		m.wantAlarms(timeguard.CodeStepped)
		m.run(11 * time.Minute)
		m.restart(0, 0)
	}
	m.wantNear("Settled after 55 minutes", m.Settled(m.Now()), -8*time.Hour)
	m.run(6 * time.Minute)
	m.wantAlarms()
	m.wantNear("Settled after the hold", m.Settled(m.Now()), 0)
	m.wantNear("the cutoff after the hold", m.RemovableBefore(m.commitTime(), day), -day)
}

func TestGuard_deletesOnAServerThatNeverRunsForAnHour(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	for range 200 {
		m.run(time.Minute)
		m.restart(day, 0)
	}
	if lag := m.truth.Sub(m.Settled(m.Now())); lag > 125*day || lag < day {
		t.Errorf("deletion lags by %s", lag)
	}
	if stored, _ := m.Encode(); len(stored) > 4096 {
		t.Errorf("the record has %d bytes", len(stored))
	}
}

func TestGuard_shortDowntimeRaisesNoAlarm(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	m.restart(10*time.Minute, 0)
	m.wantAlarms()
	m.wantNear("Settled", m.Settled(m.Now()), -10*time.Minute)
}

func TestGuard_fullDiskDoesNotWait(t *testing.T) {
	m := newMachine(t, timeguard.Options{Urgent: func() bool { return true }})
	m.restart(day, 0)
	m.wantNear("Settled", m.Settled(m.Now()), 0)
	m.wantNear("the cutoff", m.RemovableBefore(m.commitTime(), time.Hour), -time.Hour)
}

func TestGuard_ignoresAClockThatGoesBack(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	m.run(2 * hold)
	m.restart(0, -57*365*day) // a machine without a battery
	m.wantNear("Now", m.Now(), 0)
	m.wantAlarms(timeguard.CodeWrong)
	m.offset = 0
	m.run(time.Second)
	m.wantAlarms()

	m.offset = -day
	m.run(hold - time.Minute)
	m.wantNear("Now within the hold", m.Now(), 0)
	m.commits.Now()
	m.run(2 * time.Minute)
	m.wantNear("Now after the hold", m.Now(), -day)
	m.wantAlarms(timeguard.CodeLead)
}

func TestGuard_followsTheCorrectionOfANewDatabase(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	m.run(time.Minute)
	m.offset = -8 * time.Hour
	m.wantNear("Now", m.Now(), -8*time.Hour)
}

func TestGuard_returnOfTheClockLeavesCommitTimesAlone(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	m.commits.Now()
	m.offset = -40 * day
	m.commits.Now()
	m.offset = 0
	m.wantNear("the commit time", m.commits.Now().Time(), 0)
}

func TestGuard_forgetsAStepThatNothingWasCommittedBy(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	m.offset = 40 * day
	m.run(time.Minute)
	m.offset = 0
	m.run(time.Second)
	m.wantAlarms()
	m.wantNear("the cutoff", m.RemovableBefore(m.commitTime(), day), -day)
	if leads := m.Leads(); len(leads) > 0 {
		t.Errorf("leads: %v", leads)
	}
}

func TestLeads_Check(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	m.run(time.Minute)
	before := m.truth
	m.restart(time.Minute, 2*time.Hour)
	m.commits.Now()
	m.offset = 0
	m.run(time.Minute)
	m.wantAlarms(timeguard.CodeLead)
	inSkip, updated := m.truth, m.commits.Now().Time()
	if warning, err := m.Leads().Check(updated, m.Now()); warning != "" || err != nil {
		t.Errorf("a commit time in the future: %q, %v", warning, err)
	}
	m.run(21 * time.Hour)
	m.wantAlarms()
	if _, err := m.Leads().Check(inSkip, m.Now()); !fault.Is(err, fault.ValueOutOfRange) || !strings.Contains(err.Error(), "clock") {
		t.Errorf("a time that no commit has: %v", err)
	}
	if warning, err := m.Leads().Check(updated, m.Now()); !strings.Contains(warning, "clock") || err != nil {
		t.Errorf("a time of either kind: %q, %v", warning, err)
	}
	for _, at := range []time.Time{before, m.truth} {
		if warning, err := m.Leads().Check(at, m.Now()); warning != "" || err != nil {
			t.Errorf("%s is outside the lead: %q, %v", at, warning, err)
		}
	}
}

func TestGuard_Restored(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	backup := m.truth
	m.offset, m.opts.Stored = 40*day, nil
	m.start(0)
	m.Restored(backup)
	m.Restored(backup)
	m.wantAlarms(timeguard.CodeStepped)
	m.wantNear("Settled", m.Settled(m.Now()), 0)
	m.wantNear("the cutoff", m.RemovableBefore(m.commits.Now().Time(), day), -day)
	m.offset = 0
	m.run(2 * hold)
	if cutoff := m.RemovableBefore(m.commitTime(), day); cutoff.After(m.truth.Add(-day)) {
		t.Errorf("after the correction, the cutoff for a day is %s", cutoff)
	}
	m.Restored(backup.Add(-10 * day)) // the clock has been confirmed by now
	m.wantAlarms(timeguard.CodeLead)
}

func TestGuard_Inherit(t *testing.T) {
	first := newMachine(t, timeguard.Options{})
	first.offset = 40 * day
	stamp := first.Now()
	last := first.commits.Now()
	first.offset = 0
	first.run(time.Minute)
	first.wantNear("the corrected time", first.Corrected(stamp), -time.Minute)
	moment := first.truth

	second := newMachine(t, timeguard.Options{})
	second.run(time.Hour)
	second.commits.Observe(last)
	second.Check()
	for range 2 {
		second.Inherit(first.Leads())
		first.Inherit(second.Leads())
	}
	if _, err := second.Leads().Check(moment, second.Now()); err == nil || len(first.Leads()) != 1 || len(second.Leads()) != 1 {
		t.Errorf("got %v, with the leads %v and %v", err, first.Leads(), second.Leads())
	}
}

// Clocks step by seconds to years, in both directions, and are corrected within the hold.
func TestGuard_random(t *testing.T) {
	const slack = 15 * time.Second // for the steps that are too small to record
	type write struct{ truth, stamp, commit time.Time }
	sizes := []time.Duration{5 * time.Second, 90 * time.Second, 2 * time.Hour, 40 * day, 3 * 365 * day}
	ages := []time.Duration{time.Minute, time.Hour, day, 30 * day}
	seed := testkit.Seed(t)
	for round := range 60 {
		random := rand.New(rand.NewPCG(uint64(seed), uint64(round)))
		m := newMachine(t, timeguard.Options{})
		m.run(hold)
		var writes []write
		work := func(d time.Duration) {
			for range 3 {
				writes = append(writes, write{m.truth, m.Now(), m.commits.Now().Time()})
				for _, age := range ages {
					byStamp, byCommit := m.Settled(m.Now()).Add(-age), m.RemovableBefore(m.commitTime(), age)
					for _, w := range writes {
						// A stamp is too early by a backward step of less than a minute, and by unknown downtime.
						early := w.truth.Sub(w.stamp)
						if is := m.truth.Sub(w.truth); is < age-slack && (w.commit.Before(byCommit) && early < slack ||
							w.stamp.Before(byStamp) && is < age-slack-early) {
							t.Fatalf("round %d: %+v is deleted after %s instead of %s", round, w, is, age)
						}
					}
				}
				m.run(d / 3)
			}
		}
		for range 8 {
			work(time.Duration(random.Int64N(int64(2 * time.Hour))))
			offset := sizes[random.IntN(len(sizes))] * time.Duration(1-2*random.IntN(2))
			downtime := []time.Duration{0, time.Minute, 5 * time.Hour}[random.IntN(3)]
			switch random.IntN(3) {
			case 0:
				m.restart(downtime, 0)
				continue
			case 1:
				m.restart(downtime, offset)
			default:
				m.offset = offset
			}
			work(time.Duration(random.Int64N(int64(hold * 9 / 10))))
			if m.offset = 0; random.IntN(2) == 0 {
				m.restart(0, 0)
			}
			m.wantNear("Now after the correction", m.Now(), 0)
		}
		for _, w := range writes {
			warning, err := m.Leads().Check(w.stamp, m.Now())
			if w.commit.Sub(w.stamp) > slack && !w.stamp.After(m.truth) && w.stamp.Sub(w.truth) < slack && warning == "" && err == nil {
				t.Fatalf("round %d: AS OF the time of %+v silently lacks it: %+v", round, w, m.Leads())
			}
		}
		m.run(2 * hold)
		m.wantNear("Settled at the end", m.Settled(m.Now()), 0)
		if last := writes[len(writes)-1]; !last.commit.Before(m.RemovableBefore(m.commitTime(), time.Hour)) {
			t.Fatalf("round %d: the last write is never deleted", round)
		}
	}
}

func FuzzNew(f *testing.F) {
	f.Add([]byte(`{"format":1,"time":"2027-01-05T12:00:00Z","steps":[{"size":9e18,"left":1}],"leads":[{}]}`))
	f.Add([]byte(`{"format":1,"time":"2027-01-05T12:00:00Z","skips":[{"to":"2030-01-05T12:00:00Z","size":-5,"wrong":7}]}`))
	f.Add([]byte(`{"format":2}`))
	f.Fuzz(func(t *testing.T, stored []byte) {
		now := time.Date(2027, 1, 6, 0, 0, 0, 0, time.UTC)
		g, err := timeguard.New(timeguard.Options{Stored: stored, Hold: hold,
			Read: func() (time.Time, time.Duration) { return now, 0 }})
		if err != nil {
			return
		}
		g.TrackCommits(g.Now)
		g.Alarms()
		if settled := g.Settled(g.Now()); settled.After(g.Now()) {
			t.Errorf("Settled is %s, after Now", settled)
		}
	})
}

func TestGuard_refusesNoCommitFromBeforeACrash(t *testing.T) {
	m := newMachine(t, timeguard.Options{})
	var err error
	if m.opts.Stored, err = m.Encode(); err != nil {
		t.Fatal(err)
	}
	m.run(time.Minute) // the crash loses this time
	written := m.commits.Now()
	m.run(5 * time.Second)
	floor := m.commits.Now()
	m.offset, m.running = -20*time.Second, 0
	m.start(floor)
	m.run(time.Second)
	m.offset = 0
	if _, err := m.Leads().Check(written.Time(), m.Now()); err != nil {
		t.Error(err)
	}
}
