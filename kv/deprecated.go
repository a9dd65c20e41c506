package kv

import "context"

// Drop is the former name of [Purge].
//
// Deprecated: Use [Purge].
const Drop = Purge

// Mortal is the former name of [LossNotifier].
//
// Deprecated: Use [LossNotifier].
type Mortal = LossNotifier

// Forgetter is a [Truncater] with the former method name. Nodes accept either.
//
// Deprecated: Implement [Truncater].
type Forgetter interface {
	Forget(ctx context.Context) error
}

// AsTruncater returns s as a [Truncater] if it implements that or [Forgetter].
func AsTruncater(s Store) (Truncater, bool) {
	switch s := s.(type) {
	case Truncater:
		return s, true
	case Forgetter:
		return forgetTruncater{s}, true
	}
	return nil, false
}

type forgetTruncater struct{ Forgetter }

func (f forgetTruncater) Truncate(ctx context.Context) error { return f.Forget(ctx) }
