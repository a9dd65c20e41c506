package peer

import (
	"errors"
	"sync/atomic"
	"time"
)

// A node whose own connections fail, as behind a wrong firewall rule, still answers probes and gossip.
// It can serve as a replica, but cannot coordinate or run transactions, and only the node itself can tell:
//
//  1. It is cut off while it reaches no majority of the members. A member is unreachable if it is
//     down, or has ignored probes for suspectAfter.
//  2. Each of its replies says so. Callers then prefer other nodes, and abandon the calls that need
//     a third node, as if it were paused.
//  3. A caller that is cut off itself ignores that, because it could do no better.

var errCutOff = errors.New("it cannot reach a majority of the members")

// CutOff reports whether this node is unable to reach a majority of the members.
func (d *Directory) CutOff() bool { return d.cutOff.Load() }

func (d *Directory) setCutOff(cutOff bool) {
	was := d.cutOff.Swap(cutOff)
	if was == cutOff {
		return
	}
	switch log := loggerOr(d.cfg.Logger); {
	case cutOff && len(d.pool.View().Network().Stopped) > 0: // The whole cluster may be shutting down.
		log.Info("a majority of the members has stopped or is unreachable")
	case cutOff:
		log.Warn("cannot reach the peer ports of a majority of the members")
	default:
		log.Info("a majority of the members is reachable again")
	}
}

// reachability tracks how long each member has been unresponsive. Each check adds probeEvery instead of the
// elapsed time, so that a pause of this process is not blamed on the members.
type reachability struct {
	removed func(storage uint64) bool // see ClientConfig.Removed
	members map[*Client]*observed
	silent  time.Duration // time since any member last sent data
}

type observed struct {
	heard  int64         // the last result of lastHeard
	silent time.Duration // how long a reply has been outstanding
}

// check runs every probeEvery, and reports whether this node fails to reach a majority. It probes unresponsive
// members, and sends nothing in a healthy cluster.
func (r *reachability) check(links map[string]*link, now time.Time) bool {
	members := 1
	reached := 1
	probeAll := false
	r.silent += probeEvery
	for _, l := range links {
		if !r.counts(l) {
			continue
		}
		members++
		if l.down {
			continue
		}
		if r.observe(l.Client, now).silent < suspectAfter {
			reached++
		}
	}
	for c, o := range r.members {
		if l := links[c.name]; l == nil || l.Client != c || !r.counts(l) {
			delete(r.members, c)
		} else if !l.down && o.silent > 0 && r.silent > 0 && o.silent <= r.silent+probeEvery {
			probeAll = true // no other member has answered meanwhile, so the fault may be here
		}
	}
	for c, o := range r.members {
		// A member that is down keeps its record: gossip may revive it while its peer port stays unreachable.
		if (probeAll || o.silent > 0 || c.CutOff()) && !links[c.name].down {
			c.probe()
		}
	}
	return reached <= members/2
}

// counts reports whether a link's node counts toward the majority. Stale gossip may still describe a removed node
// as a member.
func (r *reachability) counts(l *link) bool {
	return l.member && (r.removed == nil || !r.removed(l.storage))
}

func (r *reachability) observe(c *Client, now time.Time) *observed {
	o := r.members[c]
	if o == nil {
		o = &observed{}
		r.members[c] = o
	}
	switch heard := c.lastHeard(); {
	case heard != o.heard:
		o.heard = heard
		o.silent = 0
		r.silent = 0
	case o.silent > 0, c.failed.Load() > heard, c.Silent(now) > probeEvery/2:
		o.silent += probeEvery
	}
	return o
}

// cutOffReports tracks a run of consecutive replies in which the peer reported that it cannot reach a majority.
// first and last are the times of the run's ends, as returned by Client.age. first is 0 if the latest reply had no
// such report.
type cutOffReports struct{ first, last atomic.Int64 }

func (r *cutOffReports) note(cutOff bool, age int64) {
	if cutOff {
		r.last.Store(age)
		r.first.CompareAndSwap(0, age)
	} else if r.first.Load() != 0 {
		r.first.Store(0)
	}
}

// CutOff reports whether the peer's last reply said that it cannot reach a majority of the members. It returns
// false if this node cannot reach a majority either.
func (c *Client) CutOff() bool {
	return c.reports.first.Load() != 0 && (c.cfg.cutOff == nil || !c.cfg.cutOff.Load())
}

// cannotServe reports whether a lane's calls need a third node, and the peer is still cut off. One report
// is not enough: it may be old, or this node may have been the one that did not answer.
func (c *Client) cannotServe(lane Lane) bool {
	if !c.CutOff() || lane.ofReplicas() || lane == Messages {
		return false
	}
	last := c.reports.last.Load()
	return last-c.reports.first.Load() >= int64(probeEvery) && c.age(time.Now())-last <= int64(2*probeEvery)
}
