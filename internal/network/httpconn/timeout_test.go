package httpconn

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A Timeout is a context, as context.WithTimeout would have made it.
func TestTimeout(t *testing.T) {
	t.Parallel()
	type key struct{}
	synctest.Test(t, func(t *testing.T) {
		parent, cancel := context.WithTimeout(context.WithValue(t.Context(), key{}, 1), time.Hour)
		defer cancel()
		begin := time.Now()
		d := NewTimeout(parent, time.Time{}, time.Minute)
		if at, ok := d.Deadline(); !ok || !at.Equal(begin.Add(time.Minute)) || d.Err() != nil || d.Value(key{}) != 1 {
			t.Errorf("deadline %v, error %v", at, d.Err())
		}
		child, stop := context.WithCancel(d)
		defer stop()
		<-child.Done()
		if took := time.Since(begin); took != time.Minute || !errors.Is(child.Err(), context.DeadlineExceeded) ||
			!errors.Is(d.Err(), context.DeadlineExceeded) {
			t.Errorf("ended after %v: %v, %v", took, child.Err(), d.Err())
		}
		d.End()

		d = NewTimeout(parent, time.Time{}, 2*time.Hour)
		if at, _ := d.Deadline(); !at.Equal(begin.Add(time.Hour)) {
			t.Errorf("deadline %v is not the parent's", at)
		}
		done := d.Done()
		cancel()
		<-done
		if !errors.Is(d.Err(), context.Canceled) {
			t.Errorf("error %v", d.Err())
		}

		d = NewTimeout(t.Context(), time.Time{}, time.Minute)
		d.Deadline()
		time.Sleep(time.Second)
		if at, _ := d.Next().Deadline(); !at.Equal(time.Now().Add(time.Minute)) {
			t.Errorf("the next one ends at %v", at)
		}
		time.Sleep(time.Hour)
		if at, _ := d.Next().Deadline(); at.After(time.Now()) {
			t.Error("what follows a deadline that is long over has time")
		}

		d = NewTimeout(t.Context(), time.Time{}, time.Minute)
		d.End()
		<-d.Done()
		if !errors.Is(d.Err(), context.Canceled) {
			t.Errorf("after its end: %v", d.Err())
		}
	})
}
