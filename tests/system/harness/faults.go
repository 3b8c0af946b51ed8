package harness

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/internal/testhook/failpoint"
	"github.com/kalamdb/kalamdb-go/internal/testkit/blackbox"
)

// Fault is something that happens to the servers. On a single server, the faults of links affect
// the link to its clients, and a change of members first makes it a cluster.
type Fault string

// The faults. Each outage.Kind is one too.
const (
	None        Fault = "none"
	Kill        Fault = "kill"         // a node crashes, and sometimes again while it starts
	KillAll     Fault = "kill-all"     // all nodes crash at once
	KillRedis   Fault = "kill-redis"   // the storage engine's Redis crashes
	Failpoint   Fault = "failpoint"    // nodes crash at a step of moving rows; see also At
	Restart     Fault = "restart"      // a node stops cleanly
	Pause       Fault = "pause"        // a node hangs with open connections
	PauseLeader Fault = "pause-leader" // the leaders of the system and shared shards hang in turn
	Clock       Fault = "clock"        // a node crashes, and starts with its clock ahead
	FullDisk    Fault = "full-disk"    // another program fills a node's disk
	Partition   Fault = "partition"    // a node is cut off from the others, but not from clients
	Isolate     Fault = "isolate"      // a node is cut off from clients too
	OneWay      Fault = "one-way"      // a node's links are cut in one direction
	Delay       Fault = "delay"        // a node's links are slow
	Loss        Fault = "loss"         // a node's links lose packets
	NewAddress  Fault = "new-address"  // a node vanishes, and starts at another address
	MoveLeader  Fault = "move-leader"  // an operator moves leaders and truncates the logs
	Split       Fault = "split"        // the shards are doubled; a node may crash meanwhile
	Join        Fault = "join"         // a node joins
	Leave       Fault = "leave"        // the oldest node leaves; another joins first if it must
	Replace     Fault = "replace"      // the oldest node is lost with its disk
	Release     Fault = "release"      // a node changes its release; all start with the previous one
)

var (
	networkFaults    = append([]Fault{Partition, Isolate, OneWay, Delay, Loss}, outageFaults()...)
	membershipFaults = []Fault{Join, Leave, Replace}
)

// Faults returns the faults that apply to the default storage engine.
func Faults() []Fault {
	return slices.Concat([]Fault{Kill, KillAll, Failpoint, Restart, Pause, PauseLeader, Clock,
		ClockStep, FullDisk, MoveLeader, Split, Release}, networkFaults, membershipFaults, syncFaults)
}

// At returns the fault that crashes nodes at one failpoint. For failpoint.RetainPurged, all clocks
// first jump ahead by ClockJump, so that there is history to purge. For a step of a split, the
// shards are doubled.
func At(p failpoint.Point) Fault { return Failpoint + ":" + Fault(p) }

func (f Fault) kind() Fault {
	kind, _, _ := strings.Cut(string(f), ":")
	return Fault(kind)
}

// ClockJump is twice the shortest history that a server can keep.
const ClockJump = 2 * time.Minute

const (
	maxClockOffset = 400 * time.Millisecond // below cluster.max_clock_offset
	failpointLimit = 10 * time.Second       // for a node to reach a failpoint
)

// Unavailable returns the faults that this machine can't cause, with the reasons.
func (c Config) Unavailable() map[Fault]error {
	reasons := map[Fault]error{}
	if c.Former == "" {
		reasons[Release] = errors.New("there is no server of the previous release")
	}
	w, err := newNetwork(1, 0)
	if err == nil {
		err = w.close()
	}
	for _, f := range networkFaults {
		if err != nil {
			reasons[f] = err
		}
	}
	dir, err := os.MkdirTemp(c.TempDir, "kalamdb-system-")
	if err == nil {
		if err = smallDisk(dir, diskBytes); err == nil {
			err = dropDisk(dir)
		}
		err = errors.Join(err, os.Remove(dir))
	}
	if err != nil {
		reasons[FullDisk] = err
	}
	return reasons
}

// strike is one fault in progress.
type strike struct {
	*Env
	phase int
	fault Fault
	node  *Node
	rand  *rand.Rand
}

