package origin

// This file has the fallbacks for a cluster with members of release 85f0f7e. The fields that those neither
// send nor read are marked in package format.

// legacyAnswerBytes limits the answers that such a member may have to handle in one message.
const legacyAnswerBytes = 48 << 20

// legacyCluster leaves a transaction with the base limits.
var legacyCluster = &Cluster{reason: "the limit until all members are upgraded"}

// MaxAnswer returns the size of the largest answer for an origin with a capacity, which is 0 if it does not say.
func (l *Limits) MaxAnswer(capacity int) int {
	if capacity == 0 || capacity > legacyAnswerBytes && !l.Upgraded() {
		return legacyAnswerBytes
	}
	return capacity
}
