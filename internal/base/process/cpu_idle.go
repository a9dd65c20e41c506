package process

import (
	"runtime"
	"runtime/metrics"
)

// IdleCPUs returns how many more goroutines could run at this moment without delaying others of this process. It briefly
// locks the scheduler, so it is not for each request.
func IdleCPUs() int {
	samples := [...]metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(samples[:])
	busy := int(samples[0].Value.Uint64() + samples[1].Value.Uint64())
	return max(0, runtime.GOMAXPROCS(0)-busy)
}