// cause causes a phase's fault and heals it.
func (e *Env) cause(ctx context.Context, phase int) {
	s := strike{Env: e, phase: phase, fault: e.Faults[phase], rand: e.Rand("fault", phase)}
	if s.fault == None {
		return
	}
	s.node = e.Members()[s.rand.IntN(len(e.Members()))]
	_ = retry.Sleep(ctx, s.upTo(5*time.Millisecond)) // lets an operation get under way
	e.calm.Lock()
	defer e.calm.Unlock()
	if e.abortOn(ctx, "a server exited", e.checkRunning()); ctx.Err() != nil {
		return
	}
	e.faults.Add(1)
	if s.fault.kind() != Failpoint { // which counts only if a node reaches it
		e.Count("fault "+string(s.fault), 1)
	}
	e.Logf("-- fault %s, node %d", s.fault, s.node.ID)
	err := s.run(ctx)
	if err == nil {
		err = s.heal(ctx)
	}
	e.abortOn(ctx, "fault "+string(s.fault), err)
	e.start(ctx, "recover", func(h Hooks) func(context.Context) error { return h.Recover })()
	e.Logf("-- healed")
}

func (s strike) upTo(d time.Duration) time.Duration {
	return time.Duration(s.rand.Int64N(int64(d)))
}

// last waits for as long as the fault lasts. In a cluster, that is often longer than an election.
func (s strike) last(ctx context.Context) {
	d := 500*time.Millisecond + s.upTo(5500*time.Millisecond)
	if s.node.cluster == nil {
		d /= 10
	}
	_ = retry.Sleep(ctx, d)
}

func (s strike) run(ctx context.Context) error {
	switch n := s.node; s.fault.kind() {
	case Kill:
		return s.kill(ctx)
	case KillAll:
		s.killAll()
	case KillRedis:
		s.redis.Kill()
		return s.redis.Restart(ctx)
	case Failpoint:
		return s.crashAtFailpoint(ctx)
	case Restart:
		return n.Stop()
	case Pause:
		err := n.Pause()
		s.last(ctx)
		return errors.Join(err, n.Resume())
	case PauseLeader:
		return errors.Join(s.pauseLeader(ctx, "system tables"), s.pauseLeader(ctx, "shared tables"))
	case Clock:
		n.Kill()
		n.ahead = s.upTo(maxClockOffset)
	case ClockStep:
		return s.stepClock(ctx)
	case FullDisk:
		return s.fillDisk(ctx)
	case FailedSync, HungSync, LostSync:
		return s.causeSyncFault(ctx)
	case Partition, Isolate, OneWay, Delay, Loss:
		s.damageLinks()
		s.last(ctx)
		s.network.heal()
	case MoveLeader:
		return s.moveLeader(ctx, n)
	case Split:
		return s.split(ctx)
	case Join:
		return s.grow(ctx, max(Replicas, len(s.Members())+1))
	case Leave:
		return s.leave(ctx)
	case Replace:
		return s.replace(ctx)
	case Release:
		return s.changeRelease(ctx, s.phase, n)
	default:
		return s.causeOutage(ctx)
	}
	return nil
}

// longestElection is the time after which the others have replaced a silent leader.
const longestElection = 2 * time.Second

// pauseLeader pauses the leader of a shard until the others have gone on without it.
func (s strike) pauseLeader(ctx context.Context, holds string) error {
	if err := s.Settle(ctx); err != nil {
		return err
	}
	rows, err := s.Client("pause", "").Rows(ctx,
		"SELECT COALESCE(leader, wanted_leader) FROM system.shards WHERE holds = $1", holds)
	if err != nil || len(rows) != 1 {
		return errors.Join(err, fmt.Errorf("found the leaders %v of the %s", rows, holds))
	}
	n := s.node // a single server leads all shards, under any number
	for _, member := range s.Members() {
		if strconv.Itoa(member.ID) == rows[0][0] {
			n = member
		}
	}
	s.Logf("-- pausing node %d, the leader of the %s", n.ID, holds)
	if err = n.Pause(); n.cluster != nil {
		_ = retry.Sleep(ctx, longestElection)
	}
	s.last(ctx)
	return errors.Join(err, n.Resume())
}

