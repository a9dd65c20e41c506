package migrate

import (
	"io"
	"testing"
	"time"
)

func TestLagIsMeasuredAgainstTheMasterOrUnknown(t *testing.T) {
	t.Parallel()
	now := time.Now()
	head := &masterHead{offset: 100, since: now.Add(-time.Minute), answered: now}
	if size, delay, err := head.lag(60, now); size != 40 || delay != time.Minute || err != nil {
		t.Errorf("behind: got %d bytes, %v, %v", size, delay, err)
	}
	if size, delay, err := head.lag(100, now); size != 0 || delay != 0 || err != nil {
		t.Errorf("caught up: got %d bytes, %v, %v", size, delay, err)
	}
	for _, h := range []*masterHead{nil, {answered: now.Add(-time.Minute)}, {answered: now, err: io.EOF}} {
		if _, _, err := h.lag(100, now); err == nil {
			t.Errorf("%+v: the lag is known", h)
		}
	}
}
