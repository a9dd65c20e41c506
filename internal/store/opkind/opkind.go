// Package opkind classifies operations, and names each meaning of [kv.Op.Blind]. That flag is one bit
// of the peer protocol, and what it says depends on the verb. Only this package and codecs use it directly.
//
// It also defines how a replica tells a reader that a missing key's writes may have been purged; see [ReportPurgeTime].
// message.go names what the general fields mean in a Pub/Sub message and in its result.
package opkind

import "github.com/thunderdb/thunderdb/kv"

// Kind says what a coordinator must do to run an operation.
type Kind uint8

const (
	// Other is a request to a replica, a message, or an operation that only another release knows.
	Other Kind = iota
	// Read is a Get.
	Read
	// Write is an unconditional Put or Delete that reports whether its key existed.
	Write
	// Blind is an unconditional Put or Delete that does not read its key first.
	Blind
	// Create is a bulk load's Put that skips existing keys. It has no ticket, and may bring its own version.
	Create
	// Dependent is an Update, or any other conditional write.
	Dependent
	// Barrier is a [kv.Barrier].
	Barrier
)

// Of returns the kind of an operation.
func Of(op *kv.Op) Kind {
	switch {
	case op.Verb == kv.Get:
		return Read
	case op.Verb == kv.Barrier:
		return Barrier
	case !op.Verb.IsWrite():
		return Other
	case op.Verb == kv.Update:
		return Dependent
	case op.If == nil && op.Blind:
		return Blind
	case op.If == nil:
		return Write
	case op.Verb != kv.Put || !op.Blind || !op.If.NoneMatchAny:
		return Dependent
	case op.If.Matches: // Release 0.15.0 loads initial data like this. A conditional write would give another result.
		return Other
	}
	return Create
}

// Plain reports whether k is an unconditional write.
func (k Kind) Plain() bool { return k == Write || k == Blind }

// Conditional reports whether k is a write whose effect depends on its key's entry.
func (k Kind) Conditional() bool { return k == Create || k == Dependent }

// NewBlind returns a Put or Delete of kind [Blind].
func NewBlind(verb kv.Verb, e kv.Entry) kv.Op { return kv.Op{Verb: verb, Entry: e, Blind: true} }

// MakeBlind makes an unconditional Put or Delete one of kind [Blind].
func MakeBlind(op *kv.Op) { op.Blind = true }

// NewCreate returns a Put of kind [Create].
func NewCreate(e kv.Entry) kv.Op {
	return kv.Op{Verb: kv.Put, Entry: e, Blind: true, If: &kv.Condition{NoneMatchAny: true}}
}

// NewRead returns a Get. Unless withValue is set, its result may lack the value.
func NewRead(key []byte, withValue bool) kv.Op {
	return kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}, Blind: !withValue}
}

// OmitValue lets the result of a Get or Promise lack the value.
func OmitValue(op *kv.Op) { op.Blind = true }

// WantsValue reports whether a Get or Promise must return the value.
func WantsValue(op *kv.Op) bool { return !op.Blind }

// Validates reports whether an operation is a Get that validates a transaction: it has a condition and
// wants no value. Replicas pause such reads during a flush.
func Validates(op *kv.Op) bool { return op.Verb == kv.Get && op.Blind && op.If != nil }

// SeesTombstones reports whether an operation's condition distinguishes a deleted key from a missing one.
func SeesTombstones(op *kv.Op) bool { return op.If != nil && op.If.Tombstones }

// NewRepair returns an Apply of an entry that other replicas already hold.
func NewRepair(e kv.Entry) kv.Op { return kv.Op{Verb: kv.Apply, Entry: e, Blind: true} }

// IsRepair reports whether an Apply is from [NewRepair]. A replica that rejects it is missing a write.
func IsRepair(op *kv.Op) bool { return op.Blind }

// NewDiscard returns a Purge of an entry that a mark has made obsolete. It ignores the GC threshold.
func NewDiscard(ref kv.Ref) kv.Op {
	return kv.Op{Verb: kv.Purge, Entry: kv.Entry{Key: ref.Key, Version: ref.Version}, Blind: true}
}

// IsDiscard reports whether a Purge is from [NewDiscard].
func IsDiscard(op *kv.Op) bool { return op.Blind }

// NewPublish returns a Pub/Sub message. sharded selects the channels of SPUBLISH.
func NewPublish(channel, message []byte, sharded bool) kv.Op {
	return kv.Op{Verb: kv.Publish, Entry: kv.Entry{Key: channel, Value: message}, Blind: sharded}
}

// IsSharded reports whether a Publish is for a channel of SPUBLISH.
func IsSharded(op *kv.Op) bool { return op.Blind }
