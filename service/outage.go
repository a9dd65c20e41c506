package service

import (
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/errclass"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Commands that run in turn must not each wait a timeout for an unavailable key. So after the first such failure, the
// remaining keys are read together. The commands on those that are unavailable then fail without being sent.

// maxLostTimeouts is how many timeouts the failing commands of a batch may take. All further ones fail at once.
const maxLostTimeouts = 3

// outage is what a batch of commands knows about unavailable keys. The zero value knows of none.
type outage struct {
	// refusals has the error reply for each unavailable key, and last is the newest of them.
	refusals map[string]error
	last     error
	// lost is the time that commands have waited in vain.
	lost   time.Duration
	probed bool
}

func (o *outage) began() bool { return o.last != nil }

// note takes the result of an operation on a key, for which a command has waited since began.
func (o *outage) note(key []byte, err error, began time.Time) {
	if err == nil || errors.Is(err, kv.ErrNotFound) {
		return
	}
	code, _ := errclass.Of(err, false)
	if !errors.Is(code.Err, client.ErrUnavailable) && !errors.Is(code.Err, client.ErrTimeout) {
		return
	}
	if o.refusals == nil {
		o.refusals = map[string]error{}
	}
	o.last = command.Rejection(err)
	o.refusals[string(key)] = o.last
	o.lost += time.Since(began)
}

// check returns an error reply if the first of the remaining operations should not be sent.
func (o *outage) check(s *Session, remaining []kv.Op) error {
	if o.lost >= maxLostTimeouts*s.timeout {
		return o.last
	}
	if !o.probed {
		o.probed = true
		o.probe(s, remaining)
	}
	return o.refusals[string(remaining[0].Key)]
}

// probe reads the versions of the keys that are not known to be unavailable.
func (o *outage) probe(s *Session, ops []kv.Op) {
	var reads []kv.Op
	for i := range ops {
		if o.refusals[string(ops[i].Key)] == nil {
			reads = append(reads, opkind.NewRead(ops[i].Key, false))
		}
	}
	s.fetch.quiet = true
	s.fetch.stored = ops[0].Verb == kv.Put // A plain write replaces a claim, so it needs no executor.
	defer func() {
		s.fetch.quiet = false
		s.fetch.stored = false
	}()
	for i, reply := range s.performAll(reads) {
		o.note(reads[i].Key, reply.Err, time.Now())
	}
}
