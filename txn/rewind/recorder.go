package rewind

import (
	"bytes"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/txn/cache"
)

// Recorder is an executor's side of the protocol. It is safe for concurrent use.
type Recorder struct {
	advanceClock func(to uint64) uint64

	mu sync.Mutex // guards what follows
	// epoch is 0 until the executor serves.
	epoch uint64
	// floor is the lowest stamp that a further transaction may get.
	floor     uint64
	recent    recentKeys
	snapshots map[uint64]*savedKeys
}

// NewRecorder returns a recorder that refuses all requests until Start. advanceClock is that of the executor's node.
func NewRecorder(advanceClock func(to uint64) uint64) *Recorder {
	return &Recorder{advanceClock: advanceClock, snapshots: map[uint64]*savedKeys{}}
}

// Start must be called once the executor has completed its predecessor's commits.
func (r *Recorder) Start(epoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.epoch = epoch
	r.recent.completeSince = time.Now()
}

// Stamp returns the stamp of transactions that take effect now. They must have claimed the keys that they write.
func (r *Recorder) Stamp() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stamp()
}

func (r *Recorder) stamp() uint64 { return max(r.floor, r.advanceClock(r.floor)) }

// stayAbove gives all further transactions a higher stamp than this one.
func (r *Recorder) stayAbove(stamp uint64) {
	r.floor = max(r.floor, stamp+1)
	r.advanceClock(r.floor)
}

// Save must be called for the keys of a commit before the cache or any client has their new state. stampOf returns the
// stamp of the transaction that has written a key, and millis is the transactions' time.
func (r *Recorder) Save(keys []*cache.Key, millis int64, stampOf func(*cache.Key) uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	for _, k := range keys {
		if k.Next == nil {
			continue
		}
		r.recent.add(k.Entry.Key, now)
		for _, s := range r.snapshots {
			if s.needs(&k.Entry, k.Next, millis) {
				s.add(&k.Entry, stampOf(k))
			}
		}
	}
}

// Bytes returns about how much memory the saved keys take.
func (r *Recorder) Bytes() (total int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.snapshots {
		total += s.bytes
	}
	return total
}

// Expire closes the snapshots whose listings are past their deadline.
func (r *Recorder) Expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(r.snapshots, func(_ uint64, s *savedKeys) bool { return now.After(s.expires) })
}

// Answer serves the body of a format.RewindMessage. The answer is empty if that is for another executor, or for an unknown snapshot.
func (r *Recorder) Answer(body []byte) ([]byte, error) {
	req, err := decodeRequest(bytes.Clone(body))
	if err != nil {
		return nil, err
	}
	a, ok := r.serve(&req)
	if !ok {
		return nil, nil
	}
	return a.encode(), nil
}

func (r *Recorder) serve(req *request) (a answer, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.snapshots[req.snapshot]
	needsSnapshot := req.action == cut || req.action == collect
	otherEpoch := r.epoch == 0 || req.epoch != r.epoch
	if otherEpoch || (needsSnapshot && s == nil) {
		return answer{}, false
	}
	switch req.action {
	case probe:
		a.quietFor = time.Since(r.recent.lastChange(&req.span))
	case open, openAndCut:
		a.stamp = r.stamp()
		r.stayAbove(a.stamp)
		s = &savedKeys{span: req.span, withValues: req.withValues, onlyNames: req.onlyNames, expires: time.Now().Add(req.lifetime)}
		r.snapshots[req.snapshot] = s
		if req.action == openAndCut {
			s.cutAt(a.stamp)
		}
	case cut:
		r.stayAbove(req.stamp)
		s.cutAt(req.stamp)
	case collect:
		if req.stamp != math.MaxUint64 {
			r.stayAbove(req.stamp)
		}
		a.keys = s.within(&req.span, req.stamp)
		a.end = s.span.End()
	case forget:
		delete(r.snapshots, req.snapshot)
	}
	return a, true
}
