package distance

// Source is a peer.Pool with a table, in which the peer directory publishes the round-trip times.
type Source interface{ Distances() *Table }
