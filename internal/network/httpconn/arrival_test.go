package httpconn

import (
	"net"
	"testing"
	"time"
)

// What has waited to be read, as while the process was stopped, did not come when it was read.
func TestArrivalIsNotTooLate(t *testing.T) {
	t.Parallel()
	ours, theirs := net.Pipe()
	defer theirs.Close()
	c := newConn(ours)
	defer c.Close()
	var sent time.Time
	for range 3 {
		sent = time.Now()
		go func() { _, _ = theirs.Write([]byte("x")) }()
		if _, err := c.Read(make([]byte, 2)); err != nil {
			t.Fatal(err)
		}
	}
	if late := c.Arrival(time.Hour).Sub(sent); late > 0 {
		t.Errorf("what came has its time %v after it was sent", late)
	}
}
