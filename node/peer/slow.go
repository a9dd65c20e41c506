package peer

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
)

// A slow node still responds often enough to pass the checks in suspect.go. As in cutoff.go, the node diagnoses
// itself, so that all its peers act on the same verdict:
//
//  1. Each node times its probes of a few members, and compares its delays with theirs (slow_probe.go).
//  2. While it finds itself slow, each of its replies says so. Callers then prefer other nodes.
//  3. Callers probe a slow peer every second, so they learn of its recovery without giving it work.

// transferEffect is how long a transfer may still fill a link after its last progress.
const transferEffect = 2 * time.Second

// ownSpeed is what a node knows about its own speed. It is safe for concurrent use.
type ownSpeed struct {
	verdict atomic.Pointer[slowness.Verdict] // It is nil while the node is healthy.
	delays  atomic.Pointer[slowness.Delays]  // It is nil before the first measurement.
	doubt   chan struct{}                    // It is signaled when a call or a probe is late, to make probes more frequent.
	uploads uploads

	longWork atomic.Pointer[time.Time] // It is the time of the last NoteLongWork, or nil.
}

// NoteLongWork says that the node is working on one long task that its peers do not have. While that counts in its
// measurements, waiting for a CPU does not make a healthy node slow.
func (d *Directory) NoteLongWork() { d.speed.longWork.Store(new(time.Now())) }

// hasLongWork reports whether a healthy node's delays may be due to such a task.
func (d *Directory) hasLongWork(now time.Time) bool {
	at := d.speed.longWork.Load()
	return at != nil && now.Sub(*at) <= slowness.Window && d.Slowness() == nil
}

// Slow reports whether the peer's last reply said that it is much slower than the other members.
func (c *Client) Slow() bool { return c.slow.Load() }

// noteSlow records whether a reply reported the peer as slow. It writes the flag only on a change, to avoid cache
// contention with the requests that read it.
func (c *Client) noteSlow(slow bool) {
	if c.slow.Load() != slow {
		c.slow.Store(slow)
	}
}

// Slowness returns why this node considers itself slow, or nil if it does not. Peers route work away from a
// slow node. It is for package node, and the caller must not change the result.
func (d *Directory) Slowness() *slowness.Verdict { return d.speed.verdict.Load() }

// WatchSpeed keeps [Directory.Slowness] up to date until ctx is done. storeLatency returns the current latency of
// a small durable write. recovered is called just before the node stops reporting itself as slow.
func (d *Directory) WatchSpeed(ctx context.Context, storeLatency func() time.Duration, recovered func()) error {
	p := prober{d: d, storeLatency: storeLatency}
	var tracker slowness.Tracker
	for p.awaitRound(ctx) {
		m := p.measure(time.Now())
		d.speed.delays.Store(new(m.Delays()))
		d.setVerdict(tracker.Update(time.Now(), &m), recovered)
		p.sendProbes()
	}
	return nil
}

func (d *Directory) setVerdict(verdict *slowness.Verdict, recovered func()) {
	log := loggerOr(d.cfg.Logger)
	wasSlow := d.Slowness() != nil
	switch {
	case verdict != nil && !wasSlow:
		log.Warn("this node is much slower than its peers, which take over its work", "reason", verdict.String())
	case verdict == nil && wasSlow:
		log.Info("this node is no longer slow, and takes its work back")
		recovered()
	}
	d.speed.verdict.Store(verdict)
}

// checkReplicaCalls looks for replicas that keep this node waiting. Occasional packet loss shows in calls
// much sooner than in routine probes.
func (d *Directory) checkReplicaCalls(now time.Time) {
	for _, l := range *d.links.Load() {
		lanes := l.lanes.all()
		age := l.age(now)
		waited := max(lanes[ReplicaReads].silent(age), lanes[ReplicaWrites].silent(age))
		if waited > probeEvery && waited < suspectAfter {
			d.noteLate(l.Client, now)
		}
	}
}

// transferring reports whether a large transfer from or to this node may be filling its link.
func (d *Directory) transferring(now time.Time) bool {
	for _, l := range *d.links.Load() {
		if now.Sub(l.LastTransfer()) < transferEffect {
			return true
		}
	}
	return d.speed.uploads.recent(now)
}

// uploads tracks the large replies that this node's Server sends. Client.LastTransfer does not cover them.
type uploads struct {
	mu     sync.Mutex // It guards the fields below.
	active int
	ended  time.Time
}

func (u *uploads) begin() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.active++
}

func (u *uploads) end() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.active--
	u.ended = time.Now()
}

func (u *uploads) recent(now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.active > 0 || now.Sub(u.ended) < transferEffect
}
