package netdiag

// composeHint follows the remedy for a seed that refuses connections. It is "" unless the seed is where somebody
// would look for a Compose cluster on this machine, which publishes no gossip port.
func (s Seed) composeHint() string {
	if s.Addr != "127.0.0.1:7946" && s.Addr != "[::1]:7946" {
		return ""
	}
	return " If the cluster runs in Docker Compose, add a node with `echo COMPOSE_PROFILES=thunder4 >>.env` and `docker compose up -d` instead."
}
