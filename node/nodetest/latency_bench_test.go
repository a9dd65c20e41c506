package nodetest

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/skew"
)

// latencyWorkloads are the requests of BenchmarkNetworkLatency. Each gets a number that is never repeated.
var latencyWorkloads = []struct {
	name    string
	request func(conn *redisConn, n int) string
}{
	{"GET", func(conn *redisConn, n int) string {
		return conn.pipeline([]string{"GET", fmt.Sprint("key", n%latencyKeys)})[0]
	}},
	{"SET", func(conn *redisConn, n int) string {
		return conn.pipeline([]string{"SET", fmt.Sprint("key", n%latencyKeys), "value"})[0]
	}},
	{"INCR", func(conn *redisConn, n int) string {
		return conn.pipeline([]string{"INCR", fmt.Sprint("counter", n)})[0]
	}},
	{"MULTI", func(conn *redisConn, n int) string {
		return conn.multi([]string{"INCR", fmt.Sprint("a", n)}, []string{"INCR", fmt.Sprint("b", n)})
	}},
}

const latencyKeys = 1000

// BenchmarkNetworkLatency measures Redis requests on three nodes with a delay between them, in real time.
// Clients have no delay, and take turns at the nodes. docs/design/scale.md has the results.
func BenchmarkNetworkLatency(b *testing.B) {
	c := newTxnCluster(b, Options{Partitions: 256, Timeout: skew.Timeout, Transit: &Transit{}})
	for _, name := range three {
		c.Start(name)
	}
	c.AwaitSettled()
	for _, name := range three {
		c.Await("transactions on "+name, c.process(name).layer.Enabled)
	}
	for n := range latencyKeys {
		c.expect("OK", "n1", "SET", fmt.Sprint("key", n), "value")
	}
	c.Pass(6 * time.Second) // until the owners trust their own replicas
	var requests atomic.Int64
	for _, roundTrip := range []time.Duration{time.Millisecond, 30 * time.Millisecond} {
		// One direction has the whole delay, because a timer cannot wait for half a millisecond.
		for _, link := range [][2]string{{"n1", "n2"}, {"n2", "n3"}, {"n3", "n1"}, {"ping", "echo"}} {
			c.Network().Transit(link[0], link[1], Transit{Delay: roundTrip})
		}
		b.Run(fmt.Sprint(roundTrip, "/ping"), func(b *testing.B) { benchmarkPing(b, c.Network()) })
		for _, workload := range latencyWorkloads {
			for _, clients := range []int{1, 100} {
				b.Run(fmt.Sprint(roundTrip, "/", workload.name, "/clients=", clients), func(b *testing.B) {
					benchmarkClients(b, c, clients, func(conn *redisConn) string {
						return workload.request(conn, int(requests.Add(1)))
					})
				})
			}
		}
	}
}

// benchmarkPing measures the round trip that the network really has, because timers are late.
func benchmarkPing(b *testing.B, network *Network) {
	listener := network.Host("echo").Listen()
	defer listener.Close()
	conn, err := network.Host("ping").Dial(b.Context(), Addr("echo"))
	if err != nil {
		b.Fatal(err)
	}
	echo, err := listener.Accept()
	if err != nil {
		b.Fatal(err)
	}
	defer echo.Close()
	var echoing sync.WaitGroup
	defer echoing.Wait()
	defer conn.Close()
	echoing.Go(func() { io.Copy(echo, echo) })
	var took []time.Duration
	for packet := make([]byte, 1); b.Loop(); {
		began := time.Now()
		conn.Write(packet)
		if _, err := conn.Read(packet); err != nil {
			b.Fatal(err)
		}
		took = append(took, time.Since(began))
	}
	reportLatency(b, took)
}

// benchmarkClients makes b.N requests for each client.
func benchmarkClients(b *testing.B, c *txnCluster, clients int, request func(conn *redisConn) string) {
	took := make([][]time.Duration, clients)
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			var conns []*redisConn
			for _, name := range three {
				conn := c.dial(name)
				defer conn.close()
				conns = append(conns, conn)
			}
			for i := range b.N {
				began := time.Now()
				if reply := request(conns[(client+i)%len(conns)]); failed(reply) {
					b.Error(reply)
					return
				}
				took[client] = append(took[client], time.Since(began))
			}
		})
	}
	running.Wait()
	reportLatency(b, slices.Concat(took...))
}

func reportLatency(b *testing.B, took []time.Duration) {
	if len(took) == 0 {
		return
	}
	slices.Sort(took)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "median-ms")
	b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "p99-ms")
	b.ReportMetric(float64(len(took))/b.Elapsed().Seconds(), "requests/s")
}