// heal waits until all nodes serve again. Only a node with a full disk may have exited by itself.
func (s strike) heal(ctx context.Context) error {
	err := s.StartAll(ctx)
	if s.fault == FullDisk && s.node.cluster != nil && s.node.exited() {
		s.Count("exits on a full disk", 1)
		s.node.Kill()
		err = s.StartAll(ctx)
	}
	if err != nil {
		return err
	}
	return s.Settle(ctx)
}

// checkRunning returns an error if a member has exited by itself.
func (e *Env) checkRunning() error {
	for _, n := range e.Members() {
		if n.exited() {
			return fmt.Errorf("node %d has exited:\n%s", n.ID, n.Tail(60))
		}
	}
	return nil
}

func (e *Env) killAll() {
	for _, n := range e.Members() {
		n.Kill()
	}
}

func (s strike) kill(ctx context.Context) error {
	s.node.Kill()
	if s.last(ctx); s.rand.IntN(2) == 0 {
		return nil
	}
	defer s.node.Kill()
	err := s.launch(s.node)
	s.last(ctx)
	return errors.Join(err, s.checkRunning())
}

// crashAtFailpoint restarts all nodes so that each crashes at a step: first the one that does the
// work, and then those that take it over.
func (s strike) crashAtFailpoint(ctx context.Context) error {
	points := []failpoint.Point{failpoint.SegmentPending, failpoint.SegmentWriting,
		failpoint.SegmentUploaded, failpoint.SegmentThere, failpoint.SegmentSwapped,
		failpoint.SweepDying, failpoint.SweepDeleted}
	point := points[s.rand.IntN(len(points))]
	if _, name, ok := strings.Cut(string(s.fault), ":"); ok {
		point = failpoint.Point(name)
	}
	if strings.HasPrefix(string(point), "split_") {
		return s.crashInSplit(ctx, point)
	}
	if s.killAll(); point == failpoint.RetainPurged {
		s.ahead.Add(int64(ClockJump))
	}
	defer s.killAll()
	setting := fmt.Sprintf("FAILPOINT=%s:%d", point, 1+s.rand.IntN(3))
	for _, n := range s.Members() {
		if err := s.launch(n, setting); err != nil {
			return err
		}
	}
	// On a busy machine, the start alone may take longer than failpointLimit.
	starting, stop := context.WithTimeout(ctx, Patience)
	defer stop()
	for s.checkRunning() == nil && starting.Err() == nil && !blackbox.Healthy(starting, s.node.URL) {
		_ = retry.Sleep(starting, retryPause)
	}
	limited, cancel := context.WithTimeout(ctx, failpointLimit)
	defer cancel()
	for s.checkRunning() == nil && limited.Err() == nil {
		_ = retry.Sleep(limited, retryPause)
	}
	s.last(ctx)
	for _, n := range s.Members() {
		if n.exited() {
			if !n.wasKilled(ctx) {
				return s.checkRunning()
			}
			s.Count("fault "+string(Failpoint), 1)
			s.Count("fault "+string(At(point)), 1)
		}
		n.Kill()
	}
	return nil
}

func (s strike) damageLinks() {
	var others []int
	for _, n := range s.Members() {
		if n != s.node {
			others = append(others, n.ID)
		}
	}
	if len(others) == 0 || s.fault == Isolate {
		others = append(others, Clients)
	}
	outgoing := s.rand.IntN(2) == 0
	for _, other := range others {
		c := condition{cut: true}
		switch s.fault {
		case Delay:
			c = condition{delay: 20*time.Millisecond + s.upTo(300*time.Millisecond)}
		case Loss:
			c = condition{loss: 0.05 + 0.25*s.rand.Float64()}
		}
		if s.fault != OneWay || outgoing {
			s.network.set(s.node.ID, other, c)
		}
		if s.fault != OneWay || !outgoing {
			s.network.set(other, s.node.ID, c)
		}
	}
}

func (s strike) fillDisk(ctx context.Context) error {
	f, err := os.Create(filepath.Join(s.node.disk, "filler"))
	if err != nil {
		return err
	}
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = nil
	}
	s.last(ctx)
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}
