// Package peer implements the client and the server of the protocol between nodes. Start with [Directory],
// which keeps a client for every other node, and [NewServer].
//
// A [Client] batches the calls to one peer: those that arrive while a frame is in flight form the next frame (lane.go).
// That peer's [Server] passes them to its [Handler] (answer.go), which is the Serve method of package node.
// Everything else that nodes ask each other, apart from scans, is a control call, which a [Question] declares.
//
// Every call ends by its deadline. A peer that stalls causes only errors for its callers, and a call that was not
// answered is never reported as done.
package peer
