// Package client is the Go client for ThunderDB's HTTP API.
//
//	db, err := client.New("10.0.0.7:8080", "10.0.0.8:8080")
//	if err != nil {
//		return err
//	}
//	defer db.Close()
//	if _, err := db.Put(ctx, "greeting", []byte("hello"), client.TTL(time.Hour)); err != nil {
//		return err
//	}
//	item, err := db.Get(ctx, "greeting")
//
// Create one [Client] and share it. Any node serves any key; list several for failover. Use
// [Options] for a token, TLS and timeouts. Keys are 1 to 1,024 arbitrary bytes, and values are
// limited in size. The default limit is between 1 and 16 MiB, depending on the nodes' memory.
//
// # Consistency
//
// Reads and writes use a quorum by default, so a read sees every write acknowledged before it.
// [WithConsistency] changes the level for one request. For atomic updates, use [Client.Add],
// [Client.Append], or compare-and-swap with [IfMatch].
//
// # Errors
//
// Test errors with [errors.Is], for example against [ErrNotFound]. An error response is a
// [*Problem] with further details. A failed write may still take effect if its error matches
// [ErrUnclear]; otherwise it was not applied. With ErrUnclear, the cause is that of the last attempt
// that may have been applied. Without it, the error also matches the reason that a node gave to an
// earlier attempt, if the last one reached no node. A truncated response is an error.
//
// # Retries
//
// If a node is unreachable, overloaded (429) or unavailable (503), the client retries with
// backoff, on another node if possible, up to [Options.Tries] attempts. It honors Retry-After,
// and fails immediately if the wait would pass the context's deadline. Reads are also retried
// after a broken connection. Writes are retried only if they were certainly not applied, except for
// renewals and with [Options.RepeatWrites]. An import or export is not retried once it is streaming. So every
// kind of call leaves a node that has lost its majority, unless it may have changed something there.
//
// A client with several addresses avoids a node that stops answering, and requests /livez from it
// in the background until it is back. If another node answers, reads and unsent writes move there
// after a second, or after half of their time limit if that is sooner. Moving takes one attempt,
// and happens only while two more remain. If requests occupy all connections that the transport's
// MaxConnsPerHost allows, the node cannot be probed, so those requests keep their whole time limit.
// So do requests whose transport wraps another one, and hangs in a dialer that net/http/httptrace cannot see.
//
// An unconditional [Client.Renew] moves in the same way, and also after a broken connection. An attempt
// that can move gives its node only the time until then, so that it cannot set an old expiry later.
//
// If a DNS name has several addresses, the client uses the first that accepts a connection. If that
// one is silent or unavailable, it prefers the others for ten minutes, unless [Options.HTTP] is set.
//
// # Many keys
//
// [Client.Batch] runs many operations in one request, and [Client.Keys] lists keys by prefix.
// [Client.Import], [Client.Export] and [Client.Changes] stream any amount of data.
package client
