package redisapi

import (
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/process"
)

// probeRows returns the commands that only dashboards and exporters send.
func probeRows() []*row {
	return []*row{
		define("acl|whoami", 2, aclWhoAmI, 0, "Returns the name of the connection's token."),
		define("module|list", 2, moduleList, 0, "Returns an empty list: modules are not supported."),
		define("latency|latest", 2, latencyLatest, 0, "Returns this node's latest and worst latency spikes."),
		define("latency|history", 3, latencyHistory, 0, "Returns this node's recent latency spikes."),
		define("latency|reset", -2, latencyReset, 0, "Clears this node's latency spikes."),
		define("latency|doctor", 2, latencyDoctor, 0, "Summarizes this node's latency spikes."),
		define("latency|histogram", -2, latencyHistogram, 0, "Returns the distribution of each command's latency on this node."),
	}
}

func aclWhoAmI(c *conn, _ [][]byte) error {
	if c.grant == auth.Cluster || c.grant == auth.Anonymous {
		c.out.String("default")
	} else {
		c.out.String(c.grant.Client)
	}
	return nil
}

func moduleList(c *conn, _ [][]byte) error {
	c.out.Array(0)
	return nil
}

// processID is the run_id of INFO, by which tools notice a restart.
var processID = sync.OnceValue(func() string { return runID(rand.Text()) })

func infoCPU(*conn) []string {
	user, system, known := process.CPUTime()
	if !known {
		return nil
	}
	return []string{fmt.Sprintf("used_cpu_sys:%.6f", time.Duration(system).Seconds()), fmt.Sprintf("used_cpu_user:%.6f", time.Duration(user).Seconds())}
}
