package redisapi

import (
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/watch/tracking"
)

// One invalidation can stand for several writes. So NOLOOP suppresses those of a script or MULTI only if its keys still
// had their tracked versions when it ran. To go on tracking a written key, the node must also know the new version,
// which only a job on one key returns.

// trackedJob is a script or EXEC of a connection that has tracking on. It implements service.Tracer.
type trackedJob struct {
	c *conn
	t *tracked
	// added has the keys that are tracked only for this job, so the client has not cached them.
	added map[string]bool
	// suppresses is set for NOLOOP, until a key turns out to have changed.
	suppresses bool
	// expectedKey is the last key for which Expect has returned a condition.
	expectedKey string
	// updatedKey and updated are zero unless the job has run as an update of one key.
	updatedKey string
	updated    tracking.State
}

// trace prepares for a script or EXEC. The caller must call end after it.
func (k *keyTracking) trace(r *row, args [][]byte) (end func()) {
	t := k.active
	if !t.reading && (!t.noLoop || t.broadcast) {
		return func() {}
	}
	j := &trackedJob{c: k.c, t: t, added: map[string]bool{}, suppresses: t.noLoop}
	if t.reading {
		keys := k.keysToTrack(nil, r, k.c.session.DB, args)
		for _, key := range keys {
			if !t.client.Tracks(string(key)) {
				j.added[string(key)] = true
			}
		}
		t.client.Track(k.c.ctx, keys)
	}
	t.holdInvalidations()
	k.c.session.Traced = j
	return func() {
		k.c.session.Traced = nil
		t.releaseInvalidations()
	}
}

func (j *trackedJob) Expect(key []byte) *kv.Condition {
	if !j.suppresses || j.added[string(key)] {
		return nil
	}
	state, isTracked := j.t.client.State(string(key))
	if !isTracked { // Its invalidation may be held, and is not due to this job.
		j.t.releaseInvalidations()
		j.t.holdInvalidations()
		return nil
	}
	j.expectedKey = string(key)
	unchanged := &kv.Condition{Matches: true, Match: []kv.Version{state.Version}}
	if state.Missing {
		unchanged.Tombstones = true
		unchanged.Since = j.c.s.cfg.Now().UnixMilli()
	}
	return unchanged
}

func (j *trackedJob) Unexpected() { j.suppresses = false }

func (j *trackedJob) Updated(key []byte, version kv.Version, missing bool) {
	j.updatedKey = string(key)
	j.updated = tracking.State{Version: version, Missing: missing}
}

func (j *trackedJob) Used(uses map[string]command.Use) {
	t := j.t
	for key := range j.added {
		if !j.tracksRead(uses[key]) {
			t.client.Forget(key)
		}
	}
	if j.resumes(uses[j.updatedKey]) {
		t.client.Resume(j.c.ctx, j.updatedKey, j.updated)
		t.to.dropHeld(func(c tracking.Change) bool { return c.Key == j.updatedKey && c.Version == j.updated.Version })
		delete(uses, j.updatedKey) // At the executor, the job may have used other keys too.
	}
	for key, use := range uses {
		switch read := j.tracksRead(use); {
		case read && !t.client.Tracks(key): // It was not declared, or has changed since.
			t.to.Invalidate(tracking.Change{Key: key})
		case !read && j.suppresses && use&command.UseChanged != 0:
			t.client.Forget(key)
			t.to.dropHeld(func(c tracking.Change) bool { return c.Key == key })
		}
	}
}

func (j *trackedJob) tracksRead(use command.Use) bool { return j.t.reading && use&command.UseRead != 0 }

// resumes reports whether the updated key stays tracked without an invalidation. Even a write that changes nothing can
// give it a new version.
func (j *trackedJob) resumes(use command.Use) bool {
	if j.updated.Missing && use&command.UseChanged != 0 {
		// If an attempt takes over 20 ms, rueidislock reads and deletes its key, and retries only after an invalidation.
		return false
	}
	mayStayCached := j.updatedKey == j.expectedKey && use&command.UseChanged == 0
	return j.suppresses && j.updated.Version.Written() && (j.tracksRead(use) || mayStayCached)
}
