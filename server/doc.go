// Package server embeds a ThunderDB node in a Go program. It is the node that thunderdb serve
// runs, so embedded and standalone nodes can share a cluster. To use a cluster without storing
// data in your process, see package [github.com/thunderdb/thunderdb/client].
//
// # Running a node
//
// Create a node with [New], call [Server.Run] in a goroutine, and wait with [Server.AwaitReady].
// To shut down, cancel Run's context and wait for Run to return.
//
// A [Server] installs no signal handlers, never exits the process and has no global state. Several
// can run in one process; give each its own Name and Limits.Memory.
//
// # Configuration
//
// The zero [Config] is a single in-memory node on free loopback ports, which suits tests. This is
// one member of a durable three-node cluster:
//
//	server.Config{
//		Name:    "db1",
//		Token:   "@/etc/thunderdb/token",
//		Store:   server.Store{URL: "disk:/var/lib/thunderdb"},
//		Listen:  server.Listen{HTTP: ":8080", Gossip: ":7946", Peer: ":7947"},
//		Cluster: server.Cluster{Join: []string{"db1:7946", "db2:7946", "db3:7946"}, Bootstrap: true},
//	}
//
// Non-loopback addresses require a Token, which also encrypts the traffic between nodes. Add [TLS] to encrypt that of clients.
// To keep the data in a storage engine of your own, set Config.OpenStore.
//
// # Reading and writing
//
// [Server.Client] returns an in-process [Client] for all keys of the cluster. Operations on one key
// are linearizable at the default consistency level. Match errors with [errors.Is] against those of
// package client. A write that fails with client.ErrUnclear may or may not have been applied.
//
// The node also serves the HTTP API, health checks and Prometheus metrics at [Server.HTTPAddr].
//
// # Internals
//
// This package validates the settings, opens the listeners and the store, and then runs package server/assembly. That
// package's comment lists the steps by which a node joins its cluster.
package server
