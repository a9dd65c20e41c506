// Package formation holds the simulations of how nodes create, find and rejoin their cluster. It has only tests.
//
// They run package assembly with real gossip pools, on the network and DNS of package simnet. A plan says how the
// nodes are configured and which faults occur (plan_test.go). Each run checks that
//
//   - no node creates a cluster while an earlier one has members, except as docs/reference/networks.md warns (excuse_test.go);
//   - no node exits unless it is told to (machine_test.go);
//   - after each round of faults, all nodes become ready members of one cluster (world_test.go);
//   - the acknowledged writes that docs/use/guarantees.md guarantees are readable through every node (client_test.go).
package formation
