// Package chaos checks whether a cluster loses acknowledged writes while faults are injected into its nodes.
//
// Each key has a single writer, which stores increasing sequence numbers in it and sometimes deletes it. A
// write is retried until a node acknowledges it. Before each write, the writer reads the key, which must hold
// the last acknowledged number, or be absent after a deletion. [Workload.Check] reads all keys at the end, so
// every acknowledged write is read back. A value that is missing, stale or resurrected is a [Fault].
//
// With [Config.Bank], other clients transfer money between accounts in transactions, and every atomic
// read of all accounts must find the same total. Listings are not checked.
//
// [DamageFile] injects the faults of a failing disk.
package chaos
