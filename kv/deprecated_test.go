package kv

import (
	"context"
	"testing"
)

type forgetOnly struct {
	Store
	calls int
}

func (s *forgetOnly) Forget(context.Context) error {
	s.calls++
	return nil
}

func TestDeprecatedForgetterIsEmptied(t *testing.T) {
	t.Parallel()
	var s forgetOnly
	if err := EmptyAll(t.Context(), &s, 8); err != nil || s.calls != 1 {
		t.Errorf("EmptyAll called Forget %d times and returned %v; want 1 call and nil", s.calls, err)
	}
}
