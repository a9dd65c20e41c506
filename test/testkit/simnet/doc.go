// Package simnet is an in-memory network with faults, for tests and simulations. It has connections,
// datagrams and DNS. It waits only through package time and channels, so it works on the fake clock of a
// synctest bubble. Its random decisions come from a seed, and every packet is recorded in a [Trace].
//
// It also lets `make sim` find a simulation, run it from a seed and compare two runs; see replay.go.
package simnet
