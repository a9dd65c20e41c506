package health

import (
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// sharedRedisPorts reports the nodes that serve standalone and cluster clients on one port.
func (v *View) sharedRedisPorts(nodes []string) []Problem {
	var affected []string
	for _, name := range nodes {
		if v.Stats[name].SharedRedisPort {
			affected = append(affected, name)
		}
	}
	if len(affected) == 0 {
		return nil
	}
	return []Problem{{
		Kind: problemkind.SharedRedisPort, State: OK, Warning: "deprecated",
		What: "with --redis-cluster on " + list(affected) + ", Redis clients can miss keys in listings and get events more than once",
		Advice: remedy.Manual(remedy.ChangeSettings,
			"Give cluster clients their own port with --redis-cluster-addr (docs/reference/redis-cluster.md).", affected...),
	}}
}
