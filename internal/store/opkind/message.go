package opkind

import "github.com/thunderdb/thunderdb/kv"

// IsClientMessage reports whether a Publish comes from a client. The nodes' own messages, such as keyspace events,
// have a content type.
func IsClientMessage(op *kv.Op) bool { return op.ContentType == "" }

// Receivers returns from the result of a Publish how many subscribers on one node have received the message.
func Receivers(r *kv.Result) int { return r.Receipt.Answered }

// SetReceivers sets the number that [Receivers] returns. It travels in the field that otherwise counts replicas.
func SetReceivers(r *kv.Result, subscribers int) { r.Receipt.Answered = subscribers }
