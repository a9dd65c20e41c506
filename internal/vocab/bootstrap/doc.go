// Package bootstrap decides whether a node without a cluster joins one, waits, or creates one. Package membership
// collects the [Evidence] and carries out a join. Package topology adds what the node knows of itself, and writes the
// first ring.
//
// A node that has lost its store looks like a new one, and has the same flags. So [Decide] applies these rules in order:
//
//  1. The node joins the cluster of a seed that is a member, or that has held a ring for a while without a majority.
//  2. It joins the cluster of a member that calls it by name, unless its seeds may yet lead it elsewhere.
//  3. It waits while there is any other sign of a cluster: a seed names one, or a node that may belong to one is
//     unreachable.
//  4. It waits until a majority of its seeds, itself included, offer to form a cluster with it. A seed makes no offer
//     while rule 3 applies to that seed.
//  5. A DNS name may not list all nodes yet, and each node is a majority of a list that has only itself. So the node also
//     waits for the expected number of nodes, or else until a short list has stopped changing.
//  6. It is then a candidate, and announces that. It creates the cluster once it has listened for long enough, a majority of
//     the seeds has saved its name, and no candidate has a lower one.
//
// The creator may crash or be cut off before any other node has heard of its cluster. But two majorities of the seeds
// have a node in common, which waits for the creator by rule 3. So a second cluster requires that node to lose its store,
// or a creator without a durable store to stay unreachable until it is [Missing.Overdue].
package bootstrap
