package coordinator

import (
	"testing"
	"time"
)

func TestMemberCountsAsLateForTwiceAsLongAsItHasBeen(t *testing.T) {
	t.Parallel()
	const member = 1
	var late lateVoters
	start := time.Unix(0, 0)
	for _, step := range []struct {
		at      time.Duration
		isLate  bool
		avoided time.Duration
	}{
		{0, true, 0},
		{time.Second, true, 2 * time.Second},
		{time.Minute, true, maxLatePause},
		{2 * time.Minute, false, 0},
		{3 * time.Minute, true, 0},
	} {
		now := start.Add(step.at)
		late.note(member, step.isLate, now)
		end := now.Add(step.avoided)
		endsEarly := step.avoided > 0 && !late.has(member, end.Add(-time.Millisecond))
		if endsEarly || late.has(member, end) {
			t.Errorf("after the vote at %v, the member is not avoided for exactly %v", step.at, step.avoided)
		}
	}
}
