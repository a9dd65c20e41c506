package logthrottle

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAllow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var throttle Throttle
		for _, c := range []struct {
			name  string
			after time.Duration // the last one
			want  bool
		}{
			{"a", 0, true},
			{"a", time.Second, false},
			{"b", 0, true},
			{"a", Pause - time.Second - 1, false},
			{"a", 1, true},
			{"a", 1, false},
		} {
			time.Sleep(c.after)
			if got := throttle.Allow(c.name); got != c.want {
				t.Errorf("%s after %v: %v, want %v", c.name, c.after, got, c.want)
			}
		}
	})
}

// Who makes up ever new things to complain of does not fill the log.
func TestStrangersCannotFillTheLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var throttle Throttle
		for minute := range 3 {
			logged := 0
			for i := range 10 * maxLogged {
				if throttle.Allow(strconv.Itoa(minute) + "/" + strconv.Itoa(i)) {
					logged++
				}
			}
			if logged != maxLogged || len(throttle.logged) > maxLogged {
				t.Errorf("in minute %d, %d were logged, and %d are remembered", minute, logged, len(throttle.logged))
			}
			time.Sleep(Pause)
		}
	})
}

func TestLines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		w := &Lines{To: &log}
		for i := range 100 {
			fmt.Fprintf(w, "http: Accept error: no file for %d\n", i)
			fmt.Fprintf(w, "[WARN] memberlist: Rejected node %d\n", i%2)
		}
		want := "http: Accept error: no file for 0\n[WARN] memberlist: Rejected node 0\n[WARN] memberlist: Rejected node 1\n"
		if log.String() != want {
			t.Errorf("logged:\n%swant:\n%s", &log, want)
		}
	})
}
