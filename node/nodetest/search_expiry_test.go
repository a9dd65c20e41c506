package nodetest

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// expiringValue is a key or a hash field that was written once, with an absolute expiry.
type expiringValue struct {
	read         []string // the command that returns it
	expires      time.Time
	acknowledged bool
}

// startExpiry writes keys and hash fields with TTLs. None may vanish early, be read late, or return.
func (s *search) startExpiry() workload {
	var written []expiringValue
	cs := s.newClients(nil, s.plan.pace/2)
	cs.repeat(0, func(dice *rand.Rand, through string) {
		if len(written) > 0 && dice.IntN(3) > 0 {
			recent := written[max(0, len(written)-6):]
			v := oneOf(dice, recent...)
			began := time.Now()
			s.checkExpiry(v, began, s.do(through, v.read...))
			return
		}
		name := fmt.Sprint("expiring", len(written))
		expires := time.Now().Add(within(dice, 12*s.plan.pace)).Truncate(time.Millisecond)
		at := fmt.Sprint(expires.UnixMilli())
		conn := s.dial(through)
		defer conn.close()
		if dice.IntN(2) == 0 {
			reply := conn.pipeline([]string{"SET", name, "v", "PXAT", at})[0]
			written = append(written, expiringValue{[]string{"GET", name}, expires, reply == "OK"})
		} else {
			reply := conn.multi([]string{"HSET", "fields", name, "v"}, []string{"HPEXPIREAT", "fields", at, "FIELDS", "1", name})
			written = append(written, expiringValue{[]string{"HGET", "fields", name}, expires, reply == "[1 [1]]"})
		}
	})
	return workload{clients: cs, verify: func() {
		for _, v := range written {
			began := time.Now()
			s.checkExpiry(v, began, s.mustAnswer(v.read...))
		}
	}}
}

// checkExpiry checks the reply to a read that has just ended.
func (s *search) checkExpiry(v expiringValue, began time.Time, reply string) {
	slack := s.plan.skew + time.Millisecond
	isField := v.read[0] == "HGET"
	mayBeLost := s.plan.runs("eviction") || s.mayHaveLost(v.read[1]) || isField && s.mayHaveLostTransactions()
	mustExist := v.acknowledged && time.Until(v.expires) > slack && !mayBeLost
	mustBeGone := began.Sub(v.expires) > slack
	switch {
	case reply == "nil" && mustExist:
		s.t.Errorf("%q finds nothing %v before the expiry", v.read, time.Until(v.expires))
	case reply == "v" && mustBeGone:
		s.t.Errorf("%q finds the value %v after the expiry", v.read, began.Sub(v.expires))
	}
}
