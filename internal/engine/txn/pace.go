package txn

import (
	"math"
	"time"
)

const (
	// claimsPerStep is how many keys a background run claims in one batch at first.
	claimsPerStep = 128
	// slowStep is the duration from which such steps take a large part of timePerKey.
	slowStep = claimsPerStep * timePerKey / 4
)

// pace sizes the steps in which a background run claims its keys. Other requests wait for each step. So
// steps grow only if they are slow and more keys hardly make them slower, as when round trips dominate.
type pace struct {
	keys     int // of the next step
	shortest time.Duration
}

func newPace() pace { return pace{claimsPerStep, math.MaxInt64} }

func (p *pace) submit(g *background, body func(*Tx)) error {
	began := time.Now()
	err := g.submit(&step{body: func(tx *Tx) []byte { body(tx); return nil }}, nil)
	p.observe(time.Since(began))
	return err
}

func (p *pace) observe(took time.Duration) {
	switch p.shortest = min(p.shortest, took); {
	case took > 2*p.shortest || p.shortest < slowStep:
		p.keys = max(p.keys/2, claimsPerStep)
	case took <= p.shortest+p.shortest/2:
		p.keys = min(2*p.keys, maxKeys)
	}
}
