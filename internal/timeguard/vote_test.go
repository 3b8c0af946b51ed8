package timeguard_test

import (
	"errors"
	"testing"
	"time"

	"github.com/kalamdb/kalamdb-go/commons/ident"
	"github.com/kalamdb/kalamdb-go/internal/timeguard"
)

// down is the offset of a node that does not respond.
const down = time.Duration(-1)

// hear greets the other nodes, whose clocks are off by the given offsets.
func (m *machine) hear(offsets ...time.Duration) {
	var peers []ident.NodeID
	for i := range offsets {
		peers = append(peers, ident.NodeID(i+2))
	}
	m.SetPeers(peers)
	for i, offset := range offsets {
		_ = m.Vote(peers[i], func() (time.Time, error) { // returns the error below
			if offset == down {
				return time.Time{}, errors.New("no response")
			}
			return m.truth.Add(offset), nil
		})
	}
}

func TestGuard_Vote(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name            string
		own             time.Duration
		others          []time.Duration
		want            time.Duration
		outvoted, alarm bool
	}{
		{"all agree", 200 * ms, []time.Duration{0, -200 * ms}, 200 * ms, false, false},
		{"another node is wrong", 0, []time.Duration{40 * day, 0}, 0, false, false},
		{"this node is ahead", 40 * day, []time.Duration{0, 0}, 0, true, true},
		{"this node is behind", -3 * time.Second, []time.Duration{0, 0}, 0, true, true},
		{"a tie, in which this node is ahead", day, []time.Duration{0, down}, 0, false, true},
		{"a tie, in which this node is behind", -day, []time.Duration{0, down}, 0, false, true},
		{"a tie, in which the other node is ahead", 0, []time.Duration{day, down}, 0, false, true},
		{"a tie, in which the other node is behind", 0, []time.Duration{-day, down}, 0, false, true},
		{"two of six respond", 0, []time.Duration{0, down, down, down, down}, 0, false, false},
		{"two of five are wrong", day, []time.Duration{day, 0, 0, 0}, 0, true, true},
	} {
		for _, restarts := range []bool{false, true} {
			t.Run(c.name, func(t *testing.T) {
				m := newMachine(t, timeguard.Options{InCluster: true, MaxOffset: 500 * ms})
				m.hear(make([]time.Duration, len(c.others))...)
				m.run(2 * hold)
				if m.offset = c.own; restarts {
					m.offset = 0
					m.restart(time.Minute, c.own)
					m.wantNear("Now before the first vote", m.Now(), -time.Minute)
				}
				m.hear(c.others...)
				m.run(2 * hold)
				m.wantNear("Now", m.Now(), c.want)
				if err := m.EndStart(); (err != nil) != c.outvoted {
					t.Errorf("EndStart: %v", err)
				}
				if alarms := m.Alarms(); (len(alarms) > 0) != c.alarm {
					t.Errorf("alarms: %v", alarms)
				}
			})
		}
	}
}

func TestGuard_nodeThatIsCutOffIgnoresItsStep(t *testing.T) {
	m := newMachine(t, timeguard.Options{InCluster: true, MaxOffset: time.Second})
	m.hear(0, 0)
	m.hear(down, down)
	m.offset = 40 * day
	m.wantNear("Now", m.Now(), 0)
	m.wantAlarms(timeguard.CodeWrong)
}

func TestGuard_stepOfTheMajorityIsHeld(t *testing.T) {
	m := newMachine(t, timeguard.Options{InCluster: true, MaxOffset: time.Second})
	m.hear(0, 0)
	m.offset = day
	m.hear(day, day)
	m.wantNear("Now", m.Now(), day)
	m.wantNear("Settled", m.Settled(m.Now()), 0)
	m.wantAlarms(timeguard.CodeStepped)
}

func TestGuard_EndStartWithoutVotes(t *testing.T) {
	m := newMachine(t, timeguard.Options{InCluster: true, MaxOffset: time.Second})
	m.hear(0, 0)
	m.restart(day, 0)
	m.hear(down, down)
	if err := m.EndStart(); err != nil {
		t.Fatal(err)
	}
	m.wantNear("Now", m.Now(), 0)
	m.wantNear("Settled", m.Settled(m.Now()), -day)
}

func TestGuard_ignoresAMajorityThatGoesBack(t *testing.T) {
	for _, own := range []time.Duration{0, -3 * day} {
		m := newMachine(t, timeguard.Options{InCluster: true, MaxOffset: time.Second})
		m.hear(0, 0)
		m.run(2 * hold)
		m.offset = own
		m.hear(-3*day, -3*day)
		m.wantNear("Now", m.Now(), 0)
		m.wantAlarms(timeguard.CodeWrong)
		m.run(hold + time.Minute)
		m.wantNear("Now after the hold", m.Now(), -3*day)
	}
}
