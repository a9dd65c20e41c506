package service

import (
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Tracer learns how a script or MULTI has used its keys, for client-side caching. All keys are stored keys.
type Tracer interface {
	// Expect returns a condition to check atomically with the job, or nil. The job runs even if that is false.
	Expect(key []byte) *kv.Condition
	// Unexpected reports that a condition was false.
	Unexpected()
	// Updated reports the state in which a job on one key has left it.
	Updated(key []byte, version kv.Version, missing bool)
	// Used reports that the job has finished. uses is nil for a MULTI on one key.
	Used(uses map[string]command.Use)
}

// performTraced is performAll that reports a single update to the session's tracer.
func (s *Session) performTraced(ops []kv.Op) []node.Reply {
	if s.Traced == nil || len(ops) != 1 || ops[0].Verb != kv.Update || ops[0].If != nil {
		return s.performAll(ops)
	}
	op := ops[0]
	op.If = s.Traced.Expect(op.Key)
	replies := s.performAll([]kv.Op{op})
	if errors.Is(replies[0].Err, kv.ErrPrecondition) && !command.MayHaveWritten(&op, &replies[0]) {
		s.Traced.Unexpected()
		return s.performAll(ops)
	}
	if r := &replies[0].Result; r.Err == nil && !command.Declined(&op, r) {
		s.Traced.Updated(op.Key, r.Entry.Version, r.Entry.Deleted)
	}
	return replies
}

// executeTraced is execute that checks what the session's tracer expects of the job's declared keys.
func (s *Session) executeTraced(job *command.Job, keys int) (command.Outcome, error) {
	if s.Traced == nil {
		return s.execute(job, keys, nil)
	}
	guarded := *job
	guarded.Watches = slices.Clip(job.Watches)
	for db, key := range job.DeclaredKeys() {
		stored := db.Key(key)
		if expected := s.Traced.Expect(stored); expected != nil {
			guarded.Watches = append(guarded.Watches, command.Watch{Key: stored, Unchanged: expected})
		}
	}
	done, err := s.execute(&guarded, keys, nil)
	if errors.Is(err, kv.ErrPrecondition) && len(guarded.Watches) > len(job.Watches) {
		s.Traced.Unexpected()
		return s.execute(job, keys, nil)
	}
	return done, err
}
