// Package chaos finds out whether a cluster loses what it has acknowledged, while somebody or
// something does harm to its nodes.
//
// Clients write numbers, 1, 2, 3 and so on, under keys of which each has one writer, and delete
// some of them. A write is repeated until a node acknowledges it. Before a key is written again,
// it is read: it has to hold the number that was acknowledged last, or to be absent if that was a
// deletion. [Workload.Check] reads all keys in the end. So each acknowledged write is read back,
// and what is missing, older, or back after its deletion is a [Fault].
//
// With [Config.Bank], other clients transfer money between accounts in transactions, and every atomic
// read of all accounts must find the same total. Listings are not checked.
//
// [DamageFile] injects the faults of a failing disk.
package chaos
