package roundtrips

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// replying returns two nodes that give one reply to every pipeline. Node 0 takes one unit, and node 1 two.
func replying(reply string) *Cluster {
	return &Cluster{Nodes: 2, Unit: time.Second, Pause: time.Second, Dial: func(node int) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			for {
				if _, err := server.Read(make([]byte, 4096)); err != nil {
					return
				}
				time.Sleep(time.Duration(node+1) * time.Second)
				io.WriteString(server, reply)
			}
		}()
		return client, nil
	}}
}

func TestMeasuresInUnitsWithoutPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		result, err := replying("+OK\r\n").Measure(t.Context(), Workload{Run: setKey}, Load{Clients: 4, Each: 5})
		if err != nil {
			t.Fatal(err)
		}
		if len(result) != 16 || result.Mean() != 1.5 || result.At(0).Quantile(1) != 1 {
			t.Errorf("got %v, want 8 samples of 1 at node 0, and 8 of 2 at node 1", result)
		}
	})
}

func TestChecksRepliesInsideTransactions(t *testing.T) {
	t.Parallel()
	for exec, valid := range map[string]bool{"*2\r\n:0\r\n:7": true, "*2\r\n-ERR\r\n:7": false, "*1\r\n:0": false, "*-1": false} {
		synctest.Test(t, func(t *testing.T) {
			c := replying("+OK\r\n+QUEUED\r\n+QUEUED\r\n" + exec + "\r\n")
			if _, err := c.Measure(t.Context(), Workload{Run: enqueue}, Load{Clients: 1, Each: 1}); (err == nil) != valid {
				t.Errorf("EXEC replied %q: got the error %v", exec, err)
			}
		})
	}
}
