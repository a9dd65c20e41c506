package nodetest

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	rediscommand "github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
)

// idleBus adds a notification layer that nobody uses, unless it is nil.
type idleBus struct {
	life *life
	bus  *notify.Bus
}

func (l idleBus) start() {
	if l.bus != nil {
		l.bus.Attach(l.life.node.AttachNotifications(l.bus))
	}
}

func (idleBus) stop() {}

// notifyingNode is a node whose only engine is a bus, which may be nil.
type notifyingNode struct {
	*node.Node
	bus *notify.Bus
}

func (n notifyingNode) Engines() service.Engines {
	return service.Engines{Transactions: txn.Unavailable(node.ErrNotReady), Notifications: n.bus}
}

// sessionWith returns a session of a node in memory, which has a bus or none.
func sessionWith(b *testing.B, bus *notify.Bus) *service.Session {
	n := New(b, Options{Nodes: []string{"n1"}, Replicas: 1, extend: func(l *life, cfg *node.Config) layer {
		commands := txn.Config{Programs: map[string]txn.Program{}, Changes: map[string]txn.Change{}, Shrinks: map[string]bool{}}
		rediscommand.AddNotifying(&commands, bus)
		cfg.Functions = commands.Bounded
		return idleBus{l, bus}
	}}).Node("n1")
	s := service.New(service.Config{
		Limits: service.Limits{Key: 1024, Value: 1024}, Memory: clientmem.New(budget.New(1<<30), time.Minute), Timeout: time.Minute, Now: n.Now,
	}, notifyingNode{n, bus})
	return s.Open(b.Context(), new(clientmem.Room), auth.Cluster)
}

// BenchmarkWriteWithoutNotifications is BenchmarkWriteWithoutWatchers for commands and the notification layer.
func BenchmarkWriteWithoutNotifications(b *testing.B) {
	for _, text := range []string{"set key value EX 1000", "incr key", "hset key field value"} {
		args := bytes.Fields([]byte(text))
		all := rediscommand.All()
		job := service.Job{Args: args, Data: &all[slices.IndexFunc(all, func(c rediscommand.Command) bool { return c.Name == string(args[0]) })]}
		b.Run(job.Data.Name, func(b *testing.B) {
			const writes = 200
			sessions := [2]*service.Session{sessionWith(b, nil), sessionWith(b, notify.NewBus(hclog.NewNullLogger()))}
			var ratios []float64
			for b.Loop() {
				var took [2]time.Duration
				for turn := range 2 {
					at, began := (turn+len(ratios))%2, time.Now()
					for range writes {
						if _, err := sessions[at].Run(service.PerKey, &job, nil); err != nil {
							b.Fatal(err)
						}
					}
					took[at] = time.Since(began)
				}
				ratios = append(ratios, float64(took[1])/float64(took[0]))
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "with/without")
			b.ReportMetric(float64(b.Elapsed())/float64(2*writes*len(ratios)), "ns/op")
		})
	}
}
