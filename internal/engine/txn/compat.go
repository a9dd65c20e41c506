package txn

// This file has the fallbacks for a cluster with members of release 85f0f7e. The fields that those neither
// send nor read are marked in wire.go.

// legacyAnswerBytes limits the answers that such a member may have to handle, in one message.
const legacyAnswerBytes = 48 << 20

// legacyLimit leaves a transaction with the base limits.
var legacyLimit = &clusterLimit{0, "the limit until all members are upgraded"}

// maxAnswer returns the largest answer for an origin with a capacity, which is 0 if it does not say.
func (l *Layer) maxAnswer(capacity int) int {
	if capacity == 0 || capacity > legacyAnswerBytes && !l.cfg.Upgraded() {
		return legacyAnswerBytes
	}
	return capacity
}
